import { describe, expect, test } from "vitest";
import {
  agreementChanges,
  withAgreementFacts,
  type KnownAgreement,
} from "../../../../lib/rules/inbox/agreements.ts";
import { nsOfMs } from "../../../../lib/rules/inbox/event-time.ts";
import type { PlanFact } from "../../../../lib/rules/inbox/facts.ts";

const row = (agreementId: string, fromMs: number, untilMs: number | null = null): KnownAgreement => {
  return { agreementId, planKey: "pro", fromMs, untilMs };
};
const fact = (kind: PlanFact["kind"], agreementId: string | null, atMs: number): PlanFact => {
  const planKey = kind === "agreement_cancelled" ? null : "pro";
  return { eventId: `${kind} ${agreementId}`, kind, atNs: nsOfMs(atMs), planKey, agreementId };
};
const changes = (facts: readonly PlanFact[], stored: readonly KnownAgreement[]) =>
  agreementChanges(withAgreementFacts(facts, stored), stored).map(({ agreementId, fromMs, untilMs }) => {
    return [agreementId, fromMs, untilMs];
  });

/**
 * The stored billing agreements after a provider read at time 900 found "b" instead of "a". An event reported the start
 * of "a", so the read does not end "a" and leaves that to a later event.
 */
const READ = [row("a", 100), row("b", 900)];

describe("an agreement that a provider read found after another", () => {
  test("starts when an event ends the previous agreement, however late that event arrives", () => {
    const told = [fact("agreement_created", "a", 100), fact("agreement_cancelled", "a", 400)];
    expect(changes(told, READ)).toEqual([
      ["a", 100, 400],
      ["b", 400, null],
    ]);
    // Once the changes are stored, the same events produce no further changes.
    expect(changes(told, [row("a", 100, 400), row("b", 400)])).toEqual([]);
  });

  test("starts at the latest end of the agreements that one read ended together", () => {
    const stored = [row("a", 100, 900), row("c", 100, 900), row("b", 900)];
    const ends = [fact("agreement_cancelled", "a", 400), fact("agreement_cancelled", "c", 500)];
    expect(changes(ends.slice(0, 1), stored)).toEqual([["a", 100, 400]]);
    expect(changes(ends, stored)).toEqual([
      ["a", 100, 400],
      ["c", 100, 500],
      ["b", 500, null],
    ]);
  });

  test("ends at its cancellation event, even if a later read still listed it", () => {
    const told = [fact("agreement_cancelled", "a", 400), fact("agreement_cancelled", "b", 600)];
    expect(changes(told, READ)).toEqual([
      ["a", 100, 400],
      ["b", 400, 600],
    ]);
    expect(changes(told, [row("a", 100, 400), row("b", 400, 600)])).toEqual([]);
  });

  test("keeps its start if an earlier read found no active agreement", () => {
    const stored = [row("a", 100), { ...row("b", 900), isStartRead: true as const }];
    expect(changes([fact("agreement_cancelled", "a", 400)], stored)).toEqual([["a", 100, 400]]);
  });

  test("keeps a start that came from an event", () => {
    const told = [fact("agreement_created", "b", 900), fact("agreement_cancelled", "a", 400)];
    expect(changes(told, READ)).toEqual([["a", 100, 400]]);
  });
});

describe("an agreement that is known only from its cancellation", () => {
  const A = [fact("agreement_created", "a", 100), fact("agreement_cancelled", "a", 400)];
  const endOfB = fact("agreement_cancelled", "b", 700);

  test("starts when the previous agreement ended", () => {
    expect(changes([...A, endOfB], [])).toEqual([
      ["a", 100, 400],
      ["b", 400, 700],
    ]);
  });

  test("has no known start if no agreement ended before it, or another was active throughout", () => {
    expect(changes([endOfB], [])).toEqual([]);
    expect(changes([...A, fact("agreement_created", "c", 300), endOfB], [])).toEqual([
      ["a", 100, 400],
      ["c", 300, null],
    ]);
  });
});

test("a cancellation without an agreement id ends no agreement, because it may refer to the replaced one", () => {
  const change = [fact("agreement_created", "a", 100), fact("agreement_created", "b", 400)];
  const stored = [row("a", 100), row("b", 400)];
  expect(changes([...change, fact("agreement_cancelled", null, 405)], stored)).toEqual([]);
});

// A link to Stripe is such an agreement if it is replaced in the millisecond of its start, or after the clock was set back.
test.each([500, 400])("an agreement from 500 until %i that no event names stays ended", (untilMs) => {
  expect(changes([], [row("empty", 500, untilMs), row("next", 400)])).toEqual([]);
});
