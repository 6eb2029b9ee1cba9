import { describe, expect, test } from "vitest";

import { decideAdmission, type HoldState } from "../../../../lib/rules/gate/admit.ts";
import { findKeyConflict } from "../../../../lib/rules/gate/attempts.ts";
import { evaluateLimit } from "../../../../lib/rules/gate/limit-cache.ts";
import { parseRequest, type AdmissionRequest } from "../../../../lib/rules/gate/request.ts";
import type { RequestInput } from "../../../../lib/rules/gate/types.ts";
import { UNITS_MAX } from "../../../../lib/shared/units.ts";
import { makeJob, makeLimitRow, makeQuotaSources, NOW_MS } from "./fixtures.ts";

const cycle = { name: "2026-10", startMs: NOW_MS - 1, endMs: NOW_MS + 1_000_000 };

function request(input: Partial<RequestInput>): AdmissionRequest {
  const parsed = parseRequest({ key: "k", units: 10, ...input });
  if ("code" in parsed) throw new Error(parsed.message);
  return parsed;
}

function state(limitUnits: number | null, usedUnits: number, heldUnits: number): HoldState {
  const limit = evaluateLimit(makeLimitRow({ limitUnits }), NOW_MS);
  return { nowMs: NOW_MS, cycle, limit, sources: makeQuotaSources(usedUnits, heldUnits) };
}

describe("quota", () => {
  test.each([
    // Columns: limit, used, held, requested, smallest accepted -> the granted units or the refusal code
    ["the whole limit", 100, 0, 0, 100, undefined, 100],
    ["the last unit", 100, 60, 39, 1, undefined, 1],
    ["running jobs hold the rest", 100, 20, 80, 10, undefined, "held_by_running_jobs"],
    ["used up", 100, 100, 0, 1, undefined, "limit_reached"],
    ["too large even if the running jobs end", 100, 0, 50, 101, undefined, "limit_reached"],
    ["3 left, and no partial hold is accepted", 100, 97, 0, 50, undefined, "limit_reached"],
    ["3 left, and 3 is accepted", 100, 97, 0, 50, 3, 3],
    ["3 left, and at least 4 are needed", 100, 97, 0, 50, 4, "limit_reached"],
    ["3 free, at least 4 are needed, and jobs hold more", 100, 47, 50, 50, 4, "held_by_running_jobs"],
    ["a partial hold takes all free units", 100, 40, 0, 90, 1, 60],
    ["the limit fell below the used and held units", 10, 20, 60, 1, undefined, "limit_reached"],
    ["a limit of 0", 0, 0, 0, 1, undefined, "limit_reached"],
    ["unlimited", null, 5, 5, 1_000_000, undefined, 1_000_000],
    ["the largest amount, under a limit that allows it", UNITS_MAX, 0, 0, UNITS_MAX, undefined, UNITS_MAX],
    ["unlimited, up to the end of the number range", null, UNITS_MAX - 10, 4, 6, undefined, 6],
    [
      "unlimited, past the number range because of holds",
      null,
      UNITS_MAX - 10,
      4,
      7,
      undefined,
      "held_by_running_jobs",
    ],
    [
      "unlimited, past the number range even without holds",
      null,
      UNITS_MAX - 10,
      4,
      11,
      undefined,
      "limit_reached",
    ],
    ["unlimited, with the whole number range held", null, 0, UNITS_MAX, 1, undefined, "held_by_running_jobs"],
    ["unlimited, past the number range, with a partial hold accepted", null, UNITS_MAX - 10, 4, 7, 2, 6],
  ] as const)("%s", (_name, limitUnits, used, held, units, acceptUnits, expected) => {
    const decision = decideAdmission(request({ units, acceptUnits }), state(limitUnits, used, held), null);
    expect(decision).toMatchObject(
      typeof expected === "string"
        ? { kind: "refused", refusal: { code: expected } }
        : {
            kind: "hold",
            job: { heldUnits: expected, requestedUnits: units },
            portions: [{ units: expected }],
          },
    );
  });

  test("a refusal includes every number behind the decision", () => {
    const decision = decideAdmission(request({ units: 10 }), state(100, 20, 80), null);
    expect(decision).toEqual({
      kind: "refused",
      refusal: {
        code: "held_by_running_jobs",
        requestedUnits: 10,
        usedUnits: 20,
        heldUnits: 80,
        limitUnits: 100,
        freeUnits: 0,
        nextCycleStartMs: cycle.endMs,
      },
    });
  });
});

