/**
 * Test files that need the local engine. vitest.config.ts skips them on the official mock
 * (HOLDFAST_TEST_BACKEND=convex-test), which has these limits:
 * - A function scheduled for now does not run until the clock moves.
 * - Each transaction moves the clock by a millisecond.
 * - A write cannot be made to fail or conflict.
 * - Thousands of rows take minutes.
 *
 * All other files pass on both engines.
 */
export const ENGINE_ONLY_TEST_FILES = [
  "account-deletion",
  "alerts",
  "batch-conflicts",
  "clicks",
  "closing-first",
  "cycle-anchor",
  "data-export",
  "drift",
  "engine-room",
  "entries",
  "inbox-faults",
  "inbox",
  "kinde-plan-changes",
  "lab-purge",
  "long-runs",
  "conflict-retries",
  "many-rows",
  "overdue",
  "ownership",
  "payment-history",
  "provider-down",
  "reconciler",
  "reminders",
  "reporter-kinde",
  "reporter",
  "retention",
  "customer",
  "wake",
  "webhook-alarm",
].map((name) => `tests/{convex,features/*/model}/${name}.test.ts`);
