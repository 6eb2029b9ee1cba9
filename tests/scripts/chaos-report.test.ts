import { expect, test } from "vitest";
import { compare } from "../../scripts/chaos/compare.ts";
import { type ChaosResult, countKinds, linesOf, tableOf } from "../../scripts/chaos/report.ts";
import { remainsOf, smallWorld, type SmallWorld } from "./chaos-world.ts";

function resultOf(world: SmallWorld): ChaosResult {
  const remains = remainsOf(world);
  const findings = compare(world.journal, remains, world.lastWords);
  const killsByKind = countKinds([
    { kind: "engine", processes: 1 },
    { kind: "everything", processes: 3 },
    { kind: "engine", processes: 1 },
  ]);
  const lines = linesOf(world.journal, remains.provider, findings);
  return { seed: 7, kills: 3, killsByKind, processesKilled: 5, seconds: 61, cutOff: 12, lines, findings };
}

test("the table counts what was answered, by what it was", () => {
  const table = tableOf(resultOf(smallWorld()));
  expect(table).toContain("3 kills of 5 processes in 61 s: engine 2, everything 1");
  expect(table).toMatch(/admission +1 +0 +0 +0 +0\n/);
  expect(table).toMatch(/charge +2 +0 +0 +0 +0\n/);
  expect(table).toMatch(/click +2 +0 +0 +0 +0\n/);
  expect(table).toMatch(/webhook +2 +0 +0 +0 +0\n/);
  expect(table).toContain("0 lost, 0 duplicated");
});

test("a finding is counted where it belongs, and in the sum", () => {
  const world = smallWorld();
  world.tables["jobs"] = [];
  world.tables["entries"]?.pop();
  const table = tableOf(resultOf(world));
  expect(table).toMatch(/admission +1 +0 +1 +0 +0\n/);
  expect(table).toMatch(/click +2 +0 +1 +0 +0\n/);
  // Counters, totals and the meter of the click that is gone; and the entry of the job.
  expect(table).toMatch(/books +0 +0 +0 +5 +1\n/);
  expect(table).toContain("2 lost, 5 duplicated, 1 wrong");
});
