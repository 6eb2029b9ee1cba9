import { describe, expect, test } from "vitest";

import {
  limitWarning,
  newLimitText,
  trackPlanLimit,
  spentSoFarText,
} from "../../app/components/billing/limit-warning.ts";
import { viewJob } from "../../lib/rules/gate/job-view.ts";
import { makeJob } from "../features/gate/rules/fixtures.ts";

const CYCLE = { name: "2026-10", startMs: 0, endMs: 1 };

interface Case {
  readonly used: number;
  readonly held: number;
  readonly limit?: number | null;
  readonly spent?: number;
  readonly jobs?: number;
  readonly cycle?: string;
}

function noticeFor(
  { used, held, spent = 0, limit = 100_000, jobs = held > 0 ? 1 : 0, cycle = CYCLE.name }: Case,
  hasLarger = true,
) {
  const usage = {
    cycle: CYCLE,
    usedUnits: used,
    heldUnits: held,
    limit: { limitUnits: limit, provider: "kinde" as const, readAtMs: 0, stale: false },
    running: Array.from({ length: jobs }, (_none, index) =>
      viewJob(String(index), makeJob({ cycle, usedUnits: spent })),
    ),
  };
  return limitWarning(usage, () => "RESET", hasLarger);
}

const NEARLY_FULL = /^90%.*held.*100%/;
const FULL_OF_HOLDS = /used or held.*100%/;
const USED_UP = /reached.*100%/;

describe("the limit notice", () => {
  test.each<[string, Case, RegExp | null, boolean]>([
    ["is hidden below 80%", { used: 79_999, held: 0 }, null, false],
    ["is hidden below 80% while holds leave some quota", { used: 10_000, held: 89_999 }, null, false],
    ["at 80%", { used: 80_000, held: 0 }, /^80%/, true],
    ["rounds down just below the limit", { used: 99_999, held: 0 }, /^99%/, true],
    ["at 80% with a hold and quota left", { used: 80_000, held: 19_999 }, /^80%/, true],
    ["when holds alone fill the limit", { used: 0, held: 100_000 }, FULL_OF_HOLDS, false],
    ["mostly holds", { used: 79_999, held: 20_001 }, FULL_OF_HOLDS, false],
    ["nearly used up, the rest in small holds", { used: 90_000, held: 10_000 }, NEARLY_FULL, true],
    ["used up", { used: 100_000, held: 0 }, USED_UP, true],
    ["used up and still held, after a smaller plan", { used: 100_000, held: 500 }, USED_UP, true],
    ["over a limit that was lowered", { used: 450_000, held: 0 }, /reached.*450%/, true],
    ["holds over a limit that was lowered", { used: 10_000, held: 150_000 }, FULL_OF_HOLDS, false],
    ["a plan with a limit of zero", { used: 0, held: 0, limit: 0 }, /not include/, true],
    ["is hidden without a limit", { used: 1_000_000, held: 5, limit: null }, null, false],
  ])("%s", (_name, given, title, offersPlans) => {
    const said = noticeFor(given);
    expect(said?.title ?? "").toMatch(title ?? /^$/);
    expect(said?.offersPlans ?? false).toBe(offersPlans);
  });

  test("offers no upgrade to a customer on the largest plan", () => {
    for (const used of [80_000, 90_000, 100_000]) {
      const said = noticeFor({ used, held: used === 90_000 ? 10_000 : 0 }, false);
      expect(said).toMatchObject({ offersPlans: false });
      expect(JSON.stringify(said)).not.toMatch(/upgrade your plan/i);
    }
  });

  test("gives the maximum that running jobs can release", () => {
    expect(noticeFor({ used: 90_000, held: 10_000 })?.next).toContain("up to 10,000");
    expect(noticeFor({ used: 10_000, held: 150_000 })?.next).toContain("Up to 90,000");
    expect(noticeFor({ used: 71_100, held: 28_900, spent: 14_000 })?.next).toContain("Up to 14,900");
  });

  test.each([90_000, 95_000])(
    "does not advise waiting for a job that has spent %i of the last 90,000",
    (spent) => {
      expect(noticeFor({ used: 10_000, held: 150_000, spent })).toMatchObject({
        next: expect.stringContaining("RESET"),
        offersPlans: true,
      });
    },
  );

  test('counts the jobs with a hold in this cycle, and shows "100 or more" for a full list', () => {
    const full = { used: 0, held: 100_000 };
    expect(noticeFor({ ...full, jobs: 1 })?.detail).toContain("1 running job holds the rest.");
    expect(noticeFor({ ...full, jobs: 99 })?.detail).toContain("99 running jobs hold");
    expect(noticeFor({ ...full, jobs: 100 })?.detail).toContain("100 or more running jobs hold");
    expect(noticeFor({ ...full, jobs: 3, cycle: "2026-09" })?.detail).toContain(" Your running jobs hold");
  });
});

