import { expect, test } from "vitest";
import { addToDraft } from "../../../lib/emulators/stripe/manual-invoices.ts";
import { updateSubscription } from "../../../lib/emulators/stripe/subscriptions.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openCreditShop } from "./credit.ts";

test("a debtor whose next renewal is paid gets its included units and flags, and no overage", async () => {
  const { acme, stripe, subscribe, failRenewal, days, served, refusalOf, entitlements } =
    await openCreditShop();
  const debt = await failRenewal(await subscribe("pro"));
  await days(15);
  expect([await served(), await refusalOf(1)]).toMatchObject(["nothing", { isPlanWithheld: true }]);
  stripe.declining.clear();
  await days(15.1);
  expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: 1000 });
  expect(await refusalOf(1001)).toMatchObject({ code: "payment_overdue", isPlanWithheld: false });
  expect(await entitlements()).toMatchObject({
    flags: { paid: true },
    overdue: { isBlocked: true, isPlanWithheld: false, debt: { USD: "20" } },
  });
  expect([await acme.use(1000, { enforce: true }), await acme.use(1, { enforce: true })]).toEqual([
    "recorded",
    "refused",
  ]);
  stripe.pay(debt);
  await days(0);
  expect(await served()).toBe("overage");
});

test("a paid year whose $1 of usage is declined keeps its included units", async () => {
  const { acme, subscribe, failRenewal, days, report, served } = await openCreditShop();
  const subscription = await subscribe("year");
  await days(1);
  await acme.use(1100);
  await report();
  expect((await failRenewal(subscription)).total).toBe(100);
  await days(15);
  expect(await served()).toBe("included");
});

test("a declined trial has the default plan's flags and no new members, and owes nothing once Stripe cancels it", async () => {
  const { stripe, subscribe, failRenewal, days, served, entitlements, invite, payments } =
    await openCreditShop();
  const subscription = await subscribe("team", { seats: 5, trialDays: 7 });
  expect(await invite("ann")).toBe(201);
  await failRenewal(subscription);
  const { flags, quantities } = await entitlements();
  expect([await served(), flags, quantities.members]).toEqual([
    "nothing",
    { basic: true },
    { count: 1, limit: 1 },
  ]);
  expect([await invite("ann"), await invite("bob")]).toEqual([200, 402]);
  stripe.cancel(subscription);
  await days(0);
  expect([await served(), (await payments()).debt.totals]).toEqual(["included", {}]);
});

test("a debit that a debtor starts on day 12 keeps its plan for 21 days after the stop", async () => {
  const { stripe, subscribe, failRenewal, days, served } = await openCreditShop();
  const debt = await failRenewal(await subscribe("pro"));
  await days(12);
  stripe.startDebit(debt);
  stripe.declining.clear();
  stripe.debiting.add(debt.customer);
  const seen = [];
  for (const each of [1.5, 1.5, 19.5, 1]) seen.push(await days(each).then(served));
  expect(seen).toEqual(["overage", "included", "included", "nothing"]);
});

test.each([7, 30])(
  "a customer that is invoiced net %i has 14 days after its first due date",
  async (daysUntilDue) => {
    const { contract, days, served } = await openCreditShop();
    await contract("pro", { daysUntilDue });
    const seen = [];
    for (const each of [daysUntilDue + 0.01, 13.9, 0.2]) seen.push(await days(each).then(served));
    expect(seen).toEqual(["overage", "overage", "nothing"]);
  },
);

test("a customer that pays its invoice late is not overdue while the next one is not due", async () => {
  const { stripe, contract, days, served } = await openCreditShop();
  const subscription = await contract("pro", { daysUntilDue: 30 });
  const first = subscription.latest_invoice!;
  for (const each of [30.5, 5]) await days(each);
  stripe.pay(first);
  for (const each of [0, 15]) await days(each);
  expect([subscription.status, await served()]).toEqual(["past_due", "overage"]);
});

