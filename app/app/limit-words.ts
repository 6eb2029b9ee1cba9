import type { FunctionReturnType } from "convex/server";
import type { api } from "../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../lib/rules/billing/features.ts";
import { limitStateOf } from "../../lib/rules/gate/limit-state.ts";
import { countRunning, RUNNING_LISTED_MAX } from "../../lib/rules/gate/running.ts";
import { formatUnits } from "../components/format.ts";
import { limitFigure } from "../components/limit-text.ts";
import { isAtProvider } from "../../lib/rules/billing/provider.ts";
import { formatAmount, unitAfter } from "../../lib/shared/unit-text.ts";

export type Usage = FunctionReturnType<typeof api.gate.usage>;

type Facts = Pick<Usage, "limit" | "usedUnits" | "heldUnits" | "cycle" | "running" | "limitResetsAtMs">;

export interface LimitWords {
  readonly tone: "warn" | "bad";
  readonly title: string;
  /** The numbers. */
  readonly detail: string;
  readonly next: string;
  /** Whether a larger plan helps. It does not where holds come back by themselves. */
  readonly offersPlans: boolean;
}

export const NEARLY = 0.8;

/**
 * What is said at 80% and at 100% of the limit; null below that, and without a limit.
 * @param offersPlans whether there is a plan with more
 */
export function limitWords(
  usage: Facts & { readonly feature?: string },
  formatTime: (instantMs: number) => string,
  offersPlans: boolean,
): LimitWords | null {
  const { limit, usedUnits, heldUnits, cycle, feature = FEATURE_TOKENS } = usage;
  const limitUnits = limit?.limitUnits ?? null;
  if (limitUnits === null) return null;
  const detail = `${formatUnits(usedUnits)} used and ${formatUnits(heldUnits)} held of ${formatAmount(limitUnits, feature)}.`;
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
  if (usedUnits >= limitUnits) {
    const title = `Limit reached (${limitUnits === 0 ? "100%" : usedPercent(usedUnits, limitUnits)})`;
    const next = `You can start jobs again on ${reset}${offersPlans ? ", or upgrade your plan now" : ""}.`;
    return { tone: "bad", title, detail, next, offersPlans };
  }
  const isNearlyUsed = usedUnits >= limitUnits * NEARLY;
  if (usedUnits + heldUnits >= limitUnits) {
    // A hold that is larger than the rest, after a smaller plan, frees no more than the rest.
    const backUnits = formatUnits(limitUnits - usedUnits);
    const said = `${detail} ${holders(usage)} the rest.`;
    return isNearlyUsed
      ? {
          tone: "warn",
          title: `${usedPercent(usedUnits, limitUnits)} of the limit is used, and the rest is held (100%)`,
          detail: said,
          next: `Running jobs can release up to ${backUnits}. For more, wait for the reset on ${reset}${offersPlans ? " or upgrade your plan" : ""}.`,
          offersPlans,
        }
      : {
          tone: "warn",
          title: "All of the limit is used or held (100%)",
          detail: said,
          next: `Wait for a job to end. Up to ${backUnits} can be released without an upgrade.`,
          offersPlans: false,
        };
  }
  if (!isNearlyUsed) return null;
  const title = `${usedPercent(usedUnits, limitUnits)} of the limit is used`;
  return { tone: "warn", title, detail, next: `Usage resets on ${reset}.`, offersPlans };
}

/** A plan as a page sees it, and whether its own limit has been seen since it came. */
export interface SeenPlan {
  readonly planKey: string | null;
  /** When the limit was read that stood there as the plan came; 0 without one. */
  readonly oldReadAtMs: number;
  readonly hasLimit: boolean;
}

/**
 * What a page has seen with this plan and limit too. A limit is the plan's once it is not marked as outdated, or is another
 * one than stood there before: two events of one change mark it twice, and the reading between them counts as well.
 */
export function seePlan(seen: SeenPlan | null, planKey: string | null, limit: Usage["limit"]): SeenPlan {
  const isFresh = limit?.stale === false;
  if (seen === null || seen.planKey !== planKey)
    return { planKey, oldReadAtMs: limit?.readAtMs ?? 0, hasLimit: isFresh };
  const hasLimit = isFresh || (limit !== null && limit.readAtMs > seen.oldReadAtMs);
  return hasLimit && !seen.hasLimit ? { ...seen, hasLimit } : seen;
}

/** What a new plan makes of the limit. `isOfPlan`: it was read since the plan changed; before that it is the old one. */
export function newLimitWords(limit: Usage["limit"], isOfPlan: boolean): string {
  if (limit && !isAtProvider(limit)) return "Your limit was set by an operator and has not changed.";
  switch (isOfPlan ? limitStateOf(limit) : "unknown") {
    case "unknown":
      return "Your new limit is loading.";
    case "unlimited":
      return "You now have unlimited tokens. Running jobs keep their holds.";
    case "known":
      return `Your limit is now ${limitFigure(limit)} ${unitAfter(limit?.limitUnits ?? null, "tokens")} per cycle. Running jobs keep their holds.`;
  }
}

/**
 * "of which 300 spent so far", beside what is held in this cycle: what running jobs have charged is inside their holds
 * until they end. Where there are more of them than the usage names, it is at least so much.
 */
export function spentWords({ running, cycle }: Pick<Usage, "running" | "cycle">): string {
  const units = running
    .filter((job) => job.cycle === cycle.name)
    .reduce((sum, { usedUnits }) => sum + usedUnits, 0);
  const isCut = running.length >= RUNNING_LISTED_MAX;
  return `of which ${isCut && units > 0 ? "at least " : ""}${formatUnits(units)} spent so far`;
}

/** Rounded down: 100% is said when there is nothing left, and not before. */
export function usedPercent(usedUnits: number, limitUnits: number): string {
  return `${Math.floor((usedUnits / limitUnits) * 100)}%`;
}

/** Jobs that another cycle admitted hold nothing of this one. */
function holders({ running, cycle }: Facts): string {
  const count = running.filter((job) => job.cycle === cycle.name).length;
  if (count === 0) return "Your running jobs hold";
  return count === 1 ? "1 running job holds" : `${countRunning(count)} running jobs hold`;
}