describe("order of checks", () => {
  const full = { limitPerMinute: 1, windowStartMs: NOW_MS, count: 1 };
  const unread = { ...state(0, 0, 0), limit: evaluateLimit(null, NOW_MS) };

  test("the rate is checked before the limit and the free units", () => {
    const decision = decideAdmission(request({}), unread, full);
    expect(decision).toMatchObject({ kind: "refused", refusal: { code: "rate_limited" } });
  });

  test("a limit that needs a refresh is read before the free units are checked", () => {
    const decision = decideAdmission(request({}), unread, null);
    expect(decision).toMatchObject({ kind: "refresh" });
  });

  test("for an existing job key, the decision depends only on whether the request matches", () => {
    const first = decideAdmission(request({ units: 10 }), state(100, 0, 0), null);
    if (first.kind !== "hold") throw new Error("not admitted");
    expect(findKeyConflict(first.job, request({ units: 10 }))).toBeNull();
    const runner = { steps: 3, stepUnits: 1, stepMs: 100, endAs: "completed" as const };
    for (const [other, differences] of [
      [{ units: 11 }, "units was 10 and is 11"],
      [{ units: 10, acceptUnits: 5 }, "acceptUnits was null and is 5"],
      [{ units: 10, kind: "x" }, 'kind was "default" and is "x"'],
      [{ units: 10, leaseMs: 10_000 }, "leaseMs was 120000 and is 10000"],
      [{ units: 10, runner }, 'runner was null and is [3,1,100,"completed"]'],
      [{ units: 12, leaseMs: 10_000 }, "units was 10 and is 12, leaseMs was 120000 and is 10000"],
    ] as const) {
      const message = `The key "k" was already used for a job with different parameters: ${differences}.`;
      expect(findKeyConflict(first.job, request(other))).toEqual({ code: "key_conflict", message });
    }
  });
});

describe("parseRequest", () => {
  test.each([
    ["units", { units: 0 }],
    ["units", { units: 1.5 }],
    ["units", { units: 9_007_199_254_740_992 }],
    ["acceptUnits", { acceptUnits: 0 }],
    ["acceptUnits", { acceptUnits: 11 }],
    ["leaseMs", { leaseMs: 9_999 }],
    ["leaseMs", { leaseMs: 120_001 }],
    ["key", { key: "" }],
    ["key", { key: "x".repeat(201) }],
    ["kind", { kind: "" }],
    ["runner.steps", { runner: { steps: 0, stepUnits: 1, stepMs: 20 } }],
    ["runner.stepUnits", { runner: { steps: 1, stepUnits: 0, stepMs: 20 } }],
    ["runner.stepMs", { runner: { steps: 1, stepUnits: 1, stepMs: 19 } }],
    ["runner.stepMs", { leaseMs: 10_000, runner: { steps: 1, stepUnits: 1, stepMs: 5_001 } }],
  ])("an out-of-range %s is named in the error: %o", (field, input) => {
    expect(parseRequest({ key: "k", units: 10, ...input })).toMatchObject({ code: "out_of_range", field });
  });

  test("fills in the defaults", () => {
    expect(parseRequest({ key: "k", units: 10 })).toEqual({
      key: "k",
      feature: "tokens",
      units: 10,
      acceptUnits: null,
      kind: "default",
      leaseMs: 120_000,
      runner: null,
    });
  });

  test("a replay does not depend on the job's current status", () => {
    const job = makeJob({ status: "completed", fingerprint: '[10,null,"default",120000,null]' });
    expect(findKeyConflict(job, request({ units: 10 }))).toBeNull();
  });
});
