import { expect, test } from "vitest";
import type { PriceParams } from "../../../../lib/emulators/stripe/params.ts";
import {
  openSubscriptionFixture,
  type SubscriptionFixture,
  type SubscriptionSetup,
} from "./subscription-fixture.ts";

const tiers: PriceParams["tiers"] = [
  { up_to: 101, unit_amount_decimal: "1.5" },
  { up_to: "inf", unit_amount_decimal: "0.5", flat_amount_decimal: "100" },
];

test.each<[Partial<PriceParams>, number, number[]]>([
  [{ unit_amount_decimal: "0.49" }, 1, [0]],
  [{ unit_amount_decimal: "1.005" }, 100, [101]],
  [{ unit_amount_decimal: "0.000000000001" }, 2.5e12, [3]],
  [{ unit_amount: 90, transform_quantity: { divide_by: 1000, round: "up" } }, 1001, [180]],
  [{ unit_amount: 90, transform_quantity: { divide_by: 1000, round: "down" } }, 1999, [90]],
  [{ tiers, tiers_mode: "graduated" }, 101, [152]],
  [{ tiers, tiers_mode: "graduated" }, 102, [152, 101]],
  [{ tiers, tiers_mode: "volume" }, 101, [152]],
  [{ tiers, tiers_mode: "volume" }, 102, [151]],
])("%j bills %d units as %j", async (usage, units, amounts) => {
  const { use, days, subscription } = openSubscriptionFixture({ usage });
  await use(units);
  days(31);
  expect(subscription.latest_invoice!.lines.data.map(({ amount }) => amount)).toEqual([2000, ...amounts]);
});

type Step = (scene: SubscriptionFixture) => unknown;
const days =
  (count: number): Step =>
  (s) =>
    s.days(count);
const use =
  (units: number, daysAgo = 0): Step =>
  (s) =>
    s.use(units, daysAgo);
const swap: Step = (s) => s.stripe.swapPrice(s.subscription, s.prices.usage, s.prices.highUsage);
const decline: Step = (s) => s.stripe.declining.add(s.customer);
const recover: Step = (s) => s.stripe.recover(s.subscription);
const coupon: Step = (s) => s.stripe.applyCoupon(s.subscription, 10);
const raiseFee: Step = (s) => s.upgrade("fee");
const raiseBoth: Step = (s) => s.upgrade("both");
const cancel: Step = (s) => s.update({ cancel_at_period_end: true });
const endTrial: Step = (s) => s.update({ trial_end: "now", payment_behavior: "pending_if_incomplete" });
const trialUntilMay8: Step = (s) => s.stripe.setTrialEnd(s.subscription, Date.UTC(2027, 4, 8) / 1000);
const lateUsage = [days(15.04), use(7, 1)];
const yearly: SubscriptionSetup = { fee: { recurring: { interval: "year" } } };
const scheduleWithoutTax: Step = async ({ sdk, subscription, prices }) => {
  const { id, current_phase: span } = await sdk.subscriptionSchedules.create({
    from_subscription: subscription.id,
  });
  const items = [{ price: prices.fee }, { price: prices.usage }];
  await sdk.subscriptionSchedules.update(id, { phases: [{ ...span, items }, { items }] });
};

/**
 * Billing scenarios, each with the invoices that it should produce after the subscription's first invoice. A scenario
 * starts on day 15 with 500 units just reported, and ends 16 days after its last step.
 */
