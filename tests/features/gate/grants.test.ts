import { expect, test } from "vitest";
import { openPricedProduct } from "../../helpers/pricing.ts";

const priced = { currency: "USD", prices: { tokens: "0.01" } };
const withIncluded = { limits: { tokens: 3000 }, included: { tokens: 1000 }, ...priced };
const at = Date.parse;

test("a top-up pays after a free limit and outlives the cycle", async () => {
  const { use, hold, settle, grant, grantOf, line, usage, jumpTo } = await openPricedProduct({
    limits: { tokens: 1000 },
  });
  await use(900);
  await grant("pay_1", 500);
  const job = await hold(300);
  expect(await usage()).toMatchObject({ heldUnits: 100, prepaidUnits: 300, freeUnits: 300 });
  await settle(job, 250);
  expect(await line()).toMatchObject({ units: 1000, prepaidUnits: 150 });
  expect(await grantOf("pay_1")).toMatchObject({ freeUnits: 350, heldUnits: 0 });
  await jumpTo("2026-11-11");
  expect(await usage()).toMatchObject({ usedUnits: 0, freeUnits: 1350 });
});

test.each([
  ["included units, the grant, then overage", withIncluded, 2200, [700, 1000, 500], "7", 1300],
  [
    "a priced feature uses the grant first",
    { limits: { tokens: 1000 }, ...priced },
    600,
    [100, 0, 500],
    "1",
    900,
  ],
  [
    "a price of zero uses the limit first",
    { limits: { tokens: 1000 }, ...priced, prices: { tokens: "0.0" } },
    600,
    [600, 0, 0],
    "0",
    900,
  ],
  ["an unlimited feature uses the grant first", { limits: { tokens: null } }, 600, [100, 0, 500], null, null],
  [
    "included units above the limit",
    { ...withIncluded, limits: { tokens: 200 } },
    600,
    [0, 200, 400],
    "0",
    100,
  ],
])(
  "with a grant of 500: %s",
  async (_name, plan, usedUnits, [units, includedUnits, prepaidUnits], amount, freeUnits) => {
    for (const way of ["job", "event", "enforced event"]) {
      const { use, event, grant, line, usage, acme } = await openPricedProduct(plan);
      await grant("pay_1", 500);
      await (way === "job" ? use(usedUnits) : event(usedUnits, { enforce: way !== "event" }));
      expect(await line()).toMatchObject({ units, includedUnits, prepaidUnits, amount });
      expect(await usage()).toMatchObject({ freeUnits, prepaidUsedUnits: prepaidUnits });
      expect(await acme("GET /usage/summary")).toMatchObject({ totalUnits: usedUnits });
    }
  },
);

test("large concurrent holds do not bill a customer who stays within the included units", async () => {
  const { hold, settle, line, usage } = await openPricedProduct(withIncluded);
  const jobs = [await hold(1000), await hold(1000)];
  for (const job of jobs.toReversed()) await settle(job, 100);
  expect(await line()).toMatchObject({ units: 0, includedUnits: 200, amount: "0" });
  expect(await usage()).toMatchObject({ included: { units: 1000, usedUnits: 200 } });
});

test.each([
  ["keeps its 1,000 included units after a cut to 300", 300, { units: 200, includedUnits: 1000 }],
  ["gets the included units of a raise to 1,100", 1100, { units: 100, includedUnits: 1100 }],
])("a running job of 1,200 %s", async (_name, tokens, expected) => {
  const { hold, settle, line, service } = await openPricedProduct(withIncluded);
  const job = await hold(1200);
  await service("PUT /customers/acme", { included: { tokens } });
  await settle(job, 1200);
  expect(await line()).toMatchObject(expected);
});

test("a hold outlives its grant, and the units that it releases expire", async () => {
  const { hold, settle, grant, grantOf, line, usage, jumpTo } = await openPricedProduct({
    limits: { tokens: 0 },
  });
  await grant("promo", 100, { expiresAtMs: at("2026-10-11T12:00Z") });
  await jumpTo("2026-10-11T11:59:30Z");
  const job = await hold(80);
  await jumpTo("2026-10-11T12:01Z");
  expect(await hold(10)).toMatchObject({ code: "limit_reached" });
  await settle(job, 50);
  expect(await line()).toMatchObject({ units: 0, prepaidUnits: 50 });
  expect(await grantOf("promo")).toMatchObject({ status: "expired", freeUnits: 50 });
  expect(await usage()).toMatchObject({ freeUnits: 0, grants: [] });
});

