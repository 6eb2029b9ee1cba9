import { expect, test } from "vitest";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import {
  addStripePriceToPlan,
  matchingInvoiceFields,
  meteredPriceParams,
  openSubscriber,
  type Subscriber,
} from "./subscriber.ts";

// The Team plan costs $10 and includes 100 tokens for each seat. One of the billing period's 31 days has passed.
const openTeam = (fields = {}) => openSubscriber("team", { seats: 8, ...fields });
const RENEWAL = "2026-11-10T12:00:00.000Z";
const dollars = (cents: number) => (cents / 100).toFixed(2);
const includedUnits = async ({ acme }: Subscriber) => (await acme.own("GET /usage")).included.units;

/** Captures everything that a plan change could write, in Holdfast or at Stripe. */
const snapshot = async ({ acme, stripe, operator }: Subscriber) =>
  structuredClone([await acme.get(), stripe.emitted.length, await operator("GET /ops/audit")]);

test.for<[string, object, object]>([
  [
    "more seats",
    { plan: "team", seats: 900 },
    { monthlyAmount: "9000", estimatedCharge: "8632.24", startsAt: null },
  ],
  [
    "fewer seats",
    { plan: "team", seats: 3 },
    { monthlyAmount: "30", estimatedCharge: "0.00", startsAt: RENEWAL },
  ],
  [
    "a higher fee",
    { plan: "max" },
    { seats: 1, monthlyAmount: "200", estimatedCharge: "116.13", startsAt: null },
  ],
  [
    "a lower fee",
    { plan: "pro" },
    { seats: 1, monthlyAmount: "20", estimatedCharge: "0.00", startsAt: RENEWAL },
  ],
  ["nothing", { plan: "team" }, { seats: 8, monthlyAmount: "80", estimatedCharge: "0.00", startsAt: null }],
])("a dry run of %s writes nothing, and quotes what the change then does", async ([, change, expected]) => {
  const shop = await openTeam();
  const { acme, stripe } = shop;
  const [before, invoiceCount] = [await snapshot(shop), stripe.invoices.length];
  const methods = new Set<string>();
  stripe.delay = (method) => void methods.add(method);
  const { quote, customer } = await acme.change({ ...change, dryRun: true });
  expect(quote).toMatchObject({
    collector: "stripe",
    currency: "USD",
    previousMonthlyAmount: "80",
    ...expected,
  });
  expect([await snapshot(shop), customer, [...methods]]).toEqual([before, before[0], ["GET"]]);

  const changed = await acme.change({ ...change, maxCharge: quote.estimatedCharge });
  const charged = stripe.invoices.slice(invoiceCount).reduce((cents, { total }) => cents + total, 0);
  expect([changed.quote, changed.customer.nextPlan?.at ?? null]).toEqual([quote, quote.startsAt]);
  // Allow a difference of one cent, because Stripe rounds the credit for unused time and the charge for remaining time
  // separately.
  expect(Math.abs(charged - Math.round(quote.estimatedCharge * 100))).toBeLessThanOrEqual(1);
});

test("a dry run says that a trial pays nothing, and that a cancellation would be undone", async () => {
  const { acme } = await openTeam({ trialDays: 7 });
  await acme.cancel();
  expect(await acme.change({ plan: "team", seats: 9, dryRun: true })).toMatchObject({
    quote: { monthlyAmount: "90", estimatedCharge: "0.00", startsAt: null, removesNextPlan: true },
    warnings: [{ code: "cancellation_undone" }, { code: "trial_enlarged" }],
  });
  expect((await acme.change({ plan: "team", seats: 7, dryRun: true })).quote.removesNextPlan).toBe(false);
});

test("a seat is quoted at the subscriber's own price, over the period of its fee", async () => {
  const { acme, stripe, days, service } = await openSubscriber(async (shop, customer) => {
    const price = await addStripePriceToPlan(shop, "team", {
      unit_amount: 12_000,
      recurring: { interval: "year" },
    });
    const usage = await addStripePriceToPlan(shop, "team", { unit_amount: 1, ...meteredPriceParams(shop) });
    return shop.stripe.subscribe(customer, [{ price, quantity: 2 }, { price: usage }]);
  });
  await days(181.5);
  const { plans } = await service("GET /offers?externalId=acme&plans=team&seats=3");
  const { quote } = await acme.change({ plan: "team", seats: 3 });
  const charged = dollars(stripe.invoices.at(-1)!.total);
  expect([plans[0].estimatedCharge, quote.estimatedCharge, charged]).toEqual(["60.00", "60.00", "60.00"]);
});

