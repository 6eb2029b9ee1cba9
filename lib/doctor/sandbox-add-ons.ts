import type { Stripe } from "stripe";
import { addOnSwaps } from "../providers/stripe/add-on-items.ts";
import {
  changeAtPeriodEnd,
  itemOf,
  paidUntil,
  raiseFee,
  type SubscriptionItemsChange,
  undoScheduledChanges,
} from "../providers/stripe/changes.ts";
import { idOf } from "../providers/stripe/expandable.ts";
import { findFeeCharge, planLowerFee } from "../providers/stripe/fee-correction.ts";
import { writeRenewal } from "../providers/stripe/schedules.ts";
import { must } from "../shared/assert.ts";
import { DAY_MS, HOUR_MS, SECOND_MS } from "../shared/durations.ts";
import {
  checkAssumption,
  createPrice,
  runOnTestClocks,
  type SandboxFinding,
  type SandboxRun,
  subscribe,
  type TestClock,
} from "./sandbox-run.ts";

/* Checks how a Stripe sandbox invoices a second licensed item beside a plan's fee and usage. */

const CENTS = { fee: 2000, low: 1000, addOn: 3000, free: 0, yearlyFee: 20_000, yearlyAddOn: 36_500 } as const;
type Name = keyof typeof CENTS;

interface Fixture extends SandboxRun {
  readonly clock: TestClock;
  readonly prices: Readonly<Record<Name | "metered", string>>;
}

/** Stripe rounds each line. */
const ROUNDING_CENTS = 2;

export async function checkAddOns(run: SandboxRun, meterId: string): Promise<void> {
  const create = (name: Name): Promise<string> =>
    createPrice(run, CENTS[name], undefined, name.startsWith("yearly") ? "year" : "month");
  const prices = {
    fee: await create("fee"),
    low: await create("low"),
    addOn: await create("addOn"),
    free: await create("free"),
    yearlyFee: await create("yearlyFee"),
    yearlyAddOn: await create("yearlyAddOn"),
    metered: await createPrice(run, 1, meterId),
  };
  await runOnTestClocks({ ...run, prices }, [
    ["added add-on", checkAdded],
    ["declined add-on", checkDeclined],
    ["removed add-on", checkRemoved],
    ["free add-on", checkFree],
    ["corrected add-on", checkCorrected],
    ["yearly add-on", checkYearly],
    [
      "paid seat beside a schedule",
      (fixture) => checkSeat(fixture, { isCanceled: false, isDeclined: false }),
    ],
    [
      "declined seat beside a schedule",
      (fixture) => checkSeat(fixture, { isCanceled: false, isDeclined: true }),
    ],
    ["seat beside a cancellation", (fixture) => checkSeat(fixture, { isCanceled: true, isDeclined: false })],
  ]);
}

async function start(fixture: Fixture, ...more: Name[]): Promise<Stripe.Subscription> {
  const prices = (["fee", "metered", ...more] as const).map((name) => fixture.prices[name]);
  return (await subscribe(fixture, fixture.clock, prices)).subscription;
}

/** Moves to a day, and builds the change that gives an add-on this count and keeps the plan. */
async function changeOn(
  { stripe, clock, prices }: Fixture,
  { id }: Stripe.Subscription,
  day: number,
  name: Name,
  quantity: number,
): Promise<SubscriptionItemsChange> {
  await clock.advanceTo(clock.startMs + day * DAY_MS);
  const [subscription, price] = [await stripe.subscriptions.retrieve(id), prices[name]];
  const own = subscription.items.data.filter((item) =>
    [prices.fee, prices.yearlyFee].includes(item.price.id),
  );
  const items = quantity > 0 ? [{ price, quantity }] : [];
  const addOns = addOnSwaps(subscription, [{ key: name, stripePriceIds: [price] }], items);
  return { subscription, own, items: own.map(itemOf), addOns };
}

/** The share of the paid period that remains on a day. */
function shareOn({ clock }: Fixture, change: SubscriptionItemsChange, day: number): number {
  const [end, from] = [paidUntil(change), Math.min(...change.own.map((item) => item.current_period_start))];
  return (end - (clock.startMs + day * DAY_MS) / SECOND_MS) / (end - from);
}

const renew = ({ clock }: Fixture, change: SubscriptionItemsChange): Promise<void> =>
  clock.advanceTo(paidUntil(change) * SECOND_MS + 3 * HOUR_MS);

/** Compares the totals after the first invoice, oldest first. Void invoices and those for 0 are left out. */
async function checkTotals(
  { stripe }: Fixture,
  { id }: Stripe.Subscription,
  expected: readonly number[],
): Promise<SandboxFinding> {
  const { data } = await stripe.invoices.list({ subscription: id, limit: 100 });
  const [, ...totals] = data
    .toReversed()
    .flatMap(({ status, total }) => (status === "void" || total === 0 ? [] : total));
  return checkAssumption(
    totals.length === expected.length &&
      totals.every((total, index) => Math.abs(total - (expected[index] ?? 0)) <= ROUNDING_CENTS),
    `the later invoices were for ${totals.join(", ") || "0"} cents (expected ${expected.map(Math.round).join(", ")})`,
  );
}

async function checkAdded(fixture: Fixture): Promise<SandboxFinding> {
  const subscription = await start(fixture);
  const change = await changeOn(fixture, subscription, 10, "addOn", 2);
  await raiseFee(fixture.stripe, change, "check");
  await renew(fixture, change);
  const cents = 2 * CENTS.addOn;
  return await checkTotals(fixture, subscription, [cents * shareOn(fixture, change, 10), CENTS.fee + cents]);
}

