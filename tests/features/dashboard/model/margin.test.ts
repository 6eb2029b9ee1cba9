import { expect, test, vi } from "vitest";
import type { StatementRow } from "../../../../convex/model/dashboard/months.ts";
import { DAY_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { openProduct } from "../../../helpers/product.ts";
import { openStripePricedProduct } from "../../../helpers/stripe.ts";

const tokens = { input: 10, cacheRead: 0, cacheWrite: 0, output: 5, reasoning: 0 };
const use = (cost?: string) => ({ name: "gpt", tokens, cost });

async function openBusiness() {
  const product = await openProduct();
  const plan = { limits: { tokens: null, images: null }, fee: { amount: "20" }, prices: { tokens: "0.01" } };
  for (const currency of ["USD", "EUR"])
    await product.operator(`PUT /plans/${currency}`, { name: currency, currency, ...plan });
  const { query, refresh } = dashboardHelpers(product.backend);
  let keys = 0;
  return {
    ...product,
    all: () => refresh().then(() => query("calls/costs:ofAll")),
    query,
    async join(this: void, id: string, currency = "USD") {
      const customer = await product.customer(id, { plan: currency });
      const call = async (fields: object, count = 1) => {
        const events = Array.from({ length: count }, () => ({ key: `e${keys++}`, units: 100, ...fields }));
        expect((await customer("POST /usage/events", { events })).results[0].status).toBe("recorded");
      };
      return Object.assign(customer, {
        use: call,
        margin: () => query("calls/costs:ofCustomer", { accountId: customer.accountId }),
      });
    },
  };
}

test("the margin leaves out customers with an unknown cost or another currency", async () => {
  const { join, all } = await openBusiness();
  const cases = [
    ["unknownCost", "USD", { model: use() }],
    ["otherCurrency", "EUR", {}],
  ] as const;
  for (const [reason, currency, usage] of cases) {
    const customer = await join(reason, currency);
    await customer.use({ model: use("4") });
    await customer.use(usage);
    expect(await customer.margin()).toMatchObject({ cost: "4", margin: null, excluded: [{ reason }] });
  }
  expect(await all()).toMatchObject({ cost: "8", margin: null });

  const known = await join("known");
  await known.use({ model: use("0.25") }, 2);
  await known.use({ feature: "images" });
  await join("idle");
  expect(await known.margin()).toMatchObject({
    calls: 2,
    cost: "0.5",
    margin: { charges: "22", amount: "21.5" },
  });
  expect(await all()).toEqual({
    calls: 5,
    uncostedCalls: 1,
    cost: "8.5",
    margin: { charges: "42", amount: "41.5" },
    excluded: cases.map(([reason]) => ({ reason, count: 1 })),
  });
});

test("a month's statements and their CSV have cost and margin, also once they are closed", async () => {
  const { join, all, query, backend, operator } = await openBusiness();
  await join("idle");
  await (await join("unknown")).use({ model: use() });
  await (await join("good")).use({ model: use("1") });
  const bad = await join("bad");
  await all();
  // The cycle ends before these are counted, which takes several steps.
  for (let batch = 0; batch < 3; batch++) await bad.use({ units: 1, model: use("0.1") }, 90);
  backend.clock.setMs(backend.nowMs() + 32 * DAY_MS);
  await all();
  const page = await query("dashboard/statements:ofMonth", {
    month: "2026-10",
    sort: "margin",
    cursor: null,
  });
  const rows = page.statements.map(({ account, models }: StatementRow) => [account.externalId, models]);
  expect(rows).toEqual([
    ["bad", { cost: "27", margin: "-4.3" }],
    ["good", { cost: "1", margin: "20" }],
    ...rows.slice(2),
  ]);
  expect(Object.fromEntries(rows.slice(2))).toStrictEqual({
    idle: undefined,
    unknown: { cost: null, margin: null },
  });

  const lines: string[] = (await operator("GET /statements?cycle=2026-10&format=csv")).text.split("\r\n");
  const costs = lines
    .filter((line) => /^accountId,|,bad,/.test(line))
    .map((line) => line.split(",").slice(-3));
  expect(costs).toEqual([
    ["modelCost", "margin", "decimals"],
    ["27", "-4.3", "0"],
    ["", "", ""],
  ]);
  expect(
    (await operator(`GET /accounts/${bad.accountId}/statement?cycle=2026-10&format=csv`)).text,
  ).not.toContain("margin");
});

test("the gate's admissions and a customer's margin do not read refusals", async () => {
  const { customer, query, backend } = await openBusiness();
  const acme = await customer("acme", { limits: { tokens: 100 } });
  expect((await acme("POST /jobs", { key: "large", units: 200 })).code).toBe("limit_reached");
  const { storage, catalog } = backend.engine.runtime;
  const indexes = catalog.find("refusals")!.indexes.map(({ id }) => id);
  const scan = vi.spyOn(storage, "scanIndex");
  const scans = () => scan.mock.calls.filter(([index]) => indexes.includes(index)).length;
  expect((await acme("POST /jobs", { key: "small", units: 1 })).job.status).toBe("running");
  await query("calls/costs:ofCustomer", { accountId: acme.accountId });
  expect(scans()).toBe(0);
});

test("the margin leaves out a customer with a price that only Stripe knows", async () => {
  const { query, accountId } = await openStripePricedProduct();
  const expected = { cost: "4", margin: null, excluded: [{ reason: "unpriced", count: 1 }] };
  expect(await query("calls/costs:ofCustomer", { accountId })).toMatchObject(expected);
  expect(await query("calls/costs:ofAll")).toMatchObject(expected);
});

test("an expired call has an unknown cost until it is reported, and a refund keeps the cost", async () => {
  const { join, all, backend } = await openBusiness();
  const acme = await join("acme");
  const start = async (kind: string) => {
    const { id, fence } = (await acme("POST /jobs", { key: kind, kind, units: 100, leaseMs: MINUTE_MS })).job;
    expect(await acme(`POST /jobs/${id}/charge`, { step: 1, units: 100, fence })).toMatchObject({
      status: 200,
    });
    return { id, fence };
  };
  const [{ id, fence }] = [await start("model"), await start("report")];
  await backend.advanceMs(5 * MINUTE_MS);
  expect(await all()).toMatchObject({ calls: 1, uncostedCalls: 1, margin: null });
  await acme(`POST /jobs/${id}/settle`, { outcome: "completed", fence, model: use("3") });
  expect(await all()).toMatchObject({ calls: 1, uncostedCalls: 0, cost: "3", margin: { amount: "19" } });
  await acme("POST /usage/refunds", { jobId: id });
  expect(await all()).toMatchObject({ calls: 1, cost: "3", margin: { amount: "18" } });
});

test(
  "many calls are each counted once over several steps, and drop out when their cycle ends",
  { tags: ["slow"] },
  async () => {
    const { join, all, backend } = await openBusiness();
    const acme = await join("acme");
    await all();
    for (let batch = 0; batch < 5; batch++) await acme.use({ units: 0, model: use("0.01") }, 90);
    await acme.use({ feature: "images", units: 0, model: use("1") });
    await backend.advanceMs(2 * MINUTE_MS);
    await acme.use({ units: 0, model: use("0.5") });
    const expected = { calls: 452, cost: "6", margin: { amount: "14" }, excluded: [] };
    for (let run = 0; run < 2; run++) {
      expect(await all()).toMatchObject(expected);
      expect(await acme.margin()).toMatchObject(expected);
      await backend.advanceMs(2 * MINUTE_MS);
    }
    backend.clock.setMs(backend.nowMs() + 32 * DAY_MS);
    expect(await all()).toMatchObject({ calls: 0, cost: "0", margin: null });
  },
);

test("after an upgrade there are no figures until earlier calls are counted", async () => {
  const { join, all, query, backend } = await openBusiness();
  await (await join("acme")).use({ model: use("3") });
  await backend.advanceMs(5 * MINUTE_MS);
  for (const table of ["rollupState", "customerRollups"]) {
    const [row] = await backend.readAll<{ _id: string; _creationTime: number; totals: object }>(table);
    const { models: _models, ...totals } = { models: null, ...row!.totals };
    await backend.patchRow(row!._id, { totals, hasMonths: undefined, callTally: undefined });
  }
  expect(await query("calls/costs:ofAll")).toBeNull();
  expect(await all()).toMatchObject({ calls: 1, cost: "3", margin: { amount: "18" } });
});

test("a closed cycle keeps its own margin beside the open one", async () => {
  const { join, all, query, backend } = await openBusiness();
  const acme = await join("acme");
  await acme.use({ model: use("3") });
  backend.clock.setMs(backend.nowMs() + 35 * DAY_MS);
  await acme.use({ model: use("7") });
  await all();
  const ofCycle = (cycle: string) => query("calls/costs:ofCycle", { accountId: acme.accountId, cycle });
  expect([await ofCycle("2026-10"), await acme.margin(), await ofCycle("2026-09")]).toMatchObject([
    { cost: "3" },
    { cost: "7" },
    null,
  ]);
});
