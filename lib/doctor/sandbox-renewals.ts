import type { Stripe } from "stripe";
import { changeAtPeriodEnd, paidUntil } from "../providers/stripe/changes.ts";
import { readInvoicesAndBalance } from "../providers/stripe/invoice-reads.ts";
import { readCustomer } from "../providers/stripe/reads.ts";
import { DAY_MS, HOUR_MS, SECOND_MS } from "../shared/durations.ts";
import { skipped } from "./report.ts";
import {
  checkAssumption,
  createPrice,
  runOnTestClocks,
  type SandboxFinding,
  type SandboxRun,
  subscribe,
  type TestClock,
} from "./sandbox-run.ts";

/* Checks unusual renewals: after a coupon's end, from a year to a month, and those that are not paid. */

interface Fixture extends SandboxRun {
  readonly clock: TestClock;
  readonly meterId: string;
  /** The price of 1,000 cents a month. */
  readonly monthly: string;
}

/** Stripe retries a payment for up to two months, and another period must begin after that. */
const UNPAID_WAIT_MS = 95 * DAY_MS;

export async function checkUnusualRenewals(run: SandboxRun, meterId: string): Promise<void> {
  await runOnTestClocks({ ...run, meterId, monthly: await createPrice(run, 1000) }, [
    ["downgrade at a coupon's end", checkEndingCoupon],
    ["change to a monthly fee", checkYearToMonth],
    ["unpaid subscription", checkUnpaid],
    ["uncollectible invoice", checkUncollectible],
  ]);
}

/** Returns the time at which the next renewal of the fee is final. */
const afterRenewalMs = ({ items }: Stripe.Subscription): number =>
  paidUntil({ own: items.data }) * SECOND_MS + 3 * HOUR_MS;

/** Passes the next renewal of the fee, and returns the total of all invoices after the first, in cents. */
async function renew({ stripe, clock }: Fixture, subscription: Stripe.Subscription): Promise<number> {
  await clock.advanceTo(afterRenewalMs(subscription));
  return (await stripe.invoices.list({ subscription: subscription.id, limit: 100 })).data
    .filter(({ billing_reason: reason }) => reason !== "subscription_create")
    .reduce((sum, { total }) => sum + total, 0);
}

async function checkEndingCoupon(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, name, clock, monthly, nowMs } = fixture;
  const { id: coupon } = await stripe.coupons.create({
    name,
    percent_off: 50,
    duration: "repeating",
    duration_in_months: 1,
  });
  try {
    const prices = [await createPrice(fixture, 3000)];
    const { customer, subscription } = await subscribe(fixture, clock, prices, { discounts: [{ coupon }] });
    await changeAtPeriodEnd(stripe, {
      subscription,
      own: subscription.items.data,
      items: [{ price: monthly, quantity: 1 }],
    });
    if ((await readCustomer(stripe, customer, nowMs())).subscriptions[0]?.hasCustomSchedule)
      return checkAssumption(false, "Holdfast does not recognize its own schedule");
    const cents = await renew(fixture, subscription);
    return checkAssumption(cents === 1000, `the renewal charges ${cents} cents (expected 1000)`);
  } finally {
    await stripe.coupons.del(coupon);
  }
}

async function checkYearToMonth(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock, meterId, monthly } = fixture;
  const yearly = await createPrice(fixture, 20_000, undefined, "year");
  const metered = { price: await createPrice(fixture, 1, meterId), meterId };
  const { subscription } = await subscribe(fixture, clock, [yearly, metered.price]);
  const items = [{ price: monthly, quantity: 1 }, metered];
  await changeAtPeriodEnd(stripe, { subscription, own: subscription.items.data, items, months: 1 });
  const cents = await renew(fixture, subscription);
  return checkAssumption(
    cents === 1000,
    `the invoices until the year's end charge ${cents} cents (expected 1000)`,
  );
}

/** Pays an unpaid subscription's open invoices after another period began, and then follows the review's remedy. */
async function checkUnpaid(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock, monthly, nowMs } = fixture;
  const { customer, subscription } = await subscribe(fixture, clock, [monthly]);
  const readStatus = async (): Promise<string> =>
    (await stripe.subscriptions.retrieve(subscription.id)).status;
  const failing = await stripe.paymentMethods.attach("pm_card_chargeCustomerFail", { customer });
  await stripe.customers.update(customer, { invoice_settings: { default_payment_method: failing.id } });
  await clock.advanceTo(afterRenewalMs(subscription) + UNPAID_WAIT_MS);
  const status = await readStatus();
  if (status !== "unpaid")
    return skipped(
      `a subscription whose payments fail is ${status}`,
      "if your live account marks such subscriptions as unpaid, choose that in this sandbox too",
    );

  const card = await stripe.paymentMethods.attach("pm_card_visa", { customer });
  const pay = (id: string): Promise<unknown> =>
    stripe.invoices.pay(id, { payment_method: card.id, off_session: true });
  for (const { id } of (await stripe.invoices.list({ customer, status: "open" })).data) await pay(id);
  const { invoices } = await readInvoicesAndBalance(stripe, customer, 0, new Map(), nowMs());
  const draft = invoices.find(({ latestOf }) => latestOf?.isBlocked);
  if (draft !== undefined) {
    await stripe.invoices.finalizeInvoice(draft.id, { auto_advance: false });
    await pay(draft.id);
  }
  const [paid, after] = [
    draft ? "its open invoices and its latest draft" : "its open invoices",
    await readStatus(),
  ];
  return checkAssumption(after === "active", `it is ${after} after paying ${paid} (expected active)`);
}

/** Marks a declined renewal as uncollectible, and then pays it. A debt's rules also rely on its time of creation. */
async function checkUncollectible(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock, monthly } = fixture;
  const { customer, subscription } = await subscribe(fixture, clock, [monthly]);
  const failing = await stripe.paymentMethods.attach("pm_card_chargeCustomerFail", { customer });
  await stripe.customers.update(customer, { invoice_settings: { default_payment_method: failing.id } });
  await clock.advanceTo(afterRenewalMs(subscription));
  const [renewal] = (await stripe.invoices.list({ customer, status: "open" })).data;
  if (renewal === undefined || renewal.created < paidUntil({ own: subscription.items.data }))
    return checkAssumption(false, "no renewal is open, or it was created before its period");
  const { hosted_invoice_url: url, status_details: details } = await stripe.invoices.markUncollectible(
    renewal.id,
  );
  const card = await stripe.paymentMethods.attach("pm_card_visa", { customer });
  const { status } = await stripe.invoices.pay(renewal.id, { payment_method: card.id, off_session: true });
  const found = `${details?.uncollectible?.reason} ${url ? "with" : "without"} a link, and then ${status}`;
  const expected = "user_forgiven with a link, and then paid";
  return checkAssumption(found === expected, `it is ${found} (expected ${expected})`);
}
