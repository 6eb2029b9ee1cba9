import type { Account } from "./account.ts";
import { closeInvoice, draftInvoice, finalizeDraftInvoice, type PaymentOutcome } from "./invoices.ts";
import { applyItems, itemSwapLines, applyItemChanges, withoutItems } from "./items.ts";
import {
  addPendingItem,
  closeOutUsage,
  feeLines,
  linesOf,
  oneOffLine,
  pendingItemsOf,
  usageLines,
} from "./lines.ts";
import type { DraftPart, Event, Item, ItemChange, Metadata, Subscription } from "./objects.ts";
import type { UpdateParams } from "./params.ts";
import { SECONDS_PER_DAY, PAYMENT_WAIT_SECONDS, periodEnd } from "./periods.ts";
import { isMetered } from "./prices.ts";
import { planTrialEnd } from "./trials.ts";
import { findOrThrow, Refusal } from "./wire.ts";

export interface SubscribeOptions {
  readonly trialDays?: number;
  readonly billingMode?: "flexible" | "classic";
  readonly automaticTax?: boolean;
  /** If set, invoices are sent to the customer instead of being charged automatically. */
  readonly daysUntilDue?: number;
  readonly discounts?: string[];
  readonly metadata?: Metadata;
  /** The outcome of the first payment. */
  readonly outcome?: PaymentOutcome;
}

export const hasEnded = ({ status }: Subscription): boolean =>
  status === "canceled" || status === "incomplete_expired";

export function createSubscription(
  account: Account,
  customer: string,
  items: readonly ItemChange[],
  options: SubscribeOptions = {},
): Subscription {
  const { trialDays = 0, daysUntilDue = null } = options;
  const now = account.now();
  const trialEnd = trialDays > 0 ? now + trialDays * SECONDS_PER_DAY : null;
  // A subscription that is paid by bank debit is active before the bank has paid.
  const isActive = daysUntilDue !== null || options.outcome === "processing";
  const statusWithoutTrial = isActive ? "active" : "incomplete";
  const subscription: Subscription = {
    id: account.id("sub"),
    object: "subscription",
    automatic_tax: { enabled: options.automaticTax ?? false },
    billing_cycle_anchor: trialEnd ?? now,
    billing_mode: { type: options.billingMode ?? "flexible" },
    cancel_at: null,
    cancel_at_period_end: false,
    canceled_at: null,
    collection_method: daysUntilDue === null ? "charge_automatically" : "send_invoice",
    created: now,
    currency: findOrThrow(account.prices, "price", items[0]?.price).currency,
    customer,
    days_until_due: daysUntilDue,
    default_payment_method:
      options.outcome === "processing"
        ? { id: account.id("pm"), object: "payment_method", type: "sepa_debit" }
        : null,
    discounts: options.discounts ?? [],
    ended_at: null,
    items: { data: [] },
    latest_invoice: null,
    metadata: options.metadata ?? {},
    pause_collection: null,
    pending_update: null,
    schedule: null,
    status: trialEnd === null ? statusWithoutTrial : "trialing",
    trial_end: trialEnd,
    trial_start: trialEnd === null ? null : now,
  };
  applyItems(subscription, applyItemChanges(account, subscription, items));
  account.subscriptions.unshift(subscription);
  const fees = feeLines(account, subscription);
  const invoice = draftInvoice(
    account,
    subscription,
    "subscription_create",
    fees,
    pendingItemsOf(account, subscription),
  );
  account.emit("customer.subscription.created", subscription);
  finalizeDraftInvoice(account, invoice, options.outcome);
  return subscription;
}

export function discardPendingUpdate(account: Account, { pending_update: pending }: Subscription): void {
  if (pending !== null) closeInvoice(account, pending.internal.invoice, "void");
}

/** Returns the subscription fields that the request's cancellation parameters set, if there are any. */
function cancellationOf(
  account: Account,
  subscription: Subscription,
  params: UpdateParams,
): Partial<Subscription> {
  const { cancel_at: at, cancel_at_period_end: isAtEnd } = params;
  if (at === undefined && isAtEnd === undefined) return {};
  if (at !== undefined && isAtEnd !== undefined)
    throw new Refusal("Pass only one of cancel_at and cancel_at_period_end");
  if (subscription.schedule !== null) throw new Refusal("The subscription is managed by a schedule");
  if (params.payment_behavior === "pending_if_incomplete")
    throw new Refusal("A pending update cannot change the cancellation");
  if (at === "" || isAtEnd === false)
    return { cancel_at: null, cancel_at_period_end: false, canceled_at: null };
  if (typeof at === "number" && at < account.now()) throw new Refusal("cancel_at must be in the future");
  const time = typeof at === "number" ? at : periodEnd(subscription, at === "max_period_end" ? "max" : "min");
  return { cancel_at: time, cancel_at_period_end: isAtEnd ?? false, canceled_at: account.now() };
}

const billedByUsage = ({ status }: Subscription, items: readonly Item[]): Item[] =>
  items.filter(({ price }) => isMetered(price) && status !== "trialing");

