import { MINUTE_MS } from "../../shared/durations.ts";
import { nsOfMs } from "./event-time.ts";

/*
 * What events say about a customer, kept even when it changes nothing now. Everything else (plan, agreements, credits,
 * overdue) is worked out from the set of them, so it cannot depend on the order or the number of arrivals.
 */

/** A reading may lag this far behind a plan fact. */
export const FACT_FRESH_MS = 10 * MINUTE_MS;

export const PLAN_FACT_KINDS = [
  /** What a drift check read from the provider, at the instant its question was sent. Not from an event. */
  "provider_read",
  "agreement_cancelled",
  "agreement_created",
  "plan_assigned",
  "plan_changed",
] as const;

export type PlanFactKind = (typeof PLAN_FACT_KINDS)[number];

export interface PlanFact {
  /** Unique: of two facts with one id there is only ever one. For a drift check an id of its own. */
  readonly eventId: string;
  readonly kind: PlanFactKind;
  readonly atNs: bigint;
  /** Null for a cancellation, for an agreement that came without its plan, and for a reading of no plan. */
  readonly planKey: string | null;
  /** Null where the event named none. */
  readonly agreementId: string | null;
}

export interface PaymentFact {
  readonly eventId: string;
  /** "settled": an operator said that nothing was owed any more. Not from an event. */
  readonly kind: "succeeded" | "failed" | "overdue" | "settled";
  readonly atNs: bigint;
}

/**
 * The one order of plan facts: by event time to the nanosecond; at one instant by kind, in the order of
 * `PLAN_FACT_KINDS`; then by event id, whose characters are compared by code unit. Later in this order is newer.
 * A reading comes first, since one sent at the instant of an event does not know the event; a cancellation comes before
 * what starts at its instant, since a replacement cancels the old and starts the new; and a change says more than the
 * assignment or the agreement that it brings with it.
 */
export function comparePlanFacts(one: PlanFact, other: PlanFact): number {
  if (one.atNs !== other.atNs) return one.atNs < other.atNs ? -1 : 1;
  const byKind = PLAN_FACT_KINDS.indexOf(one.kind) - PLAN_FACT_KINDS.indexOf(other.kind);
  return byKind === 0 ? compareText(one.eventId, other.eventId) : byKind;
}

/** The facts with one more, unless it is among them: the first copy of a fact stays. */
export function withFact<Fact extends { readonly eventId: string }>(
  facts: readonly Fact[],
  fact: Fact,
): readonly Fact[] {
  return facts.some(({ eventId }) => eventId === fact.eventId) ? facts : [...facts, fact];
}

/**
 * Since when an invoice is overdue; null when none is. The earliest overdue notice that no payment followed, and no word
 * of an operator. One at the very instant of the notice counts as following it. The end of a plan does not: what is owed
 * stays owed, and a customer who leaves and comes back would get round the block.
 */
export function overdueSinceNs(facts: readonly PaymentFact[]): bigint | null {
  const paidNs = paidUntilNs(facts);
  let sinceNs: bigint | null = null;
  for (const { kind, atNs } of facts) {
    if (kind === "overdue" && atNs > paidNs && (sinceNs === null || atNs < sinceNs)) sinceNs = atNs;
  }
  return sinceNs;
}

/** Up to when every notice is answered, by a payment or an operator; before all time when nothing answers any. */
export function paidUntilNs(facts: readonly PaymentFact[]): bigint {
  let untilNs = -1n;
  for (const { kind, atNs } of facts) {
    if ((kind === "succeeded" || kind === "settled") && atNs > untilNs) untilNs = atNs;
  }
  return untilNs;
}

/**
 * What an operator's word that nothing is owed comes to. It ends all that was told of by then, so it is as late as the
 * newest notice, whose time is the provider's.
 */
export function settledFact(facts: readonly PaymentFact[], eventId: string, nowMs: number): PaymentFact {
  let atNs = nsOfMs(nowMs);
  for (const fact of facts) if (fact.kind === "overdue" && fact.atNs > atNs) atNs = fact.atNs;
  return { eventId, kind: "settled", atNs };
}

/** By code unit, never by locale: every machine has to agree. */
export function compareText(one: string, other: string): number {
  if (one === other) return 0;
  return one < other ? -1 : 1;
}
