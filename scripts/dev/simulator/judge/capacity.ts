import { DAY_MS } from "../../../../lib/shared/durations.ts";
import type { SumsByKey } from "../sums.ts";
import { type Charge, type Charges, unlinkedLineOf } from "./charges.ts";
import type { Cycle } from "./cycles.ts";
import { type Day, dayAt, type DailyUnits } from "./days.ts";
import type { Hold } from "./operations.ts";
import { Rollover } from "./rollover.ts";
import { planOverageOf } from "./free-usage.ts";
import { limitOf, type Terms } from "./terms.ts";
import type { TermsTimeline } from "./timeline.ts";

export interface Capacity {
  /** The cycle's own included units plus its rolled-over units. */
  readonly included: number | undefined;
  readonly day: Day | undefined;
  readonly dailyLeft: number;
  /** All of the cycle's included units so far, spent or not, with daily ones. */
  readonly includedUnits: number;
  readonly limitUnits: number;
  /** The units rolled over from earlier cycles, or 0 if the terms have no rollover. */
  readonly rolledUnits: number;
}

/** The current state of the bill. */
interface BillState {
  readonly timeline: TermsTimeline;
  readonly charges: Charges;
  readonly spent: SumsByKey;
  readonly days: DailyUnits;
  readonly holds: readonly (Hold & { readonly budgetCycle: string })[];
}

/** Computes how many units a customer can still use in a cycle. */
export class CapacityCalculator {
  readonly rollover: Rollover;
  /** The included units used under terms with rollover, by feature and cycle. */
  private readonly givenWithRollover = new Map<string, number>();
  /** The features and cycles with a hold from a plan with daily units, since they last held nothing. */
  private readonly dailyHolds = new Set<string>();
  private readonly bill: BillState;

  constructor(bill: BillState) {
    this.bill = bill;
    this.rollover = new Rollover(bill.timeline, (feature, cycle) => {
      const holds = bill.holds.filter((hold) => hold.feature === feature && hold.budgetCycle === cycle);
      return this.givenOfCycle(feature, cycle) + sumHeldUnits(holds, null);
    });
  }

  private costsMoney(feature: string, terms: Terms): boolean {
    return this.bill.charges.costsMoney(
      this.bill.timeline.lineOf(terms, feature, this.bill.timeline.latestMs),
    );
  }

  /**
   * Returns the overage allowed. A `maxOverage` set on the customer limits spending, so it overrides the plan's value
   * only if the usage costs money or the customer has no plan.
   */
  maxOverageOf(feature: string, terms: Terms): number {
    const own = terms.plan === null || this.costsMoney(feature, terms) ? terms.own.maxOverage : {};
    return own?.[feature] ?? planOverageOf(terms.plan, feature);
  }

  /** Returns the cycle's units beyond the included ones that had no price when they were used, and still have none. */
  private freeUnitsIn(feature: string, { name: cycle }: Cycle): number {
    return this.bill.charges.all
      .filter((each) => each.feature === feature && each.budgetCycle === cycle && each.freeUnits)
      .filter((each) => !this.bill.timeline.priceOf({ ...unlinkedLineOf(each), cycle }).price)
      .reduce((sum, { freeUnits = 0 }) => sum + freeUnits, 0);
  }

  /** Returns the included units that a cycle has used, not counting daily units or kept units without a price. */
  givenOfCycle(feature: string, cycle: string): number {
    const { spent, days } = this.bill;
    const budget = `${feature} ${cycle}`;
    return Math.max(
      0,
      spent.of(`included ${budget}`) - spent.of(`kept ${budget}`) - days.givenIn(feature, cycle),
    );
  }

  /**
   * Returns how many of a day's included units are still available. If an earlier cycle ended on that day with holds
   * from a plan with daily units, its jobs reserve as many as they hold beyond the overage that their cycle still allows.
   */
  private dailyLeft(feature: string, cycle: Cycle, terms: Terms, day: Day | undefined): number {
    if (day === undefined) return 0;
    const earlier = this.bill.holds.filter(
      (hold) =>
        hold.feature === feature &&
        hold.budgetCycle < cycle.name &&
        this.bill.timeline.cycleNamed(hold.budgetCycle).endMs > day.number * DAY_MS,
    );
    let keptUnits = 0;
    for (const [name, holds] of Map.groupBy(earlier, (hold) => hold.budgetCycle)) {
      if (!this.dailyHolds.has(`${feature} ${name}`)) continue;
      const billable =
        this.bill.spent.of(`used ${feature} ${name}`) - this.bill.spent.of(`included ${feature} ${name}`);
      keptUnits += Math.max(
        0,
        sumHeldUnits(holds, null) - Math.max(0, this.maxOverageOf(feature, terms) - billable),
      );
    }
    return Math.max(0, day.units - this.bill.days.givenOn(feature, day.number) - keptUnits);
  }

