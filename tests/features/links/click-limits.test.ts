import { describe, expect, test } from "vitest";
import { portalStatusOf } from "../../../app/billing/usage/status.ts";
import { convexApi } from "../../../lib/server/backend/convex-functions.ts";
import { hashApiKey } from "../../../lib/server/auth/api-keys.ts";
import { SERVER_SECRET } from "../../helpers/backend.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";
import { PRODUCT_OPERATOR_KEY } from "../../helpers/product.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { countDocumentsRead, recordClicks, visitorOf } from "./clicking.ts";
import { makeClick } from "./redirect/helpers.ts";
import { toPlanDraft } from "../../../app/ops/product/plan/draft.ts";
import { parsePlanDraft } from "../../../app/ops/product/plan/read-draft.ts";
import { BUILT_IN_FEATURES } from "../../../lib/rules/billing/features.ts";

const target = "https://example.com/";
const planOf = (clicks: number | null | undefined, price?: unknown) => ({
  name: "Plan",
  limits: { clicks },
  ...(price !== undefined && { currency: "USD", prices: { clicks: price } }),
});
const tiers = (first: string, rest: string) => ({
  tiers: [
    { upTo: 10, price: first },
    { upTo: null, price: rest },
  ],
});
const capOf = (clicks: number) => ({ maxOverage: { clicks } });
const codesOf = ({ warnings }: { warnings: { code: string }[] }) => warnings.map(({ code }) => code);

async function setUp(plan: object | null, own: object = {}) {
  const world = await openPricedProduct(plan, own);
  const { acme, backend, operator, service } = world;
  const linkId: string = (await acme("POST /links", { target, code: "sale" })).link.id;
  const visit = visitorOf(world);
  return {
    ...world,
    linkId,
    visit,
    status: async (code?: string) => (await visit(code)).status,
    click: (count: number, fields = {}) => recordClicks(backend, linkId, count, fields),
    clicks: () => acme("GET /usage?feature=clicks"),
    total: async () => Number((await acme("GET /usage/statement")).total),
    async moveTo(this: void, next: object, key = "next") {
      await backend.advanceMs(1000);
      await operator(`PUT /plans/${key}`, next);
      expect(await service("PUT /customers/acme", { plan: key })).toMatchObject({ status: 200 });
    },
  };
}
type World = Awaited<ReturnType<typeof setUp>>;

test.each([
  ["a plan's limit", planOf(10, "1"), {}, 10, 10],
  ["a limit of 0", planOf(0, "1"), {}, 0, 0],
  ["a customer's higher limit", planOf(10, "1"), { limits: { clicks: 15 } }, 15, 15],
  ["a customer's limit without a plan", null, { limits: { clicks: 3 } }, 3, 0],
  ["a spending cap below the limit", planOf(10, "1"), capOf(4), 4, 4],
  ["a spending cap above the limit", planOf(10, "1"), capOf(14), 10, 10],
  ["a spending cap of 0 and a free first tier", planOf(undefined, tiers("0", "1")), capOf(0), 10, 0],
  ["a spending cap above a free first tier", planOf(undefined, tiers("0", "1")), capOf(14), 14, 4],
])("%s stops the billed clicks and pauses the link", async (_what, plan, own, units, amount) => {
  const { click, clicks, total, status } = await setUp(plan, own);
  await click(20);
  expect(await clicks()).toMatchObject({
    usedUnits: units,
    limit: { limitUnits: units },
    freeUnits: 0,
    remainingUnits: 0,
  });
  expect([await total(), await status()]).toEqual([amount, 429]);
});

test.each([
  ["a plan that omits clicks", planOf(undefined, "1"), { limits: { tokens: 5 } }, 20],
  ["a plan's limit of null", planOf(null, "1"), {}, 20],
  ["a customer's limit of null", planOf(10, "1"), { limits: { clicks: null } }, 20],
  ["a spending cap on free clicks", planOf(undefined, "0"), capOf(5), 0],
  ["a spending cap without a plan", null, capOf(5), 0],
  ["a free last tier", planOf(undefined, tiers("1", "0")), {}, 10],
])("%s pauses nothing", async (_what, plan, own, amount) => {
  const { click, clicks, total, status } = await setUp(plan, own);
  await click(20);
  expect(await clicks()).toMatchObject({ usedUnits: 20, limitState: "unlimited", freeUnits: null });
  expect([await total(), await status()]).toEqual([amount, 302]);
});

