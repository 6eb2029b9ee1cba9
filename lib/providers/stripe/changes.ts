import type { Infer } from "convex/values";
import type { Stripe } from "stripe";
import { feeMonthsOf, type Priced } from "../../rules/pricing/fees.ts";
import { must } from "../../shared/assert.ts";
import { checked, dataOf } from "./client.ts";
import { monthsOf } from "./price-reads.ts";
import { idOf } from "./reads.ts";
import { type itemValidator, UPGRADE_MARK } from "./subscriptions.ts";

/* Changes a subscription at Stripe. Holdfast's own state follows from reading it afterwards. */

/** The most that Stripe lists at once. */
const PAGE = 100;

export type Item = Infer<typeof itemValidator>;

/** `own` are the items of the current plan, which `items` replace. The others are add-ons, and stay. */
export interface Change {
  readonly subscription: Stripe.Subscription;
  readonly own: readonly Stripe.SubscriptionItem[];
  readonly items: readonly Item[];
  /** The interval of the new fee. By default, it stays. */
  readonly months?: number;
}

/** The interval of the present fee. A plan without a fee is monthly. */
export function paidMonths({ own }: Pick<Change, "own">): number {
  return Math.max(1, ...own.map(({ price }) => monthsOf(price)));
}

export function changesInterval(change: Change): boolean {
  return change.months !== undefined && change.months !== paidMonths(change);
}

/** Whether a price has the interval that a sync gives it: that of the plan's fee, or a month for usage. */
export function hasListedInterval(price: Stripe.Price, plan: Priced["terms"]): boolean {
  return monthsOf(price) === (price.recurring?.meter ? 1 : feeMonthsOf(plan));
}

export function itemOf({ price, quantity }: Stripe.SubscriptionItem): Item {
  return { price: price.id, quantity, meterId: price.recurring?.meter ?? undefined };
}

export const withoutMeter = ({ price, quantity }: Item): Omit<Item, "meterId"> => ({ price, quantity });

function replacedBy({ price, meterId }: Item, own: Change["own"]): Stripe.SubscriptionItem | undefined {
  return own.find((each) => each.price.id === price) ?? own.find((each) => itemOf(each).meterId === meterId);
}

export function isSetToEnd(subscription: Stripe.Subscription): boolean {
  return subscription.cancel_at !== null || subscription.cancel_at_period_end;
}

/** Removes a scheduled change and a scheduled cancellation. */
export async function resume(stripe: Stripe, subscription: Stripe.Subscription): Promise<void> {
  const { id, schedule, cancel_at: cancelAt, cancel_at_period_end: isAtPeriodEnd } = subscription;
  if (schedule !== null) await checked(stripe.subscriptionSchedules.release(idOf(schedule)));
  if (isAtPeriodEnd) await checked(stripe.subscriptions.update(id, { cancel_at_period_end: false }));
  else if (cancelAt !== null) await checked(stripe.subscriptions.update(id, { cancel_at: "" }));
}

/** A yearly fee with monthly usage has two periods, and the subscription lasts until the later end. */
export async function cancelAtPeriodEnd(
  stripe: Stripe,
  { id, schedule, items, metadata }: Stripe.Subscription,
): Promise<void> {
  // Stripe refuses to cancel a subscription that a schedule manages.
  if (schedule !== null) await checked(stripe.subscriptionSchedules.release(idOf(schedule)));
  // A yearly fee can get its monthly items after the cancellation.
  const isMixed =
    (paidMonths({ own: items.data }) > 1 && metadata[UPGRADE_MARK] !== undefined) ||
    new Set(items.data.map((item) => item.current_period_end)).size > 1;
  await checked(
    stripe.subscriptions.update(
      id,
      isMixed ? { cancel_at: "max_period_end" } : { cancel_at_period_end: true },
    ),
  );
}

/** Replaces the items with these prices, and any other item on a meter of the new ones, which would bill its usage twice. */
export function changeTo(
  subscription: Stripe.Subscription,
  items: readonly Item[],
  replacedIds: readonly string[] = [],
): Change {
  const own = subscription.items.data.filter(
    ({ price }) =>
      replacedIds.includes(price.id) ||
      items.some(({ meterId }) => meterId && meterId === price.recurring?.meter),
  );
  return { subscription, own, items };
}

export function partOf({ subscription, own, items }: Change, part: "fee" | "usage"): Change {
  const isIn = ({ meterId }: Item): boolean => (meterId === undefined) === (part === "fee");
  return { subscription, own: own.filter((each) => isIn(itemOf(each))), items: items.filter(isIn) };
}

/** The items that differ, as Stripe takes them. */
export function updatesOf({ own, items }: Change): Stripe.SubscriptionUpdateParams.Item[] {
  const pairs = items.map((item) => ({ item, old: replacedBy(item, own) }));
  return [
    ...pairs
      .filter(({ item, old }) => item.price !== old?.price.id || item.quantity !== old.quantity)
      .map(({ item, old }) => ({ ...withoutMeter(item), id: old?.id })),
    ...own.filter((each) => !pairs.some(({ old }) => old === each)).map(({ id }) => ({ id, deleted: true })),
  ];
}

/** When the fee that has been paid runs out, in seconds. */
export function paidUntil({ own }: Pick<Change, "own">): number {
  return Math.max(...own.map((item) => item.current_period_end));
}

function feeUpdate(change: Change, planKey: string): Stripe.SubscriptionUpdateParams {
  return {
    items: updatesOf(partOf(change, "fee")),
    ...(updatesOf(partOf(change, "usage")).length > 0 && { metadata: { [UPGRADE_MARK]: planKey } }),
    proration_behavior: "always_invoice",
  };
}

