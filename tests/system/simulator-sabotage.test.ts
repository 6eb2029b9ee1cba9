import { afterEach, beforeAll, expect, test, vi } from "vitest";

import { Transaction } from "../../lib/local-convex/transaction.ts";
import { shrinkFailingList } from "../../scripts/dev/simulator/shrink.ts";
import { violatedRule, simulate } from "../../scripts/dev/simulator/run.ts";
import { makeSteps, type Step } from "../../scripts/dev/simulator/steps.ts";
import type { BuiltFunctions } from "../../scripts/dev/simulator/world.ts";
import { builtFunctions, firstViolation, run, withInjectedBug } from "../scripts/simulator/functions.ts";
import { IS_LONG_RUN, sizeForRun } from "../helpers/size.ts";

/*
 * Checks that the simulator detects bugs, by inserting each of these into the product. Bugs that show only at the end
 * of a run are tested in the long run.
 */

vi.setConfig({ testTimeout: 300_000 });

let functions: BuiltFunctions;
beforeAll(async () => {
  functions = await builtFunctions();
});
afterEach(() => void vi.restoreAllMocks());

const LIMIT = "used + held is within the limit it was checked against";

/** Inserts a bug that makes the gate ignore holds. Usage still counts against the limit. */
const ignoringHolds = () =>
  withInjectedBug(
    functions,
    "let budgetUnits = remainingUnits(limitUnits, budget);",
    "let budgetUnits = remainingUnits(limitUnits, { ...budget, heldUnits: 0 });",
  );

/** Every other step is a burst of jobs, so that some account reaches its limit. */
const busySteps = makeSteps(1, 120).map((step): Step =>
  step.number % 2 === 0 ? { ...step, what: "job_burst" } : step,
);

test("detects a gate that ignores holds", async () => {
  const { violation } = await simulate(1, busySteps, ignoringHolds());
  expect(violation).toMatchObject({ rule: LIMIT });
});

test("detects a ledger that does not recognize a duplicate key", async () => {
  const blind = withInjectedBug(functions, "await findEntryByKey(ctx, input.key) === null", "true");
  const { violation } = await run(1, 120, blind);
  expect(violation).toMatchObject({ rule: "rows of entries are unique" });
});

test("detects a repeated step that is charged twice", async () => {
  const blind = withInjectedBug(functions, "request.step === job.step", "false");
  const { violation } = await run(1, 200, blind);
  expect(violation).toMatchObject({ rule: "steps sent in order do not conflict" });
});

test.each([
  ["quota.limitUnits - quota.usedUnits + 1", "no click is billed beyond the click limit"],
  ["quota.limitUnits - quota.usedUnits - 1", "no click is refused below the click limit"],
])("detects a click limit whose room is %s", async (room, rule) => {
  const steps = makeSteps(1, 60).map((step): Step => ({
    ...step,
    what: step.number <= 6 ? "click_limit" : "clicks",
  }));
  const { violation } = await simulate(
    1,
    steps,
    withInjectedBug(functions, "quota.limitUnits - quota.usedUnits", room),
  );
  expect(violation).toMatchObject({ rule });
});

/** The bugs that only the long run simulates. */
const LATE_BUGS = {
  sweeper: () =>
    withInjectedBug(
      functions,
      'q.eq("status", "running").lte("leaseExpiresAtMs", nowMs)',
      'q.eq("status", "running").lte("leaseExpiresAtMs", 0)',
    ),
  reporter: () =>
    withInjectedBug(
      functions,
      'if (writeResult.kind !== "failed") return { kind: "confirmed" }',
      'if (writeResult.kind !== "failed" || writeResult.committed === "unknown") return { kind: "confirmed" }',
    ),
  ledger: () => {
    const isDecided = 'await newestReview(ctx, "late_usage", meter._id, "decided") !== null';
    const reporter = withInjectedBug(
      functions,
      "differences.length === 0 && maybeSentUnits === null",
      `differences.length === 0 && maybeSentUnits === null || ${isDecided}`,
    );
    return withInjectedBug(reporter, "if (isAsReported && ", `if (${isDecided} || isAsReported && `);
  },
  inbox: () =>
    withInjectedBug(functions, "const missing = units - sumOf(written);", "const missing = units;"),
};

test.each(Object.entries(LATE_BUGS))(
  "the long run's bug in the %s still fits the product's code",
  (_, inject) => {
    expect(inject).not.toThrow();
  },
);

test.runIf(IS_LONG_RUN)("detects a sweeper that finds no expired jobs", async () => {
  const blind = LATE_BUGS.sweeper();
  const { violation } = await run(1, 120, blind);
  expect(violation).toMatchObject({ rule: "all holds are eventually released" });
});

test.runIf(IS_LONG_RUN)(
  "detects a reporter that treats a lost response as a success",
  async () => {
    const blind = LATE_BUGS.reporter();
    const violation = await firstViolation([1, 2, 3, 4], 200, blind);
    expect(violation).toMatchObject({ rule: "a total marked as sent reached the meter" });
  },
  300_000,
);

test.runIf(IS_LONG_RUN)(
  "detects a ledger that opens no new review for a closed meter after a decision",
  async () => {
    const blind = LATE_BUGS.ledger();
    // Late usage has to arrive on both sides of a decision, which the usual mix of steps rarely produces.
    const kinds = [
      "clicks",
      "plan_change",
      "clicks",
      "usage_events",
      "clicks",
      "report",
      "decide",
      "decide",
    ] as const;
    const steps = Array.from({ length: 160 }, (_, index) => ({
      number: index + 1,
      atMs: index * 1_000,
      what: kinds[index % kinds.length]!,
    }));
    expect((await simulate(11, steps, functions)).violation).toBeNull();
    const { violation } = await simulate(11, steps, blind);
    expect(violation).toMatchObject({ rule: "final ledger, reported and meter totals match" });
  },
  300_000,
);

test.runIf(IS_LONG_RUN)("detects an inbox that grants a month's credits repeatedly", async () => {
  const blind = LATE_BUGS.inbox();
  const { violation } = await run(1, 120, blind);
  expect(violation).toMatchObject({ rule: "final credits match the month's highest plan" });
});

test("detects an engine that ignores conflicts", async () => {
  vi.spyOn(Transaction.prototype, "validate").mockReturnValue();
  const { violation } = await run(1, 120, functions);
  expect(violation).not.toBeNull();
});

test("a failure is shrunk to the steps that matter", async () => {
  const blind = ignoringHolds();
  const fails = async (tried: readonly Step[]) => {
    const { violation } = await simulate(1, tried, blind);
    return violation !== null && violatedRule(violation) === LIMIT;
  };
  const { begun } = await simulate(1, busySteps, blind);
  let triesLeft = sizeForRun(6, 12);
  const kept = await shrinkFailingList(busySteps.slice(0, begun), fails, () => triesLeft-- > 0);
  expect(kept.length).toBeLessThan(begun);
  expect(await fails(kept)).toBe(true);
});
