import { expect, test } from "vitest";
import { revenueByPlan } from "../../../lib/rules/dashboard/revenue.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import {
  domains,
  premium,
  SSO,
  ADD_ONS,
  openAddOnShop,
  openAddOnSubscriber,
  sellAddOns,
} from "./add-on-subscriber.ts";

test.each<[string, object, object[], { invoiced: number[]; total: string; units: number; renewal: number }]>([
  [
    "an add-on after 15 days",
    {},
    [SSO],
    { invoiced: [199, 150], total: "349.00", units: 1000, renewal: 499 },
  ],
  [
    "two premium seats, removed and added again",
    {},
    [premium(2), { addOns: {} }, premium(2)],
    { invoiced: [199, 39], total: "238.00", units: 4900, renewal: 277 },
  ],
  [
    "an add-on that is swapped for another",
    SSO,
    [{ addOns: { sso: 1, premium: 1 } }, premium(1)],
    { invoiced: [499, 19.5], total: "518.50", units: 2950, renewal: 238 },
  ],
  [
    "an upgrade beside an add-on",
    SSO,
    [{ plan: "big" }],
    { invoiced: [499, 100], total: "599.00", units: 1000, renewal: 699 },
  ],
  [
    "an upgrade together with an add-on",
    {},
    [{ plan: "big", ...SSO }],
    { invoiced: [199, 250], total: "449.00", units: 1000, renewal: 699 },
  ],
  [
    "an add-on together with a plan of the same fee",
    {},
    [{ plan: "twin", ...SSO }],
    { invoiced: [199, 150], total: "349.00", units: 1000, renewal: 499 },
  ],
  [
    "200 domains typed for 2",
    {},
    [domains(200), { ...domains(2), correctFee: true }],
    { invoiced: [199, 200, -198], total: "201.00", units: 1000, renewal: 203 },
  ],
  [
    "a mistaken add-on that is taken back, twice",
    SSO,
    [{ addOns: { sso: 1, premium: 2 } }, { ...SSO, correctFee: true }, { ...SSO, correctFee: true }],
    { invoiced: [499, 39, -39], total: "499.00", units: 1000, renewal: 499 },
  ],
  [
    "a mistaken upgrade beside an add-on",
    SSO,
    [{ plan: "big" }, { plan: "base", correctFee: true }],
    { invoiced: [499, 100, -100], total: "499.00", units: 1000, renewal: 499 },
  ],
  [
    "seats beside an add-on with a higher count",
    { plan: "team", seats: 2, ...domains(7) },
    [{ seats: 4 }, { seats: 3 }],
    { invoiced: [34, 10], total: "44.00", units: 300, renewal: 44 },
  ],
  [
    "a free add-on",
    {},
    [{ addOns: { badge: 3 } }],
    { invoiced: [199], total: "199.00", units: 1000, renewal: 199 },
  ],
  [
    "a move to a plan without a fee",
    premium(1),
    [{ plan: "metered" }],
    { invoiced: [238], total: "238.00", units: 4900, renewal: 0 },
  ],
])("%s is invoiced as quoted and stated", { tags: ["slow"] }, async (_title, sale, requests, expected) => {
  const s = await openAddOnSubscriber(sale);
  await s.toDay(15);
  for (const request of requests) {
    const before = s.invoiced();
    const { quote } = await s.change({ ...request, dryRun: true });
    expect(s.invoiced()).toEqual(before);
    expect((await s.change({ ...request, maxCharge: quote.estimatedCharge })).quote).toEqual(quote);
    expect(s.invoiced()[before.length] ?? 0).toBe(quote.estimatedCharge - quote.estimatedCredit);
  }
  const found = {
    invoiced: s.invoiced(),
    total: (await s.acme.statement()).total,
    units: await s.includedUnits(),
  };
  expect({ ...found, renewal: await s.renew() }).toEqual(expected);
  expect(Number((await s.acme.statement()).total)).toBe(expected.renewal);
});

test.each([false, true])(
  "a yearly add-on is charged to the year's end, and corrected months later (its item starts with the year: %s)",
  { tags: ["slow"] },
  async (addedItemStartsWithPeriod) => {
    const s = await openAddOnSubscriber({ plan: "yearly" });
    Object.assign(s.stripe.readings, { addedItemStartsWithPeriod });
    await s.toDay(365 - 146);
    expect((await s.change({ addOns: { "sso-yearly": 1, "domain-yearly": 200 } })).quote).toMatchObject({
      estimatedCharge: "2800.00",
      previousYearlyAmount: "1990",
      yearlyAmount: "8990",
    });
    await s.toDay(300);
    await s.change({ addOns: { "sso-yearly": 1, "domain-yearly": 2 }, correctFee: true });
    await s.change({ addOns: { "domain-yearly": 2 }, correctFee: true });
    expect(s.invoiced()).toEqual([1990, 2800, expect.closeTo(-1584, 1), expect.closeTo(-1200, 1)]);
    expect(await s.renew()).toBe(2030);
  },
);

