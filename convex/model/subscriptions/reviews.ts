import { cycleAt } from "../../../lib/billing/cycle";
import { formatMoney, sum } from "../../../lib/billing/money";
import { isZeroPrice } from "../../../lib/billing/prices";
import { DAY_MS } from "../../../lib/shared/durations";
import { invoicesOfCycle, isCharged } from "../../../lib/stripe/invoice-comparison";
import type { Chargeback } from "../../../lib/stripe/invoices";
import { dashboardUrl } from "../../../lib/stripe/settings";
import { type Subscribed, subscribedPlans, type Subscription } from "../../../lib/stripe/subscriptions";
import { BACKDATE_DAYS_MAX } from "../../../lib/usage/event";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { agreementsOf } from "../../lib/lookups";
import { formatAmount } from "../../../lib/shared/unit-text";
import { listPlans, type LocalPlan } from "../catalog/plans";
import { invoicesSince } from "../invoices/queue";
import { newestReview, withdrawReview } from "../ledger/meterReviews";
import { openReview, openReviewOnce } from "../records/reviews";
import { readStatement } from "../statements/statement";
import { listSentFeatures } from "../stripe/eventNames";

/** What an operator must settle about a customer's subscriptions. */

/** The features that cost money on the plan, but that no item of the subscription bills. */
export function unbilledFeatures(
  { eventNames }: Subscription,
  plan: LocalPlan | undefined,
  sent: readonly { key: string; stripeEventName: string }[],
): string[] {
  const billed = sent.filter(({ stripeEventName }) => eventNames.includes(stripeEventName));
  return Object.entries(plan?.prices ?? {}).flatMap(([feature, rule]) =>
    isZeroPrice(rule) || billed.some(({ key }) => key === feature) ? [] : feature,
  );
}

interface Standing {
  readonly deciding?: Subscribed;
  readonly plan?: LocalPlan;
  readonly others: readonly Subscribed[];
  /** The subscription that set the plan, if its price is now in no plan. */
  readonly unknown?: Subscription;
}

export async function reviewSubscriptions(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  { deciding, plan, others, unknown }: Standing,
  nowMs: number,
): Promise<void> {
  const subscription = deciding?.subscription ?? unknown;
  if (subscription === undefined) return;
  const { id: subject, items, upgradeKey } = subscription;
  // Between the two steps of an upgrade, the items belong to two plans.
  if (plan !== undefined && upgradeKey === plan.key) return;
  const names = others.map((other) => `${other.subscription.id} (${other.planKey})`).join(", ");
  const sent = await listSentFeatures(ctx);
  const unbilled = unbilledFeatures(subscription, plan, sent);
  const billedCount = sent.filter(({ stripeEventName }) =>
    subscription.eventNames.includes(stripeEventName),
  ).length;
  const hasIdleItem =
    plan !== undefined && items.filter(({ quantity }) => quantity === null).length > billedCount;
  const findings = [
    { kind: "stripe_upgrade_unfinished", isFound: false, detail: "" },
    {
      kind: "stripe_price_unknown",
      isFound: plan === undefined,
      detail: `No plan lists a price of the subscription ${subject}: ${items.map(({ priceId }) => priceId).join(", ")}.`,
    },
    {
      kind: "stripe_item_missing",
      isFound: unbilled.length > 0 || hasIdleItem,
      detail:
        unbilled.length === 0
          ? `No feature is sent to the meter of an item of the subscription ${subject}.`
          : `The plan ${plan?.key} charges for ${unbilled.join(", ")}, but the subscription ${subject} has no such item.`,
    },
    {
      kind: "stripe_second_subscription",
      isFound: others.length > 0,
      detail: `The customer has the plan ${plan?.key} of ${subject}, but also pays for ${names}.`,
    },
  ] as const;
  for (const { kind, isFound, detail } of findings) {
    if (isFound) await openReviewOnce(ctx, { kind, subject, accountId, detail, nowMs });
    else
      await withdrawReview(
        ctx,
        { _id: subject, accountId },
        kind,
        { actor: "Stripe", note: "it no longer applies" },
        nowMs,
      );
  }
}

