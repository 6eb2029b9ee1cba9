import type { FunctionReturnType } from "convex/server";
import type { api } from "../../convex/_generated/api";
import { FEATURE_TOKENS } from "../../lib/billing/features.ts";
import { limitStateOf } from "../../lib/gate/limit-state.ts";
import { countRunning, RUNNING_LISTED_MAX } from "../../lib/gate/running.ts";
import { formatUnits } from "../components/format.ts";
import { limitFigure } from "../components/limit-text.ts";
import { isAtProvider } from "../../lib/billing/provider.ts";

export type Usage = FunctionReturnType<typeof api.gate.usage>;

type Facts = Pick<Usage, "limit" | "usedUnits" | "heldUnits" | "cycle" | "running">;

export interface LimitWords {
  readonly tone: "warn" | "bad";
  readonly title: string;
  /** The numbers. */
  readonly detail: string;
  readonly next: string;
  /** Whether a larger plan helps. It does not where holds come back by themselves. */
  readonly offersPlans: boolean;
}

const NEARLY = 0.8;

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
  const detail = `${formatUnits(usedUnits)} used and ${formatUnits(heldUnits)} held of ${formatUnits(limitUnits)} ${feature}.`;
  const reset = formatTime(cycle.endMs);

  if (limitUnits === 0) {
    const title = `The plan has no ${feature}`;
    return {
      tone: "bad",
      title,
      detail,
      next: offersPlans ? "No job can start. A larger plan has some." : "No job can start.",
      offersPlans,
    };
  }
  if (usedUnits >= limitUnits) {
    const title = `The limit is used up (${usedPercent(usedUnits, limitUnits)})`;
    const next = `New jobs start again on ${reset}${offersPlans ? ", or now with a larger plan" : ""}.`;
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
          next: `At most ${backUnits} come back from what is held. For more, wait for the reset on ${reset}${offersPlans ? " or choose a larger plan" : ""}.`,
          offersPlans,
        }
      : {
          tone: "warn",
          title: "All of the limit is used or held (100%)",
          detail: said,
          next: `Wait for one to end: what it does not use comes back, at most ${backUnits} in all. A larger plan is not needed for that.`,
          offersPlans: false,
        };
  }
  if (!isNearlyUsed) return null;
  const title = `${usedPercent(usedUnits, limitUnits)} of the limit is used`;
  return { tone: "warn", title, detail, next: `It resets on ${reset}.`, offersPlans };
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
  if (limit && !isAtProvider(limit)) return "An operator has set your limit, so it stays as it was.";
  switch (isOfPlan ? limitStateOf(limit) : "unknown") {
    case "unknown":
      return "Its limit is not known yet. It is being read, and shows here by itself.";
    case "unlimited":
      return "It has no limit of tokens. Running jobs keep what they hold.";
    case "known":
      return `Your limit is ${limitFigure(limit)} tokens a cycle, at once. Running jobs keep what they hold.`;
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
function usedPercent(usedUnits: number, limitUnits: number): string {
  return `${Math.floor((usedUnits / limitUnits) * 100)}%`;
}

/** Jobs that another cycle admitted hold nothing of this one. */
function holders({ running, cycle }: Facts): string {
  const count = running.filter((job) => job.cycle === cycle.name).length;
  if (count === 0) return "Running jobs of yours hold";
  return count === 1 ? "1 running job of yours holds" : `${countRunning(count)} running jobs of yours hold`;
}
