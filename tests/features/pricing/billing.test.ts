import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

const limits = { tokens: null };
const priced = (price: string, fields: object = {}) => ({
  limits,
  currency: "USD",
  prices: { tokens: price },
  ...fields,
});

/** Opens a product in which `acme` starts on the plan `pro`. Its first cycle ends on 2026-11-10 at noon. */
async function openBilled(plan: object, others: Record<string, object> = {}) {
  const product = await openPricedProduct(plan);
  for (const [key, fields] of Object.entries(others))
    await product.operator(`PUT /plans/${key}`, { name: key, ...fields });
  return {
    ...product,
    changePlan: (key: string | null) => product.service("PUT /customers/acme", { plan: key }),
    statement: (cycle = "2026-10") => product.acme(`GET /usage/statement?cycle=${cycle}`),
    closeCycle: async () => {
      await product.backend.advanceMs(2 * MINUTE_MS);
      await product.jumpTo("2026-11-10T12:00Z");
      await product.backend.advanceMs(3 * MINUTE_MS);
    },
  };
}

test.each([
  ["a plan without prices", "free", 2],
  ["a plan with a price of zero", "zero", 2],
  ["no plan", null, 2],
])("usage keeps its amount after a change to %s", async (_name, key, lineCount) => {
  const { event, changePlan, statement, closeCycle } = await openBilled(priced("0.00001"), {
    free: { limits },
    zero: priced("0"),
  });
  await event(509_000);
  await changePlan(key);
  expect(await statement()).toMatchObject({
    amount: "5.09",
    projectedAmount: "5.09",
    lines: [{ plan: "pro", units: 509_000 }],
  });
  await event(1000);
  await closeCycle();
  const closed = await statement();
  expect([closed.amount, closed.lines.length]).toEqual(["5.09", lineCount]);
});

test("an upgrade does not price earlier usage, and included units already given count against the new plan's", async () => {
  const big = priced("0.01", { included: { tokens: 1000 } });
  const { use, changePlan, statement } = await openBilled({ limits, included: { tokens: 100 } }, { big });
  await use(100);
  await changePlan("big");
  await use(1200);
  expect(await statement()).toMatchObject({
    amount: "3",
    lines: [
      { plan: "pro", units: 0, includedUnits: 100 },
      { plan: "big", units: 300, includedUnits: 900 },
    ],
  });
});

test("each plan has one line, to which its refunds and backdated events apply", async () => {
  const { event, acme, changePlan, statement, operator, backend } = await openBilled(priced("1"), {
    dear: priced("10"),
  });
  await event(5, { key: "first" });
  await changePlan("dear");
  await event(3, { key: "second" });
  const atMs = backend.nowMs() + 1;
  await backend.advanceMs(1000);
  await changePlan("pro");
  await event(2);
  const units = async () =>
    (await statement()).lines.map((line: { plan: string; units: number }) => [line.plan, line.units]);
  expect(await units()).toEqual([
    ["pro", 7],
    ["dear", 3],
  ]);
  await event(4, { atMs });
  for (const eventKey of ["first", "second"]) await acme("POST /usage/refunds", { eventKey });
  expect(await units()).toEqual([
    ["pro", 2],
    ["dear", 4],
  ]);
  await operator("PUT /plans/dear", { name: "Dear", ...priced("20") });
  await operator("DELETE /plans/dear");
  expect(await statement()).toMatchObject({ amount: "42" });
});

test.each([
  ["within its cycle", "2026-10-20T00:00Z", "2026-10"],
  ["just before the cycle ends", "2026-11-10T11:59:30Z", "2026-11"],
])("removing the plan %s does not make a running job free", async (_name, instant, cycle) => {
  const { hold, settle, changePlan, statement, jumpTo, backend, acme } = await openBilled(priced("1"));
  await jumpTo(instant);
  const job = await hold(10);
  await changePlan(null);
  await backend.advanceMs(MINUTE_MS);
  await settle(job, 7);
  expect(await statement(cycle)).toMatchObject({ amount: "7" });
  await acme("POST /usage/refunds", { jobId: job.job.id });
  expect((await statement(cycle)).lines.filter(({ units }: { units: number }) => units !== 0)).toEqual([]);
});

test("late usage that is written off is removed from the plan that it was recorded under", async () => {
  const { event, changePlan, statement, closeCycle, operator, backend } = await openBilled(priced("1"), {
    dear: priced("10"),
  });
  const atMs = backend.nowMs();
  await event(5);
  await backend.advanceMs(1000);
  await changePlan("dear");
  await event(1);
  await closeCycle();
  await event(7, { atMs });
  expect(await statement()).toMatchObject({ amount: "22" });
  await operator("POST /ops/report");
  const [review] = (await operator("GET /ops/reviews")).reviews;
  expect(await operator(`POST /ops/reviews/${review.id}/decide`, { decision: "write_off" })).toMatchObject({
    status: 200,
  });
  expect(await statement()).toMatchObject({
    amount: "15",
    lines: [
      { units: 5, correctionUnits: -7 },
      { units: 1, correctionUnits: 0 },
    ],
  });
});

