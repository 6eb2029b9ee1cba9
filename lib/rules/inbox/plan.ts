import { MINUTE_MS } from "../../shared/durations.ts";
import { nsOfMs } from "./event-time.ts";
import type { PlanFact } from "./facts.ts";

/** A new plan and its agreement start within moments of each other; which is told as the first does not matter. */
export const STARTED_WITHIN_MS = MINUTE_MS;
const STARTED_WITHIN_NS = nsOfMs(STARTED_WITHIN_MS);

/**
 * Kinde tells the end of a replaced agreement when Stripe has removed it, a few minutes after the new plan. A cancellation
 * of an agreement that nothing else is known of is taken for that one when it comes at most this much later. Not shorter
 * than the time above: by then it is known whether the agreement of the plan was told.
 */
export const REPLACED_WITHIN_MS = 10 * MINUTE_MS;
const REPLACED_WITHIN_NS = nsOfMs(REPLACED_WITHIN_MS);

export interface PlanDecision {
  readonly planKey: string;
  /** The agreement of the plan; null when it is not known or there is none. */
  readonly agreementId: string | null;
  /** The fact that made it so; null when no fact did: nothing ever happened. */
  readonly setBy: PlanFact | null;
}

/** The plan from an instant on. */
export interface PlanStep extends PlanDecision {
  readonly atNs: bigint;
}

/**
 * The plan after each instant at which something happened, in order of time; after the last it is the plan of now.
 * Before the first it is Free. What is outranked at its own instant was never in force. The plan is that of the newest
 * fact that names one and is still in force:
 *
 * - A fact that names an agreement is in force until a newer cancellation names that agreement. So ending one agreement
 *   leaves the others, and the plan is Free only when none is left.
 * - A fact that names no agreement is in force until a newer fact names a plan, or a cancellation of its agreement
 *   comes. Which one that is has to be guessed: see `isEndOf`.
 * - A change of plan, a cancellation without an agreement and a reading of the provider end all that is older.
 *
 * `facts` are all facts of the customer in their order. They are gone through once: a customer may change plans as often
 * as they like, and each event of theirs asks for this.
 */
export function planTimeline(facts: readonly PlanFact[], freePlanKey: string): readonly PlanStep[] {
  const walk = new Walk();
  return facts.flatMap((fact, index) => {
    walk.take(fact, index);
    return facts[index + 1]?.atNs === fact.atNs ? [] : { atNs: fact.atNs, ...walk.decide(freePlanKey) };
  });
}

/** The plan after the last step. */
export function planOfNow(timeline: readonly PlanStep[], freePlanKey: string): PlanDecision {
  return timeline.at(-1) ?? { planKey: freePlanKey, agreementId: null, setBy: null };
}

/** What is known of an agreement: when it was first told of, and its newest plan. */
interface Told {
  readonly firstNs: bigint;
  planKey: string | null;
}

/** What the facts up to one of them come to. */
class Walk {
  private readonly told = new Map<string, Told>();
  /** The same, the one that was told of last at the end. */
  private readonly starts: Told[] = [];
  /** Where the newest cancellation of each agreement is. */
  private readonly cancelledAt = new Map<string, number>();
  /** Facts that name a plan and an agreement, the newest last. One whose agreement has ended goes when it is the last. */
  private named: { readonly fact: PlanFact; readonly agreementId: string; readonly index: number }[] = [];
  /** The newest fact that names a plan, while it is in force and names no agreement. */
  private unnamed: PlanFact | null = null;
  /** Cancellations since then that were not taken for its own, by agreement. What is told later may show that one was. */
  private readonly passedOver = new Map<string, PlanFact>();
  private endedBy: PlanFact | null = null;

  take(fact: PlanFact, index: number): void {
    const { kind, agreementId, planKey } = fact;
    if (kind === "provider_read" || kind === "agreement_cancelled") this.endedBy = fact;
    if (kind === "provider_read" || (kind === "agreement_cancelled" && agreementId === null)) {
      this.named = [];
      this.unnamed = null;
    }
    if (agreementId !== null) {
      if (kind === "agreement_cancelled") this.cancel(fact, agreementId, index);
      else this.tell(fact, agreementId);
    }
    if (planKey === null) return;
    // What it replaced is over, also where no cancellation tells so.
    if (kind === "plan_changed") this.named = [];
    this.unnamed = agreementId === null ? fact : null;
    this.passedOver.clear();
    if (agreementId !== null) this.named.push({ fact, agreementId, index });
  }

  decide(freePlanKey: string): PlanDecision {
    const setBy = this.unnamed ?? this.newestNamed();
    return setBy === null || setBy.planKey === null
      ? { planKey: freePlanKey, agreementId: null, setBy: this.endedBy }
      : { planKey: setBy.planKey, agreementId: setBy.agreementId, setBy };
  }

  private cancel(fact: PlanFact, agreementId: string, index: number): void {
    this.cancelledAt.set(agreementId, index);
    this.passedOver.set(agreementId, fact);
    this.judgeUnnamed(agreementId);
  }

  private tell({ atNs, planKey }: PlanFact, agreementId: string): void {
    const known = this.told.get(agreementId);
    if (known === undefined) {
      const start = { firstNs: atNs, planKey };
      this.told.set(agreementId, start);
      this.starts.push(start);
    } else {
      known.planKey = planKey ?? known.planKey;
    }
    this.judgeUnnamed(agreementId);
  }

  private judgeUnnamed(agreementId: string): void {
    const cancellation = this.passedOver.get(agreementId);
    if (this.unnamed === null || cancellation === undefined) return;
    if (this.isEndOf(this.unnamed, cancellation, this.told.get(agreementId))) this.unnamed = null;
  }

  /**
   * Whether a newer cancellation of an agreement ends a plan fact that names none. Not when the agreement is known to be
   * of another plan. Nor when it is the one that the new plan replaced: not known to have started with the plan, and
   * cancelled soon after it, or at any time when the agreement that did start with it is known. A reading replaces none.
   */
  private isEndOf(fact: PlanFact, cancellation: PlanFact, told: Told | undefined): boolean {
    if (told !== undefined && !mayBeOf(fact, told)) return false;
    if (fact.kind === "provider_read") return true;
    if (told !== undefined && told.firstNs >= fact.atNs - STARTED_WITHIN_NS) return true;
    const followsSoon = cancellation.atNs - fact.atNs <= REPLACED_WITHIN_NS;
    return !followsSoon && !this.hasToldOwn(fact);
  }

  /** Whether an agreement is known that started with the fact and may be its own. */
  private hasToldOwn(fact: PlanFact): boolean {
    for (let index = this.starts.length - 1; index >= 0; index -= 1) {
      const start = this.starts[index]!;
      if (start.firstNs < fact.atNs - STARTED_WITHIN_NS) return false;
      if (start.firstNs <= fact.atNs + STARTED_WITHIN_NS && mayBeOf(fact, start)) return true;
    }
    return false;
  }

  private newestNamed(): PlanFact | null {
    for (let last = this.named.at(-1); last !== undefined; last = this.named.at(-1)) {
      if ((this.cancelledAt.get(last.agreementId) ?? -1) < last.index) return last.fact;
      this.named.pop();
    }
    return null;
  }
}

function mayBeOf(fact: PlanFact, { planKey }: Told): boolean {
  return planKey === null || planKey === fact.planKey;
}