test("an increase applies once it is paid, and the present counts withdraw it", async () => {
  const s = await openAddOnSubscriber();
  await s.toDay(15);
  s.stripe.declining.add(s.subscription.customer);
  expect(await s.change(SSO)).toMatchObject({ paymentUrl: expect.any(String) });
  await s.change({ addOns: {} });
  expect(await s.acme.attach({ plan: "base", ...premium(2) })).toMatchObject({ outcome: "payment_required" });
  expect([(await s.acme.get()).addOns, await s.includedUnits()]).toEqual([undefined, 1000]);
  s.stripe.recover(s.subscription);
  await s.deliver();
  expect([(await s.acme.get()).addOns, await s.includedUnits(), s.invoiced()]).toEqual([
    { premium: 2 },
    4900,
    [199, 39],
  ]);
});

test(
  "attach sells, adds, removes and restores add-ons, and each request can be repeated",
  { tags: ["slow"] },
  async () => {
    const shop = await openAddOnShop();
    const acme = await shop.signUp();
    expect(await acme.attach({ plan: "base", ...premium(1) })).toMatchObject({ outcome: "checkout" });
    shop.stripe.complete(shop.stripe.sessions.at(-1)!.id);
    for (const [request, outcomes, addOns, next] of [
      [premium(1), ["unchanged", "unchanged"], { premium: 1 }, undefined],
      [premium(3), ["changed", "unchanged"], { premium: 3 }, undefined],
      [premium(2), ["scheduled", "scheduled"], { premium: 3 }, { premium: 2 }],
      [{ plan: "big" }, ["changed", "unchanged"], { premium: 3 }, { premium: 2 }],
      [{ plan: "big", ...premium(3) }, ["changed", "unchanged"], { premium: 3 }, undefined],
    ] as const)
      for (const outcome of outcomes) {
        const { outcome: found, customer } = await acme.attach({ plan: "base", ...request });
        expect([found, customer.addOns, customer.nextPlan?.addOns]).toEqual([outcome, addOns, next]);
      }
    expect(shop.stripe.invoices.map(({ total }) => total).toSorted((a, b) => a - b)).toEqual([
      7800, 20_000, 23_800,
    ]);
  },
);

test("a subscriber keeps an add-on's price until the add-on has ended", { tags: ["slow"] }, async () => {
  const s = await openAddOnSubscriber(premium(1));
  await s.reprice("premium", { amount: "50" });
  await s.toDay(15);
  expect((await s.change(premium(2))).quote).toMatchObject({
    addOns: { premium: 2 },
    previousMonthlyAmount: "238",
    monthlyAmount: "277",
    estimatedCharge: "19.50",
  });
  await s.ok(s.operator("POST /plans/base/move-subscribers"));
  expect((await s.service("GET /offers?externalId=acme")).addOns).toContainEqual(
    expect.objectContaining({ key: "premium", amount: "39", count: 2 }),
  );
  expect((await s.payments()).nextPayment.lines).toMatchObject([
    { description: "Pro plan", amount: "199.00" },
    { description: "Premium seat add-on", quantity: 2, amount: "78.00" },
    { kind: "usage" },
  ]);
  expect([await s.renew(), (await s.acme.statement()).total]).toEqual([277, "277.00"]);
  await s.change({ addOns: {} });
  expect(await s.renew()).toBe(199);
  await s.change(premium(1));
  expect(await s.renew()).toBe(249);
});

test("ending now ends the add-ons with their units, and quotes their unused fee", async () => {
  const s = await openAddOnSubscriber({ addOns: { sso: 1, premium: 1 } });
  await s.toDay(15);
  const { customer, quote } = await s.service("POST /customers/acme/subscription/end", {
    subscriptionId: s.subscription.id,
  });
  expect([customer.plan, customer.addOns, quote.unusedFee]).toEqual(["free", undefined, "269.00"]);
  expect(await s.acme.own("GET /usage")).toMatchObject({ included: null, remainingUnits: 100 });
});