test("a customer that has paid keeps its grace after 100 later invoices", { tags: ["slow"] }, async () => {
  const { stripe, subscribe, failRenewal, served } = await openCreditShop();
  const subscription = await subscribe("pro");
  for (let count = 0; count < 100; count += 1)
    stripe.addInvoiceItem(subscription.customer, { amount: 100, currency: "usd", invoiceNow: true });
  await failRenewal(subscription);
  expect(await served()).toBe("overage");
});

test.each([
  [99, "nothing"],
  [95, "overage"],
])("after a first invoice with %i%% off, a declined renewal leaves %s", async (percentOff, expected) => {
  const { stripe, contract, failRenewal, served } = await openCreditShop();
  const subscription = await contract("pro", { discounts: [stripe.addDiscount(percentOff)] });
  stripe.update(subscription, { discounts: [] });
  await failRenewal(subscription);
  expect(await served()).toBe(expected);
});

test.each([false, true])(
  "a yearly fee that Stripe gave up on is a debt with a link, if its subscription stays past due: %s",
  async (keepsPastDue) => {
    const { stripe, subscribe, failRenewal, days, served, payments } = await openCreditShop();
    stripe.failedPayments = { days: 7, subscription: "past_due", invoice: "uncollectible" };
    stripe.readings.givenUpInvoiceKeepsPastDue = keepsPastDue;
    const fee = await failRenewal(await subscribe("year", { trialDays: 7 }));
    for (const each of [8, 31]) await days(each);
    expect([fee.status, await served()]).toEqual(["uncollectible", "nothing"]);
    expect((await payments()).debt.invoices).toMatchObject([
      { id: fee.id, url: expect.stringContaining(fee.id) },
    ]);
    stripe.pay(fee);
    await days(0);
    expect(await served()).toBe("overage");
  },
);

test.each(["forgives", "pauses collection"])("an invoice is no debt if the seller %s", async (how) => {
  const { stripe, subscribe, failRenewal, days, served } = await openCreditShop();
  const subscription = await subscribe("pro");
  if (how === "pauses collection") stripe.pauseCollection(subscription, "mark_uncollectible");
  const invoice = await failRenewal(subscription);
  if (how === "forgives") stripe.markUncollectible(invoice);
  await days(15);
  expect([invoice.status, await served()]).toEqual(["uncollectible", "overage"]);
});

test.each([
  [1, 14, "included"],
  [15, null, "included"],
])(
  "%i days after its debt, a customer that Stripe canceled subscribes again by card, with the trial %s",
  async (waitDays, trialDays, expected) => {
    const { acme, stripe, service, subscribe, failRenewal, days, served, kinds } = await openCreditShop();
    const ended = await subscribe("pro");
    const debt = await failRenewal(ended);
    stripe.cancel(ended);
    stripe.declining.clear();
    await days(waitDays);
    expect((await service("GET /offers?externalId=acme&plans=pro&trialDays=14")).plans).toMatchObject([
      { unavailable: null, trialDays },
    ]);
    expect(await acme.attach({ plan: "pro", trialDays: 14 })).toMatchObject({ outcome: "checkout" });
    const { id } = stripe.sessions.at(-1)!;
    expect(() => stripe.complete(id, "debit")).toThrow("only cards");
    expect(stripe.complete(id).status).toBe(trialDays ? "trialing" : "active");
    await days(0);
    expect([await served(), await kinds()]).toEqual([expected, []]);
    stripe.pay(debt);
    await days(0);
    expect(await kinds()).toEqual(["stripe_fee_unused"]);
  },
);

test.each([
  ["two declined upgrades", "upgrade", 2, undefined],
  ["one failed first debit", "debit", 1, undefined],
  ["two failed first debits", "debit", 2, ["card"]],
])("Checkout takes only cards after repeated debits have failed: %s", async (_, kind, count, methods) => {
  const { acme, ok, stripe, subscribe, days } = await openCreditShop();
  const subscription = kind === "upgrade" ? await subscribe("pro") : undefined;
  for (let index = 0; index < count; index += 1) {
    if (subscription) {
      stripe.declining.add(subscription.customer);
      await ok(acme.attach({ plan: "max" }));
    } else {
      const { id } = await ok(acme.checkout({ plan: "pro" }));
      stripe.complete(id, "debit");
      await days(1);
      stripe.settleDebit(id, false);
    }
    for (const each of [0, 1]) await days(each);
  }
  if (subscription) stripe.cancel(subscription);
  const { id } = await ok(acme.checkout({ plan: "pro" }));
  expect(stripe.sessionParams.get(id)?.allowed_payment_method_types).toEqual(methods);
});

