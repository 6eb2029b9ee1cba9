import type { FunctionReturnType } from "convex/server";
import type { api } from "../../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import { limitStateOf } from "../../../lib/rules/gate/limit-state.ts";
import { formatRunningCount, RUNNING_JOBS_LISTED_MAX } from "../../../lib/rules/gate/running.ts";
import { hasExternalProvider } from "../../../lib/rules/billing/provider.ts";
import { type Display, formatAmount, formatFigure, type Unit } from "../../../lib/shared/unit-text.ts";

export type Usage = FunctionReturnType<typeof api.gate.usage>;

export type RunningUsage = Pick<Usage, "cycle"> & {
  readonly running: readonly Pick<Usage["running"][number], "cycle" | "usedUnits">[];
};

type Facts = Pick<Usage, "limit" | "usedUnits" | "heldUnits" | "cycle" | "running" | "limitResetsAtMs">;

export interface LimitWarning {
  readonly tone: "warn" | "bad";
  readonly title: string;
  /** The used, held and limit amounts. */
  readonly detail: string;
  readonly next: string;
  /** Whether to suggest an upgrade. False if waiting for holds to be released is enough. */
  readonly offersPlans: boolean;
}

export const NEAR_LIMIT_SHARE = 0.8;

/**
 * Returns the warning for usage at 80% or 100% of the limit. Returns null below 80%, or if there is no limit.
 * @param offersPlans whether a plan with a higher limit exists
 */
export function limitWarning(
  usage: Facts & { readonly feature?: string; readonly display?: Display },
  formatTime: (instantMs: number) => string,
  offersPlans: boolean,
): LimitWarning | null {
  const { limit, usedUnits, heldUnits, cycle, display, feature = FEATURE_TOKENS } = usage;
  const limitUnits = limit?.limitUnits ?? null;
  if (limitUnits === null) return null;
  const detail = `${usedAndHeld(usage)} of ${formatAmount(limitUnits, { name: feature, display })}.`;
  const reset = formatTime(usage.limitResetsAtMs ?? cycle.endMs);

  if (limitUnits === 0 && usage.limitResetsAtMs === undefined) {
    const title = `Your plan does not include ${feature}`;
    return {
      tone: "bad",
      title,
      detail,
      next: offersPlans ? "Upgrade your plan to start jobs." : "You cannot start jobs.",
      offersPlans,
    };
  }
  const afterReset = `You can start jobs again on ${reset}${offersPlans ? ", or upgrade your plan now" : ""}.`;
  if (usedUnits >= limitUnits) {
    const title = `Limit reached (${limitUnits === 0 ? "100%" : usedPercent(usedUnits, limitUnits)})`;
    return { tone: "bad", title, detail, next: afterReset, offersPlans };
  }
  const isNearlyUsed = usedUnits >= limitUnits * NEAR_LIMIT_SHARE;
  if (usedUnits + heldUnits >= limitUnits) {
    // After a downgrade, the held units can exceed the unused part of the limit. Releasing the holds then frees only
    // that unused part, less what the jobs have spent.
    const leftUnits = limitUnits - usedUnits - spentUnitsOf(usage);
    const heldDetail = `${detail} ${holders(usage)} the rest.`;
    if (leftUnits <= 0)
      return {
        tone: "bad",
        title: "Running jobs have spent the rest of the limit (100%)",
        detail,
        next: afterReset,
        offersPlans,
      };
    const releasableUnits = formatFigure(leftUnits, display, "left");
    return isNearlyUsed
      ? {
          tone: "warn",
          title: `${usedPercent(usedUnits, limitUnits)} of the limit is used, and the rest is held (100%)`,
          detail: heldDetail,
          next: `Running jobs can release up to ${releasableUnits}. For more, wait for the reset on ${reset}${offersPlans ? " or upgrade your plan" : ""}.`,
          offersPlans,
        }
      : {
          tone: "warn",
          title: "All of the limit is used or held (100%)",
          detail: heldDetail,
          next: `Wait for a job to end. Up to ${releasableUnits} can be released without an upgrade.`,
          offersPlans: false,
        };
  }
  if (!isNearlyUsed) return null;
  const title = `${usedPercent(usedUnits, limitUnits)} of the limit is used`;
  return { tone: "warn", title, detail, next: `Usage resets on ${reset}.`, offersPlans };
}