test.each([undefined, 10])("an add-on leaves a plan's click limit of %s alone", async (limit) => {
  const fee = { currency: "USD", fee: { amount: "5" } };
  const { operator, service, click, clicks } = await setUp({ ...planOf(limit), ...fee });
  const addOn = { name: "Extra", isAddOn: true, ...fee, limits: {}, included: { tokens: 5 } };
  expect(await operator("PUT /plans/extra", { ...addOn, limits: { clicks: 5 } })).toMatchObject({
    status: 400,
  });
  await operator("PUT /plans/extra", addOn);
  expect(await service("PUT /customers/acme", { addOns: { extra: 1 } })).toMatchObject({ status: 200 });
  await click(20);
  expect(await clicks()).toMatchObject({ usedUnits: limit ?? 20 });
});

test.each([
  ["PUT /plans/pro", { name: "Pro", limits: { tokens: 5 } }, 10],
  ["PUT /plans/pro", { name: "Pro", limits: { clicks: null } }, null],
  ["PATCH /plans/pro", { limits: { tokens: 5 } }, 10],
  ["PATCH /plans/pro", { limits: { clicks: 5 }, effective: "next_cycle" }, 10],
  ["PUT /price-list", { plans: { pro: { name: "Pro", limits: { tokens: 5 } } } }, null],
  ["PUT /price-list", { plans: { pro: planOf(7) } }, 7],
])("after %s with %j, a click limit of 10 is %s", async (request, body, limitUnits) => {
  const { operator, backend, clicks } = await setUp(planOf(10));
  await backend.advanceMs(1000);
  expect(await operator(request, body)).toMatchObject({ status: 200 });
  expect(await clicks()).toMatchObject({ limit: { limitUnits } });
});

test("bots, prefetches and HEAD requests use none of the limit", async () => {
  const { visit, status } = await setUp(planOf(1));
  for (const request of [
    { headers: { "user-agent": "Googlebot" } },
    { headers: { "sec-purpose": "prefetch" } },
    { method: "HEAD" },
  ])
    expect(await visit("sale", request)).toMatchObject({ status: 302 });
  expect([await status(), await status()]).toEqual([302, 429]);
});

test("a pause covers every link, names no owner, and comes after a link's own click cap", async () => {
  const { acme, operator, backend, click, visit, status } = await setUp(planOf(5));
  await operator("PUT /ops/settings", { allowLinkFallbacks: true });
  const { link } = await acme("POST /links", { target, code: "capped", capUnits: 2 });
  await acme("POST /links", { target, code: "other", capUnits: 9, overCapTarget: target });
  await recordClicks(backend, link.id, 9);
  expect(await status()).toBe(302);
  await click(9);
  const page = await visit("other");
  expect(page).toMatchObject({
    status: 429,
    headers: { "retry-after": "300", "cache-control": expect.stringContaining("no-store") },
  });
  expect(page.text).not.toMatch(/acme|\bplan\b/i);
  expect(await status("capped")).toBe(410);
  expect((await acme("GET /links")).links).toMatchObject([
    { billedUnits: 0 },
    { billedUnits: 2 },
    { billedUnits: 3 },
  ]);
});