test.each([
  [13, 500, 200],
  [15, 500, 409],
  [15, 1, 200],
])(
  "a team of two that is %i days overdue asks for %i seats, and gets %i",
  async (overdueDays, seats, status) => {
    const { acme, stripe, subscribe, failRenewal, days } = await openCreditShop();
    await failRenewal(await subscribe("team", { seats: 2 }));
    stripe.declining.clear();
    await days(overdueDays);
    expect(await acme.edit({ seats })).toMatchObject({ status });
  },
);

test("a seat that the seller adds in Stripe withholds the plan only until a renewal is paid", async () => {
  const { stripe, subscribe, days, served } = await openCreditShop();
  const subscription = await subscribe("team");
  stripe.declining.add(subscription.customer);
  const items = [{ id: subscription.items.data[0]!.id, quantity: 2 }];
  updateSubscription(stripe, subscription, { items, proration_behavior: "always_invoice" });
  stripe.declining.clear();
  const seen = [];
  for (const each of [0, 15, 16.1]) seen.push(await days(each).then(served));
  expect(seen).toEqual(["overage", "nothing", "included"]);
});

test("the stop reaches customer.updated and the dashboard by time alone", async () => {
  const { backend, operator, subscribe, failRenewal, days } = await openCreditShop();
  await failRenewal(await subscribe("pro"));
  // Nothing listens at this URL.
  const hook = { url: "http://127.0.0.1:9/hook", events: ["customer.updated"] };
  const { endpoint } = await operator("POST /webhook-endpoints", hook);
  const sent = async () =>
    (await operator(`GET /webhook-endpoints/${endpoint.id}/deliveries`)).deliveries.map(
      ({ payload }: { payload: string }) => JSON.parse(payload).data.debt.isPlanWithheld,
    );
  const listed = async (only: string) =>
    (await dashboardHelpers(backend).query("dashboard/customerList:list", { only, cursor: null })).customers;
  await days(13.9);
  expect([await listed("blocked"), await sent()]).toEqual([[], [false]]);
  expect(await listed("overdue")).toMatchObject([{ status: "overdue", overdue: { debt: { USD: "20" } } }]);
  await days(0.15);
  for (const only of ["blocked", "overdue"])
    expect(await listed(only)).toMatchObject([{ status: "stopped" }]);
  expect(await sent()).toEqual([true, false]);
});

test.each([
  ["pro", 1000],
  ["year", 3000],
])(
  "with rollover, a stopped debtor on %s has %i units after two months without usage",
  async (plan, units) => {
    const { acme, ok, operator, stripe, subscribe, failRenewal, days, report } = await openCreditShop();
    await ok(operator(`PATCH /plans/${plan}`, { rollover: { tokens: 12 } }));
    const subscription = await subscribe(plan);
    await days(1);
    await acme.use(1100);
    await report();
    for (let month = 0; month < 2; month += 1) await failRenewal(subscription);
    stripe.declining.clear();
    await days(31.1);
    expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: units });
  },
);

test("a paid year is not withheld for a one-off item, nor after its debt is paid while Stripe cannot be read", async () => {
  const { stripe, subscribe, days, served } = await openCreditShop();
  const subscription = await subscribe("year");
  stripe.declining.add(subscription.customer);
  await days(31.01);
  const draft = subscription.latest_invoice!;
  addToDraft(stripe, draft.id, () =>
    stripe.addInvoiceItem(subscription.customer, { amount: 200, currency: "usd" }),
  );
  for (const each of [0.05, 15]) await days(each);
  expect([draft.total, await served()]).toEqual([200, "included"]);
  stripe.fault = () => "403";
  stripe.pay(draft);
  await days(0);
  expect(await served()).toBe("overage");
});