/** The plan that the page shows, and whether the page has received that plan's limit yet. */
export interface PlanLimitState {
  readonly planKey: string | null;
  /** When the previous plan's limit was read, or 0 if there was none. */
  readonly oldReadAtMs: number;
  readonly hasLimit: boolean;
}

/**
 * Updates `seen` with the current plan, and records whether that plan's limit has arrived. The limit has arrived if it
 * is fresh, or if it was read later than the previous plan's limit. Freshness alone is not enough: one plan change can
 * send two events, and the second event marks the refreshed limit as stale again.
 */
export function trackPlanLimit(
  seen: PlanLimitState | null,
  planKey: string | null,
  limit: Usage["limit"],
): PlanLimitState {
  const isFresh = limit?.stale === false;
  if (seen === null || seen.planKey !== planKey)
    return { planKey, oldReadAtMs: limit?.readAtMs ?? 0, hasLimit: isFresh };
  const hasLimit = isFresh || (limit !== null && limit.readAtMs > seen.oldReadAtMs);
  return hasLimit && !seen.hasLimit ? { ...seen, hasLimit } : seen;
}

/** Describes the limit after a plan change. `isReadForPlan` is true once the limit has been read under the new plan. */
export function newLimitText(limit: Usage["limit"], isReadForPlan: boolean, unit: Unit): string {
  if (limit && !hasExternalProvider(limit)) return "Your limit was set by an operator and has not changed.";
  switch (isReadForPlan ? limitStateOf(limit) : "unknown") {
    case "unknown":
      return "Your new limit is loading.";
    case "unlimited":
      return "You now have unlimited tokens. Running jobs keep their holds.";
    case "known":
      return `Your limit is now ${formatAmount(limit?.limitUnits ?? 0, unit)} per cycle. Running jobs keep their holds.`;
  }
}

/** The held units of this cycle that running jobs have spent. They count as held until a job ends, but never return. */
export function spentUnitsOf({ running, cycle }: RunningUsage): number {
  return running.filter((job) => job.cycle === cycle.name).reduce((sum, { usedUnits }) => sum + usedUnits, 0);
}

/** Returns a note such as "of which 300 spent so far". If the list of running jobs is truncated, it says "at least". */
export function spentSoFarText(usage: RunningUsage, display: Display | undefined): string {
  const units = spentUnitsOf(usage);
  const isCut = usage.running.length >= RUNNING_JOBS_LISTED_MAX;
  return `of which ${isCut && units > 0 ? "at least " : ""}${formatFigure(units, display, "used")} spent so far`;
}

export function usedAndHeld({
  usedUnits,
  heldUnits,
  display,
}: Pick<Usage, "usedUnits" | "heldUnits"> & { readonly display?: Display }): string {
  return `${formatFigure(usedUnits, display, "used")} used and ${formatFigure(heldUnits, display, "used")} held`;
}

/** Formats the used share of the limit. It rounds down, so that 100% appears only when nothing is left. */
export function usedPercent(usedUnits: number, limitUnits: number): string {
  return `${Math.floor((usedUnits / limitUnits) * 100)}%`;
}

/**
 * Returns a phrase such as "2 running jobs hold". Jobs admitted in another cycle hold no units of this cycle and are
 * not counted.
 */
function holders({ running, cycle }: Facts): string {
  const count = running.filter((job) => job.cycle === cycle.name).length;
  if (count === 0) return "Your running jobs hold";
  return count === 1 ? "1 running job holds" : `${formatRunningCount(count)} running jobs hold`;
}