test.each<[string, (world: World, eventKey?: string) => Promise<unknown>, number]>([
  ["a new cycle", ({ jumpTo }) => jumpTo("2026-11-11T00:00:00Z"), 10],
  ["an upgrade", ({ moveTo }) => moveTo(planOf(15)), 5],
  ["a raised plan limit", ({ operator }) => operator("PATCH /plans/pro", { limits: { clicks: 12 } }), 2],
  [
    "an operator's limit",
    ({ operator, acme }) =>
      operator(`PUT /accounts/${acme.accountId}/limits`, { feature: "clicks", limitUnits: 13 }),
    3,
  ],
  ["a refund", ({ acme }, eventKey) => acme("POST /usage/refunds", { eventKey }), 1],
])("links resume after %s, and pause again", async (_what, makeRoom, freeUnits) => {
  const world = await setUp(planOf(10));
  const { click, clicks, status } = world;
  const [eventKey] = await click(12);
  expect(await status()).toBe(429);
  await makeRoom(world, eventKey);
  expect([await clicks(), await status()]).toMatchObject([{ freeUnits }, 302]);
  await click(freeUnits - 1);
  expect(await status()).toBe(429);
});

test("a limit below the cycle's clicks leaves them billed, and the next click starts the pause", async () => {
  const { service, click, total, status } = await setUp(planOf(undefined, "1"));
  await click(12);
  await service("PUT /customers/acme", { limits: { clicks: 5 } });
  expect([await status(), await status(), await total()]).toEqual([302, 429, 12]);
});

test("a late click counts in its own cycle, under the limit of its time", async () => {
  const { backend, jumpTo, moveTo, click, clicks, line, status } = await setUp(planOf(10, "1"));
  const atMs = Math.floor(backend.nowMs());
  await jumpTo("2026-11-11T00:00:00Z");
  await moveTo(planOf(3, "1"));
  await click(12, { atMs });
  expect([await line("?cycle=2026-10"), await clicks(), await status()]).toMatchObject([
    { units: 10 },
    { usedUnits: 0 },
    302,
  ]);
});

describe("a spending cap of 5 across a change to a plan at $1", () => {
  test.each([
    ["a price of 0", "0", 12, 17, 5],
    ["no price", undefined, 12, 17, 5],
    ["a free tier", tiers("0", "1"), 8, 13, 5],
    ["$2", "2", 3, 5, 8],
  ])("counts only what clicks at %s have cost", async (_what, price, earlier, usedUnits, amount) => {
    const { click, clicks, moveTo, total, status } = await setUp(planOf(undefined, price), capOf(5));
    await click(earlier);
    await moveTo(planOf(undefined, "1"));
    await click(1);
    await click(20);
    expect([await clicks(), await total(), await status()]).toMatchObject([{ usedUnits }, amount, 429]);
  });

  test("divides a batch that has clicks of both plans", async () => {
    const { backend, convex, linkId, moveTo, total } = await setUp(planOf(undefined, "0"), capOf(5));
    const twelve = () =>
      Array.from({ length: 12 }, () => makeClick({ linkId, atMs: Math.floor(backend.nowMs()) }));
    const free = twelve();
    await moveTo(planOf(undefined, "1"));
    const priced = twelve();
    const send = (clicks: typeof free) =>
      convex.mutation(convexApi.clicks.record, { linkId, accountId: "", clicks });
    expect(await send([...free, ...priced])).toEqual({ kind: "written", count: 12 });
    expect(await send(priced)).toEqual({ kind: "written", count: 12, isLimited: true });
    expect(await total()).toBe(5);
  });
});

test("a Stripe subscriber's clicks stop at its spending cap", { tags: ["slow"] }, async () => {
  const { operator, service, ok, signUp, deliver, backend } = await openStripeShop();
  await ok(operator("PUT /plans/links", planOf(50, "1")));
  await ok(operator("POST /plans/links/stripe-sync"));
  const { own, subscribe } = await signUp();
  await subscribe("links");
  await deliver();
  const [{ externalId }] = (await service("GET /customers")).customers;
  await ok(service(`PUT /customers/${externalId}`, capOf(7)));
  const { link } = await own("POST /links", { target });
  for (const count of [4, 20]) await recordClicks(backend, link.id, count);
  expect(await own("GET /usage/statement")).toMatchObject({ total: "7.00" });
});