async function declinePayments({ stripe }: Fixture, subscription: Stripe.Subscription): Promise<void> {
  const customer = idOf(subscription.customer);
  const card = await stripe.paymentMethods.attach("pm_card_chargeCustomerFail", { customer });
  await stripe.customers.update(customer, { invoice_settings: { default_payment_method: card.id } });
}

async function checkDeclined(fixture: Fixture): Promise<SandboxFinding> {
  const [{ stripe }, subscription] = [fixture, await start(fixture)];
  await declinePayments(fixture, subscription);
  const change = await changeOn(fixture, subscription, 10, "addOn", 1);
  if ((await raiseFee(stripe, change, "check")) === null)
    return checkAssumption(false, "the add-on did not wait for its payment");
  await renew(fixture, change);
  return await checkTotals(fixture, subscription, [CENTS.fee]);
}

/** Schedules the removal together with a downgrade. */
async function checkRemoved(fixture: Fixture): Promise<SandboxFinding> {
  const subscription = await start(fixture, "addOn");
  const change = await changeOn(fixture, subscription, 10, "addOn", 0);
  await changeAtPeriodEnd(fixture.stripe, { ...change, items: [{ price: fixture.prices.low, quantity: 1 }] });
  await renew(fixture, change);
  return await checkTotals(fixture, subscription, [CENTS.low]);
}

async function checkFree(fixture: Fixture): Promise<SandboxFinding> {
  const subscription = await start(fixture);
  await raiseFee(fixture.stripe, await changeOn(fixture, subscription, 1, "free", 3), "check");
  const { items } = await fixture.stripe.subscriptions.retrieve(subscription.id);
  const count = items.data.find(({ price }) => price.id === fixture.prices.free)?.quantity ?? 0;
  return checkAssumption(count === 3, `a read right after adding it shows ${count} (expected 3)`);
}

/** Corrects 9 to 2, and then to none, which deletes the item with an earlier proration date. */
async function checkCorrected(fixture: Fixture): Promise<SandboxFinding> {
  const [{ stripe }, subscription] = [fixture, await start(fixture)];
  const mistake = await changeOn(fixture, subscription, 1, "addOn", 9);
  await raiseFee(stripe, mistake, "check");
  for (const [index, quantity] of [2, 0].entries()) {
    const change = await changeOn(fixture, subscription, 2 + index, "addOn", quantity);
    const correction = { subscription: change.subscription, ...must(change.addOns?.[0], "no swap") };
    const charge = await findFeeCharge(stripe, correction);
    const lowerFee = charge && (await planLowerFee(stripe, correction, "check", charge));
    if (lowerFee === null) return checkAssumption(false, "no invoice has a line for the add-on");
    await lowerFee();
  }
  const cents = CENTS.addOn * shareOn(fixture, mistake, 1);
  return await checkTotals(fixture, subscription, [9 * cents, -7 * cents, -2 * cents]);
}

/** Moves to a yearly fee with an add-on, and adds another in the year's second month. */
async function checkYearly(fixture: Fixture): Promise<SandboxFinding> {
  const [{ stripe, prices }, subscription, day] = [fixture, await start(fixture), 75];
  const move = await changeOn(fixture, subscription, 1, "yearlyAddOn", 1);
  await changeAtPeriodEnd(stripe, { ...move, items: [{ price: prices.yearlyFee, quantity: 1 }], months: 12 });
  const change = await changeOn(fixture, subscription, day, "yearlyAddOn", 2);
  await undoScheduledChanges(stripe, change.subscription);
  await raiseFee(stripe, change, "check");
  const expected = [CENTS.yearlyFee + CENTS.yearlyAddOn, CENTS.yearlyAddOn * shareOn(fixture, change, day)];
  return await checkTotals(fixture, subscription, expected);
}

/** Adds a seat while the add-on's removal or a cancellation is scheduled, and then rewrites the renewal. */
async function checkSeat(
  fixture: Fixture,
  { isCanceled, isDeclined }: Record<"isCanceled" | "isDeclined", boolean>,
): Promise<SandboxFinding> {
  const [{ stripe, prices }, first] = [fixture, await start(fixture, "addOn")];
  const plans = [
    { key: "plan", stripePriceIds: [prices.fee, prices.metered] },
    { key: "addOn", stripePriceIds: [prices.addOn], isAddOn: true as const },
  ];
  const write = async (seats: number): Promise<void> => {
    const subscription = await stripe.subscriptions.retrieve(first.id, { expand: ["schedule"] });
    const now = { planKey: "plan", seats, addOns: { addOn: 1 } };
    await writeRenewal(stripe, { subscription, now, plans }, { isCanceled, addOns: { addOn: 0 } });
  };
  await write(1);
  if (isDeclined) await declinePayments(fixture, first);
  const change = await changeOn(fixture, first, 10, "addOn", 1);
  const url = await raiseFee(stripe, { ...change, items: [{ price: prices.fee, quantity: 2 }] }, "check");
  if ((url !== null) !== isDeclined)
    return checkAssumption(false, `the seat ${isDeclined ? "did not wait" : "waited"} for its payment`);
  if (!isDeclined) await write(2);
  await renew(fixture, change);
  const paid = [CENTS.fee * shareOn(fixture, change, 10), ...(isCanceled ? [] : [2 * CENTS.fee])];
  return await checkTotals(fixture, first, isDeclined ? [CENTS.fee] : paid);
}
