import { type Infer, v } from "convex/values";
import { sum, multiplyPrice } from "../billing/money.ts";
import { revenueOf } from "./revenue.ts";
import { type Amounts, sumByKey, type Totals } from "./totals.ts";

/** The margin on model calls: a cycle's charges and packs minus what its calls cost. Costs are in USD and are never converted. */

export const COST_CURRENCY = "USD";

export const callCountValidator = v.object({
  calls: v.number(),
  /** Calls with an unknown cost, which `cost` therefore omits. */
  uncostedCalls: v.number(),
  cost: v.string(),
});
export type CallCount = Infer<typeof callCountValidator>;
export const NO_CALLS: CallCount = { calls: 0, uncostedCalls: 0, cost: "0" };

export function addCalls(one: CallCount, other: CallCount): CallCount {
  return {
    calls: one.calls + other.calls,
    uncostedCalls: one.uncostedCalls + other.uncostedCalls,
    cost: other.cost === "0" ? one.cost : sum([one.cost, other.cost]),
  };
}

/** The reasons for excluding a customer from the margin. A customer is counted under the first reason that applies. */
export const MARGIN_EXCLUSION_REASONS = ["counting", "unknownCost", "otherCurrency", "unpriced"] as const;
export type MarginExclusionReason = (typeof MARGIN_EXCLUSION_REASONS)[number];

/**
 * Adds a customer's model calls to its totals. An excluded customer's figures are also stored under separate keys, so
 * that sums can subtract them.
 */
export function withModelCalls(
  totals: Totals,
  count: CallCount,
  { isCounting, isPricedElsewhere }: { isCounting: boolean; isPricedElsewhere: boolean },
): Totals {
  const charges = revenueOf(totals).total;
  const applies: Record<MarginExclusionReason, boolean> = {
    counting: isCounting,
    unknownCost: count.uncostedCalls > 0,
    otherCurrency: Object.keys(charges).some((currency) => currency !== COST_CURRENCY),
    unpriced: isPricedElsewhere || "unpriced" in totals.counts,
  };
  const exclusion = MARGIN_EXCLUSION_REASONS.find((each) => applies[each]);
  const amounts = {
    ...count,
    ...(exclusion && {
      [exclusion]: 1,
      excludedCalls: count.calls,
      excludedCost: count.cost,
      excludedCharges: charges[COST_CURRENCY] ?? 0,
    }),
  };
  const models: Amounts = sumByKey(Object.entries(amounts).map(([key, amount]) => [key, String(amount)]));
  return Object.keys(models).length === 0 ? totals : { ...totals, models };
}

export const marginValidator = callCountValidator.extend({
  /** The margin of the customers that are not excluded. Null if none of them made a call. */
  margin: v.union(v.object({ amount: v.string(), charges: v.string() }), v.null()),
  /** The number of excluded customers for each reason. */
  excluded: v.array(
    v.object({
      reason: v.union(...MARGIN_EXCLUSION_REASONS.map((each) => v.literal(each))),
      count: v.number(),
    }),
  ),
});
export type Margin = Infer<typeof marginValidator>;

/** Computes the margin from one customer's totals, or from the sum of several customers' totals. */
export function marginOf(totals: Totals): Margin {
  const { models = {} } = totals;
  const minus = (amount = "0", other = "0"): string => sum([amount, multiplyPrice(other, -1)]);
  const { calls = "0", uncostedCalls = "0", cost = "0" } = models;
  const charges = minus(revenueOf(totals).total[COST_CURRENCY], models["excludedCharges"]);
  const amount = minus(charges, minus(cost, models["excludedCost"]));
  return {
    calls: Number(calls),
    uncostedCalls: Number(uncostedCalls),
    cost,
    margin: minus(calls, models["excludedCalls"]) === "0" ? null : { amount, charges },
    excluded: MARGIN_EXCLUSION_REASONS.flatMap((reason) =>
      reason in models ? { reason, count: Number(models[reason]) } : [],
    ),
  };
}

/** One statement's cost and margin in USD. Each is null if it is not known in full. */
export const statementCostValidator = v.object({
  cost: v.nullable(v.string()),
  margin: v.nullable(v.string()),
});
export type StatementCost = Infer<typeof statementCostValidator>;

/** Undefined for a statement without model calls. */
export function statementCostOf(totals: Totals): StatementCost | undefined {
  const { calls, uncostedCalls, cost, margin, excluded } = marginOf(totals);
  const isPartial = uncostedCalls > 0 || excluded.some(({ reason }) => reason === "counting");
  return calls === 0 ? undefined : { cost: isPartial ? null : cost, margin: margin?.amount ?? null };
}
