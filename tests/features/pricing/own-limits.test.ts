import { expect, test } from "vitest";
import { openStripeShop } from "../../helpers/stripe-shop.ts";
import { openShop, type Shop } from "./shop.ts";

const limits = { tokens: 50_000 };

/**
 * Opens a shop in which Acme is on the Metered plan and has a custom token limit. Also adds the Hobby plan, which is
 * free and allows 100 tokens and 20 images.
 */
async function openWithOwnLimit(): Promise<Shop> {
  const shop = await openShop({ plan: "metered", limits });
  await shop.put("hobby", { limits: { tokens: 100, images: 20 }, maxOverage: { tokens: 100 } });
  return shop;
}

type Steps = (shop: Shop) => Promise<unknown>;
const cancelThen =
  (steps: Steps): Steps =>
  async (s) => [await s.change({ plan: "hobby", limits }), await steps(s)];

test.each<[string, string | null, Steps]>([
  ["a move to a free plan, which ends it", null, (s) => s.move("hobby")],
  ["a move that sends it again", "open", cancelThen(async () => null)],
  ["a move to no plan, which ends it", null, (s) => s.move(null)],
  [
    "a scheduled move, which ends it",
    null,
    async (s) => [await s.change({ nextPlan: { plan: "hobby", at: "cycle_end" } }), await s.nextCycle()],
  ],
  ["a move with an unlimited override", "open", (s) => s.change({ plan: "hobby", limits: { tokens: null } })],
  [
    "a move to prices of 0 with own included units",
    "open",
    (s) => s.change({ plan: "zero", included: { tokens: 5 } }),
  ],
  ["a second move to a free plan", "open", cancelThen((s) => s.move(null))],
  [
    "a move that lowers the limit to the plan's",
    null,
    (s) => s.change({ plan: "hobby", limits: { tokens: 100 } }),
  ],
  ["a move to a paid plan", null, (s) => s.change({ plan: "cheap", included: { tokens: 5 } })],
  [
    "a scheduled move to a paid plan",
    "open",
    async (s) => [await s.change({ nextPlan: { plan: "cheap", at: "cycle_end" } }), await s.nextCycle()],
  ],
  [
    "that move and the override's removal",
    "withdrawn",
    async (s) => [
      await s.change({ nextPlan: { plan: "cheap", at: "cycle_end" } }),
      await s.nextCycle(),
      await s.change({ limits: {} }),
    ],
  ],
  ["a move between free plans", null, async (s) => [await s.move("free"), await s.move("hobby")]],
  ["a return to a paid plan", "withdrawn", cancelThen((s) => s.move("pro"))],
  ["the override's removal", "withdrawn", cancelThen((s) => s.change({ limits: {} }))],
  [
    "an operator's lower limit",
    "withdrawn",
    cancelThen((s) => s.operator(`PUT /accounts/${s.accountId}/limits`, { limitUnits: 1 })),
  ],
  [
    "an operator's removal of the limit",
    "withdrawn",
    cancelThen((s) => s.operator(`DELETE /accounts/${s.accountId}/limits`)),
  ],
  ["a rise of the plan's limit", "withdrawn", cancelThen((s) => s.patch("hobby", { limits }))],
  ["the customer's deletion", "withdrawn", cancelThen((s) => s.service("DELETE /customers/acme"))],
])("after %s, the review of own limits is %s", async (_title, status, steps) => {
  const shop = await openWithOwnLimit();
  await steps(shop);
  await shop.pass(1);
  expect(await shop.backend().readAll("reviews")).toMatchObject(
    status === null ? [] : [{ kind: "own_limits", status }],
  );
});

const own = {
  limits: { ...limits, images: 5 },
  included: { tokens: 9, images: 2 },
  maxOverage: { tokens: 101, images: 1 },
};

test.each([
  ["remove_overrides", "accept", { limits: { images: 5 }, maxOverage: { images: 1 } }],
  ["accept", "remove_overrides", own],
])("%s resolves the review once", async (decision, other, expected) => {
  const shop = await openWithOwnLimit();
  await shop.change({ plan: "hobby", ...own });
  const [{ id }] = await shop.reviews();
  const statuses: number[] = [];
  for (const each of ["write_off", decision, decision, other])
    statuses.push((await shop.operator(`POST /ops/reviews/${id}/decide`, { decision: each })).status);
  expect(statuses).toEqual([400, 200, 200, 409]);
  const { customer } = await shop.change({ name: "Acme" });
  expect({ limits: customer.limits, included: customer.included, maxOverage: customer.maxOverage }).toEqual(
    expected,
  );
  expect(await shop.backend().readAll("reviews")).toMatchObject([{ status: "decided", decision }]);
});

test.each(["capped", null])(
  "an overage removed on the plan %s does not return on a later free plan",
  async (plan) => {
    const shop = await openShop({ plan: "metered", limits, maxOverage: { tokens: 9000 } });
    await shop.put("capped", { limits: { tokens: 100 } });
    await shop.put("trial", {
      limits: { tokens: null },
      included: { tokens: 100 },
      maxOverage: { tokens: 0 },
    });
    await shop.move(plan);
    const [{ id }] = await shop.reviews();
    await shop.operator(`POST /ops/reviews/${id}/decide`, { decision: "remove_overrides" });
    const { customer } = await shop.change({ plan: "trial" });
    expect(customer.maxOverage).toBeUndefined();
  },
);

test("a canceled Stripe subscription reviews a spending cap that outlasts it", async () => {
  const shop = await openStripeShop();
  const buyer = await shop.signUp();
  await buyer.subscribe("pro");
  await shop.deliver();
  await buyer.put({ limits, maxOverage: { tokens: 9000 } });
  await buyer.cancel();
  expect(await shop.reviews()).toEqual([]);
  await shop.days(32);
  expect(await shop.reviews()).toMatchObject([{ kind: "own_limits", externalId: "acme" }]);
});

test.each([
  [undefined, 0],
  [400, 0],
  [399, 1],
])(
  "a purchase with a spending cap of 400, of a plan whose maxOverage is %s, opens %i reviews",
  async (listed, count) => {
    const shop = await openStripeShop();
    if (listed !== undefined)
      await shop.ok(shop.operator("PATCH /plans/pro", { maxOverage: { tokens: listed } }));
    const buyer = await shop.signUp();
    await buyer.put({ maxOverage: { tokens: 400 } });
    await buyer.subscribe("pro");
    await shop.deliver();
    expect(await buyer.get()).toMatchObject({ plan: "pro", maxOverage: { tokens: 400 } });
    expect(await shop.reviews()).toHaveLength(count);
  },
);

test("a purchase that keeps own settings opens the review, which can remove them", async () => {
  const shop = await openStripeShop();
  const buyer = await shop.signUp();
  await buyer.put({
    included: { tokens: 15 },
    flags: { sso: false },
    jobsPerMinute: 3,
    lowBalance: { tokens: 1 },
  });
  await buyer.subscribe("pro");
  await shop.deliver();
  const [review, ...others] = await shop.reviews();
  expect([review, others]).toMatchObject([{ kind: "own_limits" }, []]);
  await shop.ok(shop.operator(`POST /ops/reviews/${review.id}/decide`, { decision: "remove_overrides" }));
  expect(await buyer.own("GET /usage")).toMatchObject({ included: { units: 1000 } });
  const { included, flags, jobsPerMinute, lowBalance } = (await buyer.put({})).customer;
  expect({ included, flags, jobsPerMinute, lowBalance }).toEqual({ lowBalance: { tokens: 1 } });
});