test.each<[string, [string, number][], object | undefined, number, string | null]>([
  ["an added item", [["premium", 4]], { premium: 4 }, 12_700, "316.00"],
  ["a lower quantity", [["premium", 1]], { premium: 1 }, 4900, "277.00"],
  ["a removed item", [["premium", 0]], undefined, 1000, "277.00"],
  [
    "an item that is removed and added again",
    [
      ["premium", 0],
      ["premium", 2],
    ],
    { premium: 2 },
    8800,
    "277.00",
  ],
  ["a fee with another interval", [["sso-yearly", 1]], { premium: 2, "sso-yearly": 1 }, 8800, null],
])("%s in Stripe's Dashboard is followed", async (_title, edits, addOns, units, total) => {
  const s = await openAddOnSubscriber(premium(2));
  await s.toDay(15);
  for (const [key, quantity] of edits) {
    s.stripe.setQuantity(s.subscription, await s.priceOf(key), quantity);
    await s.deliver();
  }
  const customer = await s.ok(s.acme.put({ name: "Acme" })).then(() => s.acme.get());
  expect([customer.plan, customer.seats, customer.addOns]).toEqual(["base", 1, addOns]);
  expect([await s.includedUnits(), (await s.acme.statement()).total]).toEqual([units, total]);
});

test.each([{ plan: "metered" }, { trialDays: 14 }])(
  "an add-on from Stripe's Dashboard stays on a subscription of %j when the customer is renamed",
  async (sale) => {
    const s = await openAddOnSubscriber(sale);
    s.stripe.setQuantity(s.subscription, await s.priceOf("sso"), 1);
    await s.deliver();
    expect((await s.acme.get()).addOns).toEqual(SSO.addOns);
    expect((await s.acme.put({ name: "Acme" })).customer.addOns).toEqual(SSO.addOns);
  },
);

test("an add-on that returns after Stripe has credited its removal brings no units for the gap", async () => {
  const s = await openAddOnSubscriber(premium(1));
  await s.toDay(3);
  s.stripe.setQuantity(s.subscription, await s.priceOf("premium"), 0);
  await s.toDay(3);
  await s.deliver();
  await s.toDay(27);
  await s.change(premium(1));
  expect(await s.includedUnits()).toBeCloseTo(1000 + 780, -1);
});

test.each<[string, [string, number][], object]>([
  [
    "before the plan's",
    [
      ["domain", 7],
      ["team", 2],
    ],
    { plan: "team", seats: 2, addOns: { domain: 7 } },
  ],
  ["alone", [["domain", 7]], { plan: "free", seats: 1 }],
])("an add-on's price %s never decides the plan or seats", async (_title, items, expected) => {
  const shop = await openAddOnShop();
  const [acme, customer] = [await shop.signUp(), shop.stripe.addCustomer()];
  const priced = items.map(async ([key, quantity]) => ({ price: (await shop.priceIds(key))[0]!, quantity }));
  shop.stripe.subscribe(customer, await Promise.all(priced));
  await shop.ok(acme.put({ stripeCustomerId: customer }));
  await shop.deliver();
  const { plan, seats, addOns } = await acme.get();
  expect({ plan, seats, addOns }).toEqual(expected);
});

test("a price that nothing lists is kept and ignored, until an add-on lists it", async () => {
  const s = await openAddOnSubscriber();
  const { id } = s.stripe.addPrice({ currency: "usd", unit_amount: 100 });
  s.stripe.setQuantity(s.subscription, id, 5);
  expect((await s.change(SSO)).customer.addOns).toEqual({ sso: 1 });
  await s.deliver();
  await s.days(2);
  await s.ok(s.operator("PATCH /plans/domain", { stripePriceIds: [id] }));
  for (const days of [1, 1]) await s.days(days);
  expect((await s.acme.get()).addOns).toEqual({ domain: 5, sso: 1 });
});

test(
  "unlisting an add-on's price warns, and listing it again restores the add-on",
  { tags: ["slow"] },
  async () => {
    const s = await openAddOnSubscriber(SSO);
    const [sso, domain] = [await s.priceOf("sso"), await s.priceOf("domain")];
    const list = async (key: string, stripePriceIds: string[] | null, more = {}) =>
      (await s.ok(s.operator(`PATCH /plans/${key}`, { stripePriceIds, ...more }))).warnings;
    const warned = [{ code: "add_on_price_removed", message: expect.stringContaining(sso) }];
    // No customer has had `domain`, and a plan's subscriber keeps its plan.
    expect([await list("domain", []), await list("pro", [], { dryRun: true })]).toEqual([[], []]);
    expect(await list("sso", [sso, domain])).toEqual([]);
    for (const more of [
      { dryRun: true },
      { dryRun: true, effective: "next_cycle" },
      { dryRun: true, correct: true },
    ])
      expect(await list("sso", [domain], more)).toMatchObject(warned);

    expect(await list("sso", null)).toMatchObject(warned);
    for (const days of [1, 1]) await s.days(days);
    expect((await s.acme.get()).addOns).toBeUndefined();
    expect(await list("sso", [sso])).toEqual([]);
    for (const days of [1, 1]) await s.days(days);
    expect((await s.acme.get()).addOns).toEqual({ sso: 1 });
  },
);

