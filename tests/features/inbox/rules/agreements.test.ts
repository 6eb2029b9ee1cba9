import { describe, expect, test } from "vitest";
import { agreementChanges, allFacts, type KnownAgreement } from "../../../../lib/rules/inbox/agreements.ts";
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
  agreementChanges(allFacts(facts, stored), stored).map(({ agreementId, fromMs, untilMs }) => {
    return [agreementId, fromMs, untilMs];
  });

/** A reading at 900 found "b" in the place of "a". An event told the start of "a", so one is to tell its end as well. */
const READ = [row("a", 100), row("b", 900)];

describe("an agreement that was learnt after another", () => {
  test("starts at the end that an event tells of the one before, however late it comes", () => {
    const told = [fact("agreement_created", "a", 100), fact("agreement_cancelled", "a", 400)];
    expect(changes(told, READ)).toEqual([
      ["a", 100, 400],
      ["b", 400, null],
    ]);
    // What was written is what the same facts come to.
    expect(changes(told, [row("a", 100, 400), row("b", 400)])).toEqual([]);
  });

  test("starts after the last of those that a reading ended at once", () => {
    const stored = [row("a", 100, 900), row("c", 100, 900), row("b", 900)];
    const ends = [fact("agreement_cancelled", "a", 400), fact("agreement_cancelled", "c", 500)];
    expect(changes(ends.slice(0, 1), stored)).toEqual([["a", 100, 400]]);
    expect(changes(ends, stored)).toEqual([
      ["a", 100, 400],
      ["c", 100, 500],
      ["b", 500, null],
    ]);
  });

  test("ends when an event says so, also where a list had it after that", () => {
    const told = [fact("agreement_cancelled", "a", 400), fact("agreement_cancelled", "b", 600)];
    expect(changes(told, READ)).toEqual([
      ["a", 100, 400],
      ["b", 400, 600],
    ]);
    expect(changes(told, [row("a", 100, 400), row("b", 400, 600)])).toEqual([]);
  });

  test("keeps the start before which a reading found none in force", () => {
    const stored = [row("a", 100), { ...row("b", 900), isStartRead: true as const }];
    expect(changes([fact("agreement_cancelled", "a", 400)], stored)).toEqual([["a", 100, 400]]);
  });

  test("keeps a start that an event told", () => {
    const told = [fact("agreement_created", "b", 900), fact("agreement_cancelled", "a", 400)];
    expect(changes(told, READ)).toEqual([["a", 100, 400]]);
  });
});

describe("an agreement of which only the end was told", () => {
  const A = [fact("agreement_created", "a", 100), fact("agreement_cancelled", "a", 400)];
  const endOfB = fact("agreement_cancelled", "b", 700);

  test("starts where the one before it ended", () => {
    expect(changes([...A, endOfB], [])).toEqual([
      ["a", 100, 400],
      ["b", 400, 700],
    ]);
  });

  test("has no start that is known while none ended before it, or another was in force all the time", () => {
    expect(changes([endOfB], [])).toEqual([]);
    expect(changes([...A, fact("agreement_created", "c", 300), endOfB], [])).toEqual([
      ["a", 100, 400],
      ["c", 300, null],
    ]);
  });
});

test("a cancellation that names no agreement ends none: it may be of the one that was replaced", () => {
  const change = [fact("agreement_created", "a", 100), fact("agreement_created", "b", 400)];
  const stored = [row("a", 100), row("b", 400)];
  expect(changes([...change, fact("agreement_cancelled", null, 405)], stored)).toEqual([]);
});