test("an upgrade's quote names the usage that no invoice has yet", async () => {
  const { acme, use, service, stripe, days } = await openTeam();
  stripe.readings.feeUpdateBillsUsage = true;
  const unbilled = async (seats: number) => [
    (await acme.change({ plan: "team", seats, dryRun: true })).quote.unbilledUsage,
    (await service(`GET /offers?externalId=acme&plans=team&seats=${seats}`)).plans[0].unbilledUsage,
  ];
  await use(2_000);
  await days(0.1);
  expect([await unbilled(9), await unbilled(7)]).toEqual([
    ["12.00", "12.00"],
    ["0.00", null],
  ]);
  const { quote } = await acme.change({ plan: "team", seats: 9 });
  expect(stripe.invoices.at(-1)!.total / 100).toBeCloseTo(Number(quote.estimatedCharge) + 12, 1);
  await days(0.1);
  expect(await unbilled(10)).toEqual(["0.00", "0.00"]);
});

test("maxCharge refuses a charge that a renewal has raised since the dry run", async () => {
  const shop = await openTeam();
  await shop.days(29);
  const { quote } = await shop.acme.change({ plan: "team", seats: 9, dryRun: true });
  await shop.renew();
  const before = await snapshot(shop);
  expect(await shop.acme.change({ plan: "team", seats: 9, maxCharge: quote.estimatedCharge })).toMatchObject({
    code: "customer_conflict",
    detail: expect.stringMatching(/\$9\.97.*\$0\.32/),
  });
  expect(await snapshot(shop)).toEqual(before);
});

test("a move to the present prices has no dry run, so it is refused instead of made", async () => {
  const { acme, backend } = await openTeam();
  const request = { plan: "team", prices: "current", dryRun: true };
  expect(await acme.change(request)).toMatchObject({ status: 400 });
  const asOperator = { ...request, ...dashboardHelpers(backend).keys, externalId: "acme" };
  await expect(backend.action("dashboard/customer:changeSubscription", asOperator)).rejects.toThrow(/dryRun/);
});

test.for<[string, object, (shop: Subscriber) => Promise<unknown>]>([
  ["900 seats", { plan: "team", seats: 900 }, async () => {}],
  ["a larger plan", { plan: "max" }, async () => {}],
  [
    "900 seats that were then scheduled to be 8",
    { plan: "team", seats: 900 },
    ({ acme }) => acme.change({ plan: "team", seats: 8 }),
  ],
  [
    "900 seats that were corrected to 80",
    { plan: "team", seats: 900 },
    ({ acme }) => acme.change({ plan: "team", seats: 80, correctFee: true }),
  ],
])(
  "correctFee takes back %s: the seats, the included units and the money",
  { tags: ["slow"] },
  async ([, addSeatsByMistake, then]) => {
    const shop = await openTeam();
    const { acme, stripe, subscription, days, use } = shop;
    await acme.change(addSeatsByMistake);
    const charged = stripe.invoices.at(-1)!.total;
    await days(2);
    await then(shop);
    const correction = { plan: "team", seats: 8, correctFee: true };
    const balance = () => stripe.balances.get(subscription.customer) ?? 0;
    const [{ quote }, creditBefore] = [await acme.change({ ...correction, dryRun: true }), balance()];
    expect(await acme.change(correction)).toMatchObject({
      customer: { plan: "team", seats: 8, nextPlan: null },
    });
    expect(Math.abs(creditBefore - balance() - quote.estimatedCredit * 100)).toBeLessThan(1.5);
    expect(await acme.change(correction)).toMatchObject({ quote: { estimatedCredit: "0.00" } });
    await days(1);
    expect([balance(), await includedUnits(shop), (await acme.statement()).total]).toEqual([
      -charged,
      800,
      "80.00",
    ]);

    await use(1_000);
    expect(await shop.renew()).toMatchObject({ total: "82.00", ...matchingInvoiceFields("2.00") });
    expect([stripe.invoices.at(-1)!.total, balance(), await shop.kinds()]).toEqual([
      8_200,
      8_200 - charged,
      [],
    ]);
  },
);