/** A Checkout Session can be paid, or a subscription revived, after its customer was deleted. */
export async function reviewOrphans(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  subscriptions: readonly Subscription[],
  nowMs: number,
): Promise<void> {
  for (const { subscription, planKey } of subscribedPlans(subscriptions, await listPlans(ctx), nowMs)) {
    const { id: subject, cancelAtMs } = subscription;
    const detail = `The customer was deleted, but its subscription ${subject} to ${planKey} goes on.`;
    if (cancelAtMs === null)
      await openReviewOnce(ctx, { kind: "stripe_purchase_unsettled", subject, accountId, detail, nowMs });
  }
}

/** Stripe's summaries still match the ledger when it discards a period's usage, so reconciliation cannot find that. */
export async function reviewDiscardedUsage(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { id: subject, endedAtMs }: NonNullable<Doc<"accounts">["cutShort"]>,
  nowMs: number,
): Promise<void> {
  const { _id: accountId, stripeCustomerId } = account;
  if (endedAtMs < nowMs - (BACKDATE_DAYS_MAX + 1) * DAY_MS) return;
  const links = (await agreementsOf(ctx, accountId)).filter(
    (each) => each.stripeCustomerId === stripeCustomerId && each.fromMs <= endedAtMs,
  );
  const { cycle, lines, invoicing } = await readStatement(
    ctx,
    account,
    cycleAt(account, endedAtMs).name,
    nowMs,
  );
  const amounts = lines
    .filter((line) => line.units > 0 && links.some(({ agreementId }) => agreementId === line.agreementId))
    .map(({ feature, units, total, currency }) => {
      const amount =
        total === null || currency === null ? "no price in Holdfast" : formatMoney(total, currency);
      return `${formatAmount(units, feature)} (${amount})`;
    });
  if (amounts.length === 0 || invoicing?.status === "matches") return;
  // model/invoices/compare.ts finds the cycle in this text, because stored reviews have no field for it.
  const detail = `The subscription ${subject} was canceled within ${cycle.name}, with this usage not yet invoiced: ${amounts.join(", ")}.`;
  const kind = "stripe_usage_discarded";
  // A resolved review opens again only for another amount.
  const decided = await newestReview(ctx, { _id: subject }, kind, "decided");
  if (decided?.detail.startsWith(detail)) return;
  const earlier =
    decided === null ? "" : " This includes the usage of the resolved review, so bill only the difference.";
  // An upgrade can have invoiced some of it.
  const invoices = invoicesOfCycle({
    cycle,
    invoices: await invoicesSince(ctx, accountId, cycle.startMs),
  }).filter(
    (each) => isCharged(each) && !each.isRenewal && each.lines.every((line) => line.cycle === undefined),
  );
  const invoiced = invoices.map(
    ({ id, number, currency, lines: usage }) =>
      ` ${number ?? id} has already invoiced ${formatMoney(sum(usage.map(({ amount }) => amount)), currency)} of this cycle's usage, so deduct that.`,
  );
  await openReview(ctx, { kind, subject, accountId, detail: detail + invoiced.join("") + earlier, nowMs });
}

/** A dispute ends no subscription, and its invoice stays paid. Returns a note for the event. */
export async function reviewChargeback(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  { invoiceId: subject, amount, currency }: Chargeback,
  nowMs: number,
): Promise<string> {
  const kind = "stripe_payment_disputed";
  const note = `${formatMoney(amount, currency)} of the payment for the invoice ${subject} is withdrawn by a dispute`;
  const detail = `${note}. ${dashboardUrl(process.env, `invoices/${subject}`)}`;
  if (Number(amount) > 0) await openReviewOnce(ctx, { kind, subject, accountId, detail, nowMs });
  else
    await withdrawReview(
      ctx,
      { _id: subject, accountId },
      kind,
      { actor: "Stripe", note: "the dispute was won" },
      nowMs,
    );
  return note;
}
