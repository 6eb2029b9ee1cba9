import type { Doc } from "../../../convex/_generated/dataModel";
import type { NextPayment } from "../../../lib/providers/stripe/next-payment.ts";
import type { Line, Subscription } from "../../../lib/emulators/stripe/objects.ts";
import { DAY_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import type { StripeShop } from "../../helpers/stripe-shop.ts";

/* Compares the next payment that a subscriber sees just before each renewal with the invoice that Stripe then makes. */

interface Shown {
  readonly subscription: Subscription;
  readonly accountId: string;
  readonly cycle: string;
  readonly atMs: number;
  readonly isPaused: boolean;
  readonly payment: NextPayment | null;
  /** The total of the invoice items that Holdfast was still trying to send, and Stripe did not have. */
  readonly unsentCents: number;
}

const DRAFT_STOPS_MS = [MINUTE_MS, 12 * MINUTE_MS];

const cents = (amount: string | null | undefined) => Math.round(Number(amount ?? NaN) * 100);

const endMsOf = ({ items, cancel_at: cancelAt }: Subscription) =>
  Math.min(cancelAt ?? Infinity, ...items.data.map((item) => item.current_period_end)) * SECOND_MS;

const isProration = ({ parent }: Line) =>
  (parent.subscription_item_details ?? parent.invoice_item_details)?.proration;

/** Whether an earlier invoice of the month has billed usage at an amount that already includes a discount. */
const hasDiscountedUsage = ({ stripe }: StripeShop, { subscription, atMs }: Shown) =>
  stripe
    .invoicesOf(subscription.customer)
    .filter(
      ({ created, discounts }) =>
        discounts.length > 0 && created * SECOND_MS > atMs - 31 * DAY_MS && created * SECOND_MS < atMs,
    )
    .some(({ lines }) => lines.data.some((line) => isProration(line) && isUsage(stripe, line)));

const isUsage = ({ prices }: StripeShop["stripe"], { pricing }: Line) =>
  prices.find(({ id }) => id === pricing?.price_details.price)?.recurring.meter;

/** Whether Holdfast has found that Stripe invoiced another amount than the cycle's usage. */
async function isUsageDisputed({ stripe, operator }: StripeShop, { subscription, accountId, cycle }: Shown) {
  const { invoicing } = await operator(`GET /accounts/${accountId}/statement?cycle=${cycle}`);
  const isCorrected = stripe.invoiceItems.some(
    ({ customer, metadata }) => customer === subscription.customer && metadata["holdfast_cycle"] === cycle,
  );
  return isCorrected || ["differs", "accepted"].includes(invoicing?.status);
}

/**
 * Returns "equal", or else describes the difference. It is "usage_disputed" if only the usage differs, and Holdfast has
 * found that Stripe billed it wrongly. It is "item_delayed" if only items differ that Stripe failed to take in time.
 * It is "unknown" if the estimate has no total, and Stripe's lines do not show one either.
 */
async function judge(shop: StripeShop, shown: Shown): Promise<string> {
  const [{ stripe }, { subscription, atMs, payment }] = [shop, shown];
  const invoice = stripe.invoices.find(
    ({ parent, created, billing_reason: reason }) =>
      parent?.subscription_details.subscription === subscription &&
      reason === "subscription_cycle" &&
      created * SECOND_MS === atMs,
  );
  // A subscription that ends with nothing to bill gets no invoice.
  const { subtotal = 0, total = 0, amount_due: due = 0, lines: { data: lines = [] } = {} } = invoice ?? {};
  const usageLines = lines.filter((line) => isUsage(stripe, line));
  const billedUsage = usageLines.reduce((sum, { amount }) => sum + amount, 0);
  // An estimate excludes discounts, but a proration's amount includes the one that it had when it was made.
  const { percentOff = 0 } = stripe.discounts.find(({ id }) => invoice?.discounts.includes(id)) ?? {};
  const prorated = usageLines.reduce((sum, line) => sum + (isProration(line) ? line.amount : 0), 0);
  const discount = Math.round((prorated * percentOff) / (100 - percentOff));
  const shownUsage = cents(payment?.lines.find(({ kind }) => kind === "usage")?.amount ?? "0");
  // Stripe rounds each tier of usage separately.
  const isNear = (one: number, other: number) => Math.abs(one - other) < Math.max(1, usageLines.length);
  if (payment === null) {
    if (subtotal === 0 || shown.isPaused) return "equal";
  } else if (payment.total === null) {
    if (hasDiscountedUsage(shop, shown)) return "unknown";
  } else if (payment.atMs === atMs) {
    const missing = cents(payment.total) - shownUsage - (subtotal - billedUsage);
    const isDiscounted = total !== subtotal;
    if (missing === 0 || missing === shown.unsentCents) {
      if (!isNear(shownUsage, Math.min(Math.max(shownUsage, billedUsage), billedUsage + discount))) {
        if (await isUsageDisputed(shop, shown)) return "usage_disputed";
      } else if (missing !== 0) return "item_delayed";
      else if (invoice === undefined || isDiscounted || isNear(cents(payment.amountDue), due)) return "equal";
    }
  }
  const billed = lines.map(({ amount, description }) => `${amount} for ${description}`);
  const { invoicing } = await shop.operator(
    `GET /accounts/${shown.accountId}/statement?cycle=${shown.cycle}`,
  );
  return JSON.stringify({
    invoicing,
    id: subscription.id,
    atMs,
    payment,
    billed,
    due,
    unsentCents: shown.unsentCents,
  });
}

/** `pass` moves the clock and delivers Stripe's events. */
export function watchNextPayments(shop: StripeShop, pass: (ms: number) => Promise<void>) {
  const { stripe, backend, service } = shop;
  const shown: Shown[] = [];
  const unseen = () =>
    stripe.subscriptions
      .filter((each) => ["active", "trialing", "past_due"].includes(each.status))
      .filter((each) => !shown.some((one) => one.subscription === each && one.atMs === endMsOf(each)));

  async function look(subscription: Subscription) {
    const accounts = await backend.readAll<Doc<"accounts">>("accounts");
    const account = accounts.find((each) => each.stripeCustomerId === subscription.customer)!;
    const { nextPayment: payment } = await service(`GET /customers/${account.externalId}/payments`);
    const { cycle } = await service(`GET /accounts/${account._id}/statement`);
    const unsent = (await backend.readAll<Doc<"invoiceItems">>("invoiceItems")).filter(
      ({ subscriptionId, status, key }) =>
        subscriptionId === subscription.id &&
        status === "unsent" &&
        !stripe.invoiceItems.some(({ metadata }) => metadata["holdfast_item"]?.includes(`/${key}/`)),
    );
    shown.push({
      subscription,
      accountId: account._id,
      cycle: cycle.name,
      atMs: endMsOf(subscription),
      isPaused: subscription.pause_collection !== null,
      payment,
      unsentCents: unsent.reduce((sum, { amount }) => sum + cents(amount), 0),
    });
  }

  return {
    /**
     * Like `pass`, but stops a minute before each renewal to read the next payment. It also stops in the hour of each
     * draft, as a running server would see it, because a refund's credit reaches the renewal only then.
     */
    async pass(this: void, ms: number) {
      const untilMs = backend.nowMs() + ms;
      for (;;) {
        const atMs = Math.min(...unseen().map(endMsOf));
        const stopMs = Math.min(
          ...shown
            .flatMap((each) => DRAFT_STOPS_MS.map((ms) => each.atMs + ms))
            .filter((ms) => ms > backend.nowMs()),
        );
        if (stopMs <= Math.min(untilMs, atMs - MINUTE_MS)) {
          await pass(stopMs - backend.nowMs());
          await shop.report();
          await pass(0);
          continue;
        }
        // Delivering the events takes two more seconds.
        if (atMs > untilMs + 2 * SECOND_MS) break;
        if (atMs - MINUTE_MS > backend.nowMs()) await pass(atMs - MINUTE_MS - backend.nowMs());
        for (const each of unseen()) if (endMsOf(each) < atMs + MINUTE_MS) await look(each);
      }
      await pass(Math.max(0, untilMs - backend.nowMs()));
    },
    /** Returns the verdict on each renewal so far. */
    verdicts: () => Promise.all(shown.map((each) => judge(shop, each))),
  };
}