test("correctFee returns the tax, keeps a cancellation, and charges for the seats that were meant", async () => {
  const shop = await openTeam();
  const { acme, stripe, subscription } = shop;
  subscription.automatic_tax = { enabled: true };
  const { quote } = await acme.change({ plan: "team", seats: 9, dryRun: true });
  await acme.change({ plan: "team", seats: 900 });
  await acme.cancel();
  await shop.days(3);
  const { customer } = await acme.change({ plan: "team", seats: 9, correctFee: true });
  const [charge, credit] = stripe.invoices.slice(-2).map(({ total }) => total / 100);
  expect(charge! + credit!).toBeCloseTo(quote.estimatedCharge * 1.1, 1);
  expect(customer).toMatchObject({ seats: 9, nextPlan: { plan: "free" } });
  expect([await includedUnits(shop), (await acme.statement()).total]).toEqual([897, "89.68"]);
});

test("after a renewal, correctFee takes back the open period only", async () => {
  const shop = await openTeam();
  await shop.acme.change({ plan: "team", seats: 900 });
  const closed = await shop.renew();
  await shop.acme.change({ plan: "team", seats: 8, correctFee: true });
  expect([shop.stripe.invoices.at(-1)!.total, await includedUnits(shop)]).toEqual([-892_000, 800]);
  expect((await shop.acme.statement()).total).toBe("80.00");
  expect((await shop.acme.statement(closed.cycle.name)).total).toBe(closed.total);
});

test("a correction whose response from Stripe is lost credits once, and its repeat corrects the statement", async () => {
  const shop = await openTeam();
  const { acme, stripe, subscription } = shop;
  await acme.change({ plan: "team", seats: 900 });
  const charged = stripe.invoices.at(-1)!.total;
  await shop.days(1);
  stripe.fault = (_, method) => (method === "POST" ? "lost" : null);
  const correction = { plan: "team", seats: 8, correctFee: true };
  expect(await acme.change(correction)).toMatchObject({ status: 503 });
  stripe.fault = () => null;
  await shop.deliver();
  await acme.change(correction);
  expect([stripe.balances.get(subscription.customer), await includedUnits(shop)]).toEqual([-charged, 800]);
});

const addSeatsByMistake = ({ acme }: Subscriber) => acme.change({ plan: "team", seats: 900 });

test.for<[string, (shop: Subscriber) => Promise<unknown>, number, RegExp]>([
  ["more seats", addSeatsByMistake, 901, /Only a lower fee/],
  ["fewer seats than before the increase", addSeatsByMistake, 5, /only the last increase/],
  [
    "an increase that has a credit note",
    (shop) =>
      addSeatsByMistake(shop).then(() =>
        shop.stripe.addCreditNote(shop.stripe.invoices.at(-1)!, { amount: 100 }),
      ),
    8,
    /already has a credit note/,
  ],
  [
    "an increase that was refunded",
    async (shop) => {
      await addSeatsByMistake(shop);
      shop.stripe.invoicePayments.at(-1)!.payment.payment_intent.latest_charge.amount_refunded = 100;
    },
    8,
    /refunded or disputed/,
  ],
  [
    "an increase that is disputed",
    (shop) => addSeatsByMistake(shop).then(() => shop.stripe.disputeInvoice(shop.stripe.invoices.at(-1)!)),
    8,
    /refunded or disputed/,
  ],
  [
    "an unpaid renewal",
    (shop) => addSeatsByMistake(shop).then(shop.decline).then(shop.renew),
    8,
    /is not paid/,
  ],
  [
    "an increase that was never invoiced",
    async ({ subscription, stripe }) => {
      subscription.items.data.find(({ quantity }) => quantity)!.quantity = 900;
      stripe.update(subscription, {});
    },
    8,
    /No invoice/,
  ],
])("correctFee refuses %s, and credits nothing", async ([, arrange, seats, reason]) => {
  const shop = await openTeam();
  await arrange(shop);
  await shop.days(1);
  const invoiceCount = shop.stripe.invoices.length;
  expect((await shop.acme.change({ plan: "team", seats, correctFee: true })).detail).toMatch(reason);
  expect([(await shop.acme.get()).seats, shop.stripe.invoices.length]).toEqual([900, invoiceCount]);
});

