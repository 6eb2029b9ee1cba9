import { expect, test } from "vitest";
import { sumByKey } from "../../../../lib/rules/dashboard/totals.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { SERVER_SECRET } from "../../../helpers/backend.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { openPricedProduct } from "../../../helpers/pricing.ts";
import { PRODUCT_OPERATOR_KEY } from "../../../helpers/product.ts";
import { hashApiKey } from "../../../../lib/server/auth/api-keys.ts";
import { sizeForRun } from "../../../helpers/size.ts";
import { openStripePricedProduct } from "../../../helpers/stripe.ts";

const PRO = { limits: { tokens: 1_000 }, currency: "USD", prices: { tokens: "0.01" } };
const TODAY_MS = Date.UTC(2026, 9, 10);

async function open(plan: object = PRO, options = {}) {
  const product = await openPricedProduct(plan, {}, options);
  return { ...product, ...dashboardHelpers(product.backend) };
}

test("the cron rolls usage up within five minutes, and counts it once", async () => {
  const { backend, use, event, query, overview } = await open();
  await use(100);
  await event(20, { atMs: backend.nowMs() - DAY_MS });
  await backend.advanceMs(4 * MINUTE_MS);
  const expected = {
    charges: { USD: "1" },
    counts: { active: "1" },
    days: [
      { dayMs: TODAY_MS - DAY_MS, units: { tokens: "20" } },
      { dayMs: TODAY_MS, units: { tokens: "100" } },
    ],
    top: [{ externalId: "acme", charges: { USD: "1" } }],
  };
  expect(await query("dashboard/overview:business")).toMatchObject(expected);
  await backend.advanceMs(10 * MINUTE_MS);
  expect(backend.nowMs() - (await query("dashboard/overview:asOf"))).toBeLessThanOrEqual(2 * MINUTE_MS);
  expect(await overview()).toMatchObject(expected);
});

test(
  "charges equal the statements after every step of a seeded history, with overlapping runs",
  { tags: ["slow"], timeout: 120_000 },
  async () => {
    const { backend, operator, service, customer, overview, refresh } = await open(PRO, { concurrency: 4 });
    let seed = 7;
    const pick = (count: number) => (seed = (seed * 48_271) % 2_147_483_647) % count;
    const currencies = { pro: "USD", max: "USD", euro: "EUR" };
    const putPlan = (key: keyof typeof currencies) =>
      operator(`PUT /plans/${key}`, {
        name: key,
        limits: { tokens: 500, images: null },
        currency: currencies[key],
        prices: { tokens: `0.00${1 + pick(9)}`, images: `0.${pick(99)}` },
      });
    const plans = ["pro", "max", "euro"] as const;
    for (const key of plans) await putPlan(key);
    const ids = ["a", "b", "c"];
    for (const id of ids) await customer(id, { plan: "pro" });
    const recorded: [id: string, key: string][] = [];
    const record = async (id: string, key: string) => {
      const event = { key, customer: id, feature: pick(2) ? "tokens" : "images", units: 1 + pick(200) };
      await service("POST /usage/events", { events: [event] });
      recorded.push([id, key]);
    };
    const steps = [
      record,
      record,
      record,
      (id: string) => service(`PUT /customers/${id}`, { plan: plans[pick(3)] }),
      () => putPlan(plans[pick(3)]!),
      (id: string, key: string) => service(`PUT /customers/${id}/grants/${key}`, { units: 50 }),
      () => {
        const [id, eventKey] = recorded.at(-1) ?? ["a", "none"];
        return service("POST /usage/refunds", { eventKey }, { "holdfast-customer": id });
      },
      async (id: string) => {
        await service(`DELETE /customers/${id}`);
        await customer(id, { plan: "max" });
      },
      () => backend.advanceMs(90_000),
      async () => backend.clock.setMs(backend.nowMs() + 4 * DAY_MS),
    ];
    const seen = new Set<string>();
    for (let step = 0; step < sizeForRun(55, 90); step += 1) {
      await Promise.all([refresh(), steps[pick(steps.length)]!(ids[pick(3)]!, `k${step}`), refresh()]);
      const { charges } = await overview();
      const { statements } = await operator("GET /statements?limit=100");
      const lines: { currency: string; total: string }[] = statements.flatMap(
        ({ lines }: { lines: [] }) => lines,
      );
      expect(charges, `step ${step}`).toEqual(sumByKey(lines.map((line) => [line.currency, line.total])));
      seen.add(JSON.stringify(charges));
    }
    expect(seen.size).toBeGreaterThan(20);

    type Entry = {
      _id: string;
      _creationTime: number;
      atMs: number;
      feature: string;
      units: number;
      prepaidUnits?: number;
    };
    const { days } = await overview();
    const entries = (await backend.readAll<Entry>("entries")).filter(({ atMs }) => atMs >= days[0].dayMs);
    expect(sumByKey(days.flatMap(({ units }: { units: object }) => Object.entries(units)))).toEqual(
      sumByKey(entries.map((entry) => [entry.feature, String(entry.units + (entry.prepaidUnits ?? 0))])),
    );
  },
);

