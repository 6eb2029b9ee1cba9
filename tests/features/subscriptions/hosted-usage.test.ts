import { expect, test } from "vitest";
import { headlineOf } from "../../../lib/rules/dashboard/headline.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

const PLAN = {
  limits: { tokens: 9_000 },
  currency: "USD",
  included: { tokens: 1_000 },
  prices: { tokens: "0.01" },
};
const TOKENS = { key: "tokens", name: "Tokens" };

async function openPage(plan: object = {}) {
  const product = await openPricedProduct({ ...PLAN, ...plan });
  const linkOf = async (id: string) => {
    const { url } = await product.service(`POST /customers/${id}/portal-sessions`, {});
    return product.client(new URL(url).hash.slice(1));
  };
  const page = async (line: string) => await (await linkOf("acme"))(line);
  return { ...product, linkOf, page, recent: async () => (await page("GET /portal/recent-usage")).entries };
}

test.each([
  ["included units", {}, 0, 630],
  ["included units and a pack", {}, 500, 1_130],
  ["daily units", { includedPerDay: { tokens: 100 } }, 0, 730],
  ["a pack alone", { included: null }, 500, 130],
])(
  "the units that the headline calls left are the last free ones: %s",
  async (_name, plan, packUnits, left) => {
    const { page, use, grant, line } = await openPage(plan);
    if (packUnits > 0) await grant("pack", packUnits);
    await use(370);
    const [usage] = (await page("GET /portal/usage")).features;
    expect(usage.price).toEqual({ rule: "0.01", currency: "USD" });
    expect(headlineOf(usage)).toEqual({ kind: "left", units: left, canBeBilled: true });
    await use(left);
    expect((await line()).units).toBe(0);
    await use(1);
    expect((await line()).units).toBe(1);
  },
);

test.each([[{ prices: {} }], [{ prices: { tokens: "0" } }]])("a plan with %j is not priced", async (plan) => {
  const { page } = await openPage(plan);
  const [usage] = (await page("GET /portal/usage")).features;
  expect([usage.isPriced, usage.price, headlineOf(usage).units]).toEqual([false, undefined, 9_000]);
});

test("recent usage has only times, units and the label that the seller chose", async () => {
  const { page, operator, use, event, acme, backend } = await openPage();
  const atMs = backend.nowMs();
  const metadata = { project: "Apollo", member: "private-member" };
  const tokens = { input: 6, cacheRead: 0, cacheWrite: 0, output: 1, reasoning: 0 };
  const { job } = await use(1_200, { key: "private-job", kind: "private-kind", metadata });
  await backend.advanceMs(1);
  await event(7, { key: "private-event", metadata, model: { name: "private-model", cost: "0.5", tokens } });
  await backend.advanceMs(1);
  await event(3);
  await acme("POST /usage/refunds", { jobId: job.id });
  const expected = (label: string | null) => ({
    status: 200,
    cursor: null,
    entries: [
      { feature: TOKENS, atMs: atMs + 2, units: 3, isRefund: false, label: null },
      { feature: TOKENS, atMs: atMs + 1, units: 7, isRefund: false, label },
      { feature: TOKENS, atMs, units: -1_200, isRefund: true, label },
      { feature: TOKENS, atMs, units: 1_200, isRefund: false, label },
    ],
  });
  expect(await page("GET /portal/recent-usage")).toEqual(expected(null));
  for (const [breakdownBy, label] of [
    ["metadata.project", "Apollo"],
    ["day", null],
  ] as const) {
    await operator("PATCH /ops/hosted-page", { breakdownBy });
    expect(await page("GET /portal/recent-usage")).toEqual(expected(label));
  }
  for (const query of ["text=private", "groupBy=kind", "cursor=private"])
    expect(await page(`GET /portal/recent-usage?${query}`)).toMatchObject({ status: 400 });
});

async function openPageWithKinds() {
  const product = await openPage();
  const { operator, acme, event, backend } = product;
  for (const [key, name] of [
    ["image", "Images"],
    ["unreleased", "Unreleased"],
  ])
    expect(await operator(`PUT /kinds/${key}`, { name, feature: "tokens", units: 40 })).toMatchObject({
      status: 200,
    });
  await acme("POST /usage/events", { events: [{ key: "images", kind: "image", count: 25 }] });
  for (const kind of ["model", "unlisted"]) {
    await backend.advanceMs(1);
    await event(kind.length, { kind });
  }
  return product;
}

