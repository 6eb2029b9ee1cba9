import { describe, expect, test } from "vitest";

import { limitWords, newLimitWords, seePlan, spentWords } from "../../app/app/limit-words.ts";
import { viewJob } from "../../lib/rules/gate/job-view.ts";
import { makeJob } from "../features/gate/rules/fixtures.ts";

const CYCLE = { name: "2026-10", startMs: 0, endMs: 1 };

interface Case {
  readonly used: number;
  readonly held: number;
  readonly limit?: number | null;
  readonly jobs?: number;
  readonly cycle?: string;
}

function words(
  { used, held, limit = 100_000, jobs = held > 0 ? 1 : 0, cycle = CYCLE.name }: Case,
  hasLarger = true,
) {
  const usage = {
    cycle: CYCLE,
    usedUnits: used,
    heldUnits: held,
    limit: { limitUnits: limit, provider: "kinde" as const, readAtMs: 0, stale: false },
    running: Array.from({ length: jobs }, (_none, index) => viewJob(String(index), makeJob({ cycle }))),
  };
  return limitWords(usage, () => "RESET", hasLarger);
}

const NEARLY_FULL = /^90%.*held.*100%/;
const FULL_OF_HOLDS = /used or held.*100%/;
const USED_UP = /reached.*100%/;

describe("the words at the limit", () => {
  test.each<[string, Case, RegExp | null, boolean]>([
    ["below 80% say nothing", { used: 79_999, held: 0 }, null, false],
    ["with holds and room left, too", { used: 10_000, held: 89_999 }, null, false],
    ["at 80%", { used: 80_000, held: 0 }, /^80%/, true],
    ["just below the end round down", { used: 99_999, held: 0 }, /^99%/, true],
    ["at 80% with a hold and room left", { used: 80_000, held: 19_999 }, /^80%/, true],
    ["full of holds alone", { used: 0, held: 100_000 }, FULL_OF_HOLDS, false],
    ["mostly holds", { used: 79_999, held: 20_001 }, FULL_OF_HOLDS, false],
    ["nearly used up, the rest in small holds", { used: 90_000, held: 10_000 }, NEARLY_FULL, true],
    ["used up", { used: 100_000, held: 0 }, USED_UP, true],
    ["used up and still held, after a smaller plan", { used: 100_000, held: 500 }, USED_UP, true],
    ["over a limit that was lowered", { used: 450_000, held: 0 }, /reached.*450%/, true],
    ["holds over a limit that was lowered", { used: 10_000, held: 150_000 }, FULL_OF_HOLDS, false],
    ["a plan without any", { used: 0, held: 0, limit: 0 }, /not include/, true],
    ["without a limit say nothing", { used: 1_000_000, held: 5, limit: null }, null, false],
  ])("%s", (_name, given, title, offersPlans) => {
    const said = words(given);
    expect(said?.title ?? "").toMatch(title ?? /^$/);
    expect(said?.offersPlans ?? false).toBe(offersPlans);
  });

  test("offer no larger plan to whoever has the largest", () => {
    for (const used of [80_000, 90_000, 100_000]) {
      const said = words({ used, held: used === 90_000 ? 10_000 : 0 }, false);
      expect(said).toMatchObject({ offersPlans: false });
      expect(JSON.stringify(said)).not.toMatch(/upgrade your plan/i);
    }
  });

  test("tell how much can come back at most", () => {
    expect(words({ used: 90_000, held: 10_000 })?.next).toContain("up to 10,000");
    expect(words({ used: 10_000, held: 150_000 })?.next).toContain("Up to 90,000");
  });

  test("count the jobs that hold in this cycle, and no more than were counted", () => {
    const full = { used: 0, held: 100_000 };
    expect(words({ ...full, jobs: 1 })?.detail).toContain("1 running job holds the rest.");
    expect(words({ ...full, jobs: 99 })?.detail).toContain("99 running jobs hold");
    expect(words({ ...full, jobs: 100 })?.detail).toContain("100 or more running jobs hold");
    expect(words({ ...full, jobs: 3, cycle: "2026-09" })?.detail).toContain(" Your running jobs hold");
  });
});

describe("what running jobs have spent of what they hold", () => {
  const jobOf = (usedUnits: number, cycle = CYCLE.name) => viewJob("j", makeJob({ usedUnits, cycle }));

  test("is the sum over the jobs of this cycle", () => {
    const running = [jobOf(300), jobOf(1_200), jobOf(50, "2026-09")];
    expect(spentWords({ running, cycle: CYCLE })).toContain("which 1,500");
    expect(spentWords({ running: [], cycle: CYCLE })).toContain("which 0");
  });

  test("is at least so much where not every job is named", () => {
    const running = Array.from({ length: 100 }, () => jobOf(10));
    expect(spentWords({ running, cycle: CYCLE })).toContain("at least 1,000");
  });
});

test.each([
  ["a number", 100_000, "100,000 tokens"],
  ["none", null, "unlimited"],
])("a new plan says its limit: %s", (_name, limitUnits, words) => {
  const limit = { limitUnits, provider: "kinde", readAtMs: 0, stale: false } as const;
  expect(newLimitWords(limit, true)).toContain(words);
  expect(newLimitWords({ ...limit, stale: true }, true)).toContain(words);
  expect(newLimitWords({ ...limit, provider: "fixed" }, true)).toContain("has not changed");
  expect(newLimitWords(null, true)).toContain("loading");
});

test("a new plan names no number before its own limit is read", () => {
  const limit = { limitUnits: 10_000, readAtMs: 0, stale: true } as const;
  expect(newLimitWords({ ...limit, provider: "kinde" }, false)).toMatch(/^\D*loading\D*$/);
  expect(newLimitWords({ ...limit, provider: "fixed" }, false)).toContain("has not changed");
});

test("a limit is that of the new plan once it was read since, also when another event has outdated it again", () => {
  const limit = { limitUnits: 10_000, readAtMs: 5, stale: false, provider: "kinde" } as const;
  const free = seePlan(null, "free", limit);
  expect(free.hasLimit).toBe(true);
  const pro = seePlan(free, "pro", { ...limit, stale: true });
  expect(pro.hasLimit).toBe(false);
  expect(seePlan(pro, "pro", { ...limit, stale: true })).toBe(pro);
  const read = seePlan(pro, "pro", { ...limit, readAtMs: 9, stale: true });
  expect(read.hasLimit).toBe(true);
  // A minute later it is old, and still the plan's.
  expect(seePlan(read, "pro", { ...limit, readAtMs: 9, stale: true })).toBe(read);
  expect(seePlan(pro, "pro", limit).hasLimit).toBe(true);
  expect(seePlan(null, "pro", null)).toEqual({ planKey: "pro", oldReadAtMs: 0, hasLimit: false });
});