/** A subscription's period starts at the latest start of its items. */
function checkProrationDate({ readings }: Account, { items }: Subscription, date: number = Infinity): void {
  if (!readings.prorationDateMayPrecedeMonth && items.data.some((item) => date < item.current_period_start))
    throw new Refusal("proration_date must be within the subscription's current period");
}

function addInvoiceItems(account: Account, { id, customer }: Subscription, params: UpdateParams): void {
  for (const { price_data: price, period, discountable = true, metadata = {} } of params.add_invoice_items ??
    []) {
    const line = oneOffLine(account, {
      amount: price.unit_amount,
      currency: price.currency,
      discountable,
      metadata,
      period: { start: period.start.timestamp, end: period.end.timestamp },
    });
    addPendingItem(account, customer, line).internal.subscription = id;
  }
}

export function updateSubscription(
  account: Account,
  subscription: Subscription,
  params: UpdateParams,
): Subscription {
  const { metadata = {}, proration_behavior: proration = "create_prorations" } = params;
  const isPending = params.payment_behavior === "pending_if_incomplete";
  if (hasEnded(subscription) && Object.keys(params).some((name) => name !== "metadata"))
    throw new Refusal("A canceled subscription can only update its metadata");
  if (isPending && subscription.collection_method === "send_invoice")
    throw new Refusal("A pending update needs automatic collection");
  checkProrationDate(account, subscription, params.proration_date);
  const cancellation = cancellationOf(account, subscription, params);
  const [before, changed] = [
    subscription.items.data,
    applyItemChanges(account, subscription, params.items ?? []),
  ];
  if (params.items !== undefined || params.trial_end !== undefined)
    discardPendingUpdate(account, subscription);
  const trial = planTrialEnd(account, subscription, changed, params);
  const [after, added] = [trial?.items ?? changed, withoutItems(changed, before)];
  const lines = trial
    ? []
    : itemSwapLines(account, subscription, withoutItems(before, after), added, params.proration_date);
  const isInvoiced = proration === "always_invoice" && lines.length > 0;
  if (isInvoiced && account.readings.feeUpdateBillsUsage)
    for (const item of billedByUsage(subscription, withoutItems(after, added)))
      lines.push(...closeOutUsage(account, subscription, item));
  if (proration === "create_prorations")
    for (const line of lines) addPendingItem(account, subscription.customer, line);
  addInvoiceItems(account, subscription, params);

  const invoiced = isInvoiced ? lines : trial?.lines;
  const invoice = invoiced
    ? draftInvoice(
        account,
        subscription,
        "subscription_update",
        invoiced,
        isPending && !account.readings.pendingUpdateTakesItems ? [] : pendingItemsOf(account, subscription),
      )
    : null;
  if (invoice && isPending) {
    const expiresAt = Math.min(account.now() + PAYMENT_WAIT_SECONDS, periodEnd(subscription, "min"));
    subscription.pending_update = {
      expires_at: expiresAt,
      metadata,
      subscription_items: after,
      internal: { invoice, trial: trial?.fields },
    };
  } else applyItems(Object.assign(subscription, trial?.fields), after, metadata, account.now());
  account.update(subscription, cancellation);
  if (invoice) finalizeDraftInvoice(account, invoice);
  return subscription;
}

/** Returns the draft parts that bill the usage of items whose period ends now. */
export function finalUsageParts(
  account: Account,
  subscription: Subscription,
  items: readonly Item[],
  seesLateUsage = true,
): DraftPart[] {
  const end = account.now();
  return billedByUsage(subscription, items).flatMap((item): DraftPart[] =>
    seesLateUsage && (!item.internal?.isRepriced || account.readings.repricedDraftSeesLateUsage)
      ? [{ usageOf: item, subscription, end }]
      : usageLines(account, subscription, item, end),
  );
}

/**
 * Cancels a subscription now. Unless `isInvoiced` requests a final invoice, unbilled usage and pending prorations are
 * lost. Open invoices stay open.
 */
export function endSubscription(account: Account, subscription: Subscription, isInvoiced: boolean): Event {
  discardPendingUpdate(account, subscription);
  const pending = pendingItemsOf(account, subscription);
  const usage = finalUsageParts(
    account,
    subscription,
    subscription.items.data,
    account.readings.finalInvoiceSeesLateUsage,
  );
  if (!isInvoiced)
    account.invoiceItems = account.invoiceItems.filter(
      (item) =>
        account.readings.cancellationKeepsItems ||
        item.invoice !== null ||
        item.internal.subscription !== subscription.id,
    );
  else if (pending.length + linesOf(account, usage).length > 0)
    draftInvoice(account, subscription, "subscription_cycle", usage, pending);
  return account.emit(
    "customer.subscription.deleted",
    Object.assign(subscription, { status: "canceled", ended_at: account.now(), schedule: null }),
  );
}

export function deleteCustomer(account: Account, id: string): object {
  account.requireCustomer(id);
  for (const each of account.subscriptions)
    if (each.customer === id && !hasEnded(each)) endSubscription(account, each, false);
  findOrThrow(account.customers, "customer", id).deleted = true;
  return account.emit("customer.deleted", { id, object: "customer", deleted: true }).data.object;
}
