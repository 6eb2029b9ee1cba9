import { describe, expect, onTestFinished, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openKindeLedger } from "../../helpers/kinde-ledger.ts";
import { START_MS } from "../../helpers/local-backend.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { sizeForRun } from "../../helpers/size.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { operatorCaller } from "../../helpers/tenant.ts";
import { openArchive } from "../archive/archive-world.ts";
import { countDocumentsRead, recordClicks } from "./clicking.ts";

const target = "https://example.com/";
const planAt = (clicks: unknown) => ({
  name: "Links",
  limits: { tokens: null },
  currency: "USD",
  prices: { clicks },
});
const refunded = (refundedUnits: number, newUnits = refundedUnits) => ({
  status: 200,
  refund: { feature: "clicks", refundedUnits, units: refundedUnits },
  replayed: refundedUnits > 0 && newUnits === 0,
  progress: { isDone: true, newUnits },
});

/** A customer that pays $1 a click, and its link /sale. */
async function setUp(options = {}) {
  const world = await openPricedProduct(planAt("1"), {}, options);
  const { acme, backend, operator } = world;
  const linkId: string = (await acme("POST /links", { target, code: "sale" })).link.id;
  return {
    ...world,
    linkId,
    click: (count: number, fields = {}) => recordClicks(backend, linkId, count, fields),
    refund: (fields = {}) => acme("POST /usage/refunds", { linkId, ...fields }),
    link: async () => (await acme(`GET /links/${linkId}`)).link,
    total: async (cycle = "2026-10") => (await acme(`GET /usage/statement?cycle=${cycle}`)).total,
    async reviews(this: void) {
      await backend.advanceMs(3 * MINUTE_MS);
      return (await operator("GET /ops/reviews?status=open")).reviews;
    },
    /** Counts as the dashboard's dialog does. */
    async count(this: void, period = {}) {
      let [units, position] = [0, undefined];
      do {
        const page = await dashboardHelpers(backend).query("clickRefunds:count", {
          linkId,
          ...period,
          position,
        });
        [units, position] = [units + page.units, page.next];
      } while (position !== null);
      return units;
    },
  };
}

test("a refunded click keeps its entry, and the link, the statement and the audit log agree", async () => {
  const { acme, backend, click, link, linkId, total } = await setUp();
  const [, eventKey] = await click(3);
  expect(await acme("POST /usage/refunds", { eventKey })).toMatchObject(refunded(1));
  expect(await acme("POST /usage/refunds", { eventKey })).toMatchObject(refunded(1, 0));
  expect((await backend.readAll<Doc<"entries">>("entries")).map(({ units }) => units)).toEqual([1, 1, 1, -1]);
  expect([await link(), await total()]).toMatchObject([{ billedUnits: 2, refundedUnits: 1 }, "2.00"]);
  expect((await acme(`GET /links/${linkId}/stats?untilMs=${START_MS + 1}`)).hours).toMatchObject([
    { clicks: { billable: 2, refunded: 1 } },
  ]);
  expect(await acme(`GET /links/${linkId}/breakdown`)).toMatchObject({ earlierClicks: 0 });
  const list = { accountId: acme.accountId, linkId, all: false, cursor: null };
  const { entries } = await dashboardHelpers(backend).query("dashboard/entries:ofAccount", list);
  expect(entries.filter((entry: object) => "isRefunded" in entry)).toMatchObject([{ key: eventKey }]);
  const audit = await backend.readAll<Doc<"audit">>("audit");
  expect(audit.filter(({ action }) => action === "clicks_refunded")).toMatchObject([
    { accountId: acme.accountId, details: { code: "sale", refundedUnits: 1, clickKey: eventKey } },
  ]);
});