describe("the spent part of the running jobs' holds", () => {
  const jobOf = (usedUnits: number, cycle = CYCLE.name) => viewJob("j", makeJob({ usedUnits, cycle }));

  test("is the sum over the jobs of this cycle", () => {
    const running = [jobOf(300), jobOf(1_200), jobOf(50, "2026-09")];
    expect(spentSoFarText({ running, cycle: CYCLE }, undefined)).toContain("which 1,500");
    expect(spentSoFarText({ running: [], cycle: CYCLE }, undefined)).toContain("which 0");
  });

  test("follows the feature's display, as the warning beside it does", () => {
    const display = { decimals: 6, currency: "USD" };
    const limit = { limitUnits: 10e6, provider: "kinde" as const, readAtMs: 0, stale: false };
    const usage = {
      running: [jobOf(300_000)],
      cycle: CYCLE,
      usedUnits: 8.5e6,
      heldUnits: 1e6,
      limit,
      display,
    };
    expect(spentSoFarText(usage, display)).toContain("$0.30");
    expect(limitWarning(usage, String, true)?.detail).toMatch(/\$8\.50.*\$1\.00.*\$10\.00/);
  });

  test("is shown as a lower bound when the list of jobs may be incomplete", () => {
    const running = Array.from({ length: 100 }, () => jobOf(10));
    expect(spentSoFarText({ running, cycle: CYCLE }, undefined)).toContain("at least 1,000");
  });
});

test.each([
  ["a number", 100_000, "100,000 tokens"],
  ["none", null, "unlimited"],
])("the notice of a new plan gives its limit: %s", (_name, limitUnits, noticeFor) => {
  const limit = { limitUnits, provider: "kinde", readAtMs: 0, stale: false } as const;
  expect(newLimitText(limit, true, "tokens")).toContain(noticeFor);
  expect(newLimitText({ ...limit, stale: true }, true, "tokens")).toContain(noticeFor);
  expect(newLimitText({ ...limit, provider: "fixed" }, true, "tokens")).toContain("has not changed");
  expect(newLimitText(null, true, "tokens")).toContain("loading");
});

test("the notice of a new plan shows no number until the plan's limit is read", () => {
  const limit = { limitUnits: 10_000, readAtMs: 0, stale: true } as const;
  expect(newLimitText({ ...limit, provider: "kinde" }, false, "tokens")).toMatch(/^\D*loading\D*$/);
  expect(newLimitText({ ...limit, provider: "fixed" }, false, "tokens")).toContain("has not changed");
});

test("a limit read after a plan change belongs to the new plan, even if it is stale again", () => {
  const limit = { limitUnits: 10_000, readAtMs: 5, stale: false, provider: "kinde" } as const;
  const free = trackPlanLimit(null, "free", limit);
  expect(free.hasLimit).toBe(true);
  const pro = trackPlanLimit(free, "pro", { ...limit, stale: true });
  expect(pro.hasLimit).toBe(false);
  expect(trackPlanLimit(pro, "pro", { ...limit, stale: true })).toBe(pro);
  const read = trackPlanLimit(pro, "pro", { ...limit, readAtMs: 9, stale: true });
  expect(read.hasLimit).toBe(true);
  // A minute later the limit is stale, but it still belongs to this plan.
  expect(trackPlanLimit(read, "pro", { ...limit, readAtMs: 9, stale: true })).toBe(read);
  expect(trackPlanLimit(pro, "pro", limit).hasLimit).toBe(true);
  expect(trackPlanLimit(null, "pro", null)).toEqual({ planKey: "pro", oldReadAtMs: 0, hasLimit: false });
});
