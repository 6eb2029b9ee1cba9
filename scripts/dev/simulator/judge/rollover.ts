import type { Cycle } from "./cycles.ts";
import { computeIncludedUnits } from "./purchases.ts";
import type { TermsTimeline } from "./timeline.ts";

/**
 * Computes rolled-over units, starting again from the first cycle on every call. The values that the product stores
 * must always equal the results.
 */
export class Rollover {
  /**
   * The rolled-over units that each cycle already depended on when an earlier cycle's usage last changed, by feature
   * and cycle. That change cannot take these units away.
   */
  private readonly protectedUnits = new Map<string, number>();
  timeline: TermsTimeline;
  /** Returns the included units that a cycle has used, plus the units that its jobs hold. */
  private readonly claimedIn: (feature: string, cycle: string) => number;

  constructor(timeline: TermsTimeline, claimedIn: (feature: string, cycle: string) => number) {
    this.timeline = timeline;
    this.claimedIn = claimedIn;
  }

  into(feature: string, cycle: Cycle): number {
    const { timeline } = this;
    const { plan, seats } = timeline.purchasesOf(cycle)[0]!;
    const cycles = plan?.rollover?.[feature];
    if (plan === null || cycles === undefined) return 0;
    const previous = timeline.cycles.at(cycle.startMs - 1);
    const base = { ...plan.included, ...timeline.at(cycle.startMs).own.included }[feature] ?? 0;
    const ceiling = Math.min(
      (timeline.lastOf(previous).plan?.rollover?.[feature] ?? 0) *
        (timeline.included(feature, previous) ?? 0),
      cycles * (base + seats * (plan.includedPerSeat[feature] ?? 0)),
    );
    if (ceiling === 0) return 0;
    const leftUnits = this.unused(feature, previous) + this.into(feature, previous);
    return Math.min(ceiling, Math.max(leftUnits, this.protectedUnits.get(`${feature} ${cycle.name}`) ?? 0));
  }

  /**
   * Reserves the units of this cycle that have rolled over and that later cycles already use or hold, and returns their
   * number. Call this before the cycle's usage changes.
   */
  protectLater(feature: string, cycle: Cycle): number {
    if (cycle.endMs > this.timeline.latestMs) return 0;
    const next = this.timeline.cycles.at(cycle.endMs);
    const rolledUnits = this.into(feature, next);
    const neededUnits = Math.max(
      0,
      Math.min(rolledUnits, this.protectLater(feature, next) - this.unused(feature, next)),
    );
    this.protectedUnits.set(`${feature} ${next.name}`, neededUnits);
    return neededUnits;
  }

  private unused(feature: string, cycle: Cycle): number {
    const { timeline } = this;
    const prorated = timeline
      .purchasesOf(cycle)
      .map((each) => ({ ...each, plan: each.plan && { ...each.plan, prorateIncluded: true } }));
    const rollable =
      computeIncludedUnits(prorated, feature, cycle, timeline.lastOf(cycle).own.included?.[feature]) ?? 0;
    const claimed = this.claimedIn(feature, cycle.name);
    return Math.min((timeline.included(feature, cycle) ?? 0) - claimed, Math.max(0, rollable - claimed));
  }
}