test.each([
  [{}, 123],
  [{ fromMs: START_MS + HOUR_MS }, 122],
  [{ toMs: START_MS + HOUR_MS }, 1],
  [{ fromMs: START_MS + 1, toMs: START_MS + 2 * HOUR_MS }, 120],
  [{ toMs: START_MS }, 0],
  [{ fromMs: 0, toMs: START_MS + DAY_MS }, 123],
])(
  "the period %j counts and refunds %i billed clicks of one link",
  { tags: ["slow"] },
  async (period, units) => {
    const { acme, backend, click, count, refund, total } = await setUp();
    const other = (await acme("POST /links", { target })).link.id;
    for (const [hour, clicks] of [1, 120, 2].entries()) {
      backend.clock.setMs(START_MS + hour * HOUR_MS);
      await recordClicks(backend, other, 200);
      await click(1, { class: "bot" });
      await click(clicks);
    }
    expect(await count(period)).toBe(units);
    expect(await refund(period)).toMatchObject(refunded(units));
    expect([await count(period), await total()]).toEqual([0, `${723 - units}.00`]);
    expect(await refund()).toMatchObject(refunded(123, 123 - units));
  },
);

test.each([
  ["a new link, right after them", 0, "before"],
  ["an older link, in an hour after them", HOUR_MS, "before"],
  ["an older link, in an hour before them", HOUR_MS, "after"],
])("a refund does not read 2,000 other clicks for %s", { tags: ["slow"] }, async (_title, gapMs, others) => {
  const { acme, backend, click, count, linkId: busyId } = await setUp();
  const addLink = async () => (await acme("POST /links", { target })).link.id;
  const olderId = await addLink();
  if (others === "before") await click(2000);
  await backend.advanceMs(gapMs + MINUTE_MS);
  const linkId = gapMs === 0 ? await addLink() : olderId;
  // The web server's clock is behind, so the clicks are dated before a new link's creation.
  await recordClicks(backend, linkId, 10, { atMs: backend.nowMs() - 5000 });
  await backend.advanceMs(gapMs);
  if (others === "after") await recordClicks(backend, busyId, 2000);
  const documents = await countDocumentsRead(async () => {
    expect(await count({ linkId })).toBe(10);
  });
  expect(documents).toBeLessThan(1100);
  expect(await acme("POST /usage/refunds", { linkId })).toMatchObject(refunded(10));
});

test("overlapping requests refund each click once", async () => {
  const { click, refund, operator, linkId, total } = await setUp();
  await click(260);
  const results = await Promise.all([refund(), refund(), operator(`POST /ops/links/${linkId}/refunds`)]);
  expect(results.map((result) => result.refund.refundedUnits)).toEqual([260, 260, 260]);
  expect(results.reduce((sum, { progress }) => sum + progress.newUnits, 0)).toBe(260);
  expect(await total()).toBe("0.00");
});

test("a refused request refunds nothing", async () => {
  const { acme, customer, ownKey, operator, service, click, linkId, total, backend } = await setUp();
  const [eventKey] = await click(1);
  const [own, stranger] = [await ownKey(acme), await customer("other", {})];
  const other = (await acme("POST /links", { target })).link.id;
  const [byService, byOperator] = ["POST /usage/refunds", `POST /ops/links/${linkId}/refunds`];
  for (const [send, line, body, status] of [
    [own, byService, { linkId }, 403],
    [own, byService, { eventKey }, 403],
    [own, byOperator, {}, 403],
    [stranger, byService, { linkId }, 404],
    [stranger, byService, { eventKey }, 404],
    [acme, byService, { linkId: "sale" }, 404],
    [acme, byService, { linkId, eventKey }, 400],
    [acme, byService, { eventKey, fromMs: START_MS }, 400],
    [acme, byService, { linkId, recordedBy: "service" }, 400],
    [acme, byService, { linkId, fromMs: START_MS, toMs: START_MS }, 400],
    [acme, byService, { linkId, fromMs: START_MS + 1 }, 400],
    [operator, byOperator, { clickKey: eventKey, toMs: START_MS }, 400],
    [operator, `POST /ops/links/${other}/refunds`, { clickKey: eventKey }, 404],
  ] as const)
    expect(await send(line, body), `${line} ${JSON.stringify(body)}`).toMatchObject({ status });
  expect(await acme(byService, { linkId, fromMs: START_MS / 1000 })).toMatchObject({
    status: 400,
    errors: [{ path: "fromMs", message: expect.stringContaining("milliseconds") }],
  });
  expect(await total()).toBe("1.00");
  await service("DELETE /customers/acme");
  expect(await operator(byOperator)).toMatchObject({ code: "customer_conflict" });
  expect(await backend.readAll("clickRefunds")).toEqual([]);
});

