import { expect, test } from "vitest";
import { fromVersionAtAdmission } from "../../../../lib/rules/pricing/job-plan.ts";
import type { Period } from "../../../../lib/rules/pricing/timeline.ts";

const ADMISSION = { startedAtMs: 50, order: 50 };

/** Builds a period whose change was written at its start, unless `cause` says otherwise. */
const period = (fromMs: number, cause: object | null = {}, planKey = "intro") =>
  ({ planKey, fromMs, cause: cause && { fromMs, order: fromMs, ...cause } }) as Period;

test.each([
  ["an earlier edit", [period(10), period(20), period(60)], [20, 60]],
  ["an earlier start of a cycle", [period(10), period(30, null), period(70, null)], [30, 70]],
  [
    "an edit that is dated before the job but written after it",
    [period(10), period(40, { order: 55 })],
    [10, 40],
  ],
  [
    "a scheduled mistake that is written late",
    [period(10, { isScheduled: true, order: 55 }), period(20)],
    [20],
  ],
  ["a later plan", [period(10), period(40, {}, "dear")], [10, 40]],
])("a corrected job starts at the version of its admission, with %s", (_, periods, startsMs) => {
  expect(fromVersionAtAdmission(periods, ADMISSION).map(({ fromMs }) => fromMs)).toEqual(startsMs);
});