/**
 * The first step of an upgrade: invoices the fee's difference, and applies it once that is paid. Returns the page of an unpaid
 * invoice. The metered items wait for `swapItems`, because Stripe discards the usage on an update's invoice if that stays unpaid.
 */
export async function raiseFee(stripe: Stripe, change: Change, planKey: string): Promise<string | null> {
  const { pending_update: pending, latest_invoice: invoice } = await checked(
    stripe.subscriptions.update(change.subscription.id, {
      ...feeUpdate(change, planKey),
      payment_behavior: "pending_if_incomplete",
      expand: ["latest_invoice"],
    }),
  );
  return pending !== null && typeof invoice === "object" ? (invoice?.hosted_invoice_url ?? null) : null;
}

/** The invoice that charged the present fee, and the second from which it did. Null if no invoice has. */
export async function findFeeCharge(
  stripe: Stripe,
  change: Change,
): Promise<{ invoice: Stripe.Invoice; since: number } | null> {
  const [fee] = partOf(change, "fee").own;
  if (fee === undefined) return null;
  const created = { gte: fee.current_period_start };
  const query = { subscription: change.subscription.id, created, limit: PAGE };
  for (const invoice of dataOf(await stripe.invoices.list(query))) {
    if (invoice.status === "void") continue;
    const lines = invoice.lines.has_more
      ? dataOf(await stripe.invoices.listLineItems(invoice.id, { limit: PAGE }))
      : invoice.lines.data;
    const line = lines.findLast(
      ({ amount, pricing }) => amount > 0 && idOf(pricing?.price_details?.price ?? "") === fee.price.id,
    );
    if (line !== undefined)
      return line.quantity === fee.quantity ? { invoice, since: line.period.start } : null;
  }
  return null;
}

/**
 * Lowers the fee from an earlier second of the period. The difference, with its tax and discounts, goes to the customer's balance.
 * A credit note would not do: in flexible mode, the next change would credit the higher fee's unused time again.
 */
export async function lowerFee(
  stripe: Stripe,
  change: Change,
  planKey: string,
  since: number,
): Promise<void> {
  const update = { ...feeUpdate(change, planKey), proration_date: since };
  await checked(stripe.subscriptions.update(change.subscription.id, update));
}

/** Replaces items without a payment. The usage so far keeps its price and waits for the renewal, but only with prorations. */
export async function swapItems(stripe: Stripe, change: Change): Promise<void> {
  await checked(
    stripe.subscriptions.update(change.subscription.id, {
      items: updatesOf(change),
      metadata: { [UPGRADE_MARK]: "" },
      proration_behavior: "create_prorations",
    }),
  );
}

/** With a `schedule` in its first phase, one request replaces what follows, so a failure loses nothing. */
export async function changeAtPeriodEnd(
  stripe: Stripe,
  { subscription, own, items, months = paidMonths({ own }) }: Change,
  schedule?: Stripe.SubscriptionSchedule,
): Promise<void> {
  const { id, phases } =
    schedule ?? (await checked(stripe.subscriptionSchedules.create({ from_subscription: subscription.id })));
  const current = must(phases[0], `the schedule ${id} has no phase`);
  const all = subscription.items.data;
  // A phase loses whatever it does not repeat.
  const discountsOf = (discounts: Stripe.Subscription["discounts"] = []): { discount: string }[] =>
    discounts.map((discount) => ({ discount: idOf(discount) }));
  const phaseItem = (
    item: Item,
    from?: Stripe.SubscriptionItem,
  ): Stripe.SubscriptionScheduleUpdateParams.Phase.Item => ({
    ...withoutMeter(item),
    discounts: discountsOf(from?.discounts),
    tax_rates: from?.tax_rates?.map(idOf),
  });
  const unchanged = (each: Stripe.SubscriptionItem): ReturnType<typeof phaseItem> =>
    phaseItem(itemOf(each), each);
  const kept = {
    discounts: discountsOf(subscription.discounts),
    default_tax_rates: subscription.default_tax_rates?.map(idOf),
    automatic_tax: { enabled: subscription.automatic_tax.enabled },
    proration_behavior: "none",
  } as const;
  await checked(
    stripe.subscriptionSchedules.update(id, {
      end_behavior: "release",
      proration_behavior: "none",
      phases: [
        { ...kept, items: all.map(unchanged), start_date: current.start_date, end_date: paidUntil({ own }) },
        {
          ...kept,
          items: [
            ...items.map((item) => phaseItem(item, replacedBy(item, own))),
            ...all.filter((each) => !own.includes(each)).map(unchanged),
          ],
          duration: { interval: "month", interval_count: months },
          // Otherwise flexible mode keeps the anchor, and charges nothing until its next anniversary.
          ...(months > paidMonths({ own }) && { billing_cycle_anchor: "phase_start" as const }),
        },
      ],
    }),
  );
}

/** A new metered item bills the usage that is sent from now on, and makes no invoice. */
export async function addMeteredItems(stripe: Stripe, id: string, items: readonly Item[]): Promise<void> {
  await checked(
    stripe.subscriptions.update(id, { items: items.map(withoutMeter), proration_behavior: "none" }),
  );
}

/** An increase whose payment failed still applies if its invoice is paid. Voiding that invoice withdraws it. */
export async function withdrawUnpaidChange(
  stripe: Stripe,
  { pending_update: pending, latest_invoice: invoice }: Stripe.Subscription,
): Promise<void> {
  if (pending !== null && invoice !== null) await checked(stripe.invoices.voidInvoice(idOf(invoice)));
}
