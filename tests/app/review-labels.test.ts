import { expect, test } from "vitest";
import { describeLateUsageDecision, alreadyResolvedText } from "../../app/ops/reviews/labels.ts";
import { decideLateUsage, type LateUsageDecision } from "../../lib/rules/metering/late-usage.ts";

test.each(
  (["carry_over", "write_off", "accept"] as const).flatMap((decision) =>
    [5, 10, 25].flatMap((ledgerUnits) =>
      [true, false].map((isAgreementInForce) => [decision, ledgerUnits, 10, isAgreementInForce] as const),
    ),
  ),
)(
  "%s of %i units with %i billed (agreement in force: %s) is shown as unavailable exactly when it would be refused",
  (...asked) => {
    const [decision, ledgerUnits, billedUnits, isAgreementInForce]: readonly [
      LateUsageDecision,
      number,
      number,
      boolean,
    ] = asked;
    const late = {
      ledgerUnits,
      sentUnits: billedUnits,
      maybeSentUnits: null,
      lateUnits: ledgerUnits - billedUnits,
    };
    const outcome = decideLateUsage(
      { closedAtMs: 1_000, late, decision: null },
      { decision, billedUnits },
      {
        nowMs: 2_000,
        ledgerUnits,
        unreported: [{ line: 0, units: late.lateUnits, price: null }],
        hasAgreement: true,
        current: isAgreementInForce ? { ledgerUnits: 100, price: null } : null,
      },
    );
    const text = describeLateUsageDecision(
      decision,
      ledgerUnits,
      billedUnits,
      isAgreementInForce ? undefined : "No agreement",
      "tokens",
    );
    expect(text.startsWith("Unavailable")).toBe(outcome.kind === "refused");
  },
);

test.each([
  ["an operator's own decision succeeds, also when retried after a lost response", "ada", "credited", null],
  [
    "repeating a decision with another note keeps the first note",
    "ada",
    "called them",
    expect.stringContaining("already"),
  ],
  [
    "another operator's decision is reported as theirs",
    "ben",
    "credited",
    expect.stringContaining("Another operator"),
  ],
])("%s", (_name, decidedBy, note, said) => {
  expect(alreadyResolvedText({ decidedBy, note }, "ada", "credited")).toEqual(said);
});