test("monthly grants that last two cycles roll over", async () => {
  const { use, grant, usage, jumpTo } = await openPricedProduct({ limits: { tokens: 0 } });
  const months = ["2026-10", "2026-11", "2026-12", "2027-01", "2027-02"].map((month) => `${month}-10T12:00Z`);
  const starts = [];
  for (const [index, usedUnits] of [600, 300, 1].entries()) {
    await jumpTo(months[index]!);
    await grant(`month-${index}`, 1000, { expiresAtMs: at(months[index + 2]!) });
    starts.push((await usage()).freeUnits);
    await use(usedUnits);
  }
  expect(starts).toEqual([1000, 1400, 2000]);
});

test("an overdrawn budget does not reduce a later grant", async () => {
  const { event, grant, usage, line } = await openPricedProduct({ limits: { tokens: 100 } });
  await event(130);
  await grant("pay_1", 50);
  expect([(await usage()).freeUnits, (await line()).units]).toEqual([50, 130]);
});

test("grants pay by soonest expiry, then by age", async () => {
  const { use, grant, service } = await openPricedProduct(null);
  await grant("forever", 10);
  await grant("late", 10, { expiresAtMs: at("2027-06-01") });
  await grant("soon-a", 10, { expiresAtMs: at("2027-01-01") });
  await grant("soon-b", 10, { expiresAtMs: at("2027-01-01") });
  await use(15);
  await use(8);
  expect((await service("GET /customers/acme/grants")).grants).toMatchObject([
    { key: "soon-b", status: "used_up" },
    { key: "soon-a", status: "used_up" },
    { key: "late", status: "active", usedUnits: 3 },
    { key: "forever", usedUnits: 0 },
  ]);
});

test("a customer without a plan runs on grants", async () => {
  const { use, hold, grant, usage, service } = await openPricedProduct(null);
  expect([await hold(1), await usage()]).toMatchObject([
    { code: "no_plan", feature: "tokens" },
    { freeUnits: 0 },
  ]);
  await grant("pay_1", 10);
  await use(10);
  expect(await hold(1)).toMatchObject({ code: "limit_reached", freeUnits: 0 });
  await service("DELETE /customers/acme/grants/pay_1");
  expect(await hold(1)).toMatchObject({ code: "no_plan" });
});

test("a payment grants once, however it is repeated", async () => {
  const { grant, usage, service, jumpTo } = await openPricedProduct(null);
  const fields = { expiresAtMs: at("2026-10-12") };
  const responses = await Promise.all(["a", "a", "a", "b"].map((key) => grant(key, 100, fields)));
  expect(responses.filter(({ status }) => status === 201)).toHaveLength(2);
  expect(await grant("a", 101, fields)).toMatchObject({ status: 409, code: "key_conflict" });
  expect(await usage()).toMatchObject({ freeUnits: 200 });
  await service("DELETE /customers/acme/grants/a");
  expect(await grant("a", 100, fields)).toMatchObject({ status: 200, grant: { status: "revoked" } });
  await jumpTo("2026-10-13");
  expect(await grant("b", 100, fields)).toMatchObject({ status: 200, grant: { status: "expired" } });
  expect(await usage()).toMatchObject({ freeUnits: 0 });
});

test("revoking a grant reports its free and held units, and running jobs keep theirs", async () => {
  const { grant, hold, settle, extend, service, grantOf } = await openPricedProduct({
    limits: { tokens: 0 },
  });
  await grant("pay_1", 100);
  const job = await hold(30);
  expect(await service("DELETE /customers/acme/grants/pay_1")).toMatchObject({
    grant: { freeUnits: 70, heldUnits: 30 },
  });
  expect(await extend(job, 1)).toMatchObject({ code: "limit_reached" });
  await settle(job, 30);
  expect(await grantOf("pay_1")).toMatchObject({ status: "revoked", usedUnits: 30 });
});

