import { describe, expect, test } from "vitest";
import { HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { METER_WRITE } from "../../helpers/kinde-ledger.ts";
import { at, openSeller, type Seller } from "./kinde-seller.ts";

const MONTHS = [at("2026-10-05"), at("2026-11-05"), at("2026-12-05")];

/** The customer is linked on 15 October, when the seller has reported `units` in that period. */
async function openLinked(units = 0, feature = "tokens"): Promise<Seller> {
  const seller = await openSeller();
  await seller.jumpTo(at("2026-10-14"));
  if (units > 0) await seller.reportItself(feature, units);
  await seller.jumpTo(at("2026-10-15"));
  await seller.link();
  await seller.wait(HOUR_MS);
  return seller;
}

async function acceptReview(seller: Seller, kind: string): Promise<void> {
  const review = (await seller.rows<{ kind: string }>("reviews")).find((row) => row.kind === kind)!;
  const decision = { decision: "accept", note: "Checked" };
  const answer = await seller.product().operator(`POST /ops/reviews/${review._id}/decide`, decision);
  expect(answer).toMatchObject({ status: 200 });
}

test.each(["reportItself", "setTotalItself"] as const)(
  "a month after the link, the seller's usage (%s) is invoiced with the first job",
  async (report) => {
    const seller = await openLinked(7000);
    await seller.jumpTo(at("2026-11-10"));
    await seller[report]("tokens", 60_000);
    await seller.use(1000);
    await seller.report();
    expect(await seller.reconcile()).toMatchObject({ status: "good", meters: [{ verdict: "match" }] });
    expect([await seller.invoices(MONTHS), await seller.usedUnits()]).toEqual([[7000, 61_000], 61_000]);
    expect(await seller.openReviews()).toEqual([]);
  },
);

test("images that move a month after tokens are invoiced once, and so are the tokens", async () => {
  const seller = await openLinked(60_000);
  await seller.use(1000);
  await seller.reportItself("images", 200);
  await seller.report();
  await seller.jumpTo(at("2026-11-10"));
  await seller.reportItself("images", 300);
  await seller.use(500);
  await seller.report();
  await seller.reconcile();
  await seller.use(10, "images");
  await seller.report();
  expect(await seller.reconcile()).toMatchObject({ status: "good" });
  expect(await seller.invoices(MONTHS)).toEqual([61_000, 500]);
  expect(await seller.invoices(MONTHS, "images")).toEqual([200, 310]);
  expect(await seller.openReviews()).toEqual([]);
});

test.each([
  ["forbidden", 0],
  ["status_500", 0],
  ["forbidden", 50],
])(
  "after a first write fails (%s, %i earlier units), the seller's total on the next agreement is still recorded",
  async (fault, units) => {
    const seller = await openLinked(units, "images");
    await seller.control("/control/faults", { fault, endpoint: METER_WRITE });
    await seller.use(5, "images");
    await seller.report();
    await seller.changePlan("customer_pro_plan");
    await seller.endFaults();
    await seller.reportItself("images", 266);
    await seller.wait(1000);
    await seller.use(391, "images");
    await seller.report();
    expect(await seller.totals("images")).toEqual([266, 657]);
  },
);

test("a meter without usage in Holdfast stays the seller's, also after a later cycle's first write", async () => {
  const seller = await openLinked(60_000);
  await seller.reportItself("tokens", 10_000);
  await seller.use(10, "images");
  await seller.report();
  expect(await seller.reconcile()).toMatchObject({ status: "good", meters: [{ feature: "images" }] });
  await seller.jumpTo(at("2026-11-10"));
  await seller.use(1000);
  await seller.report();
  expect(await seller.reconcile()).toMatchObject({ status: "good" });
  expect([await seller.totals(), await seller.openReviews()]).toEqual([[60_000, 70_000, 1000], []]);
});

test.each(["report", "reconcile"] as const)(
  "a first write by %s records only the increase",
  async (write) => {
    const seller = await openLinked(60_000);
    await seller.use(1000);
    await seller.reportItself("tokens", 10_000);
    await seller[write]();
    expect([await seller.totals(), await seller.usedUnits()]).toEqual([[60_000, 70_000, 71_000], 71_000]);
  },
);

test(
  "while the second read fails, neither the reporter nor the reconciler writes",
  { tags: ["slow"] },
  async () => {
    const seller = await openLinked(60_000);
    await seller.reportItself("tokens", 10_000);
    await seller.breakMeterReads();
    await seller.use(1000);
    await seller.report();
    await seller.reconcile();
    await seller.endFaults();
    expect(await seller.totals()).toEqual([60_000, 70_000]);
    await seller.report();
    expect(await seller.totals()).toEqual([60_000, 70_000, 71_000]);
  },
);

describe("a total that the seller lowers after the link", () => {
  async function openLowered(feature: string): Promise<Seller> {
    const seller = await openLinked(60_000, feature);
    await seller.setTotalItself(feature, 50_000);
    await seller.use(1000, feature);
    await seller.report();
    await seller.reconcile();
    expect(await seller.totals(feature)).toEqual([60_000, 50_000]);
    expect(await seller.openReviews()).toEqual(["earlier_total_lowered"]);
    return seller;
  }

  test.each(["tokens", "clicks"])("replaces the earlier %s once its review is accepted", async (feature) => {
    const seller = await openLowered(feature);
    await acceptReview(seller, "earlier_total_lowered");
    await seller.wait(15 * MINUTE_MS);
    await seller.report();
    expect(await seller.reconcile()).toMatchObject({ status: "good", meters: [{ verdict: "match" }] });
    expect(await seller.totals(feature)).toEqual([60_000, 50_000, 51_000]);
    expect([await seller.usedUnits(feature), await seller.openReviews()]).toEqual([51_000, []]);
  });

  test("loses its review if the seller raises it again", async () => {
    const seller = await openLowered("tokens");
    await seller.reportItself("tokens", 12_000);
    await seller.reconcile();
    expect([(await seller.totals()).at(-1), await seller.openReviews()]).toEqual([63_000, []]);
  });
});

describe("after a restore from before the first write", () => {
  test.each([
    ["before the event", 0, false, 0],
    ["before the event, with earlier usage", 60_000, false, 0],
    ["before the event, if a new job comes first", 60_000, false, 100],
    ["between the event and its report", 60_000, true, 0],
  ])("of a backup %s, an event that is sent again counts once", async (_name, units, hasEvent, jobUnits) => {
    const seller = await openLinked(units);
    const events = [{ key: "a", units: 5000, atMs: seller.nowMs() }];
    if (hasEvent) await seller.api("POST /usage/events", { events });
    const backup = await seller.backUp();
    await seller.api("POST /usage/events", { events });
    await seller.report();
    await seller.wait(HOUR_MS);
    await seller.restore(backup);
    await seller.reconcile();
    if (jobUnits > 0) await seller.use(jobUnits);
    await seller.report();
    await seller.api("POST /usage/events", { events });
    await seller.report();
    await seller.use(7);
    await seller.report();
    const totalUnits = units + 5000 + jobUnits + 7;
    expect([(await seller.totals()).at(-1), await seller.usedUnits()]).toEqual([totalUnits, totalUnits]);
    expect(await seller.openReviews()).toEqual([
      jobUnits > 0 ? "earlier_total_late_events" : "earlier_total_overlap",
    ]);
  });

  test("a late event is added if the seller's reports only added to the meter", async () => {
    const seller = await openLinked();
    const events = [{ key: "a", units: 5000, atMs: seller.nowMs() }];
    await seller.wait(HOUR_MS);
    await seller.reportItself("tokens", 8000);
    await seller.wait(HOUR_MS);
    await seller.api("POST /usage/events", { events });
    await seller.report();
    expect([await seller.totals(), await seller.openReviews()]).toEqual([[8000, 13_000], []]);
  });
});

test("late events that a seller's absolute total is taken to include get one review with their sum", async () => {
  const seller = await openLinked();
  const atMs = seller.nowMs();
  await seller.wait(HOUR_MS);
  await seller.setTotalItself("tokens", 8000);
  await seller.use(10);
  await seller.report();
  const send = (key: string, units: number) =>
    seller.api("POST /usage/events", { events: [{ key, units, atMs }] });
  await send("a", 300);
  await send("b", 200);
  await acceptReview(seller, "earlier_total_late_events");
  await send("c", 40);
  expect(await seller.usedUnits()).toBe(8010);
  const reviews = await seller.rows<{ kind: string }>("reviews");
  expect(reviews.filter(({ kind }) => kind === "earlier_total_late_events")).toMatchObject([
    { status: "decided", facts: { feature: "tokens", countedUnits: 500 } },
    { status: "open", facts: { feature: "tokens", countedUnits: 40 } },
  ]);
});

test("a new customer's first write costs two more calls than that of a later cycle", async () => {
  const seller = await openLinked();
  async function callsOfReport(): Promise<string[]> {
    await seller.use(10);
    const { seq } = (await seller.control("/control/log")).json.entries.at(-1);
    await seller.report();
    const entries: { method: string; path: string }[] = (await seller.control(`/control/log?after=${seq}`))
      .json.entries;
    return entries.flatMap(({ method, path }) => {
      const name = /billing\/(agreements|meter_usage)/.exec(path)?.[1];
      return name === undefined ? [] : `${method} ${name}`;
    });
  }
  const reads = ["GET agreements", "GET meter_usage"];
  expect(await callsOfReport()).toEqual([...reads, ...reads, "POST meter_usage"]);
  expect(await callsOfReport()).toEqual(["POST meter_usage"]);
  await seller.jumpTo(at("2026-11-10"));
  expect(await callsOfReport()).toEqual([...reads, "POST meter_usage"]);
});