const SCENARIOS: [string, Step[], string[], SubscriptionSetup?][] = [
  ["a renewal", [], ["paid 2000 500 = 2500"]],
  ["late usage in the draft hour", [...lateUsage, use(30)], ["paid 2000 507 = 2507"]],
  ["late usage after the draft hour", [days(15.05), use(7, 1)], ["paid 2000 500 = 2500"]],
  ["a new metered price", [swap, use(30)], ["paid 500 2000 60 = 2560"]],
  [
    "a new metered price in classic mode",
    [swap, use(30)],
    ["paid 2000 60 = 2060"],
    { billingMode: "classic" },
  ],
  [
    "a new metered price without prorations",
    [(s) => s.stripe.swapPrice(s.subscription, s.prices.usage, s.prices.highUsage, "none")],
    ["paid 2000 0 = 2000"],
  ],
  ["usage that is dated before a new price", [swap, use(30, 1)], ["paid 500 2000 0 = 2500"]],
  [
    "an update that misses recent usage",
    [swap],
    ["paid 2000 0 = 2000"],
    { readings: { updateSeesRecentUsage: false } },
  ],
  ["late usage at a new price", [swap, ...lateUsage], ["paid 500 2000 0 = 2500"]],
  [
    "late usage at a new price, if it counts",
    [swap, ...lateUsage],
    ["paid 500 2000 14 = 2514"],
    { readings: { repricedDraftSeesLateUsage: true } },
  ],
  [
    "a higher fee with a third left",
    [days(5), raiseFee],
    ["paid -667 6667 = 6000", "paid 20000 500 = 20500"],
  ],
  [
    "an upgrade paid after 22 hours",
    [decline, raiseBoth, days(22 / 24), recover, use(30)],
    ["paid -1000 500 10000 = 9500", "paid 20000 60 = 20060"],
  ],
  [
    "an upgrade that expires",
    [decline, raiseBoth, days(23 / 24), recover, use(30)],
    ["void -1000 500 10000 = 9500", "paid 2000 30 = 2030"],
  ],
  ["a higher fee that expires", [decline, raiseFee], ["void -1000 10000 = 9000", "open 2000 500 = 2500"]],
  [
    "a higher fee that expires, if it bills usage",
    [decline, raiseFee],
    ["void -1000 10000 500 = 9500", "open 2000 0 = 2000"],
    { readings: { feeUpdateBillsUsage: true } },
  ],
  [
    "a second pending update",
    [decline, raiseFee, raiseFee, recover],
    ["void -1000 10000 = 9000", "paid -1000 10000 = 9000", "paid 20000 500 = 20500"],
  ],
  ["a coupon", [coupon, swap, raiseFee], ["paid -900 9000 = 8100", "paid 500 20000 0 = 18450"]],
  [
    "a coupon on prorated usage",
    [coupon, swap],
    ["paid 450 2000 0 = 2250"],
    { readings: { replacedUsageIsProration: true } },
  ],
  ["a trial that ends now", [endTrial, endTrial], ["paid 2000 = 2000"], { trialDays: 20 }],
  [
    "a trial whose early end is declined",
    [decline, endTrial, days(1), recover],
    ["void 2000 = 2000", "paid 2000 = 2000"],
    { trialDays: 20 },
  ],
  ["an extended trial", [trialUntilMay8], [], { trialDays: 20 }],
  ["a renewal that is put off", [trialUntilMay8, use(30), days(7)], ["paid 500 0 = 500", "paid 2000 = 2000"]],
  ["a coupon and tax", [coupon], ["paid 2000 500 = 2475"], { automaticTax: true }],
  ["phases that omit both", [coupon, scheduleWithoutTax], ["paid 2000 500 = 2500"], { automaticTax: true }],
  [
    "phases that inherit tax",
    [scheduleWithoutTax],
    ["paid 2000 500 = 2750"],
    { automaticTax: true, readings: { scheduleInheritsTax: true } },
  ],
  [
    "a scheduled fee",
    [(s) => s.stripe.schedulePrice(s.subscription, s.prices.fee, s.prices.highFee)],
    ["paid 20000 500 = 20500"],
  ],
  [
    "a scheduled metered price",
    [(s) => s.stripe.schedulePrice(s.subscription, s.prices.usage, s.prices.highUsage), days(31), use(30)],
    ["paid 2000 500 = 2500", "paid 2000 60 = 2060"],
  ],
  ["a trial", [raiseBoth], ["paid 20000 = 20000"], { trialDays: 20 }],
  ["a cancellation", [cancel, ...lateUsage], ["paid 507 = 507"]],
  [
    "a cancellation that misses late usage",
    [cancel, ...lateUsage],
    ["paid 500 = 500"],
    { readings: { finalInvoiceSeesLateUsage: false } },
  ],
  ["an immediate cancellation", [(s) => s.sdk.subscriptions.cancel(s.subscription.id)], []],
  [
    "an immediate cancellation with invoice_now",
    [(s) => s.sdk.subscriptions.cancel(s.subscription.id, { invoice_now: true })],
    ["paid 500 = 500"],
  ],
  ["a yearly fee that ends with the month", [cancel, days(400)], ["paid 500 = 500"], yearly],
  [
    "a yearly fee that ends with the year",
    [(s) => s.update({ cancel_at: "max_period_end" }), days(400)],
    ["paid 500 = 500", ...Array<string>(11).fill("paid 0 = 0")],
    yearly,
  ],
  ["paused collection", [(s) => s.stripe.pauseCollection(s.subscription)], ["void 2000 500 = 2500"]],
  [
    "a pending item",
    [(s) => s.stripe.addInvoiceItem(s.customer, { amount: 70 })],
    ["paid 70 2000 500 = 2570"],
  ],
];

test.each(SCENARIOS.map(([title, steps, invoices, setup]) => ({ title, steps, invoices, setup })))(
  "$title",
  async ({ steps, invoices, setup }) => {
    const scene = openSubscriptionFixture(setup);
    for (const step of [days(15), use(500), ...steps, days(16)]) await step(scene);
    const { data } = await scene.sdk.invoices.list({ customer: scene.customer, limit: 100 });
    const shown = data.map(
      ({ status, lines, total }) =>
        `${status} ${lines.data.map(({ amount }) => amount).join(" ")} = ${total}`,
    );
    expect(shown.toReversed().slice(1)).toEqual(invoices);
  },
);

test.each([
  [49, 0, 2049],
  [50, 50, 2000],
  [-300, 0, 1700],
])("an invoice of %d collects %d, and the renewal collects %d", (amount, ...paid) => {
  const scene = openSubscriptionFixture();
  scene.stripe.addInvoiceItem(scene.customer, { amount, invoiceNow: true });
  scene.days(31);
  expect(scene.stripe.invoices.map((invoice) => invoice.amount_paid)).toEqual([2000, ...paid]);
});
