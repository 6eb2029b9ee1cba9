// What a seller gets who leaves an option out, and how it gets the other behavior.
import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

const START_MS = Date.UTC(2026, 10, 1);
const paid = (amount: string, fields: object = {}) => ({ currency: "USD", fee: { amount }, ...fields });
const included = (tokens: number) => ({ included: { tokens } });
const priced = (tokens: string) => ({ currency: "USD", prices: { tokens } });
const STARTER = paid("20", { ...included(1000), ...priced("0.05") });
const BIG = paid("200", { ...included(20_000), ...priced("0.05") });
const MODEL = { protocol: "openai", baseUrl: "https://models.test/v1", maxOutputTokens: 100 };
const NOW = { effective: "now" };

/** The customer `acme` is on the plan `pro`, and its cycle has 30 days. */
async function open(plan: object | null, own: object = {}) {
  const product = await openPricedProduct(plan, own, { startMs: START_MS });
  const { operator, service, acme } = product;
  return {
    ...product,
    day: (days: number) => product.jumpTo(new Date(START_MS + days * DAY_MS).toISOString()),
    put: (key: string, fields: object) => operator(`PUT /plans/${key}`, { name: key, ...fields }),
    patch: (fields: object) => operator("PATCH /plans/pro", fields),
    change: (fields: object) => service("PUT /customers/acme", fields),
    own: async () => (await service("GET /customers/acme")).customer,
    amount: async () => (await acme("GET /usage/statement")).amount,
    enforce: async (units: number) => (await product.event(units, { enforce: true })).status,
  };
}

/** Opens a seller whose only plan has images. */
const openWithoutTokens = () => open({ included: { images: 100 } });