test("a customer's event with the key of a click is not refunded in its place", async () => {
  const { acme, ownKey, click } = await setUp();
  const [key] = await click(1);
  const { results } = await (await ownKey(acme))("POST /usage/events", { events: [{ key, units: 900 }] });
  expect(results).toMatchObject([{ status: "recorded" }]);
  expect(await acme("POST /usage/refunds", { eventKey: key })).toMatchObject(refunded(1));
});

test("refunded clicks return to the link's cap, and a deleted link can still be refunded", async () => {
  const { acme, click, refund, link, linkId } = await setUp();
  await acme(`PATCH /links/${linkId}`, { capUnits: 40 });
  for (const refundedUnits of [0, 40]) {
    await refund();
    for (let batch = 0; batch < 50; batch += 1) await click(1);
    expect(await link()).toMatchObject({ billedUnits: 40, refundedUnits });
  }
  await acme(`DELETE /links/${linkId}`);
  expect(await refund()).toMatchObject(refunded(80, 40));
});

test("a click is refunded at the price of the plan that billed it", async () => {
  const { operator, service, backend, click, refund, total } = await setUp();
  await operator("PUT /plans/dear", planAt("5"));
  await click(3);
  await backend.advanceMs(MINUTE_MS);
  await service("PUT /customers/acme", { plan: "dear" });
  await click(2);
  expect(await total()).toBe("13.00");
  await refund({ toMs: START_MS + 1 });
  expect(await total()).toBe("10.00");
});

describe("in a closed cycle", () => {
  test("a refund lowers that cycle's statement and opens a review", async () => {
    const { click, refund, total, jumpTo, reviews } = await setUp();
    await click(60);
    await jumpTo("2026-11-12T00:00Z");
    await click(2);
    expect(await reviews()).toEqual([]);
    expect(await refund()).toMatchObject(refunded(62));
    expect([await total(), await total("2026-11")]).toEqual(["0.00", "0.00"]);
    expect(await reviews()).toMatchObject([{ kind: "late_usage", late: { lateUnits: -60 } }]);
  });

  test(
    "a carried credit that no later click offsets stays on the statement",
    { tags: ["slow"] },
    async () => {
      const { click, refund, total, jumpTo, reviews, operator } = await setUp();
      await click(40);
      await jumpTo("2026-11-12T00:00Z");
      await reviews();
      await refund();
      await click(60);
      await operator(`POST /ops/reviews/${(await reviews())[0].id}/decide`, { decision: "carry_over" });
      await refund();
      await jumpTo("2026-12-12T00:00Z");
      expect([await total(), await total("2026-11")]).toEqual(["40.00", "-40.00"]);
    },
  );

  test.each([
    ["carry_over", "122.00"],
    ["write_off", "2.00"],
  ])("a refund reverses the decision %s", async (decision, november) => {
    const { click, refund, total, jumpTo, reviews, operator } = await setUp();
    await click(1);
    await jumpTo("2026-11-12T00:00Z");
    await click(2);
    await reviews();
    await click(120, { atMs: START_MS + 1 });
    await operator(`POST /ops/reviews/${(await reviews())[0].id}/decide`, { decision });
    expect([await total(), await total("2026-11")]).toEqual(["1.00", november]);
    expect(await refund({ fromMs: START_MS + 1, toMs: START_MS + 2 })).toMatchObject(refunded(120));
    expect([await total(), await total("2026-11"), await reviews()]).toEqual(["1.00", "2.00", []]);
  });
});

test("a period that reaches archived days is refused, and names the first time that is not", async () => {
  const { acme, backend, passDays, archive, expectWhole } = await openArchive();
  const linkId = (await acme("POST /links", { target })).link.id;
  const [kept, gone] = await recordClicks(backend, linkId, 2);
  const refund = (body: object) => acme("POST /usage/refunds", body);
  await refund({ eventKey: kept });
  await passDays(45);
  await recordClicks(backend, linkId, 3);
  await backend.advanceMs(5 * MINUTE_MS);
  await archive();
  const { fromMs } = await dashboardHelpers(backend).query("clickRefunds:count", { linkId });
  expect(await refund({ linkId })).toMatchObject({
    status: 404,
    detail: expect.stringContaining(`${fromMs}`),
  });
  expect(await refund({ eventKey: gone })).toMatchObject({ status: 404 });
  expect(await refund({ eventKey: kept })).toMatchObject(refunded(1, 0));
  expect(await refund({ linkId, fromMs })).toMatchObject(refunded(3));
  await expectWhole();
});