test("invalid grants are refused, and only the service can grant", async () => {
  const { grant, service, acme, ownKey } = await openPricedProduct(null);
  for (const fields of [
    { units: 0 },
    { units: 1.5 },
    { feature: "clicks" },
    { feature: "video" },
    { expiresAtMs: 1_900_000_000 },
  ])
    expect(await grant("pay_1", 1, fields)).toMatchObject({ status: 400 });
  expect(await service("PUT /customers/nobody/grants/a", { units: 1 })).toMatchObject({ status: 404 });
  expect(await service("DELETE /customers/acme/grants/none")).toMatchObject({ status: 404 });
  expect(await (await ownKey(acme))("PUT /customers/acme/grants/a", { units: 1 })).toMatchObject({
    status: 403,
  });
  await Promise.all(Array.from({ length: 100 }, (_, index) => grant(`g${index}`, 1)));
  expect(await grant("one-more", 1)).toMatchObject({ status: 409, code: "customer_conflict" });
});

test("a retried event that a grant paid for is a duplicate", async () => {
  const { grant, event, grantOf } = await openPricedProduct(withIncluded);
  await grant("pay_1", 500);
  expect([await event(1200, { key: "e" }), await event(1200, { key: "e" })]).toEqual([
    { status: "recorded" },
    { status: "duplicate" },
  ]);
  expect(await grantOf("pay_1")).toMatchObject({ usedUnits: 200 });
});

test("an expired job pays its charges from its slices, before and after the sweep", async () => {
  const { grant, hold, acme, usage, backend } = await openPricedProduct({ limits: { tokens: 10 } });
  await grant("pay_1", 100);
  const { job } = await hold(60, { leaseMs: 10_000 });
  await acme(`POST /jobs/${job.id}/charge`, { step: 1, units: 25, fence: 1 });
  for (const waitMs of [10_000, 30_000]) {
    await backend.advanceMs(waitMs);
    expect(await usage()).toMatchObject({ usedUnits: 10, heldUnits: 0, prepaidUnits: 85, freeUnits: 85 });
  }
});

test("a grant reports each threshold once, and every top-up that runs out is reported", async () => {
  const { grant, use, hold, listen } = await openPricedProduct({ limits: { tokens: 0 } });
  const [low, blocked] = [await listen("grant.threshold_reached"), await listen("usage.limit_reached")];
  await grant("pay_1", 100);
  for (const units of [79, 1, 1, 19]) await use(units);
  await Promise.all([hold(1), hold(1)]);
  expect(await low()).toMatchObject([
    { customer: "acme", key: "pay_1", threshold: 80, usedUnits: 80, units: 100, balanceUnits: 20 },
    { threshold: 100, balanceUnits: 0 },
  ]);
  await grant("pay_2", 10);
  await hold(11);
  expect(await blocked()).toMatchObject([{ requestedUnits: 1 }, { requestedUnits: 11 }]);
});

test("the audit repairs grants, cap windows and included units", async () => {
  const caps = [{ key: "daily", units: 5000, per: "day" }];
  const { grant, use, hold, usage, backend, operator, allowRepairs } = await openPricedProduct({
    ...withIncluded,
    caps,
  });
  allowRepairs();
  await grant("pay_1", 500);
  await use(1100);
  await hold(50);
  const before = await usage();
  for (const table of ["grants", "capWindows"])
    await backend.patchRow((await backend.readAll(table))[0]!._id, { usedUnits: 7, heldUnits: 0 });
  await backend.patchRow((await backend.readAll("budgets"))[0]!._id, { includedUnits: 3 });
  expect(await operator("POST /ops/audit")).toMatchObject({ repaired: 3 });
  expect(await usage()).toEqual(before);
});

test("a prepaid customer without a plan is projected no billable usage", async () => {
  const { grant, use, line } = await openPricedProduct(null);
  await grant("pay_1", 100);
  await use(85);
  expect(await line()).toMatchObject({ units: 0, prepaidUnits: 85, projectedUnits: 0 });
});