test.each<[string, (option: object) => Promise<unknown>, unknown, object, unknown]>([
  [
    "included units without a price stop usage",
    async (option) => {
      const { enforce } = await open(paid("20", { ...included(2000), limits: { tokens: null }, ...option }));
      return [await enforce(2000), await enforce(48_000)];
    },
    ["recorded", "refused"],
    priced("0"),
    ["recorded", "recorded"],
  ],
  [
    "a price needs no limit",
    async (option) => await (await open({ ...priced("0.05"), ...option })).enforce(1),
    "recorded",
    { limits: { tokens: 0 } },
    "refused",
  ],
  [
    "a sold feature keeps its stored limit",
    async (option) => {
      const { put } = await open({ ...priced("0.05"), limits: { tokens: 700 } });
      return (await put("pro", { limits: { images: 1, ...option } })).plan.limits.tokens;
    },
    700,
    { tokens: 0 },
    0,
  ],
  [
    "an upgrade with three days left buys a tenth of the units",
    async (option) => {
      const { put, day, change, usage } = await open(null);
      await put("big", paid("200", { ...included(30_000), ...option }));
      await day(27);
      await change({ plan: "big" });
      return (await usage()).included.units;
    },
    3000,
    { prorateIncluded: false },
    30_000,
  ],
  [
    "a higher price waits for the next cycle",
    async (option) => {
      const { event, patch, amount, day } = await open(priced("0.05"));
      await event(1000);
      await patch({ ...priced("0.50"), ...option });
      const first = await amount();
      await day(31);
      await event(10);
      return [first, await amount()];
    },
    ["50", "5"],
    NOW,
    ["500", "5"],
  ],
  [
    "a PUT keeps the prices and the click limit",
    async (option) => {
      const { put } = await open({ ...priced("0.05"), limits: { tokens: 5, clicks: 10 } });
      const { plan } = await put("pro", { limits: { tokens: 6 }, ...option });
      return [plan.prices?.tokens, plan.limits.clicks];
    },
    ["0.05", 10],
    { prices: {}, limits: { tokens: 6, clicks: null } },
    [undefined, null],
  ],
  [
    "a PUT keeps the limits",
    async (option) => (await (await open({ limits: { tokens: 5 } })).put("pro", option)).plan.limits,
    { tokens: 5 },
    { limits: {} },
    {},
  ],
  [
    "a PUT keeps a model's weights and feature",
    async (option) => {
      const { operator } = await open(null);
      await operator("PUT /models/m", { ...MODEL, feature: "images", weights: { output: "5" } });
      const { model } = await operator("PUT /models/m", { ...MODEL, ...option });
      return [model.feature, model.weights.output];
    },
    ["images", "5"],
    { feature: "tokens", weights: {} },
    ["tokens", "1"],
  ],
  [
    "a renamed kind keeps its pending rate, also on a retry",
    async (option) => {
      const { operator } = await open(null);
      const kind = { feature: "images", units: 40 };
      await operator("PUT /kinds/image", kind);
      await operator("PUT /kinds/image", { ...kind, units: 50, fromMs: START_MS + DAY_MS });
      const rename = () => operator("PUT /kinds/image", { ...kind, name: "Pictures", ...option });
      await rename();
      return (await rename()).kind.next?.units;
    },
    50,
    { fromMs: START_MS - DAY_MS },
    undefined,
  ],
  [
    "a push for the next cycle raises no rate now",
    async (option) => {
      const { operator } = await open(null);
      await operator("PUT /kinds/image", { feature: "images", units: 40 });
      const kinds = { image: { feature: "images", units: 50, ...option } };
      return (await operator("PUT /price-list", { kinds, effective: "next_cycle" })).status;
    },
    400,
    { fromMs: START_MS },
    200,
  ],
  [
    "an upgrade ends included units that the customer has outgrown",
    async (option) => {
      const { put, change, event, amount } = await open(STARTER, included(1500));
      await put("big", BIG);
      await change({ plan: "big", ...option });
      await event(20_000);
      return await amount();
    },
    "0",
    included(1500),
    "925",
  ],
  [
    "web search needs a weight",
    async (weights) => {
      const providerTools = { webSearch: { maxUses: 3, resultTokens: 1000 } };
      return (await (await open(null)).operator("PUT /models/m", { ...MODEL, providerTools, weights }))
        .status;
    },
    400,
    { webSearch: "0" },
    200,
  ],
  [
    "a new customer gets the default plan",
    async (option) => {
      const { service } = await open({ limits: { tokens: 100 }, isDefault: true });
      return (await service("PUT /customers/new", option)).customer.plan;
    },
    "pro",
    { plan: null },
    null,
  ],
  [
    "a fallback URL is refused",
    async (option) => {
      const { operator, acme } = await open(null);
      await operator("PUT /ops/settings", { overdueBlockDays: 1, ...option });
      const link = { target: "https://example.com/", capUnits: 1, overCapTarget: "https://example.com/" };
      return (await acme("POST /links", link)).status;
    },
    400,
    { allowLinkFallbacks: true },
    201,
  ],
  [
    "a customer whose plan has ended creates no short link",
    async (option) => {
      const { change, acme } = await open({ limits: { clicks: 10 } });
      await change({ plan: null, ...option });
      return (await acme("POST /links", { target: "https://example.com/" })).status;
    },
    403,
    { limits: { clicks: null } },
    201,
  ],
])("%s", async (_title, run, byDefault, option, otherwise) => {
  expect([await run({}), await run(option)]).toEqual([byDefault, otherwise]);
});

const DAILY_CAP = { key: "daily", units: 5, per: "day" };

test.each<[string, (feature: object) => object | undefined]>([
  ["PUT /customers/acme/grants/gift", (feature) => ({ units: 100, ...feature })],
  ["PUT /packs/small", (feature) => ({ units: 100, amount: "5", currency: "USD", ...feature })],
  ["PUT /models/m", (feature) => ({ ...MODEL, ...feature })],
  ["PUT /price-list", (feature) => ({ models: { m: { ...MODEL, ...feature } } })],
  ["PATCH /plans/pro", (feature) => ({ caps: [{ ...DAILY_CAP, ...feature }] })],
  ["PUT /customers/acme", (feature) => ({ caps: [{ ...DAILY_CAP, ...feature }] })],
  ["POST /jobs", (feature) => ({ key: "job", units: 1, ...feature })],
  ["GET /usage", () => undefined],
  ["GET /usage/summary", () => undefined],
])("%s needs a feature if no tokens are sold", async (line, bodyOf) => {
  const { operator, acme, service } = await openWithoutTokens();
  const send = line.includes("/customers") ? service : /jobs|usage/.test(line) ? acme : operator;
  expect(await send(line, bodyOf({}))).toMatchObject({
    status: 400,
    detail: expect.stringContaining('"images"'),
  });
  const query = line.startsWith("GET") ? "?feature=tokens" : "";
  expect((await send(line + query, bodyOf({ feature: "tokens" }))).status).not.toBe(400);
});

