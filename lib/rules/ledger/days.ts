import { type Infer, v } from "convex/values";

/**
 * One day's usage under a plan that includes units per day. Each ledger entry stores its own, and a budget stores the
 * sums.
 */
export const dayUsageValidator = v.object({
  /** The start of a UTC day. */
  dayMs: v.number(),
  /** The plan whose billable units `usedUnits` counts. Absent if it counts only included units. */
  planKey: v.optional(v.string()),
  /** With `planKey`, the Stripe link or Kinde billing agreement (subscription) that bills those units. */
  agreementId: v.optional(v.string()),
  /** The usage that daily units covered, or could cover if a refund freed some. */
  usedUnits: v.number(),
  dailyUnits: v.number(),
});
export type DayUsage = Infer<typeof dayUsageValidator>;

interface WithDays {
  readonly includedUnits?: number;
  readonly keptFreeUnits?: number;
  readonly regainedUnits?: number;
  readonly days?: readonly DayUsage[];
}

const billOf = ({ planKey = "", agreementId = "" }: DayUsage): string => `${planKey} ${agreementId}`;
export const isSameDay = (a: DayUsage, b: DayUsage): boolean =>
  a.dayMs === b.dayMs && billOf(a) === billOf(b);

/**
 * One item for each day, plan and billing agreement (subscription) with usage, in a fixed order. Undefined if there is
 * none.
 */
export function sumDays(usage: readonly DayUsage[]): DayUsage[] | undefined {
  const sums: DayUsage[] = [];
  for (const each of usage) {
    const sum = sums.find((other) => isSameDay(other, each));
    if (sum === undefined) sums.push({ ...each });
    else {
      sum.usedUnits += each.usedUnits;
      sum.dailyUnits += each.dailyUnits;
    }
  }
  const days = sums
    .filter(({ usedUnits, dailyUnits }) => usedUnits !== 0 || dailyUnits !== 0)
    .toSorted((a, b) => a.dayMs - b.dayMs || (billOf(a) < billOf(b) ? -1 : 1));
  return days.length > 0 ? days : undefined;
}

/** Returns the daily units that a budget has spent on the day `dayMs`, or in its whole cycle if that is omitted. */
export function dailyUnitsSpent({ days }: WithDays, dayMs?: number): number {
  return days?.reduce((sum, day) => sum + (day.dayMs === (dayMs ?? day.dayMs) ? day.dailyUnits : 0), 0) ?? 0;
}

/**
 * Returns the included units that a budget has spent from its cycle's allowance. Rolled-over units count, and daily
 * units and the free units that jobs kept across a plan change do not.
 */
export function cycleUnitsSpent(budget: WithDays): number {
  return Math.max(0, (budget.includedUnits ?? 0) - dailyUnitsSpent(budget) - keptFreeUnitsOf(budget));
}

/** Returns the part of a budget's included units that counts as usage without a price. */
export function keptFreeUnitsOf({ keptFreeUnits = 0, regainedUnits = 0 }: WithDays): number {
  return keptFreeUnits + regainedUnits;
}

/**
 * Returns the negative change that refunding an entry makes to its day's usage. The freed daily units first cover the
 * day's other usage, and only the rest become available again. For example, with 5 daily units and entries of 4 and 3
 * units, refunding the first entry makes 2 available.
 *
 * At most `coverableUnits` of the entry's own daily units cover other usage. That is none if their price is now 0, for
 * example. They never cover the day's `otherPriceUnits`, which a statement shows on another line.
 */
export function dayUsageRefund(
  days: readonly DayUsage[],
  entry: DayUsage,
  coverableUnits: number,
  otherPriceUnits: number = 0,
): DayUsage {
  const { usedUnits, dailyUnits } = days.find((day) => isSameDay(day, entry)) ?? entry;
  const ownUnits = entry.planKey === undefined ? 0 : Math.max(0, entry.dailyUnits - coverableUnits);
  const keptUnits = Math.max(
    0,
    Math.min(dailyUnits - ownUnits, usedUnits - entry.usedUnits - otherPriceUnits),
  );
  return { ...entry, usedUnits: 0 - entry.usedUnits, dailyUnits: keptUnits - dailyUnits };
}
