import { expect, test } from "vitest";
import { earlyEnds, startedTitle, startedTone, startedWords } from "../../app/app/jobs/started-words.ts";
import { viewJob } from "../../lib/gate/job-view.ts";
import { makeJob } from "../gate/fixtures.ts";

const running = viewJob("r", makeJob({ heldUnits: 3_000, usedUnits: 200 }));
const ended = viewJob(
  "e",
  makeJob({ heldUnits: 3_000, usedUnits: 1_000, status: "completed", endedAtMs: 1 }),
);
const capped = viewJob("c", makeJob({ status: "capped", step: 3, overCapUnits: 200, endedAtMs: 1 }));
const expired = viewJob("x", makeJob({ status: "expired", endedAtMs: 1 }));
const cancelled = viewJob("n", makeJob({ status: "cancelled", endedAtMs: 1 }));

test.each([
  [[running, running], /^6,000.*held/],
  [[running, ended, running], /^2 of 3.*6,000.*held/],
  [[ended, ended], /^2,000.*used.*4,000/],
])("what is held is said of the jobs as they are now (%#)", (jobs, words) => {
  expect(startedWords(jobs)).toMatch(words);
});

test.each([
  [[running], 1, "Started"],
  [[ended], 1, "Completed"],
  [[capped], 1, "Ended early: capped"],
  [[running, ended], 5, "2 of 5 started"],
  [[ended, ended], 5, "2 of 5 started, all have ended"],
])("the title says whether they still run (%#)", (jobs, asked, title) => {
  expect(startedTitle(jobs, asked)).toBe(title);
});

test.each([
  [[running], "good"],
  [[running, ended], "good"],
  [[ended, cancelled], "info"],
  [[running, capped], "warn"],
  [[expired], "warn"],
])("no job that was stopped is told as a success (%#)", (jobs, tone) => {
  expect(startedTone(jobs)).toBe(tone);
});

test("what ended a job early is said, and of several only once", () => {
  expect(earlyEnds([running, ended, cancelled])).toEqual([]);
  expect(earlyEnds([capped]).join()).toMatch(/^Step 3.*200/);
  expect(earlyEnds([capped, ended, capped, expired]).join("|")).toMatch(/^2 of 4.*200.*\|1 of 4.*expired/);
});
