import { TestRunner } from "vitest";

/** Returns every nth case of a slow table if the run skips the tag `slow`, as `npm test` does, and otherwise all. */
export function sampleIfQuick<Case>(nth: number, cases: readonly Case[]): Case[] {
  const step = TestRunner.matchesTags(["slow"]) ? 1 : nth;
  return cases.filter((_, index) => index % step === 0);
}
