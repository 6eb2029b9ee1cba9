import { describe, expect, test } from "vitest";

import { DEFAULT_ALLOWANCES } from "../../../../lib/rules/inbox/allowance.ts";
import { deriveEffects, UNKNOWN_CUSTOMER } from "../../../../lib/rules/inbox/effects.ts";
import { comparePlanFacts, type PlanFact } from "../../../../lib/rules/inbox/facts.ts";
import {
  type PlanDecision,
  currentPlanOf,
  planTimeline,
  REPLACEMENT_WINDOW_MS,
  AGREEMENT_START_WINDOW_MS,
} from "../../../../lib/rules/inbox/plan.ts";
import { seededRandom } from "../../../helpers/random-values.ts";
import { FREE, PRO, STARTER } from "./model.ts";
import { sizeForRun } from "../../../helpers/size.ts";

const MS = 1_000_000n;
const STARTED_NS = BigInt(AGREEMENT_START_WINDOW_MS) * MS;
const REPLACED_NS = BigInt(REPLACEMENT_WINDOW_MS) * MS;

/**
 * A slow but readable reference for the plan rules in lib/rules/inbox/plan.ts, which recomputes the plan from all
 * stored plan events.
 */
function planAfter(facts: readonly PlanFact[]): PlanDecision {
  const isCancelled = (fact: PlanFact, newer: readonly PlanFact[]): boolean =>
    newer.some(({ kind, agreementId }) => kind === "agreement_cancelled" && agreementId === fact.agreementId);
  for (let index = facts.length - 1; index >= 0; index -= 1) {
    const fact = facts[index]!;
    const newer = facts.slice(index + 1);
    const isInForce =
      fact.agreementId === null
        ? newer.every(({ planKey }) => planKey === null) && !newer.some((one) => mayEndPlan(one, fact, facts))
        : !isCancelled(fact, newer);
    if (fact.planKey !== null && isInForce) {
      return { planKey: fact.planKey, agreementId: fact.agreementId, setBy: fact };
    }
    if (fact.kind === "provider_read" || fact.kind === "plan_changed") break;
    if (fact.kind === "agreement_cancelled" && fact.agreementId === null) break;
  }
  const setBy = facts.findLast(({ kind }) => kind === "agreement_cancelled" || kind === "provider_read");
  return { planKey: FREE, agreementId: null, setBy: setBy ?? null };
}

function mayEndPlan(cancellation: PlanFact, fact: PlanFact, facts: readonly PlanFact[]): boolean {
  const { kind, agreementId } = cancellation;
  if (kind !== "agreement_cancelled" || agreementId === null) return false;
  const toldOf = (id: string) => facts.filter((other) => other.agreementId === id && other.kind !== kind);
  const mayBeOwn = (id: string): boolean =>
    (toldOf(id).findLast((other) => other.planKey !== null)?.planKey ?? fact.planKey) === fact.planKey;
  const sinceStartNs = (id: string): bigint | null => {
    const [first] = toldOf(id);
    return first === undefined ? null : first.atNs - fact.atNs;
  };
  if (!mayBeOwn(agreementId)) return false;
  if (fact.kind === "provider_read") return true;
  const ownNs = sinceStartNs(agreementId);
  if (ownNs !== null && ownNs >= -STARTED_NS) return true;
  const isOtherOwn = AGREEMENTS.some((id) => {
    const startNs = sinceStartNs(id);
    return startNs !== null && startNs >= -STARTED_NS && startNs <= STARTED_NS && mayBeOwn(id);
  });
  return cancellation.atNs - fact.atNs > REPLACED_NS && !isOtherOwn;
}

const AGREEMENTS = ["a", "b", "c"] as const;
/** Event times in half minutes, chosen to fall on both sides of the rules' one-minute and ten-minute thresholds. */
const HALF_MINUTES = [0, 1, 2, 3, 4, 5, 20, 21, 22, 23, 24, 40] as const;

/**
 * Generates plan events with few billing agreements and plans, and with equal or close times, so that every rule is
 * exercised.
 */
function randomFacts(seed: number): readonly PlanFact[] {
  const random = seededRandom(seed);
  const oneOf = <T>(values: readonly T[]): T => values[Math.floor(random() * values.length)]!;
  const fact = (_: unknown, index: number): PlanFact => {
    const kind = oneOf([
      "agreement_cancelled",
      "agreement_created",
      "plan_assigned",
      "plan_changed",
    ] as const);
    const atNs = BigInt(oneOf(HALF_MINUTES)) * (STARTED_NS / 2n);
    const agreementId = oneOf([null, ...AGREEMENTS]);
    const eventId = `event_${index}`;
    if (random() < 0.05) {
      return { eventId, kind: "provider_read", atNs, planKey: oneOf([null, PRO]), agreementId: null };
    }
    if (kind === "agreement_cancelled") return { eventId, kind, atNs, planKey: null, agreementId };
    if (kind === "agreement_created") {
      return { eventId, kind, atNs, planKey: oneOf([null, null, PRO]), agreementId: agreementId ?? "a" };
    }
    return { eventId, kind, atNs, planKey: oneOf([STARTER, PRO]), agreementId };
  };
  return Array.from({ length: 1 + Math.floor(random() * 9) }, fact).toSorted(comparePlanFacts);
}

describe("the plan timeline", () => {
  test("agrees at each instant with the reference rules applied to the facts up to then", () => {
    for (let seed = 1; seed <= sizeForRun(1_000, 5_000); seed += 1) {
      const facts = randomFacts(seed);
      const expected = facts.flatMap(({ atNs }, index) =>
        facts[index + 1]?.atNs === atNs ? [] : { atNs, ...planAfter(facts.slice(0, index + 1)) },
      );
      const timeline = planTimeline(facts, FREE);
      expect(timeline, `seed ${seed}`).toEqual(expected);
      expect(currentPlanOf(timeline, FREE)).toMatchObject(planAfter(facts));
    }
  });

  test("of a customer who changed plans 1,300 times reads each fact a bounded number of times", () => {
    const planFacts = Array.from({ length: 1_300 }, (_, round): readonly PlanFact[] => {
      const [atNs, agreementId] = [BigInt(round + 1) * 3_600_000n * MS, `agreement_${round}`];
      const fact = { atNs, agreementId, planKey: PRO };
      return [
        { ...fact, eventId: `created_${round}`, kind: "agreement_created" },
        { ...fact, eventId: `changed_${round}`, kind: "plan_changed", agreementId: null },
        {
          ...fact,
          eventId: `ended_${round}`,
          kind: "agreement_cancelled",
          atNs: atNs + 2n * REPLACED_NS,
          planKey: null,
        },
      ];
    }).flat();
    let reads = 0;
    const counted = planFacts.map(
      (fact) => new Proxy(fact, { get: (target, key) => ((reads += 1), Reflect.get(target, key)) }),
    );
    const { plan } = deriveEffects({ ...UNKNOWN_CUSTOMER, planFacts: counted }, DEFAULT_ALLOWANCES);
    expect(plan.planKey).toBe(FREE);
    // If the rules replayed the whole history for each event, they would read every event thousands of times.
    expect(reads / planFacts.length).toBeLessThan(100);
  });
});