test("an event needs a feature if no tokens are sold, unless its customer has tokens", async () => {
  const { event, grant } = await openWithoutTokens();
  expect(await event(1)).toMatchObject({ status: "invalid" });
  await grant("tokens", 5);
  expect(await event(1)).toMatchObject({ status: "recorded" });
});

test.each<[string, object, object, string]>([
  ["a higher fee", STARTER, { fee: { amount: "25" } }, "waits"],
  ["a lower fee", STARTER, { fee: { amount: "15" } }, "applies"],
  ["a lower price", STARTER, priced("0.04"), "applies"],
  ["a price for free usage", { limits: { tokens: 100 } }, priced("0.01"), "waits"],
  ["a new feature's first price", STARTER, { prices: { images: "1" } }, "applies"],
  ["fewer included units", STARTER, included(999), "waits"],
  ["more included units", STARTER, included(1001), "applies"],
  ["less rollover", { ...STARTER, rollover: { tokens: 2 } }, { rollover: { tokens: 1 } }, "waits"],
  ["a paid plan's lower limit", paid("20", { limits: { tokens: 100 } }), { limits: { tokens: 50 } }, "waits"],
  ["a free plan's lower limit", { limits: { tokens: 100 } }, { limits: { tokens: 50 } }, "applies"],
  ["a limit of 0", STARTER, { limits: { tokens: 0 } }, "applies"],
  ["a usage cap", STARTER, { caps: [DAILY_CAP] }, "applies"],
  ["a limit of 0 with a rise", STARTER, { limits: { tokens: 0 }, ...priced("0.06") }, "waits"],
  ["a usage cap with a rise", STARTER, { caps: [DAILY_CAP], ...priced("0.06") }, "waits"],
  [
    "a limit of 0 with a rise, for now",
    STARTER,
    { limits: { tokens: 0 }, ...priced("1"), ...NOW },
    "applies",
  ],
  ["removing the only price", priced("0.05"), { prices: { tokens: null } }, "is refused"],
  ["removing the click price", { currency: "USD", prices: { clicks: "1" } }, { prices: null }, "is refused"],
  ["a limit above the stop", included(100), { limits: { tokens: 500 } }, "applies"],
  ["a limit in place of the stop", included(100), { limits: { tokens: 500 }, maxOverage: null }, "applies"],
  [
    "a higher yearly fee with more units",
    { ...STARTER, fee: { amount: "200", per: "year" } },
    { fee: { amount: "400" }, ...included(5000) },
    "waits",
  ],
  ["a first price that omits the stop", included(100), priced("0.05"), "applies"],
  ["a first price that removes the stop", included(100), { ...priced("0.05"), maxOverage: null }, "applies"],
])("%s", async (_title, plan, edit, outcome) => {
  const { status, effective } = await (await open(plan)).patch(edit);
  expect({ 200: effective ? "waits" : "applies", 400: "is refused" }[status as number]).toBe(outcome);
});

test("a push that drops a price and its limit gives no usage away", async () => {
  const { operator, usage } = await open({ ...STARTER, limits: { tokens: 1e6 } });
  const pro = { name: "Pro", ...paid("20", included(1000)) };
  expect(await operator("PUT /price-list", { plans: { pro } })).toMatchObject({ status: 200 });
  expect(await usage()).toMatchObject({ freeUnits: 1000 });
});

const CLICKS = { currency: "USD", prices: { clicks: "0.01" }, limits: { clicks: 1e6 } };
const limited = (tokens: number, fields: object = {}) => ({ ...STARTER, limits: { tokens }, ...fields });

test.each<[string, object, object, object | number]>([
  ["a click limit", CLICKS, {}, 400],
  ["a click limit that is sent", CLICKS, { limits: { clicks: 50 } }, { clicks: 50 }],
  ["a limit beside maxOverage", limited(5000, { maxOverage: { tokens: 1e5 } }), {}, 400],
  ["maxOverage", { ...STARTER, maxOverage: { tokens: 1e5 } }, { limits: { tokens: null } }, 400],
  ["a limit that is sent", limited(5000), { limits: { tokens: 5000 } }, { tokens: 5000 }],
  ["a limit beside a stop", limited(5000), { maxOverage: { tokens: 0 } }, { tokens: 5000 }],
  ["a limit of the included units", limited(1000), {}, { tokens: 1000 }],
  ["a limit of 0", limited(0), {}, { tokens: 0 }],
])("a PUT that removes a price neither lifts nor gives away %s", async (_title, plan, edit, outcome) => {
  const saved = await (await open(plan)).put("pro", { prices: {}, ...edit });
  expect(saved.plan?.limits ?? saved.status).toEqual(outcome);
});

