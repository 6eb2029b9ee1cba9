import { beforeAll, expect, test } from "vitest";

import { simulate } from "../../scripts/dev/simulator/run.ts";
import type { Step, StepKind } from "../../scripts/dev/simulator/steps.ts";
import type { BuiltFunctions } from "../../scripts/dev/simulator/world.ts";
import { builtFunctions, withInjectedBug } from "../scripts/simulator/functions.ts";
import { everyNth } from "../helpers/size.ts";

/* Each row puts one bug into the gate and names the invariant that finds it. */

type Bug = [name: string, text: string, replacement: string];

let functions: BuiltFunctions;
beforeAll(async () => {
  functions = await builtFunctions();
});

const KINDS: readonly StepKind[] = [
  "job_burst",
  "usage_events",
  "grant",
  "dated_events",
  "refund",
  "grant_revocation",
];
const steps: Step[] = Array.from({ length: 180 }, (_, index) => ({
  number: index + 1,
  atMs: index * 300,
  what: KINDS[index % KINDS.length]!,
}));

const GATE_BUGS: readonly Bug[] = [
  [
    "used + held is within the grant",
    "grant.isOpen ? remainingUnits(grant.units, grant) : 0",
    "grant.isOpen ? grant.units : 0",
  ],
  ["used + held is within the cap", "else wantedUnits = Math.min(wantedUnits, freeUnits);", ""],
  ["only open grants pay", "return revokedAtMs === null ? expiresAtMs ?? NEVER_MS : 0;", "return NEVER_MS;"],
  [
    "usage counts against the open window of every cap",
    'counts !== "plan" || grantId === void 0',
    "grantId === void 0",
  ],
  [
    "held is the sum of the running jobs",
    "row.heldUnits += heldUnits;",
    "row.heldUnits += Math.max(0, heldUnits);",
  ],
  ["meter + included + prepaid = usage", "makeParts(budgetUnits - givenUnits,", "makeParts(budgetUnits,"],
  [
    "units are included up to the included amount, and billed only beyond it",
    "(includedUnits ?? 0) - (budget.includedUnits ?? 0))",
    "includedUnits ?? 0)",
  ],
  [
    "a refund returns units to the rows that paid",
    "const returned = draws.map(",
    'const returned = draws.filter((draw) => ctx.db.normalizeId("grants", draw.balanceId)).map(',
  ],
];

test.each(everyNth(8, GATE_BUGS))(
  "finds a violation of: %s",
  async (rule, text, replacement) => {
    const { violation } = await simulate(1, steps, withInjectedBug(functions, text, replacement));
    expect(violation).toMatchObject({ rule });
  },
  300_000,
);

/*
 * Each of these bugs leaves all rows consistent with each other. It shows only in a comparison with the bill that the
 * simulator's reference model (the judge) computes.
 */

const BILLING_KINDS: readonly StepKind[] = [
  "dated_events",
  "job_across_change",
  "plan_edit",
  "dated_events",
  "report",
  "decide",
  "decide",
  "refund",
];
const billingSteps: Step[] = Array.from({ length: 160 }, (_, index) => ({
  number: index + 1,
  atMs: index * 3_000,
  what: BILLING_KINDS[index % BILLING_KINDS.length]!,
}));

test("the judge agrees with the unchanged product, also after a refused carry-over", async () => {
  const { violation, trace } = await simulate(2, billingSteps, functions);
  expect(violation).toBeNull();
  expect(trace.filter((line) => line.includes("price_differs"))).not.toEqual([]);
}, 300_000);

const BILLING_BUGS: readonly Bug[] = [
  [
    "a backdated event under today's plan",
    "termsTimeline(reader, budgetCycle), Math.max(atMs, account.createdAtMs)",
    "termsTimeline(reader, budgetCycle), reader.nowMs",
  ],
  ["an edit that reprices a customer who left", " || !reached.has(revision)", ""],
  ["a refund that credits written-off usage", "if (removal === null) return;", "return;"],
];

test.each(everyNth(4, BILLING_BUGS))(
  "the judge finds %s",
  async (_, text, replacement) => {
    const { violation } = await simulate(2, billingSteps, withInjectedBug(functions, text, replacement));
    expect(violation?.message).toMatch(
      /^a statement's |^Stripe is sent|^a review corrects|^usage is carried/,
    );
  },
  300_000,
);

test.each([...GATE_BUGS, ...BILLING_BUGS])(
  "the long run can still insert its bug: %s",
  (_, text, replacement) => {
    expect(() => withInjectedBug(functions, text, replacement)).not.toThrow();
  },
);
