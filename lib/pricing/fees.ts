import { type Infer, v } from "convex/values";
import type { Cycle } from "../billing/cycle.ts";
import { rounded, sum, times, toScaled } from "../billing/money.ts";
import type { Period, Purchase } from "./timeline.ts";

export const feeLineValidator = v.object({
  plan: v.string(),
  /** Null unless the fee is per seat. */
  seats: v.union(v.number(), v.null()),
  fromMs: v.number(),
  untilMs: v.number(),
  currency: v.string(),
  /** What the line adds to the fee of a full month. */
  monthlyAmount: v.string(),
  amount: v.string(),
  interval: v.optional(v.literal("year")),
});
export type FeeLine = Infer<typeof feeLineValidator>;

type Priced = Pick<Purchase, "terms" | "seats" | "isTrial">;

/** The fee of a full month. A trial has none. */
export function monthlyFee(purchase: Priced | null): string {
  const fee = purchase?.terms?.fee;
  return fee === undefined || purchase?.isTrial
    ? "0"
    : times(fee.amount, fee.perSeat ? (purchase?.seats ?? 1) : 1);
}

/** Fees in two currencies are both owed in full, so any fee counts as higher than one in another currency. */
export function hasHigherFee(one: Priced | null, other: Priced): boolean {
  const isComparable = one?.terms?.currency === other.terms?.currency;
  return toScaled(monthlyFee(one)) > (isComparable ? toScaled(monthlyFee(other)) : 0n);
}

/**
 * One line for the first fee and one for each rise, prorated to the end of `month`, the anchor's full period. A fee never
 * falls within a cycle, because an hour on a large plan would then buy its whole allowance.
 *
 * The running total is rounded and not each line, so seats cost the same whether they are added together or one by one.
 */
export function feeLines(periods: readonly Period[], month: Omit<Cycle, "name">): FeeLine[] {
  const totals = new Map<string, { highest: string; timesMs: string; total: string }>();
  const [untilMs, monthMs] = [month.endMs, month.endMs - month.startMs];
  return chargesOf(periods).flatMap(({ period: { fromMs, cause }, plan, currency, billed }) => {
    const before = totals.get(currency) ?? { highest: "0", timesMs: "0", total: "0" };
    const highest = monthlyFee(billed);
    const monthlyAmount = sum([highest, times(before.highest, -1)]);
    if (toScaled(monthlyAmount) <= 0n) return [];
    let timesMs = sum([before.timesMs, times(monthlyAmount, untilMs - fromMs)]);
    let total = rounded(timesMs, currency, 1, monthMs);
    if (cause?.ruleset === undefined) {
      total = sum([before.total, rounded(monthlyAmount, currency, untilMs - fromMs, monthMs)]);
      timesMs = times(total, monthMs);
    }
    totals.set(currency, { highest, timesMs, total });
    const amount = rounded(sum([total, times(before.total, -1)]), currency);
    const seats = billed.terms?.fee?.perSeat ? billed.seats : null;
    return {
      plan,
      seats,
      fromMs,
      untilMs,
      currency,
      monthlyAmount,
      amount,
      ...(billed.interval && { interval: billed.interval }),
    };
  });
}

interface Charge {
  readonly period: Period;
  readonly plan: string;
  readonly currency: string;
  readonly billed: Purchase;
}

/** Fees in two currencies cannot be compared, so an edit of a plan's currency restates its fee, as it does its prices. */
function chargesOf(periods: readonly Period[]): Charge[] {
  let charges: Charge[] = [];
  for (const period of periods) {
    const { billed } = period;
    if (!billed?.planKey || billed.isTrial || !billed.terms?.fee || !billed.terms.currency) continue;
    const { planKey: plan, terms } = billed;
    const { currency } = billed.terms;
    if ((charges.findLast((each) => each.plan === plan)?.currency ?? currency) !== currency)
      charges = charges.map((each) =>
        each.plan === plan ? { ...each, currency, billed: { ...each.billed, terms } } : each,
      );
    charges.push({ period, plan, currency, billed });
  }
  return charges;
}