test("the 8th and the 10th click of 10 send each webhook once, and the hosted page follows", async () => {
  const { acme, service, client, listen, click } = await setUp(planOf(10));
  const [thresholds, reached] = [
    await listen("usage.threshold_reached"),
    await listen("usage.limit_reached"),
  ];
  const { url } = await service("POST /customers/acme/portal-sessions", {});
  const page = () => client(new URL(url).hash.slice(1))("GET /portal/usage");
  expect(await page()).toMatchObject({ features: [{ feature: "clicks", freeUnits: 10 }] });
  const [eventKey] = await click(6);
  const seen = [];
  for (let count = 7; count <= 11; count += 1) {
    await click(1);
    seen.push(
      `${(await thresholds()).length} ${(await reached()).length} ${portalStatusOf(await page(), String).tone}`,
    );
  }
  expect(seen).toEqual(["0 0 good", "1 0 warn", "1 0 warn", "2 1 bad", "2 1 bad"]);
  await acme("POST /usage/refunds", { eventKey });
  await click(1);
  const data = { customer: "acme", feature: "clicks", limitUnits: 10 };
  expect(await thresholds()).toMatchObject([{ ...data, threshold: 80, usedUnits: 8 }, { threshold: 100 }]);
  expect(await reached()).toMatchObject([{ ...data, usedUnits: 10 }]);
});

test.each([
  ["operator", "PUT /plans/pro", (units: number) => planOf(units, "1")],
  ["service", "PUT /customers/acme", capOf],
  ["service", "PUT /customers/new", (clicks: number) => ({ limits: { clicks } })],
] as const)(
  "%s %s warns about a new click limit, and not about a repeated one",
  async (key, request, bodyOf) => {
    const world = await setUp(planOf(undefined, "1"));
    await world.operator("PUT /ops/settings", { allowLinkFallbacks: true });
    const save = async (units: number) => codesOf(await world[key](request, bodyOf(units)));
    expect([await save(5), await save(5)]).toEqual([["click_limit_fallbacks", "click_limit_visitors"], []]);
    await world.operator("PUT /ops/settings", { allowLinkFallbacks: false });
    expect(await save(6)).toEqual(["click_limit_visitors"]);
  },
);

test.each([
  [5, 1],
  [6, 0],
])(
  "after 5 clicks and a new limit of %d, the operator's search finds %d paused owners",
  async (clicks, count) => {
    const { backend, service, click } = await setUp(planOf(100));
    await click(5);
    await service("PUT /customers/acme", { limits: { clicks } });
    const operator = { serverSecret: SERVER_SECRET, keyHash: hashApiKey(PRODUCT_OPERATOR_KEY) };
    const request = { ...operator, query: "sale", cursor: null, limit: 20 };
    expect(await backend.query("takedown:search", request)).toHaveProperty("pausedAccountIds.length", count);
  },
);

test("an operator's limit and the switch for Kinde's limits warn too", async () => {
  const { operator, acme } = await setUp(null);
  for (const saved of [
    await operator(`PUT /accounts/${acme.accountId}/limits`, { feature: "clicks", limitUnits: 5 }),
    await operator("PUT /ops/settings", { enforceKindeClickLimits: true }),
  ])
    expect(codesOf(saved)).toEqual(["click_limit_visitors"]);
});

test.each([1000, null])(
  "after an upgrade to a limit of %s, a redirect reads only its link and account",
  async (limit) => {
    const { click, moveTo, convex } = await setUp(planOf(10));
    await click(10);
    await moveTo(planOf(limit));
    await click(1);
    expect(await countDocumentsRead(() => convex.query(convexApi.links.resolve, { code: "sale" }))).toBe(2);
  },
);

test.each([undefined, null, 0, 1000])("the plan editor saves a click limit of %s unchanged", (clicks) => {
  const limits: Record<string, number | null> = clicks === undefined ? {} : { clicks };
  const plan = { key: "pro", name: "Pro", limits, currency: "USD", prices: { clicks: "1" } };
  expect(parsePlanDraft(toPlanDraft(plan, BUILT_IN_FEATURES), plan, [])).toEqual({
    plan: expect.objectContaining({ limits }),
    errors: {},
  });
});

test("the error for a misspelled limit lists clicks", async () => {
  const { operator } = await setUp(planOf(10));
  expect((await operator("PATCH /plans/pro", { limits: { click: 5 } })).detail).toContain("clicks, images");
});
