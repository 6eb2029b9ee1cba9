import type { Difference } from "../../../convex/model/metering/reviewAmounts.ts";
import { formatMoney, formatTotal, multiplyPrice } from "../../../lib/rules/billing/money.ts";
import type { UnitName } from "../../../lib/rules/dashboard/price-sentence.ts";
import { type Amounts, sortLargestFirst } from "../../../lib/rules/dashboard/totals.ts";
import { displayOf, formatAmount, formatFigure } from "../../../lib/shared/unit-text.ts";
import { cycleMonth } from "../../components/billing/cycle-text.ts";
import { withLocalTimes } from "../../components/ui/format.ts";
import { DECISION_LABELS, type ReviewView } from "./labels.ts";

/** Describes a review's difference in units and money. */

/** Formats amounts as "$1.44", or "$1.44 and €2.00". */
export function formatMoneyAmounts(amounts: Amounts): string {
  const texts = sortLargestFirst(amounts).map(([currency, amount]) => formatTotal(amount, currency));
  return texts.length === 0 ? "no charge" : texts.join(" and ");
}

/** Formats a difference without its sign, such as "120,000 tokens ($1.44)". The caller's sentence gives the direction. */
function sizeOf({ feature, units, amounts }: Difference, unitName: UnitName): string {
  const signed = Object.entries(amounts ?? {}).map(
    ([currency, amount]) => [currency, multiplyPrice(amount, units < 0 ? -1 : 1)] as const,
  );
  const money = amounts === null ? "price unknown" : formatMoneyAmounts(Object.fromEntries(signed));
  return `${formatAmount(Math.abs(units), unitName(feature))} (${money})`;
}

/** Quoted text, which is user input, or a cycle's name with the word before it. */
const QUOTED_OR_CYCLE = /"[^"]*"|(\S+) (\d{4}-(?:0[1-9]|1[0-2])(?:\.\d+)?)(?![\w-])/g;

/** Formats the times and cycles in a review's text. A meter such as "tokens 2027-01" becomes "tokens (Jan 2027)". */
function readableDetail(detail: string): string {
  return withLocalTimes(detail).replaceAll(QUOTED_OR_CYCLE, (found, word: string, cycle?: string) => {
    if (cycle === undefined) return found;
    return /^(?:In|within|for)$/.test(word)
      ? `${word} ${cycleMonth(cycle)}`
      : `${word} (${cycleMonth(cycle)})`;
  });
}

/** The places where a review's text has a plan's key. A quoted key is left alone, because the operator must type it. */
const PLAN_KEY =
  /(?<=(?:[Tt]he plan|plan from|plan from \S+ to|fee of|renew on|sub_\w+ to) |sub_\w+ \()[\w-]+(?:\.[\w-]+)*/g;

export function summarizeReview(
  { difference, late, summary }: Pick<ReviewView, "difference" | "late" | "summary">,
  unitName: UnitName,
  planName: (key: string) => string = String,
): string {
  if (difference === null) return readableDetail(summary).replaceAll(PLAN_KEY, (key) => planName(key));
  const { units, cycle, provider, amounts, isMixed } = difference;
  const size = sizeOf(difference, unitName);
  if (provider !== undefined)
    return units > 0
      ? `Stripe is missing ${size} in the ${cycleMonth(cycle)} cycle.`
      : `Stripe has ${size} too many in the ${cycleMonth(cycle)} cycle.`;
  if (isMixed || units === 0)
    return `${readableDetail(summary)}. Net amount: ${amounts === null ? "unknown" : formatMoneyAmounts(amounts)}.`;
  const doubt = late?.maybeSentUnits == null ? "" : ", unless the unconfirmed report arrived";
  return `${units > 0 ? "Not billed" : "Overbilled"} in the ${cycleMonth(cycle)} cycle: ${size}${doubt}.`;
}

export interface DifferenceChoice {
  readonly value: "correct" | "keep";
  readonly name: string;
  readonly consequence: string;
  /** The provider's total that the operator saw. The decision is refused if that total has since changed. */
  readonly billedUnits?: number;
}

/**
 * Returns the ways to resolve a difference between Stripe's meter and the ledger. Returns an empty list for any other
 * kind of review.
 */
export function differenceChoicesOf(difference: Difference | null, unitName: UnitName): DifferenceChoice[] {
  if (difference?.provider === undefined) return [];
  const { units, provider } = difference;
  const size = sizeOf(difference, unitName);
  const [name, consequence] = provider.isClosed
    ? [
        `Settle ${size} separately`,
        "Stripe's cycle has closed, so a new review opens. There you can carry the difference over.",
      ]
    : units > 0
      ? [`Resend ${size}`, "Sends the missing usage to Stripe again, so that it is on the invoice."]
      : [`Offset ${size}`, "Withholds that much later usage in this cycle from Stripe."];
  const kept = `Sends nothing. Stripe bills ${units > 0 ? "less" : "more"} than the statement; its total was ${formatFigure(provider.totalUnits, displayOf(unitName(difference.feature)))}.`;
  return [
    { value: "correct", name, consequence, billedUnits: provider.totalUnits },
    { value: "keep", name: "Keep the difference", consequence: kept },
  ];
}

/**
 * Returns the option of correcting a billing difference on the next Stripe invoice. Its text gives the effect, or says
 * why the option is unavailable. Returns an empty list if the review has no difference that Stripe can invoice.
 */
export function correctionChoices({
  correction,
}: ReviewView): { value: "correct"; name: string; consequence: string }[] {
  if (correction === null) return [];
  const choice = { value: "correct", name: DECISION_LABELS.correct.name } as const;
  if ("obstacle" in correction) return [{ ...choice, consequence: `Unavailable. ${correction.obstacle}.` }];
  const { amount, currency } = correction;
  const effect = `${amount.startsWith("-") ? "credits" : "charges"} ${formatMoney(amount.replace("-", ""), currency)}`;
  return [
    {
      ...choice,
      consequence: `Stripe ${effect} on the customer's next invoice. The statement does not change.`,
    },
  ];
}

/** Returns the amount of money to submit when an operator resolves a review with the decision "correct". */
export const correctionAmount = ({ correction }: ReviewView): string | undefined =>
  correction !== null && "amount" in correction ? correction.amount : undefined;