test("time alone ends a cap's window, a grant and the cycle", { tags: ["slow"] }, async () => {
  const caps = [{ key: "daily", units: 100, per: "day" }];
  const { backend, use, grant, jumpTo, overview } = await open({ ...PRO, caps });
  await use(100);
  await grant("trial", 50, { expiresAtMs: backend.nowMs() + 3 * DAY_MS });
  expect(await overview()).toMatchObject({
    prepaid: { tokens: "50" },
    blocked: [{ status: "at_limit", gauge: { kind: "cap", cap: { key: "daily" } } }],
  });
  await backend.advanceMs(5 * MINUTE_MS);
  await jumpTo("2026-10-11T00:00Z");
  expect(await overview()).toMatchObject({ blocked: [], prepaid: { tokens: "50" } });
  await jumpTo("2026-10-14T00:00Z");
  expect(await overview()).toEqual(expect.objectContaining({ prepaid: {}, charges: { USD: "1" } }));
  await jumpTo("2026-11-10T12:00Z");
  expect(await overview()).toEqual(expect.objectContaining({ charges: {}, top: [], days: [] }));
  expect(await backend.readAll("customerRollups")).toMatchObject([{ dueAtMs: null }]);
});

async function recordEvents({ service }: Awaited<ReturnType<typeof open>>, customer: string, count: number) {
  for (let from = 0; from < count; from += 200) {
    const events = Array.from({ length: 200 }, (_, index) => ({
      key: `${from + index}`,
      customer,
      units: 1,
    }));
    await service("POST /usage/events", { events });
  }
}

test("after the clock jumps an hour ahead and back, the figures catch up", { tags: ["slow"] }, async () => {
  const product = await open({ ...PRO, limits: { tokens: null } });
  const { backend, customer, grant, query } = product;
  const realMs = backend.nowMs() + MINUTE_MS;
  await grant("trial", 50, { expiresAtMs: realMs + HOUR_MS / 2 });
  for (const id of ["busy", "late"]) await customer(id, { plan: "pro" });
  await backend.advanceMs(HOUR_MS);
  Object.assign(backend.clock, { currentMs: realMs });
  // Restart the crons after moving the clock back. With a real clock, they would notice the jump within 30 seconds.
  await backend.engine.runtime.crons.start();

  await recordEvents(product, "busy", 1_000);
  await recordEvents(product, "late", 200);
  await backend.advanceMs(4 * MINUTE_MS);
  expect(await query("dashboard/overview:business")).toMatchObject({
    charges: { USD: "12" },
    days: [{ units: { tokens: "1200" } }],
    prepaid: { tokens: "50" },
  });
  expect(await query("dashboard/overview:asOf")).toBe(backend.nowMs());
});

test("figures that omit the newest entries are dated before those entries, also in the health check", async () => {
  const product = await open({ ...PRO, limits: { tokens: null } });
  const { backend, query, refresh } = product;
  const recordedAtMs = backend.nowMs();
  await recordEvents(product, "acme", 1_000);
  await backend.advanceMs(MINUTE_MS / 2);
  await refresh();
  expect(await query("dashboard/overview:asOf")).toBe(recordedAtMs);
  const { runs } = await query("health:forOperators");
  expect(runs).toContainEqual(expect.objectContaining({ name: "rollup", lastGoodAtMs: recordedAtMs }));
});

test("a plan's new limit and a pause reach the overview", async () => {
  const { operator, service, use, hold, overview, query } = await open();
  await use(100);
  await overview();
  await operator("PUT /plans/pro", { ...PRO, name: "Pro", limits: { tokens: 110 }, prices: { images: "1" } });
  await use(1);
  expect(await overview()).toMatchObject({
    counts: { near_limit: "1" },
    near: [{ isUnpriced: false }],
  });
  await service("PUT /customers/acme", { jobsPerMinute: 0 });
  await hold(1);
  await hold(2);
  expect((await overview()).counts).toEqual({ paused: "1" });
  expect(await query("dashboard/overview:refusals")).toMatchObject([
    { account: { name: "acme" }, requestedUnits: 2 },
  ]);
});

test("the overview marks a customer with a price that only Stripe knows", async () => {
  const { overview } = await openStripePricedProduct();
  expect(await overview()).toMatchObject({ counts: { unpriced: "1" }, top: [{ isUnpriced: true }] });
});

test("lab runs are not customers", async () => {
  const { backend, overview, query } = await open();
  const keys = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(PRODUCT_OPERATOR_KEY) };
  await backend.mutation("lab:start", {
    ...keys,
    jobs: 5,
    units: 40,
    limitUnits: 100,
    steps: 1,
    stepMs: 100,
  });
  await backend.advanceMs(3 * MINUTE_MS);
  expect(await backend.readAll("entries")).not.toEqual([]);
  expect(await backend.readAll("refusals")).not.toEqual([]);
  expect(await overview()).toMatchObject({ counts: { active: "1" }, days: [], top: [] });
  expect(await query("dashboard/overview:refusals")).toEqual([]);
});