test(
  "a refund warns of clicks that Stripe has received, and the review of discounted ones names the link",
  { tags: ["slow"] },
  async () => {
    const { operator, ok, signUp, deliver, backend, report, tick, days, reviews, stripe } =
      await openStripeShop();
    await ok(operator("PUT /plans/links", planAt("1")));
    await ok(operator("POST /plans/links/stripe-sync"));
    const { own, subscribe } = await signUp();
    stripe.applyCoupon(await subscribe("links"), 50);
    await deliver();
    const linkId = (await own("POST /links", { target, code: "sale" })).link.id;
    await recordClicks(backend, linkId, 70);
    await tick(5 * MINUTE_MS);
    await report();
    await recordClicks(backend, linkId, 5);
    expect(await own("POST /usage/refunds", { linkId })).toMatchObject({
      ...refunded(75),
      warnings: [{ code: "billed_by_stripe", amount: "70.00" }],
    });
    await days(33);
    await report();
    expect(JSON.stringify(await reviews())).toContain("/sale");
  },
);

test(
  "the next report lowers Kinde's meter, also for clicks that moved to it",
  { tags: ["slow"] },
  async () => {
    const kinde = await openKindeLedger();
    onTestFinished(() => kinde.close());
    const { backend, customer, ledger } = kinde;
    const owner = backend.as({ subject: customer.userId });
    const linkId = (await owner.mutation<{ link: { id: string } }>("links:create", { target })).link.id;
    await recordClicks(backend, linkId, 60);
    await kinde.signIn();
    await kinde.advance(MINUTE_MS);
    const toMs = backend.nowMs();
    await recordClicks(backend, linkId, 1);
    await kinde.advance(2 * MINUTE_MS);
    expect(await kinde.total()).toBe(61);
    await operatorCaller(backend).mutation("clickRefunds:start", { linkId, toMs });
    await kinde.advance(2 * MINUTE_MS);
    expect(await kinde.total()).toBe(1);
    expect(await backend.readAll("clickRefunds")).toMatchObject([{ newUnits: 60, earlierUnits: 0 }]);
    expect((await ledger.reconcile(kinde.accountId)).meters).toContainEqual(
      expect.objectContaining({ ledgerUnits: 1, meterUnits: 1, verdict: "match" }),
    );
  },
);

test("clicks from before a merge are refunded in the surviving account", async () => {
  const { acme, customer, backend, click, linkId, count } = await setUp();
  await click(3);
  const survivor = await customer("survivor", {});
  await backend.patchRow(acme.accountId, { mergedIntoAccountId: survivor.accountId });
  await backend.patchRow(linkId, { accountId: survivor.accountId });
  await backend.mutation("agreements:move", { accountId: acme.accountId, fromMs: 0, at: null, cursor: null });
  await click(1);
  expect(await count()).toBe(4);
  expect(await survivor("POST /usage/refunds", { linkId })).toMatchObject(refunded(4));
  expect(
    (await survivor("GET /usage/statement")).lines.filter(({ units }: { units: number }) => units),
  ).toEqual([]);
});

test(
  "a large refund continues in the background, and leaves out newer clicks",
  { tags: ["slow"], timeout: 600_000 },
  async () => {
    const { backend, deps, service, operator, click, refund, link, total, reviews } = await setUp();
    Object.assign(deps, { sleep: () => backend.engine.settled() });
    const units = sizeForRun(10_200, 100_000);
    await click(units);
    const { status, progress } = await refund();
    expect([status, progress.isDone, progress.newUnits]).toEqual([202, false, 10_050]);
    await backend.advanceMs(1);
    await click(7);
    await backend.advanceMs(units - 10_000 + 1000);
    expect(await service(`GET /usage/refunds/${progress.id}`)).toMatchObject(refunded(units));
    expect([await link(), await total()]).toMatchObject([{ billedUnits: 7, refundedUnits: units }, "7.00"]);
    expect(await operator("POST /ops/reconcile")).toMatchObject({ status: 200 });
    expect(await reviews()).toEqual([]);
  },
);