test("a deleted customer's statement stays available by account id", async () => {
  const { event, service, operator, ownKey, customer } = await openBilled(priced("0.01"));
  await event(500);
  const { accountId } = await service("DELETE /customers/acme");
  const path = `GET /accounts/${accountId}/statement`;
  const kept = {
    accountId,
    externalId: null,
    deletedAtMs: expect.any(Number),
    amount: "5",
    projectedAmount: "5",
  };
  expect([await service(path), await operator(path)]).toMatchObject([kept, kept]);
  expect((await service(`${path}?format=csv`)).text).toContain(
    `${accountId},,2026-10,2026-10-10T12:00:00.000Z`,
  );
  const stranger = await ownKey(await customer("other", {}));
  expect([await stranger(path), await stranger("GET /statements")]).toMatchObject([
    { status: 403 },
    { status: 403 },
  ]);
});

test("a cycle anchor can be set until the first usage, and repeated afterwards", async () => {
  const { event, service, usage } = await openBilled(priced("1"));
  const put = (cycleAnchor: string) => service("PUT /customers/acme", { cycleAnchor });
  expect(await put("2026-03-01")).toMatchObject({ customer: { cycleAnchorMs: Date.parse("2026-03-01") } });
  await event(1);
  expect((await usage()).cycle).toMatchObject({ startMs: Date.parse("2026-10-01") });
  expect([await put("2026-03-01T00:00Z"), await put("2026-03-02")]).toMatchObject([
    { status: 200 },
    { code: "customer_conflict" },
  ]);
});

test("summaries and statements explain a job that ends in the next cycle", async () => {
  const { use, hold, settle, statement, acme, jumpTo } = await openBilled(priced("1"));
  await use(500);
  await jumpTo("2026-11-10T11:59:30Z");
  const job = await hold(300);
  await jumpTo("2026-11-10T12:00:30Z");
  await settle(job, 250);
  const [early, late] = [
    { fromPreviousCycleUnits: 0, toNextCycleUnits: 250 },
    { fromPreviousCycleUnits: 250, toNextCycleUnits: 0 },
  ];
  expect(await acme("GET /usage/summary?cycle=2026-10")).toMatchObject({ totalUnits: 750, ...early });
  expect(await acme("GET /usage/summary?cycle=2026-11")).toMatchObject({ totalUnits: 0, ...late });
  expect(await statement()).toMatchObject({ lines: [{ units: 500 }], cycleDifferences: [early] });
  expect(await statement("2026-11")).toMatchObject({ lines: [{ units: 250 }], cycleDifferences: [late] });
  await acme("POST /usage/refunds", { jobId: job.job.id });
  expect(await statement()).toMatchObject({ cycleDifferences: [] });
});

test("all statements of a cycle are paged, or streamed as CSV", { tags: ["slow"] }, async () => {
  const { service, operator, customer, jumpTo } = await openBilled(priced("0.5"));
  const ids = Array.from({ length: 60 }, (_, index) => `=c${index}`);
  await Promise.all(ids.map((id) => customer(id, { plan: "pro" })));
  await service("POST /usage/events", { events: ids.map((id) => ({ customer: id, key: "e", units: 3 })) });
  await jumpTo("2026-12-01");
  await customer("later", {});
  const listed = [];
  for (let cursor: string | null = ""; cursor !== null;) {
    const page = await service(
      `GET /statements?cycle=2026-10&limit=25${cursor && `&cursor=${encodeURIComponent(cursor)}`}`,
    );
    listed.push(...page.statements);
    ({ cursor } = page);
  }
  expect(listed.map(({ externalId }) => externalId as string).toSorted()).toEqual(
    ["acme", ...ids].toSorted(),
  );
  const rows = (await operator("GET /statements?cycle=2026-10&format=csv")).text.trimEnd().split("\r\n");
  expect(rows).toHaveLength(61);
  expect(rows[60]).toMatch(
    /^\w+,'=c\d+,2026-10,2026-10-10T12:00:00.000Z,2026-11-10T12:00:00.000Z,false,tokens,pro,3,0,USD,0.5,1.5,/,
  );
});

test(
  "a statement is announced once, and each later change with its difference",
  { tags: ["slow"] },
  async () => {
    const plan = priced("0.01", {
      limits: { tokens: null, images: null },
      prices: { tokens: "0.01", images: "1" },
    });
    const { event, acme, customer, closeCycle, listen, backend, service } = await openBilled(plan);
    const [closed, corrected] = [await listen("statement.closed"), await listen("statement.corrected")];
    await customer("idle", { plan: "pro" });
    const atMs = backend.nowMs();
    await event(500, { key: "a" });
    await event(2, { key: "b", feature: "images" });
    await closeCycle();
    expect(await closed()).toMatchObject([
      { customer: "acme", cycle: "2026-10", revision: 1, currency: "USD", amount: "7" },
    ]);

    await event(100, { key: "c", atMs });
    await backend.advanceMs(2 * MINUTE_MS);
    for (const eventKey of ["a", "b", "c"]) await acme("POST /usage/refunds", { eventKey });
    await service("DELETE /customers/acme");
    await backend.advanceMs(5 * MINUTE_MS);
    expect(await closed()).toHaveLength(1);
    expect(await corrected()).toMatchObject([
      {
        revision: 2,
        amount: "8",
        difference: { amount: "1", lines: [{ feature: "tokens", units: 100, amount: "1" }] },
      },
      {
        accountId: acme.accountId,
        revision: 3,
        amount: "0",
        difference: { amount: "-8", lines: [{ units: -2 }, { units: -600 }] },
      },
    ]);
  },
);
