import type { Stripe } from "stripe";
import { formatMoney, multiplyPrice, roundAmount, sum, toScaled } from "../../../../lib/rules/billing/money";
import { countOf, hasSameAddOns, storedAddOns } from "../../../../lib/rules/pricing/add-ons";
import { type FeeBasis, feeFor, isYearly, monthlyFee, twelfthOf } from "../../../../lib/rules/pricing/fees";
import { subscribedFee } from "../../../../lib/rules/pricing/subscriber";
import { type Choice, rebase, type Renewal, undoesChange } from "../../../../lib/rules/subscriptions/renewal";
import { must } from "../../../../lib/shared/assert";
import { addOnFeesOf } from "../../../../lib/providers/stripe/shopper";
import { type PricedItem, subscriberPricesOf } from "../../../../lib/providers/stripe/price-facts";
import { readPrice } from "../../../../lib/providers/stripe/price-reads";
import { choiceAtRenewal } from "../../../../lib/providers/stripe/renewals";
import { withSeats } from "../../../../lib/providers/stripe/schedules";
import { internal } from "../../../_generated/api";
import { refuse } from "../../../lib/refuse";
import type { Ctx } from "../sales/checkout";
import type { CurrentSubscription } from "./current";
import type { Amounts } from "./quotes";
import { feeChangeDirection, type PlanChangeTarget, type SubscriptionStep } from "./steps";
import type { SubscriptionChangeResult } from "../sales/changeValidators";

/** Quotes a change of a subscription's plan, seats or add-ons. */

type Quote = NonNullable<SubscriptionChangeResult["quote"]>;

export async function quoteOf(
  ctx: Ctx,
  stripe: Stripe,
  current: CurrentSubscription,
  target: PlanChangeTarget,
  step: SubscriptionStep,
): Promise<Quote> {
  const { buyer, plan, subscription, renewal } = current;
  const { customer, subscriber } = buyer;
  const currency = subscription.currency.toUpperCase();
  const paid = subscriber?.fee === null ? null : { fee: subscribedFee(subscriber) ?? plan.fee };
  // A subscriber that stays on its plan keeps its prices.
  const changed = { ...target, planKey: target.to.key, terms: target.to.key === plan.key ? paid : target.to };
  const isLater = step.startsAtMs !== undefined;
  const next = await readRenewalFees(
    stripe,
    current,
    isLater ? { ...current.now, terms: paid } : changed,
    step.renewal,
  );
  const { planKey, seats, addOns, terms, addOnsAfter } = isLater
    ? next
    : { ...changed, addOnsAfter: addOnFeesOf(buyer, target.addOns, buyer.addOns) };
  const renewed = totalsOf(next.terms && { terms: next.terms, seats: next.seats }, next.addOnsAfter);
  const before = totalsOf(
    paid && { terms: paid, seats: customer.seats },
    addOnFeesOf(buyer, customer.addOns),
  );
  const after = totalsOf(terms && { terms, seats }, addOnsAfter);
  const zero = roundAmount("0", currency);
  const { proration, ...collected }: Amounts =
    step.proratesFromMs === undefined
      ? { proration: zero, unbilledUsage: zero, pendingItems: zero }
      : await ctx.runQuery(internal.model.subscriptions.changes.quotes.amounts, {
          externalId: customer.externalId,
          currency,
          monthlyAmount: monthlyFee({ terms: terms ?? target.to, seats }),
          addOnsAmount: hasSameAddOns(addOns, customer.addOns)
            ? undefined
            : addOnsAfter && sum(addOnsAfter.map(monthlyFee)),
          fromMs: step.proratesFromMs,
          nowMs: Date.now(),
        });
  const isCredit = feeChangeDirection(current, target) < 0;
  const wholeFee = after.yearly ?? after.monthly;
  const charge = isCredit ? zero : proration;
  return {
    collector: "stripe",
    plan: planKey,
    seats,
    addOns: storedAddOns(addOns),
    currency,
    previousMonthlyAmount: before.monthly,
    monthlyAmount: after.monthly,
    previousYearlyAmount: before.yearly,
    yearlyAmount: after.yearly,
    estimatedCharge: target.endsTrial ? wholeFee && roundAmount(wholeFee, currency) : charge,
    estimatedCredit: isCredit ? proration && roundAmount(multiplyPrice(proration, -1), currency) : zero,
    ...collected,
    renewal: step.renewal.isCanceled
      ? null
      : {
          plan: next.planKey,
          seats: next.seats,
          addOns: storedAddOns(next.addOns),
          monthlyAmount: renewed.monthly,
          yearlyAmount: renewed.yearly,
        },
    startsAt: step.startsAtMs === undefined ? null : new Date(step.startsAtMs).toISOString(),
    removesNextPlan:
      customer.nextPlan !== null &&
      (renewal.isCanceled
        ? !step.renewal.isCanceled
        : current.hasOtherChange || undoesChange(renewal, step.renewal)),
  };
}

type Priced = Choice & { readonly terms: FeeBasis["terms"] };

/** Reads the fees from the renewal on, for a subscriber that has `until` before it. Scheduled prices are as they were quoted. */
async function readRenewalFees(
  stripe: Stripe,
  { buyer, subscription, now, plans }: CurrentSubscription,
  until: Priced,
  renewal: Renewal,
): Promise<Priced & { addOnsAfter: FeeBasis[] | null }> {
  const [all, wanted] = [[...plans, buyer.plan ?? []].flat(), rebase(renewal, now, { ...now, ...until })];
  const choice = choiceAtRenewal(until, wanted, all);
  const [items, addOnItems] = [wanted.plan?.items ?? wanted.move, wanted.plan?.addOnItems];
  const priced: PricedItem[] = [];
  for (const { price, quantity } of [...withSeats(items ?? [], choice.seats), ...(addOnItems ?? [])])
    if (quantity !== undefined) priced.push({ ...(await readPrice(stripe, price)), quantity });
  const to = must(
    all.find(({ key }) => key === choice.planKey),
    "the next plan is missing",
  );
  const held = buyer.addOns.filter(({ key }) => countOf(choice.addOns, key) > 0);
  const subscriber = subscriberPricesOf(priced, subscription.currency.toUpperCase(), to, [], held);
  const owner = addOnItems ? { ...buyer, subscriber, customer: { ...buyer.customer, ...choice } } : buyer;
  return {
    ...choice,
    terms: items ? subscriber.fee && { fee: subscribedFee(subscriber) } : until.terms,
    addOnsAfter: addOnFeesOf(owner, choice.addOns, buyer.addOns),
  };
}

/** Adds up the fees of a plan and its add-ons. Each is null if only Stripe knows it. */
function totalsOf(
  plan: FeeBasis | null,
  addOns: FeeBasis[] | null,
): { monthly: string | null; yearly?: string } {
  if (plan === null || addOns === null) return { monthly: null };
  const fees = [plan, ...addOns];
  if (!isYearly(plan.terms)) return { monthly: sum(fees.map(monthlyFee)) };
  const yearly = sum(fees.map(feeFor));
  return { monthly: twelfthOf(yearly), yearly };
}

export function checkCharge({ estimatedCharge, currency }: Quote, maxCharge: string | undefined): void {
  if (maxCharge === undefined) return;
  if (estimatedCharge !== null && toScaled(estimatedCharge) <= toScaled(maxCharge)) return;
  const charge = estimatedCharge === null ? "an unknown amount" : formatMoney(estimatedCharge, currency);
  refuse(
    "customer_conflict",
    `This change would charge ${charge}, and only ${formatMoney(maxCharge, currency)} was confirmed. Nothing was changed`,
  );
}
