import { expect, test } from "vitest";
import { decideLateUsage, type LateUsageDecision } from "../../../../lib/rules/metering/late-usage.ts";
import { reportedUnitsByLine } from "../../../../lib/rules/ledger/unreported.ts";

const usd = (unitPrice: string | null) => (unitPrice === null ? null : { rule: unitPrice, currency: "USD" });

/**
 * Applies a decision to a meter that closed with 100 units reported. Each of `lines` is a number of unreported units
 * and their price.
 */
function decide(
  decision: LateUsageDecision,
  lines: [number, string | null][],
  changes: Record<string, object> = {},
) {
  const lateUnits = lines.reduce((sum, [units]) => sum + units, 0);
  const late = {
    ledgerUnits: 100 + lateUnits,
    sentUnits: 100,
    lateUnits,
    maybeSentUnits: null,
    ...changes["late"],
  };
  const outcome = decideLateUsage(
    { closedAtMs: 1, late, decision: null, ...changes["review"] },
    { decision, billedUnits: 100, ...changes["request"] },
    {
      nowMs: 2,
      ledgerUnits: late.ledgerUnits,
      unreported: lines.map(([units, price], line) => ({ line, units, price: usd(price) })),
      hasAgreement: true,
      current: { ledgerUnits: 20, price: usd("0.05") },
      ...changes["state"],
    },
  );
  if (outcome.kind !== "decided") return outcome.kind === "refused" ? outcome.code : outcome.kind;
  return Object.fromEntries(outcome.removed.map(({ line, units }) => [line, units]));
}

const current = (ledgerUnits: number, price: object | null) => ({
  state: { current: { ledgerUnits, price } },
});

// prettier-ignore
test.each<[string, Parameters<typeof decide>, unknown]>([
  ["accepting removes nothing", ["accept", [[5, "0.05"]]], {}],
  ["a write-off removes each line's units", ["write_off", [[5, "0.05"], [0, "0.02"], [7, "0.01"]]], { 0: 5, 2: 7 }],
  ["a refund offsets usage at the same price", ["write_off", [[-3, "0.05"], [5, "0.050"]]], { 1: 2 }],
  ["a write-off leaves a refund at another price", ["write_off", [[-3, "0.05"], [5, "0.01"]]], { 1: 5 }],
  ["overbilled units cannot be written off", ["write_off", [[-3, "0.05"]]], "too_much_back"],
  ["usage is carried over at the same price", ["carry_over", [[5, "0.050"]]], { 0: 5 }],
  ["a refund is carried over as a credit", ["carry_over", [[-3, "0.05"]]], { 0: -3 }],
  ["usage is carried over to a negative meter", ["carry_over", [[5, null]], current(-20, null)], { 0: 5 }],
  ["a credit cannot exceed the current meter", ["carry_over", [[-21, "0.05"]]], "too_much_back"],
  ["one line at another price prevents carrying over", ["carry_over", [[5, "0.05"], [1, "0.01"]]], "price_differs"],
  ["so does another currency", ["carry_over", [[5, "0.05"]], current(0, { rule: "0.05", currency: "EUR" })], "price_differs"],
  ["so does a price that only one side has", ["carry_over", [[5, null]]], "price_differs"],
  ["usage under no agreement takes the current price", ["carry_over", [[5, null]], { state: { hasAgreement: false } }], { 0: 5 }],
  ["carrying over needs an agreement", ["carry_over", [[5, "0.05"]], { state: { current: null } }], "no_agreement"],
  ["a repeated decision changes nothing", ["write_off", [[5, null]], { review: { decision: "write_off" } }], "already_decided"],
  ["a different decision is refused", ["write_off", [[5, null]], { review: { decision: "accept" } }], "decided_otherwise"],
  ["a reopened meter cannot be decided", ["write_off", [[5, null]], { review: { closedAtMs: 3 } }], "reopened"],
  ["the ledger must be as the operator saw it", ["write_off", [[5, null]], { state: { ledgerUnits: 106 } }], "numbers_changed"],
  ["the billed total must be one that was sent", ["write_off", [[5, null]], { request: { billedUnits: 99 } }], "billed_unknown"],
  ["an unconfirmed total can be the billed one", ["write_off", [[2, null]], { late: { ledgerUnits: 105, maybeSentUnits: 103 }, request: { billedUnits: 103 } }], { 0: 2 }],
  ["without a difference there is nothing to remove", ["write_off", [[0, null]]], "not_late"],
])("%s", (_title, args, expected) => {
  expect(decide(...args)).toEqual(expected);
});

test.each([
  [[10, 20], 3, 30, [10, 20, 0]],
  [[10, 20], 2, 4, [4, 0]],
  [[10, 20], 2, 35, [10, 25]],
  [[10, -5], 2, 2, [7, -5]],
  // Nothing was reported, so a carried credit has not offset usage at another price.
  [[691, 37, -361], 3, 0, [0, 0, 0]],
])(
  "lines that had %j and now number %i divide a reported total of %i as %j",
  (then, count, total, expected) => {
    expect(reportedUnitsByLine(then, count, total)).toEqual(expected);
  },
);