  /** Returns a cycle's included units and limit under `terms`, allowing for daily units, rollover and `maxOverage`. */
  of(
    feature: string,
    cycle: Cycle,
    terms: Terms,
    atMs: number,
    {
      bought,
      rolls,
      perDay,
      datedMs,
    }: {
      bought: number | undefined;
      rolls?: boolean;
      perDay: number | undefined;
      datedMs?: number;
    } = {
      bought: this.bill.timeline.included(feature, cycle, terms),
      perDay: terms.plan?.includedPerDay?.[feature],
    },
  ): Capacity {
    const { rollover } = this;
    const { timeline, spent } = this.bill;
    const allRolled = rollover.into(feature, cycle);
    const hasRollover = rolls || terms.plan?.rollover?.[feature] !== undefined;
    const rolled = hasRollover
      ? allRolled
      : Math.min(allRolled, this.givenWithRollover.get(`${feature} ${cycle.name}`) ?? 0);
    const added = timeline.addOns.unitsOf(feature, cycle, datedMs);
    const units = (bought ?? 0) + added + rolled;
    const spareUnits = Math.max(0, (timeline.included(feature, cycle) ?? 0) + added + allRolled - units);
    const included = Math.max(0, units - Math.max(0, rollover.protectLater(feature, cycle) - spareUnits));
    const given = spent.of(`included ${feature} ${cycle.name}`);
    const billable = spent.of(`used ${feature} ${cycle.name}`) - given;
    const maxOverage = this.costsMoney(feature, terms)
      ? this.maxOverageOf(feature, terms) + Math.min(billable, this.freeUnitsIn(feature, cycle))
      : Math.max(0, this.maxOverageOf(feature, terms) - spent.of(`kept ${feature} ${cycle.name}`));
    const day = dayAt(Math.max(cycle.startMs, Math.min(atMs, cycle.endMs - 1)), perDay);
    const dailyLeft = this.dailyLeft(feature, cycle, terms, day);
    const isSet = bought !== undefined || added + rolled > 0;
    const cycleLeft = included - this.givenOfCycle(feature, cycle.name);
    const all = day ? given + Math.max(0, cycleLeft) + dailyLeft : isSet ? given + cycleLeft : 0;
    const hasRoom = given < all || billable < maxOverage;
    const most = hasRoom ? Math.max(given, all) + Math.max(billable, maxOverage) : all + maxOverage;
    const isUnpaid = timeline.hasLostPrice(terms, feature) && !this.costsMoney(feature, terms);
    const listed = isUnpaid ? limitOf({ ...terms, own: {} }, feature, added) : Infinity;
    const limit = Math.min(listed, limitOf(terms, feature, added));
    return {
      included: isSet || day ? included : undefined,
      day,
      dailyLeft,
      includedUnits: all,
      limitUnits: Math.min(most, limit && limit + rolled),
      rolledUnits: hasRollover ? rolled : 0,
    };
  }

  /** Call it before a hold is added to the bill. */
  hold(feature: string, cycle: string, { plan }: Terms): void {
    const holds = this.bill.holds.filter((hold) => hold.feature === feature && hold.budgetCycle === cycle);
    if (plan?.includedPerDay?.[feature]) this.dailyHolds.add(`${feature} ${cycle}`);
    else if (sumHeldUnits(holds, null) === 0) this.dailyHolds.delete(`${feature} ${cycle}`);
  }

  /** Records included units, other than daily ones, that were used under terms with rollover. */
  giveWithRollover(feature: string, cycle: string, units: number): void {
    const budget = `${feature} ${cycle}`;
    if (this.bill.spent.of(`included ${budget}`) <= 0) return;
    const givenUnits = this.givenWithRollover.get(budget);
    this.givenWithRollover.set(
      budget,
      givenUnits === undefined ? this.givenOfCycle(feature, cycle) : givenUnits + units,
    );
  }

  /** Updates the rollover count for a refund. Call it after the charge's included units have been returned to the bill. */
  refund({ feature, terms }: Charge, cycle: string, returnedUnits: number): void {
    const budget = `${feature} ${cycle}`;
    const givenUnits = this.givenWithRollover.get(budget);
    if (givenUnits === undefined) return;
    const rolls = this.bill.timeline.newest(terms.plan?.key)?.rollover?.[feature] !== undefined;
    const leftUnits = givenUnits - (rolls ? returnedUnits : 0);
    this.givenWithRollover.set(budget, Math.max(0, Math.min(leftUnits, this.givenOfCycle(feature, cycle))));
  }
}

/** Sums the units held in the grant `key`, in the budget if `key` is null, or everywhere if it is omitted. */
export function sumHeldUnits(holds: readonly Hold[], key?: string | null): number {
  const parts = holds
    .flatMap((hold) => hold.parts)
    .filter(({ grantKey }) => key === undefined || grantKey === key);
  return parts.reduce((total, { units }) => total + units, 0);
}

export function windowName(
  feature: string,
  key: string,
  cycle: string,
  member: string | null | undefined,
): string {
  return `cap ${feature} ${key} ${cycle} ${member ?? ""}`;
}