test(
  "a mistaken increase with usage before and after it, and a card refund, leaves matching invoices and no review",
  { tags: ["slow"] },
  async () => {
    const shop = await openTeam();
    const { acme, stripe, subscription, use, days } = shop;
    await use(900);
    await days(0.1);
    await addSeatsByMistake(shop);
    const { amount, latest_charge: charge, id } = stripe.invoicePayments.at(-1)!.payment.payment_intent;
    await use(300);
    await days(1);
    await acme.change({ plan: "team", seats: 8, correctFee: true });
    stripe.emit("charge.refunded", { ...charge, amount_refunded: amount, payment_intent: id });
    stripe.addToBalance(subscription.customer, amount);
    await use(200);
    await days(1);
    // The 300 tokens used between the mistake and its correction are not billed, because the extra seats included them at
    // the time.
    expect(await shop.renew()).toMatchObject({ total: "83.00", ...matchingInvoiceFields("3.00") });
    expect([stripe.balances.get(subscription.customer), await shop.kinds()]).toEqual([0, []]);
  },
);

test(
  "correctFee returns a subscriber to the prices that it had before its plan became dearer",
  { tags: ["slow"] },
  async () => {
    const shop = await openSubscriber();
    const { acme, stripe, subscription, days, use } = shop;
    await shop.edit("pro", { fee: { amount: "30" }, prices: { tokens: "0.02" } });
    await days(1);
    await acme.change({ plan: "max" });
    const charged = stripe.invoices.at(-1)!.total;
    await days(2);
    expect(await acme.change({ plan: "pro", correctFee: true })).toMatchObject({
      quote: { monthlyAmount: "20" },
    });
    await days(1);
    expect([shop.prices(), stripe.balances.get(subscription.customer)]).toEqual([["1", "2000"], -charged]);
    await use(1_500);
    expect(await shop.renew()).toMatchObject({ total: "25.00", ...matchingInvoiceFields("5.00") });
  },
);

test("a quote names the adjustments that wait for the next invoice", async () => {
  const { acme, service } = await openSubscriber();
  await service(`PUT /accounts/${acme.accountId}/adjustments/setup`, {
    amount: "99",
    currency: "USD",
    reason: "Setup",
  });
  expect(await acme.change({ plan: "max", dryRun: true })).toMatchObject({
    quote: { pendingItems: "99.00" },
  });
});

test.each([{ seats: 8 }, { seats: 8, correctFee: true }, { seats: 4 }])(
  "%j withdraws an increase whose payment failed",
  async (undo) => {
    const shop = await openTeam();
    shop.decline();
    await shop.acme.change({ plan: "team", seats: 80 });
    const invoice = shop.stripe.invoices.at(-1)!;
    await shop.ok(shop.acme.change({ plan: "team", ...undo }));
    expect([invoice.status, shop.subscription.pending_update, (await shop.acme.get()).seats]).toEqual([
      "void",
      null,
      8,
    ]);
  },
);

test.each(["decrease", "cancellation"])("correctFee does not name a withdrawn %s", async (kind) => {
  const { acme, days } = await openTeam();
  await (kind === "decrease" ? acme.change({ plan: "team", seats: 6 }) : acme.cancel());
  expect((await acme.change({ plan: "team", seats: 8 })).customer.nextPlan).toBeNull();
  await days(5);
  await acme.change({ plan: "team", seats: 500 });
  expect((await acme.change({ plan: "team", seats: 8, correctFee: true })).warnings).toEqual([]);
});

test(
  "correctFee names the decrease that the mistake removed, until it is requested again",
  { tags: ["slow"] },
  async () => {
    const { acme } = await openTeam();
    await acme.change({ plan: "team", seats: 6 });
    await acme.change({ plan: "team", seats: 500 });
    const correction = { plan: "team", seats: 8, correctFee: true };
    for (const dryRun of [true, false])
      expect((await acme.change({ ...correction, dryRun })).warnings).toEqual([
        {
          code: "next_plan_not_restored",
          message: expect.stringContaining(`of 6 that was scheduled for ${RENEWAL}`),
        },
      ]);
    await acme.change({ plan: "team", seats: 6 });
    expect(await acme.change(correction)).toMatchObject({
      warnings: [],
      customer: { nextPlan: { seats: 6 } },
    });
  },
);