test(
  "more than ten kinds in Stripe do not stop the subscription from being followed or changed",
  { tags: ["slow"] },
  async () => {
    const s = await openAddOnSubscriber();
    const keys = Array.from({ length: 11 }, (_, index) => `extra${index}`);
    await sellAddOns(s, Object.fromEntries(keys.map((key) => [key, ADD_ONS.domain])));
    for (const key of keys) s.stripe.setQuantity(s.subscription, await s.priceOf(key), 1);
    await s.deliver();
    const { addOns } = await s.acme.get();
    await s.change({ addOns: { ...addOns, extra0: 2 } });
    expect([Object.keys(addOns).length, s.subscription.items.data.length]).toEqual([10, 13]);
  },
);

test("offers predict which plans fit the add-ons, and price an upgrade without them", async () => {
  const s = await openAddOnSubscriber({ addOns: { sso: 1, domain: 5 } });
  await s.toDay(15);
  await s.change(SSO);
  expect((await s.service("GET /offers?externalId=acme&plans=big,yearly")).plans).toMatchObject([
    { key: "yearly", unavailable: { code: "add_ons" } },
    { key: "big", unavailable: null, estimatedCharge: "100.00" },
  ]);
});

test("Checkout keeps the add-ons that were billed on statements, so it gives them no trial", async () => {
  const shop = await openAddOnShop();
  const acme = await shop.signUp();
  await shop.ok(acme.put({ plan: "base", ...SSO }));
  expect(await acme.checkout({ plan: "base", trialDays: 7 })).toMatchObject({ code: "customer_conflict" });
  await acme.subscribe("base");
  await shop.deliver();
  expect([(await acme.get()).addOns, shop.stripe.invoices[0]!.total]).toEqual([SSO.addOns, 49_900]);
});

test(
  "the hosted page and recurring revenue have the subscriber's own add-on fees, and an upgrade there keeps a removal",
  { tags: ["slow"] },
  async () => {
    const s = await openAddOnSubscriber({ addOns: { sso: 1, premium: 2 } });
    const { sell, overview } = dashboardHelpers(s.backend);
    await sell({ plans: ["big", "yearly"], packs: [] });
    await s.reprice("premium", { amount: "50" });
    const link = await s.service("POST /customers/acme/portal-sessions", {
      allowPurchases: true,
      allowBilling: true,
    });
    const page = s.client(new URL(link.url).hash.slice(1));
    expect(JSON.stringify(await page("GET /portal/usage"))).toContain('"amount":"577.00"');
    expect((await page("GET /portal/usage")).addOns).toMatchObject([
      { name: "Premium seat", count: 2, fee: { amount: "39", months: 1 } },
      { name: "SSO", count: 1, fee: { amount: "300", months: 1 } },
    ]);
    expect(revenueByPlan(await overview())).toMatchObject([{ planKey: "base", monthly: { USD: "577" } }]);
    await s.change(premium(2));
    const { plans } = await page("GET /portal/offers");
    expect(plans).toMatchObject([{ plan: { key: "big" }, estimatedCharge: "200.00" }]);
    expect(await page("POST /portal/purchases", { offerId: plans[0].id, key: "k" })).toMatchObject({
      outcome: "changed",
    });
    expect(await s.renew()).toBe(477);
  },
);

test("a later add-on does not hide that the year's first debit has failed", async () => {
  const shop = await openAddOnShop();
  const acme = await shop.signUp();
  const subscription = shop.stripe.complete((await acme.checkout({ plan: "yearly" })).id, "debit");
  const first = subscription.latest_invoice!;
  await shop.days(2);
  await shop.ok(acme.change({ plan: "yearly", addOns: { "sso-yearly": 1 } }));
  subscription.items.data.reverse();
  shop.stripe.decline(first);
  await shop.deliver();
  expect(await acme.get()).toMatchObject({ plan: "free" });
});

test("a subscriber whose renewal is put off keeps its add-on's units", async () => {
  const { signUp, stripe, deliver } = await openAddOnShop();
  const acme = await signUp();
  const subscription = await acme.subscribe("pro", premium(1));
  await deliver();
  stripe.setTrialEnd(subscription, subscription.items.data[0]!.current_period_end + 7 * 86_400);
  await deliver();
  expect([await acme.use(1000 + 3900, { enforce: true }), await acme.use(1, { enforce: true })]).toEqual([
    "recorded",
    "refused",
  ]);
});
