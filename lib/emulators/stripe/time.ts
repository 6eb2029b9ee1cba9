import type { Account } from "./account.ts";
import {
  closeInvoice,
  draftInvoice,
  finalizeDraftInvoice,
  paymentOf,
  subscriptionOf,
  markUncollectible,
} from "./invoices.ts";
import { feeLines, pendingItemsOf } from "./lines.ts";
import type { Invoice, Subscription } from "./objects.ts";
import { PAYMENT_WAIT_SECONDS, periodAt, periodEnd, SECONDS_PER_DAY } from "./periods.ts";
import { enterPhase, releaseSchedule } from "./schedules.ts";
import { finalUsageParts, discardPendingUpdate, endSubscription, hasEnded } from "./subscriptions.ts";

/* The work that Stripe does automatically as time passes, such as renewals and expirations. */

type Task = readonly [dueAt: number, run: () => unknown];

/**
 * Runs all due tasks in order, each with the clock set to its due time. Running a task removes or reschedules it, so
 * the loop ends.
 */
export function runDueTasks(account: Account): void {
  const now = account.now();
  try {
    for (;;) {
      const next = nextTask(account);
      if (next === undefined || next[0] > now) return;
      account.dueAt = next[0];
      next[1]();
    }
  } finally {
    account.dueAt = null;
  }
}

export function nextTask(account: Account): Task | undefined {
  let next: Task | undefined;
  for (const task of tasksOf(account)) if (task[0] < (next?.[0] ?? Infinity)) next = task;
  return next;
}

/** Yields every scheduled task. If two tasks are due at the same time, the one yielded first runs first. */
function* tasksOf(account: Account): Generator<Task> {
  for (const session of account.sessions)
    if (session.status === "open") yield [session.expires_at, () => (session.status = "expired")];
  for (const invoice of account.invoices)
    if (invoice.automatically_finalizes_at !== null)
      yield [invoice.automatically_finalizes_at, () => endDraft(account, invoice)];
  for (const subscription of account.subscriptions) {
    if (hasEnded(subscription)) continue;
    const {
      status,
      pending_update: pending,
      latest_invoice: invoice,
      cancel_at: cancelAt,
      schedule,
    } = subscription;
    for (const { id, end } of account.discounts)
      if (end !== undefined && subscription.discounts.includes(id))
        yield [
          end,
          () =>
            account.update(subscription, { discounts: subscription.discounts.filter((each) => each !== id) }),
        ];
    yield* lastRetries(account, subscription);
    if (pending !== null) yield [pending.expires_at, () => discardPendingUpdate(account, subscription)];
    if (invoice?.status === "open" && !isProcessing(account, invoice)) {
      if (status === "incomplete")
        yield [invoice.created + PAYMENT_WAIT_SECONDS, () => closeInvoice(account, invoice, "void")];
      if (status === "active" && invoice.due_date !== null)
        yield [invoice.due_date, () => account.update(subscription, { status: "past_due" })];
    }
    if (cancelAt !== null) yield [cancelAt, () => endSubscription(account, subscription, true)];
    yield [
      Math.min(periodEnd(subscription, "min"), schedule?.current_phase.end_date ?? Infinity),
      () => advance(account, subscription),
    ];
  }
}

function* lastRetries(account: Account, subscription: Subscription): Generator<Task> {
  const { invoices, failedPayments: settings } = account;
  if (settings === null) return;
  for (const invoice of invoices) {
    if (subscriptionOf(invoice) !== subscription || invoice.status !== "open") continue;
    const isOffer =
      subscription.pending_update?.internal.invoice === invoice || subscription.status === "incomplete";
    if (isOffer || invoice.internal.isGivenUp || isProcessing(account, invoice)) continue;
    const since = invoice.due_date ?? invoice.status_transitions.finalized_at ?? Infinity;
    // A bank debit can fail after the last day.
    const dueAt = Math.max(since + settings.days * SECONDS_PER_DAY, invoice.internal.declinedAt ?? 0);
    yield [dueAt, () => giveUp(account, subscription, invoice, settings)];
  }
}

function giveUp(
  account: Account,
  subscription: Subscription,
  invoice: Invoice,
  settings: NonNullable<Account["failedPayments"]>,
): void {
  invoice.internal.isGivenUp = true;
  const isPastDue = subscription.status === "past_due";
  if (settings.invoice)
    markUncollectible(
      account,
      invoice,
      invoice.due_date === null ? "max_payment_attempts" : "payment_not_received",
    );
  if (!isPastDue) return;
  if (settings.subscription === "canceled") endSubscription(account, subscription, false);
  else if (settings.subscription !== "past_due" || account.readings.givenUpInvoiceKeepsPastDue)
    account.update(subscription, { status: settings.subscription });
}

const isProcessing = (account: Account, invoice: Invoice): boolean =>
  paymentOf(account, invoice)?.payment.payment_intent.status === "processing";

function endDraft(account: Account, invoice: Invoice): void {
  const { status, pause_collection: pause } = subscriptionOf(invoice) ?? {};
  if (status === "unpaid" || pause?.behavior === "keep_as_draft") invoice.automatically_finalizes_at = null;
  else finalizeDraftInvoice(account, invoice);
}

/**
 * Ends a subscription's billing period, its schedule phase, or both. A renewal bills the last period's usage and the
 * next period's fees.
 */
function advance(account: Account, subscription: Subscription): void {
  const now = account.now();
  const { items, schedule } = subscription;
  const isPhaseEnd = schedule?.current_phase.end_date === now;
  const phase = isPhaseEnd ? schedule.phases.find(({ start_date: start }) => start === now) : undefined;
  if (phase?.billing_cycle_anchor) subscription.billing_cycle_anchor = now;
  const { billing_cycle_anchor: anchor } = subscription;
  const ended = items.data.filter((item) => item.current_period_end === now || phase?.billing_cycle_anchor);
  const isRenewal = ended.length > 0;
  const usage = finalUsageParts(account, subscription, ended);
  items.data = items.data.map((item) =>
    ended.includes(item)
      ? {
          ...item,
          current_period_start: now,
          current_period_end: periodAt(anchor, item.price.recurring, now).end,
          internal: undefined,
        }
      : item,
  );
  if (isRenewal && subscription.status === "trialing") subscription.status = "active";
  if (isPhaseEnd) {
    if (phase) enterPhase(account, schedule, phase, isRenewal);
    else releaseSchedule(account, schedule);
  }
  if (isRenewal && subscription.status !== "paused") {
    const fees = feeLines(account, subscription);
    draftInvoice(
      account,
      subscription,
      "subscription_cycle",
      [...fees, ...usage],
      pendingItemsOf(account, subscription),
    );
  }
  account.update(subscription, {});
}