test("by kind, recent usage and the breakdown name and count only the customer's own kinds", async () => {
  const { page, recent, operator, acme } = await openPageWithKinds();
  await operator("PATCH /ops/hosted-page", { breakdownBy: "kind" });
  expect((await page("GET /portal/breakdown")).groups).toEqual([
    { key: "image", name: "Images", units: 1_000, count: 1, usedCount: 25 },
    { key: "unlisted", units: 8, count: 1 },
    { key: "model", name: "Model calls", units: 5, count: 1 },
  ]);
  await acme("POST /usage/refunds", { eventKey: "images" });
  const entry = { feature: TOKENS, atMs: expect.any(Number), isRefund: false };
  expect(await recent()).toEqual([
    { ...entry, units: 8, label: "unlisted" },
    { ...entry, units: 5, label: "model", name: "Model calls" },
    { ...entry, units: -1_000, label: "image", name: "Images", usedCount: -25, isRefund: true },
    { ...entry, units: 1_000, label: "image", name: "Images", usedCount: 25 },
  ]);
});

test.each([null, "day", "metadata.project"])(
  "with breakdownBy %s, the page has no kind or count",
  async (breakdownBy) => {
    const { page, recent, operator } = await openPageWithKinds();
    await operator("PATCH /ops/hosted-page", { breakdownBy });
    const entry = { feature: TOKENS, atMs: expect.any(Number), isRefund: false, label: null };
    expect(await recent()).toEqual([8, 5, 1_000].map((units) => ({ ...entry, units })));
    expect(JSON.stringify(await page("GET /portal/breakdown"))).not.toMatch(/image|model|usedCount/i);
  },
);

test("recent usage pages through features and cycles, and a cursor opens no other customer's", async () => {
  const { page, linkOf, operator, service, customer, event, backend, jumpTo } = await openPage();
  expect(
    await operator("PUT /features/credits", { name: "Credits", display: { decimals: 3 } }),
  ).toMatchObject({ status: 200 });
  await service("PUT /customers/acme/grants/pack", { feature: "credits", units: 1_000 });
  for (let units = 1; units <= 30; units += 1) {
    if (units === 10) await jumpTo("2026-11-20T00:00:00Z");
    await backend.advanceMs(1);
    expect(await event(units, { feature: units % 2 === 0 ? "credits" : "tokens" })).toMatchObject({
      status: "recorded",
    });
  }
  const first = await page("GET /portal/recent-usage");
  const second = await page(`GET /portal/recent-usage?cursor=${first.cursor}`);
  expect([first.entries.length, second.cursor]).toEqual([25, null]);
  expect([...first.entries, ...second.entries].map(({ units }) => units)).toEqual(
    Array.from({ length: 30 }, (_, index) => 30 - index),
  );
  expect(first.entries[0].feature).toEqual({ key: "credits", name: "Credits", display: { decimals: 3 } });

  await customer("other", { plan: "pro" });
  const other = await linkOf("other");
  expect(await other(`GET /portal/recent-usage?cursor=${first.cursor}`)).toMatchObject({ entries: [] });
});

test("recent usage leaves out clicks, moves between meters and jobs that used nothing", async () => {
  const { recent, use, hold, settle, backend } = await openPage();
  await use(5);
  await settle(await hold(5), 0);
  const { _id, _creationTime, ...entry } = (await backend.readAll("entries"))[0]!;
  const unused = { ...entry, units: 0, includedUnits: undefined };
  for (const row of [
    { ...unused, key: "click", feature: "clicks", budgetCycle: null, units: 1 },
    { ...unused, key: "out", origin: { kind: "move" }, budgetCycle: null, correctsEntryId: _id, units: -5 },
    { ...unused, key: "in", origin: { kind: "move" }, budgetCycle: null, correctsEntryId: _id, units: 5 },
    { ...unused, key: "empty" },
  ])
    await backend.mutation("testRows:insert", { table: "entries", row, times: 1 });
  expect(await recent()).toMatchObject([{ units: 5 }]);
});
