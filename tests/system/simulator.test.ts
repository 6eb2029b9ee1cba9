import { beforeAll, expect, test } from "vitest";

import type { BuiltFunctions } from "../../scripts/dev/simulator/world.ts";
import { builtFunctions, run } from "../scripts/simulator/functions.ts";
import { sizeForRun } from "../helpers/size.ts";

const STEPS = 300;
const SEEDS = sizeForRun([1], [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 13, 903_350, 96_270_174]);

/**
 * Failures that the simulated runs must contain. Without this check, the test would pass even if no fault was ever
 * injected.
 */
const COMMON_FAILURES = {
  "a call was retried": /unanswered|again with/,
  "the engine died and came back": /engine restarted/,
  "a job was refused": /job-\d+ refused/,
  "a scheduled function timed out": /timeout (?!wake:)/,
} as const;
/** Only the long run has enough seeds to exercise all of these failures. */
const FAILURES = {
  ...COMMON_FAILURES,
  "a write's response was lost": /wire lost_reply POST .*meter_usage/,
  "a write landed late": /wire (hang_and_)?late POST .*meter_usage/,
  "the provider throttled a request": /wire rate_limited/,
  "a webhook was delivered again": /event customer.* again/,
  "a webhook was never delivered": /event customer.* never/,
  "an agreement had ended": /meter_usage .*-> 400/,
  "a second writer changed a meter": /second writer .*: done/,
  "a repair was needed": /"repaired":[1-9]/,
  "a review of late usage was decided": /review late_usage .*"kind":"decided"/,
  "drift was seen": /"sighted":[1-9]/,
  "a job lost its lease": /lease_lost/,
  "a key conflict": /again with \d+: refused/,
  "a reminder was cancelled": /reminder of .* cancelled: cancelled/,
  "a grant was revoked": /revoke: .*"status":"revoked"/,
  "prepaid units were refunded": /refund of .*"prepaidUnits":[1-9]/,
  "included units were refunded": /refund of .*"includedUnits":[1-9]/,
  "a moved entry was refunded": /refund of moved .*"replayed":false/,
  "usage was written off": /review late_usage write_off .*"kind":"decided"/,
  "usage was carried over": /review late_usage carry_over .*"kind":"decided"/,
  "reviewed usage was refunded": /refund of reviewed .*"replayed":false/,
  "the clock went back": /clock steps -/,
} as const;

let functions: BuiltFunctions;
const happened = new Set<string>();
beforeAll(async () => {
  functions = await builtFunctions();
});

test.each(SEEDS)(
  "seed %i is clean",
  async (seed) => {
    const { violation, trace, begun } = await run(seed, STEPS, functions);
    // `npm run simulate -- --seed N` shrinks a failing seed to the steps that matter.
    expect(violation === null ? [] : [violation, ...trace.slice(-40)]).toEqual([]);
    expect(begun).toBe(STEPS);
    for (const [name, pattern] of Object.entries(FAILURES)) {
      if (trace.some((line) => pattern.test(line))) happened.add(name);
    }
  },
  300_000,
);

test("the seeds exercised every kind of failure", () => {
  expect(
    Object.keys(sizeForRun<object>(COMMON_FAILURES, FAILURES)).filter((name) => !happened.has(name)),
  ).toEqual([]);
});

test("the same seed produces a byte-identical trace", async () => {
  const [one, other] = [await run(7, 120, functions), await run(7, 120, functions)];
  expect(one.trace).toEqual(other.trace);
  expect(one.digest).toBe(other.digest);
  expect(one).toMatchObject({ violation: null });
  expect(one.crashes).toBeGreaterThan(0);
  expect(one.conflicts).toBeGreaterThan(0);
}, 300_000);
