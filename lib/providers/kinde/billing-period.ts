import type { DeferredTotal, MeterRef } from "../../rules/billing/provider.ts";
import { hasTrialLength } from "../../rules/metering/provider-period.ts";
import { BOUNDARY_GUARD_MS, CYCLE_MISMATCH_MS_MAX } from "../../rules/metering/report-state.ts";
import type { FetchedAgreements } from "./agreements.ts";

/*
 * Kinde applies a total to the billing agreement's current period, and resets the meter when that period ends. If a plan
 * change starts a new period that Holdfast's cycles cannot follow (see `followProviderPeriod`), a cycle spans two periods,
 * and writing its total in both would bill the usage twice.
 *
 * A cycle's total is therefore written in only one period: the one that contains the cycle's decisive instant, which is
 * just before its end. Each invoice then has the usage of one whole cycle.
 */

/** A period that ends after this instant counts as ending with the cycle, because the two can differ slightly. */
export function decisiveInstantMs({ cycleEndMs }: Pick<MeterRef, "cycleEndMs">): number {
  return cycleEndMs - CYCLE_MISMATCH_MS_MAX;
}

export type PeriodVerdict =
  /**
   * The total belongs in the current period, as far as Kinde reports it. A write must start before `startBeforeMs`.
   * `isLongTrial` is set if the period is a trial that began in an earlier cycle.
   */
  | { readonly kind: "current"; readonly startBeforeMs: number; readonly isLongTrial?: true }
  /** The total belongs in a later period, which should have started but has not. */
  | { readonly kind: "not_renewed" }
  /** The billing agreement has ended. */
  | { readonly kind: "ended" }
  | DeferredTotal;

/** Decides whether a meter's total belongs in its billing agreement's current period at Kinde. */
export function judgePeriod({ agreements, sentAtMs }: FetchedAgreements, meter: MeterRef): PeriodVerdict {
  const agreement = agreements.find(({ id }) => id === meter.agreementId);
  if ((agreement?.expiresAtMs ?? Infinity) <= sentAtMs) return { kind: "ended" };
  if (agreement === undefined || agreement.periodEndMs === null)
    return { kind: "current", startBeforeMs: Infinity };
  const { periodStartMs, periodEndMs, expiresAtMs } = agreement;
  const decisiveMs = decisiveInstantMs(meter);
  // The cycle's period has passed, so the remaining usage is reviewed when the meter closes.
  if (periodStartMs !== null && periodStartMs > decisiveMs)
    return { kind: "deferred", untilMs: meter.cycleEndMs };
  // An agreement's last period takes the total, unless that would overwrite the previous cycle's.
  const isLastPeriod = expiresAtMs !== null && expiresAtMs <= periodEndMs;
  const hasPreviousCycle =
    (periodStartMs ?? Infinity) <= decisiveInstantMs({ cycleEndMs: meter.cycleStartMs });
  const isLongTrial = hasPreviousCycle && hasTrialLength({ startMs: periodStartMs!, endMs: periodEndMs });
  if (periodEndMs > decisiveMs || (isLastPeriod && !hasPreviousCycle))
    return {
      kind: "current",
      startBeforeMs: periodEndMs - BOUNDARY_GUARD_MS,
      ...(isLongTrial && { isLongTrial }),
    };
  return periodEndMs > sentAtMs ? { kind: "deferred", untilMs: periodEndMs } : { kind: "not_renewed" };
}