test.each([
  [true, 0],
  [false, 1],
])("an account with isLoadTest %s adds %i to the business figures", async (isLoadTest, count) => {
  const { operator, ownKey, overview, query, list } = await open();
  const { account } = await operator("POST /accounts", { name: "Load", limitUnits: 10, isLoadTest });
  const own = await ownKey({ accountId: account.id });
  await own("POST /usage/events", { events: [{ key: "all", units: 10 }] });
  await own("POST /jobs", { key: "refused", units: 1 });
  const { counts, days, top, blocked } = await overview();
  expect(Number(counts.at_limit ?? 0)).toBe(count);
  for (const rows of [days, top, blocked, await query("dashboard/overview:refusals")])
    expect(rows).toHaveLength(count);
  expect((await list()).customers).toHaveLength(1 + count);
});

test("a customer with damaged counters keeps its figures, is reported and does not stop the others", async () => {
  const { backend, use, customer, service, overview } = await open();
  await use(100);
  await overview();
  const [shard] = await backend.readAll("shards");
  await backend.patchRow(shard!._id, { units: 0.5 });
  await service("PUT /customers/acme", { name: "Acme" });
  await (
    await customer("other", { plan: "pro" })
  )("POST /usage/events", { events: [{ key: "e", units: 200 }] });
  expect(await overview()).toMatchObject({ charges: { USD: "3" }, counts: { active: "2", failed: "1" } });
  await backend.patchRow(shard!._id, { units: 100 });
  await backend.advanceMs(10 * MINUTE_MS);
  expect((await overview()).counts).toEqual({ active: "2" });
});

test("more entries and customers than one page holds are all counted", { tags: ["slow"] }, async () => {
  const { backend, operator, service, overview } = await open();
  for (let index = 0; index < 120; index += 1) await service(`PUT /customers/c${index}`, { plan: "pro" });
  for (let batch = 0; batch < 4; batch += 1) {
    const events = Array.from({ length: 240 }, (_, index) => ({
      key: `${batch} ${index}`,
      customer: `c${index % 120}`,
      units: 1,
    }));
    await service("POST /usage/events", { events });
  }
  backend.clock.setMs(backend.nowMs() + 2 * MINUTE_MS);
  expect(await overview()).toMatchObject({ charges: { USD: "9.6" }, days: [{ units: { tokens: "960" } }] });
  await operator("PUT /plans/pro", { ...PRO, name: "Pro", prices: { tokens: "1" }, effective: "now" });
  expect((await overview()).charges).toEqual({ USD: "960" });
});

test(
  "with more changed customers than one run computes, the figures state their age and the worker stays healthy",
  { tags: ["slow"] },
  async () => {
    const { backend, operator, service, query, overview, sweepsStarted } = await open();
    const count = 40;
    const run = async () => {
      await backend.action("rollups:run", { customersMax: 25 });
      const { runs } = await query("health:forOperators");
      return {
        dollars: Number((await query("dashboard/overview:business")).charges.USD ?? 0),
        asOfMs: await query("dashboard/overview:asOf"),
        goodAtMs: runs.find(({ name }: { name: string }) => name === "rollup").lastGoodAtMs,
      };
    };
    const passMinutes = (minutes: number) => (
      backend.clock.setMs(backend.nowMs() + minutes * MINUTE_MS),
      backend.nowMs()
    );
    for (let index = 0; index < count; index += 1) await service(`PUT /customers/c${index}`, { plan: "pro" });
    backend.engine.runtime.crons.stop();
    passMinutes(2);
    await overview();

    const usedAtMs = passMinutes(2);
    for (let from = 0; from < count; from += 20) {
      const events = Array.from({ length: 20 }, (_, index) => ({
        key: "e",
        customer: `c${from + index}`,
        units: 100,
      }));
      await service("POST /usage/events", { events });
    }
    let nowMs = passMinutes(20);
    // A run computes customers in whole batches of ten, so with a maximum of 25 it stops after 30.
    expect(await run()).toEqual({ dollars: 30, asOfMs: usedAtMs, goodAtMs: nowMs });
    expect(await run()).toEqual({ dollars: count, asOfMs: nowMs, goodAtMs: nowMs });

    // After a plan is edited, a sweep recomputes the figures of the plan's customers.
    const beforeEditMs = nowMs;
    passMinutes(1);
    await operator("PUT /plans/pro", { ...PRO, name: "Pro", prices: { tokens: "0.005" } });
    await sweepsStarted();
    nowMs = passMinutes(2);
    expect(await run()).toMatchObject({ asOfMs: beforeEditMs, goodAtMs: nowMs });

    // The first run after an upgrade has no limit on the number of customers.
    await backend.patchRow((await backend.readAll("rollupState"))[0]!._id, { rulesVersion: 1 });
    expect(await run()).toEqual({ dollars: count / 2, asOfMs: nowMs, goodAtMs: nowMs });
  },
);
