import { expect, test } from "vitest";
import { offerPack, offerPlan } from "../../../lib/providers/stripe/offers.ts";

const FREE = { key: "free", name: "Free", limits: { tokens: 100 } };
const PRO = {
  key: "pro",
  name: "Pro",
  currency: "USD",
  fee: { amount: "20" },
  limits: { tokens: null },
  prices: { tokens: "0.01" },
  stripePriceIds: ["price_1"],
};
const MAX = { ...PRO, key: "max", fee: { amount: "80" } };
const active = { status: "active", cancelAtMs: null };

const shopper = (
  currentPlan: typeof FREE | object | null,
  customer: object = {},
  dormantIds: string[] = [],
) => ({
  currentPlan: currentPlan as typeof FREE | null,
  dormantIds,
  customer: { limits: {}, seats: 1, nextPlan: null, ...customer },
});
const subscriber = (customer: object = {}) => shopper(PRO, { subscription: active, ...customer });

// oxfmt-ignore
test.each<[string, ReturnType<typeof shopper>, object, string | undefined]>([
  ["a free customer", shopper(FREE), {}, "80"],
  ["a customer without a plan, for pay as you go", shopper(null), { fee: undefined }, "0"],
  ["a subscriber, for a higher fee", subscriber(), {}, "80"],
  ["three seats, for a fee per seat", subscriber({ seats: 3 }), { fee: { amount: "10", perSeat: true } }, "30"],
  ["a flat plan that includes its whole limit", subscriber(), { prices: undefined, limits: { tokens: 500 }, included: { tokens: 500 } }, "80"],
  ["a flat plan without overage", subscriber(), { prices: undefined, maxOverage: { tokens: 0 } }, "80"],
  ["free overage", subscriber(), { prices: undefined, maxOverage: { tokens: 1 } }, undefined],
  ["a flat plan without overage, despite a spending cap", subscriber({ maxOverage: { tokens: 1 } }), { prices: undefined, maxOverage: { tokens: 0 } }, "80"],
  ["a free plan", shopper(null), { fee: { amount: "0" }, prices: { tokens: "0" } }, undefined],
  ["a plan without Stripe prices", shopper(FREE), { stripePriceIds: undefined }, undefined],
  ["another currency", subscriber(), { currency: "EUR" }, undefined],
  ["the same fee", subscriber(), { fee: { amount: "20.00" } }, undefined],
  ["a lower fee", subscriber(), { fee: { amount: "5" } }, undefined],
  ["usage that loses its price", subscriber(), { prices: undefined }, undefined],
  ["usage whose price becomes 0", subscriber(), { prices: { tokens: "0" }, limits: { tokens: 500 } }, undefined],
  ["clicks that lose their price", shopper({ ...PRO, prices: { clicks: "0.01" } }, { subscription: active }), {}, undefined],
  ["three seats, for a flat fee", subscriber({ seats: 3 }), {}, undefined],
  ["a paid plan that is invoiced elsewhere", shopper(PRO), {}, undefined],
  ["a trial", subscriber({ subscription: { ...active, status: "trialing" } }), {}, undefined],
  ["a scheduled downgrade", subscriber({ nextPlan: { plan: "small" } }), {}, undefined],
  ["an unpaid subscription", shopper(FREE, {}, ["sub_1"]), {}, undefined],
  ["an own limit", shopper(FREE, { limits: { tokens: null } }), {}, undefined],
  ["own included units", subscriber({ included: { tokens: 9 } }), {}, undefined],
])("the monthly amount offered: %s", (_name, buyer, plan, amount) => {
  expect(offerPlan(buyer, { ...MAX, ...plan })?.monthlyAmount).toBe(amount);
});

test.each([
  ["a cancellation", { subscription: { ...active, cancelAtMs: 1 } }, /canceled/],
  ["fewer seats", { seats: 3, nextPlan: { plan: "pro", seats: 2 } }, /seats/],
])("beside %s, another plan is shown but cannot be bought", (_name, customer, reason) => {
  const plan = { ...MAX, fee: { amount: "80", perSeat: true } };
  for (const mayLower of [true, false])
    expect(offerPlan(subscriber(customer), plan, { mayLower })?.unavailable).toMatch(reason);
});

test("an offer has neither Stripe's ids nor the members that a cap names", () => {
  const caps = [
    {
      key: "seat",
      feature: "tokens",
      units: 1,
      per: "day",
      by: "member",
      overrides: [{ value: "ceo", units: 9 }],
    },
  ];
  expect(JSON.stringify(offerPlan(shopper(FREE), { ...MAX, caps }))).toMatch(
    /^(?!.*(?:price_1|ceo)).*member/,
  );
});

test("an offer shows the customer's own cap, which outlasts the upgrade", () => {
  const own = { key: "daily", feature: "tokens", units: 5, per: "day" };
  expect(
    offerPlan(shopper(FREE, { caps: [own] }), { ...MAX, caps: [{ ...own, units: 900 }] })?.plan.caps,
  ).toEqual([own]);
});

test.each([
  ["no plan", shopper(null), "EUR", true],
  ["priced usage", subscriber(), "USD", true],
  ["another currency", subscriber(), "EUR", false],
  ["unlimited usage without a price", shopper(FREE, { limits: { tokens: null } }), "USD", false],
])("whether a pack is offered: %s", (_name, buyer, currency, isOffered) => {
  const pack = { key: "small", name: "Small", feature: "tokens", units: 5, amount: "10", currency };
  expect(offerPack(buyer, pack) !== null).toBe(isOffered);
});

test.each([
  [{ maxOverage: { tokens: 0 } }, {}, true],
  [{}, { maxOverage: { tokens: 0 } }, false],
])(
  "without a price and with the maxOverage of the plan %j or the customer %j, a pack is offered: %s",
  (plan, own, isOffered) => {
    const pack = { key: "small", name: "Small", feature: "tokens", units: 5, amount: "1", currency: "USD" };
    expect(offerPack(shopper({ ...PRO, prices: undefined, ...plan }, own), pack)).toEqual(
      isOffered ? { pack } : null,
    );
  },
);