test("an edit is compared with the version that customers still have", async () => {
  const { event, patch, amount } = await open(priced("0.05"));
  await event(1000);
  await patch(priced("0.50"));
  expect(await patch(priced("0.06"))).toMatchObject({ effective: "next_cycle" });
  expect(await patch({ ...priced("0.06"), ...NOW })).toMatchObject({ status: 400 });
  expect(await amount()).toBe("50");
  await patch({ ...priced("0.06"), ...NOW, correct: true });
  expect(await amount()).toBe("60");
});

test.each<[string, object, object]>([
  ["included units below the old plan's stay", included(500), included(500)],
  ["included units above the new plan's stay", included(25_000), included(25_000)],
  ["a limit of 0 stays", { limits: { tokens: 0 } }, { limits: { tokens: 0 } }],
  ["a limit below the old plan's stays", { limits: { tokens: 1500 } }, { limits: { tokens: 1500 } }],
  ["a limit that withholds paid units ends", { limits: { tokens: 3000 } }, { limits: {} }],
  ["a budget above the paid units stays", { limits: { tokens: 30_000 } }, { limits: { tokens: 30_000 } }],
])("after a scheduled upgrade, %s", async (_title, before, after) => {
  const { put, change, day, own } = await open({ ...STARTER, limits: { tokens: 2000 } }, before);
  await put("big", BIG);
  await change({ nextPlan: { plan: "big", at: "cycle_end" } });
  await day(31);
  const { plan, limits, included: units } = await own();
  expect({ plan, limits, included: units }).toEqual({ plan: "big", limits: {}, ...after });
});

test("included units above a late upgrade's share last until the cycle ends", async () => {
  const { put, change, day, usage } = await open(STARTER, included(5000));
  await put("big", BIG);
  await day(27);
  await change({ plan: "big" });
  const during = (await usage()).included.units;
  await day(31);
  expect([during, (await usage()).included.units]).toEqual([5000, 20_000]);
});

test("an upgrade soon after a late start takes no included units away", async () => {
  const { put, change, day, usage } = await open(null, included(5000));
  await put("small", { ...STARTER, ...included(4000) });
  await put("big", BIG);
  await day(26);
  await change({ plan: "small" });
  await day(27);
  await change({ plan: "big" });
  expect((await usage()).included.units).toBe(5000);
});

test("included units that are sent again after a late upgrade stay", async () => {
  const { put, change, day, own } = await open(STARTER, included(5000));
  await put("big", BIG);
  await day(27);
  await change({ plan: "big" });
  await change(included(5000));
  await day(31);
  expect(await own()).toMatchObject(included(5000));
});

test("outgrown included units still end after another feature's are removed", async () => {
  const product = await open(STARTER, { included: { tokens: 5000, images: 5 } });
  const { put, change, day, own, backend, event, amount } = product;
  await put("big", BIG);
  await day(27);
  await change({ plan: "big" });
  const override = { kind: "included", feature: "images" };
  await dashboardHelpers(backend).change("removeOverride", { accountId: (await own()).accountId, override });
  expect(await own()).toMatchObject(included(5000));
  await day(31);
  await event(20_000);
  expect(await amount()).toBe("0");
});

test.each([
  [{ correct: true }, { tokens: 1500 }],
  [{}, undefined],
])("a return with %j leaves the own included units %j", async (option, units) => {
  const { put, change, own } = await open(STARTER, included(1500));
  await put("big", BIG);
  await change({ plan: "big" });
  await change({ plan: "pro", ...option });
  expect((await own()).included).toEqual(units);
});

test.each<[string, object, object]>([
  ["has its own limits", {}, { limits: { tokens: 5 } }],
  ["would owe a fee", paid("20"), {}],
])("a new customer that %s gets no default plan", async (_title, plan, own) => {
  const { service } = await open({ limits: { tokens: 100 }, isDefault: true, ...plan });
  expect(await service("PUT /customers/new", own)).toMatchObject({ customer: { plan: null } });
});
