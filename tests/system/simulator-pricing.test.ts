import { beforeAll, expect, test } from "vitest";

import { simulate } from "../../lib/simulator/run.ts";
import type { Step, StepKind } from "../../lib/simulator/steps.ts";
import type { Functions } from "../../lib/simulator/world.ts";
import { builtFunctions, sabotaged } from "../simulator/functions.ts";

/* Each row puts one bug into the gate and names the invariant that finds it. */

let functions: Functions;
beforeAll(async () => {
  functions = await builtFunctions();
});

const KINDS: readonly StepKind[] = [
  "job_burst",
  "usage_events",
  "grant",
  "usage_events",
  "refund",
  "grant_revocation",
];
const steps: Step[] = Array.from({ length: 180 }, (_, index) => ({
  number: index + 1,
  atMs: index * 300,
  what: KINDS[index % KINDS.length]!,
}));

test.each([
  [
    "used + held is within the grant",
    "...quota.grants.map(",
    "...quota.grants.map((each) => ({ ...each, usedUnits: 0, heldUnits: 0 })).map(",
  ],
  ["used + held is within the cap", "else wantedUnits = Math.min(wantedUnits, freeUnits);", ""],
  [
    "only open grants pay",
    '.eq("isUsedUp", isUsedUp).gt("endsAtMs", this.nowMs)',
    '.eq("isUsedUp", isUsedUp)',
  ],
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
  ["meter + included + prepaid = usage", "makeParts(budgetUnits - includedUnits,", "makeParts(budgetUnits,"],
  [
    "units are included up to the included amount, and billed only beyond it",
    "includedLimitUnits - (budget.includedUnits ?? 0)",
    "includedLimitUnits",
  ],
  [
    "a refund returns units to the rows that paid",
    "const returned = draws.map(",
    'const returned = draws.filter((draw) => ctx.db.normalizeId("grants", draw.balanceId)).map(',
  ],
])(
  "finds a violation of: %s",
  async (rule, text, replacement) => {
    const { violation } = await simulate(1, steps, sabotaged(functions, text, replacement));
    expect(violation).toMatchObject({ rule });
  },
  90_000,
);
