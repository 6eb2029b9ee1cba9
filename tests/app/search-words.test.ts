import { expect, test } from "vitest";
import { searchWords } from "../../app/app/jobs/search-words.ts";

const FOUND = Array.from({ length: 25 });

test("a search that left jobs out says what it looked at, and not that no job fits", () => {
  expect(searchWords({ jobs: FOUND, hasMore: true }, "failed")).toEqual({
    title: "None of the first 25 jobs with this prefix is failed",
    about: "More jobs have this prefix. Enter a longer one.",
    more: "Searched the first 25 jobs with this prefix. Enter a longer prefix.",
  });
  expect(searchWords({ jobs: FOUND, hasMore: true }, "").more).toBe(
    "Showing the first 25 jobs with this prefix. Enter a longer prefix.",
  );
});

test.each([
  ["one that looked at all of them", { jobs: FOUND, hasMore: false }],
  ["a list without a search", null],
])("%s may say that no job fits", (_name, searched) => {
  expect(searchWords(searched, "failed")).toMatchObject({ title: "No matching jobs", more: null });
});
