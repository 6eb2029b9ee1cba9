import { expect, test } from "vitest";
import { type AddOnSubscriber, domains, openAddOnSubscriber, premium, SSO } from "./add-on-subscriber.ts";

type Request = (s: AddOnSubscriber) => Promise<{ code: string; detail: string }>;
const change =
  (fields: object): Request =>
  (s) =>
    s.acme.change({ plan: "base", ...fields });
const attach =
  (fields: object): Request =>
  (s) =>
    s.acme.attach({ plan: "base", ...fields });
const checkout =
  (fields: object): Request =>
  async (s) =>
    (await s.signUp("other")).checkout({ plan: "base", ...fields });
const ELEVEN = Object.fromEntries(Array.from({ length: 11 }, (_, index) => [`kind${index}`, 1]));
const [TRIAL, BOTH] = [{ trialDays: 14 }, { addOns: { sso: 1, domain: 5 } }];

test.each<[string, object, Request, string, RegExp]>([
  ["an add-on as the plan", {}, change({ plan: "sso" }), "invalid", /in a customer's addOns/],
  ["an unknown add-on", {}, change({ addOns: { nope: 1 } }), "invalid", /Known add-ons/],
  ["a plan as an add-on", {}, attach({ addOns: { big: 1 } }), "invalid", /Known add-ons/],
  ["eleven kinds", {}, checkout({ addOns: ELEVEN }), "invalid", /at most 10/],
  ["trialDays in Checkout", {}, checkout({ ...SSO, ...TRIAL }), "invalid", /Omit trialDays/],
  ["trialDays in attach", {}, attach({ ...SSO, ...TRIAL }), "invalid", /Omit trialDays/],
  ["add-ons on a pack", {}, checkout({ ...SSO, plan: undefined, pack: "small" }), "invalid", /addOns/],
  [
    "moving an add-on's subscribers",
    SSO,
    (s) => s.operator("POST /plans/sso/move-subscribers"),
    "invalid",
    /Name a plan/,
  ],
  ["new prices with other add-ons", {}, change({ ...SSO, prices: "current" }), "invalid", /separate request/],
  ["correctFee for two add-ons", BOTH, change({ addOns: {}, correctFee: true }), "invalid", /one for each/],
  [
    "correctFee for a plan and an add-on",
    SSO,
    change({ plan: "pro", addOns: {}, correctFee: true }),
    "invalid",
    /one for each/,
  ],
  [
    "correctFee for a higher count",
    {},
    change({ ...SSO, correctFee: true }),
    "invalid",
    /without the correction/,
  ],
  ["deleting a subscriber's add-on", SSO, (s) => s.operator("DELETE /plans/sso"), "plan_in_use", /remove it/],
  [
    "a yearly add-on on a monthly plan",
    {},
    change({ addOns: { "sso-yearly": 1 } }),
    "customer_conflict",
    /yearly fee/,
  ],
  [
    "a monthly add-on in a yearly Checkout",
    {},
    checkout({ plan: "yearly", ...SSO }),
    "customer_conflict",
    /monthly fee/,
  ],
  [
    "an add-on on a plan without a fee",
    {},
    change({ plan: "metered", ...SSO }),
    "customer_conflict",
    /monthly fee/,
  ],
  ["an add-on on the free plan", SSO, attach({ plan: "free", ...SSO }), "customer_conflict", /monthly fee/],
  [
    "keeping a monthly add-on on a yearly plan",
    SSO,
    change({ plan: "yearly" }),
    "customer_conflict",
    /count in addOns to 0/,
  ],
  ["attaching a yearly plan beside it", SSO, attach({ plan: "yearly" }), "customer_conflict", /Send addOns/],
  ["an add-on during a trial", TRIAL, change(SSO), "customer_conflict", /once it has ended/],
  ["attaching one during a trial", TRIAL, attach(SSO), "customer_conflict", /once it has ended/],
  ["one add-on for another", SSO, change(premium(1)), "customer_conflict", /increase first/],
  ["attaching one for another", SSO, attach(premium(1)), "customer_conflict", /increase first/],
  [
    "an upgrade with a removal",
    SSO,
    change({ plan: "big", addOns: {} }),
    "customer_conflict",
    /increase first/,
  ],
  ["a downgrade with an add-on", {}, change({ plan: "pro", ...SSO }), "customer_conflict", /increase first/],
  ["a charge above maxCharge", {}, change({ ...SSO, maxCharge: "149.99" }), "customer_conflict", /\$150\.00/],
  ["adding on the customer", {}, (s) => s.acme.put(SSO), "customer_conflict", /Use PATCH or DELETE/],
  [
    "removing on the customer",
    SSO,
    (s) => s.acme.put({ addOns: null }),
    "customer_conflict",
    /Use PATCH or DELETE/,
  ],
])(
  "%s is refused with the way to do it, and nothing changes",
  async (_title, sale, request, code, advice) => {
    const s = await openAddOnSubscriber(sale);
    await s.toDay(sale === TRIAL ? 1 : 15);
    const state = async () => [
      await s.acme.get(),
      s.stripe.emitted.length,
      s.stripe.sessions.length,
      s.stripe.customers.length,
    ];
    const before = await state();
    const problem = await request(s);
    expect([problem.code, JSON.stringify(problem)]).toEqual([code, expect.stringMatching(advice)]);
    expect(await state()).toEqual(before);
  },
);

test.each([0, 4])("a correction to %i does not reach behind an add-on's last increase", async (count) => {
  const s = await openAddOnSubscriber(domains(5));
  await s.toDay(15);
  await s.change(domains(200));
  expect(await s.acme.change({ plan: "base", ...domains(count), correctFee: true })).toMatchObject({
    code: "customer_conflict",
  });
  expect(s.invoiced()).toEqual([209, 195]);
});

test("attaching a free plan with an add-on is refused, and does not cancel the subscription", async () => {
  const s = await openAddOnSubscriber(SSO);
  await s.ok(s.operator("PATCH /plans/free", { currency: "USD", fee: { amount: "0" } }));
  expect(await s.acme.attach({ plan: "free", ...SSO })).toMatchObject({
    code: "customer_conflict",
    detail: expect.stringMatching(/paid plan/),
  });
  expect((await s.acme.get()).nextPlan).toBeNull();
});

test("an add-on whose fee is not synced is not sold at its old price", async () => {
  const s = await openAddOnSubscriber();
  await s.ok(s.operator("PATCH /plans/sso", { fee: { amount: "400" } }));
  expect(await s.acme.change({ plan: "base", ...SSO })).toMatchObject({
    code: "invalid",
    detail: expect.stringMatching(/stripe-sync/),
  });
});

test("the count of an add-on with two prices is changed only in Stripe", async () => {
  const s = await openAddOnSubscriber(domains(5));
  await s.reprice("domain", { amount: "3" });
  s.stripe.setQuantity(s.subscription, await s.priceOf("domain"), 1);
  expect(await s.acme.change({ plan: "base", ...domains(7) })).toMatchObject({
    code: "customer_conflict",
    detail: expect.stringMatching(/in Stripe/),
  });
  expect((await s.change({ addOns: {} })).quote).toMatchObject({
    previousMonthlyAmount: "212",
    monthlyAmount: "199",
  });
});

test("maxCharge refuses an increase whose price has tiers, because only Stripe knows the charge", async () => {
  const s = await openAddOnSubscriber();
  const tiers = [
    { up_to: 5, unit_amount_decimal: "200" },
    { up_to: "inf" as const, unit_amount_decimal: "100" },
  ];
  const { id } = s.stripe.addPrice({ currency: "usd", tiers, tiers_mode: "graduated" });
  await s.ok(s.operator("PATCH /plans/domain", { stripePriceIds: [id] }));
  s.stripe.setQuantity(s.subscription, id, 2);
  expect(await s.acme.change({ plan: "base", ...domains(7), maxCharge: "1000" })).toMatchObject({
    code: "customer_conflict",
    detail: expect.stringMatching(/unknown amount/),
  });
});
