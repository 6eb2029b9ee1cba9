import { readFileSync } from "node:fs";
import { join } from "node:path";
import { transform } from "esbuild";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { Holdfast } from "../../../lib/sdk/index.ts";
import { handleApi } from "../../../lib/server/api/router.ts";
import { HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { FREE, PRO } from "../../helpers/inbox.ts";
import { at, openSeller, type Seller, type SellerOptions } from "./kinde-seller.ts";

/** The seller has reported `units` in the period from 5 October, and switches on the 15th. */
async function openSwitch(units = 60_000, feature = "tokens", options: SellerOptions = {}): Promise<Seller> {
  const seller = await openSeller(options);
  await seller.jumpTo(at("2026-10-14"));
  await seller.reportItself(feature, units);
  await seller.jumpTo(at("2026-10-15"));
  return seller;
}

describe.each([
  ["user", false],
  ["team", true],
])("a %s with reported usage", (_name, isTeam) => {
  test.each(["tokens", "clicks", "images"])(
    "keeps its %s, and they count toward the limit",
    async (feature) => {
      const seller = await openSwitch(60_000, feature, { isTeam });
      await seller.link();
      expect(await seller.usedUnits(feature)).toBe(60_000);
      await seller.use(1000, feature);
      await seller.report();
      expect(await seller.totals(feature)).toEqual([60_000, 61_000]);
      expect(await seller.reconcile()).toMatchObject({ status: "good", meters: [{ verdict: "match" }] });
      expect(await seller.openReviews()).toEqual([]);
    },
  );

  test.each<[string, (seller: Seller) => Promise<void>]>([
    ["a sign-in", (seller) => seller.signIn()],
    ["a webhook", (seller) => seller.deliver("payment_succeeded")],
    ["the drift check", (seller) => seller.findByDrift()],
  ])("keeps it if it arrives by %s", async (_how, arrive) => {
    const seller = await openSwitch(60_000, "clicks", { isTeam });
    await arrive(seller);
    await seller.use(1000, "clicks");
    await seller.report();
    expect(await seller.totals("clicks")).toEqual([60_000, 61_000]);
  });
});

test("a job that starts while the meter is being read cannot spend the earlier usage again", async () => {
  const seller = await openSwitch(95_000);
  const realFetch = fetch;
  const during: unknown[] = [];
  const spy = vi.spyOn(globalThis, "fetch").mockImplementation(async (url, init) => {
    if (
      typeof url === "string" ? url.includes("feature_code=tokens") : (url as URL).search?.includes("=tokens")
    )
      during.push((await seller.rows<{ readAtMs: number | null }>("limits")).map(({ readAtMs }) => readAtMs));
    return await realFetch(url, init);
  });
  onTestFinished(() => spy.mockRestore());
  await seller.link();
  expect(during).toEqual([[null]]);
  expect(await seller.api("POST /jobs", { key: "k", units: 5001 })).toMatchObject({
    status: 402,
    freeUnits: 5000,
  });
});

test("the entry says what it is, and neither a grant nor included units pay for it", async () => {
  const seller = await openSwitch();
  await seller.product().service("PUT /customers/acme", { included: { tokens: 700 } });
  await seller.product().service("PUT /customers/acme/grants/gift", { units: 500 });
  await seller.link();
  const { entries } = await seller.api("GET /usage/entries?feature=tokens");
  expect(entries).toMatchObject([
    { units: 60_000, atMs: at("2026-10-05"), origin: { kind: "event", isEarlierTotal: true } },
  ]);
  expect(await seller.api("GET /usage")).toMatchObject({ prepaidUnits: 500 });
});

test.each([
  ["status_500", /HTTP 500[^.]*$/],
  ["forbidden", /HTTP 403.*read:meter_usage/],
])("while reads fail with %s, the first write waits", { tags: ["slow"] }, async (fault, error) => {
  const seller = await openSwitch();
  await seller.breakMeterReads(fault);
  await seller.link();
  await seller.api("POST /usage/events", { events: [{ key: "first", units: 1000 }] });
  await seller.report();
  await seller.reconcile();
  expect(await seller.rows("reports")).toMatchObject([{ state: { error: expect.stringMatching(error) } }]);
  await seller.endFaults();
  expect(await seller.totals()).toEqual([60_000]);
  await seller.wait(15 * MINUTE_MS);
  await seller.report();
  expect([await seller.totals(), await seller.usedUnits()]).toEqual([[60_000, 61_000], 61_000]);
});

test(
  "the drift check reads a meter that failed, so that its usage counts before any job",
  { tags: ["slow"] },
  async () => {
    const seller = await openSwitch();
    await seller.breakMeterReads();
    await seller.link();
    // The first checks repair the plan, which also reads the meters.
    for (let check = 0; check < 3; check += 1) await seller.wait(HOUR_MS);
    await seller.endFaults();
    await seller.checkDrift();
    expect(await seller.usedUnits()).toBe(60_000);
  },
);

test.each([
  ["status_500", "tokens", /HTTP 500/],
  ["forbidden", "tokens", /HTTP 403/],
  ["forbidden", "images", /HTTP 403/],
])(
  "while %s hides the first total of %s, a job gets limit_unknown, and then only what is left",
  async (fault, feature, reason) => {
    const seller = await openSwitch(95_000, feature);
    await seller.breakMeterReads(fault);
    await seller.link();
    const start = (key: string) => seller.api("POST /jobs", { key, feature, units: 100_000 });
    expect(await start("first")).toMatchObject({ code: "limit_unknown" });
    await seller.wait(MINUTE_MS);
    expect(await start("second")).toMatchObject({ code: "limit_unknown" });
    const event = `kinde_meter_unread: account ${await seller.accountId()}, feature ${feature}: .*${reason.source}`;
    expect(seller.logged).toContainEqual(expect.stringMatching(event));
    await seller.endFaults();
    await seller.wait(MINUTE_MS);
    expect(await start("third")).toMatchObject({ code: "limit_reached", freeUnits: 5000 });
  },
);

test("a refused meter stops only its own feature, also after another feature's limit is refreshed", async () => {
  const seller = await openSwitch(95_000, "images");
  const realFetch = fetch;
  const spy = vi
    .spyOn(globalThis, "fetch")
    .mockImplementation(async (url, init) =>
      new Request(url).url.includes("feature_code=images")
        ? Response.json({ errors: [] }, { status: 403 })
        : await realFetch(url, init),
    );
  onTestFinished(() => spy.mockRestore());
  await seller.link();
  for (const key of ["first", "second"]) {
    const start = (feature: string) =>
      seller.api("POST /jobs", { key: key + feature, feature, units: 10_000 });
    expect([await start("tokens"), await start("images")]).toMatchObject([
      { status: 201 },
      { code: "limit_unknown" },
    ]);
    await seller.wait(2 * MINUTE_MS);
  }
});

test("a customer's own limit applies while an outage hides the first total", async () => {
  const seller = await openSwitch(95_000);
  await seller.product().service("PUT /customers/acme", { limits: { tokens: 100 } });
  await seller.breakMeterReads();
  await seller.link();
  expect(await seller.api("POST /jobs", { key: "job", units: 100 })).toMatchObject({ status: 201 });
});

test("a feature that the customer's plan lacks logs no error, and the other meters are read", async () => {
  const seller = await openSwitch(60_000, "tokens", { clickLimits: { [PRO]: "absent" } });
  await seller.link();
  await seller.checkDrift();
  expect([seller.logged, await seller.usedUnits()]).toEqual([[], 60_000]);
});

test("a reading of a meter whose total is not recorded yet starts no repair", async () => {
  const seller = await openSwitch();
  await seller.breakMeterReads("forbidden");
  await seller.link();
  await seller.api("POST /usage/events", { events: [{ key: "first", units: 1000 }] });
  const { backend } = seller.product();
  const meterId = (await seller.rows("meters"))[0]!._id;
  const [report] = await seller.rows<{ state: { version: number } }>("reports");
  const compared = await backend.mutation("model/metering/reconcile:compare", {
    meterId,
    version: report?.state.version ?? 0,
    wasClosed: false,
    rebuiltUnits: 0,
    reading: { kind: "read", totalUnits: 60_000 },
  });
  expect(compared).toMatchObject({ kind: "recorded", result: { verdict: "unreadable" } });
});

test("the reconciler repairs no meter whose total it could not record", { tags: ["slow"] }, async () => {
  const seller = await openSwitch();
  await seller.breakMeterReads("forbidden");
  await seller.link();
  await seller.api("POST /usage/events", { events: [{ key: "first", units: 1000 }] });
  await seller.wait(HOUR_MS);
  await seller.endFaults();
  await seller.control("/control/faults", {
    fault: "status_500",
    endpoint: "GET /api/v1/billing/agreements",
    // Every attempt of one read fails.
    count: 4,
  });
  await seller.reconcile();
  await seller.endFaults();
  expect(await seller.totals()).toEqual([60_000]);
  await seller.wait(15 * MINUTE_MS);
  await seller.reconcile();
  expect(await seller.totals()).toEqual([60_000, 61_000]);
});

test.each([
  ["had a total", 60_000],
  ["was empty", 0],
])("after the first write of a meter that %s, another writer is repaired", async (_name, units) => {
  const seller = await openSwitch(units);
  await seller.link();
  await seller.use(1000);
  await seller.report();
  await seller.reportItself("tokens", 500);
  await seller.reconcile();
  expect((await seller.totals()).at(-1)).toBe(units + 1000);
});

test("a meter that an earlier release wrote is not read as earlier usage", async () => {
  const seller = await openSwitch(0);
  await seller.link();
  await seller.use(1000);
  await seller.report();
  const [agreement] = await seller.rows("agreements");
  await seller.product().backend.patchRow(agreement!._id, { earlierUsage: undefined, period: undefined });
  await seller
    .product()
    .backend.action("model/providers/syncAgreements:run", { accountId: await seller.accountId() });
  expect(await seller.usedUnits()).toBe(1000);
});

test("a meter whose failed reads version 0.6.0 counted as writes is still read", async () => {
  const seller = await openSwitch();
  await seller.breakMeterReads("forbidden");
  await seller.link();
  await seller.api("POST /usage/events", { events: [{ key: "first", units: 1000 }] });
  await seller.report();
  const [report] = await seller.rows<{ state: object }>("reports");
  await seller.product().backend.patchRow(report!._id, { state: { ...report!.state, version: 3 } });
  await seller.endFaults();
  await seller.report();
  expect(await seller.totals()).toEqual([60_000, 61_000]);
});

test("an event that gives the agreement a later start leaves the earlier usage on its meter", async () => {
  const seller = await openSwitch();
  await seller.link();
  const [agreement] = await seller.rows<{ agreementId: string }>("agreements");
  await seller.wait(HOUR_MS);
  await seller.deliver("plan_assigned", { agreement_id: agreement!.agreementId, plan: { key: PRO } });
  await seller.use(1000);
  await seller.report();
  expect([await seller.totals(), await seller.openReviews()]).toEqual([[60_000, 61_000], []]);
});

test(
  "a meter that was never read keeps its total, and the next period does not count it",
  { tags: ["slow"] },
  async () => {
    const seller = await openSwitch();
    await seller.breakMeterReads();
    await seller.link();
    await seller.jumpTo(at("2026-11-10"));
    await seller.endFaults();
    await seller.reportItself("tokens", 500);
    await seller.use(1000);
    await seller.report();
    expect(await seller.totals()).toEqual([60_000, 500, 1500]);
  },
);

test.each<[string, (seller: Seller) => Promise<void>]>([
  ["its cycle", (seller) => seller.jumpTo(at("2026-11-06"))],
  ["its plan", (seller) => seller.changePlan(FREE)],
])("earlier usage is not late usage if %s ends before any write", async (_name, end) => {
  const seller = await openSwitch();
  await seller.link();
  await end(seller);
  await seller.report();
  expect(await seller.reconcile()).toMatchObject({ status: "good", meters: [] });
  expect(await seller.openReviews()).toEqual([]);
});

test("the total of a period that ends before the cycle stays on that period's invoice alone", async () => {
  const seller = await openSwitch();
  const [{ json }] = [await seller.control("/control/state")];
  await seller
    .product()
    .service("PUT /customers/acme", { kindeUserId: json.users[0].id, cycleAnchor: "2026-10-10T09:00Z" });
  await seller.use(1000);
  await seller.report();
  await seller.jumpTo(at("2026-11-06"));
  await seller.report();
  expect(await seller.invoices([at("2026-10-05"), at("2026-11-05"), at("2026-12-05")])).toEqual([
    60_000, 1000,
  ]);
});

test.each([
  ["tokens", 200, [60_000, 61_000, 1000]],
  ["clicks", 400, [60_000, 61_000]],
])("a refund of the earlier %s answers %i", async (feature, status, totals) => {
  const seller = await openSwitch(60_000, feature);
  await seller.link();
  const [{ origin }] = (await seller.api(`GET /usage/entries?feature=${feature}`)).entries;
  await seller.use(1000, feature);
  await seller.report();
  expect(await seller.api("POST /usage/refunds", { eventKey: origin.eventKey })).toMatchObject({ status });
  await seller.report();
  expect(await seller.totals(feature)).toEqual(totals);
});

describe("usage that the seller also imports", async () => {
  const guide = readFileSync(join(import.meta.dirname, "../../../docs/migrating.md"), "utf8");
  const { code } = await transform(/```ts\n(.*?)```/s.exec(guide)![1]!, { loader: "ts" });
  const { importCustomer } = await import(`data:text/javascript,${encodeURIComponent(code)}`);

  function runImport(seller: Seller, units: number): Promise<unknown> {
    const { deps, secret } = seller.product();
    const send: typeof fetch = async (url, init) => {
      const response = await handleApi(new Request(url, init), deps);
      return response instanceof Response ? response : new Response(response.text, response);
    };
    const client = new Holdfast({ baseUrl: "http://localhost", apiKey: secret, fetch: send });
    const old = {
      id: "acme",
      plan: PRO,
      subscribedAt: "2026-10-05T09:00Z",
      usedUnits: units,
      prepaidUnits: 0,
    };
    return importCustomer(client, old, "tokens");
  }

  test.each([
    ["after", 23_000, 23_400],
    ["after", 23_300, 23_700],
    ["after", 20_000, 23_400],
    ["before", 23_000, 23_400],
    ["before", 23_300, 23_700],
    ["before", 20_000, 23_400],
  ])(
    "%s the meter's 23,000 are read, an import of %i and a job of 400 bill %i",
    { tags: ["slow"] },
    async (order, units, total) => {
      const seller = await openSwitch(23_000);
      if (order === "before") await seller.breakMeterReads("forbidden");
      await seller.link();
      await runImport(seller, units);
      await runImport(seller, units);
      await seller.endFaults();
      await seller.wait(MINUTE_MS);
      await seller.use(400);
      await seller.report();
      expect([(await seller.totals()).at(-1), await seller.usedUnits()]).toEqual([total, total]);
    },
  );

  test.each<[string, atMs: number | undefined, isOwnKey: boolean, total: number]>([
    ["from before the last report is matched", at("2026-10-13"), false, 23_000],
    ["from after the last report is added", at("2026-10-14", HOUR_MS), false, 23_600],
    ["without a time is added", undefined, false, 23_600],
    ["that the customer backdates is added", at("2026-10-05"), true, 23_600],
  ])("an event %s", async (_name, atMs, isOwnKey, total) => {
    const seller = await openSwitch(23_000);
    const { customer } = await seller.link();
    const send = isOwnKey ? await seller.product().ownKey(customer) : seller.api;
    await send("POST /usage/events", { events: ["a", "b"].map((key) => ({ key, units: 300, atMs })) });
    expect(await seller.usedUnits()).toBe(total);
  });

  test("a matched event can be refunded only after the earlier usage, which then matches no more", async () => {
    const seller = await openSwitch(23_000);
    await seller.link();
    const [{ origin }] = (await seller.api("GET /usage/entries?feature=tokens")).entries;
    await seller.api("POST /usage/events", { events: [{ key: "a", units: 400, atMs: at("2026-10-13") }] });
    const statuses = [];
    for (const eventKey of ["a", origin.eventKey, "a"])
      statuses.push((await seller.api("POST /usage/refunds", { eventKey })).status);
    await runImport(seller, 20_000);
    await seller.report();
    expect([statuses, (await seller.totals()).at(-1)]).toEqual([[400, 200, 200], 20_000]);
  });

  test("an event from before a shortened cycle is matched if it is in Kinde's period", async () => {
    const seller = await openSeller({ trialDays: 14 });
    await seller.jumpTo(at("2026-10-26"));
    await seller.reportItself("tokens", 400);
    await seller.jumpTo(at("2026-11-10"));
    await seller.link();
    await seller.api("POST /usage/events", { events: [{ key: "a", units: 400, atMs: at("2026-10-25") }] });
    await seller.report();
    expect([await seller.totals(), await seller.openReviews()]).toEqual([[400], []]);
  });

  test("events beyond the total are added, also within one batch", async () => {
    const seller = await openSwitch(500);
    await seller.link();
    const events = ["a", "b", "c"].map((key) => ({ key, units: 300, atMs: at("2026-10-13") }));
    await seller.api("POST /usage/events", { events });
    await seller.api("POST /usage/events", { events: [{ ...events[0], key: "d" }] });
    expect(await seller.usedUnits()).toBe(1200);
  });

  test(
    "after a restore that predates the customer, its usage and its replayed events count once",
    { tags: ["slow"] },
    async () => {
      const seller = await openSwitch(23_000);
      const events = [{ key: "a", units: 400, atMs: seller.nowMs() + MINUTE_MS }];
      for (const isRestored of [false, true]) {
        if (isRestored) await seller.restore();
        await seller.link();
        await runImport(seller, 23_000);
        await seller.wait(MINUTE_MS);
        await seller.api("POST /usage/events", { events });
        await seller.report();
      }
      await seller.use(50);
      await seller.report();
      expect(await seller.totals()).toEqual([23_000, 23_400, 23_450]);
    },
  );
});
