import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ABOUT } from "../../app/(site)/docs/how-we-know/about.ts";
import {
  collectEvidence,
  EVIDENCE_FILE,
  type EvidenceTable,
  processorTables,
} from "../../scripts/support/evidence.ts";

test("the page shows what the tools have saved (npm run evidence writes it)", () => {
  const text = readFileSync(EVIDENCE_FILE, "utf8");
  // Which commits there are was seen when the file was written. A copy of the tree may have no history.
  const isTold = (commit: string) => commit !== "" && text.includes(`"${commit}"`);
  expect(JSON.parse(text)).toEqual(JSON.parse(JSON.stringify(collectEvidence(isTold))));
});

test("a commit that cannot be looked up is not told", () => {
  const commits = collectEvidence(() => false).flatMap(({ run, tables }) =>
    (run === null ? runsOf(tables[0]!) : [run]).map(({ commit }) => commit),
  );
  expect(new Set(commits)).toEqual(new Set([""]));
});

test("every saved result has its place on the page, a date and figures", () => {
  const evidence = collectEvidence(() => true);
  const places = ABOUT.map(({ id }) => id as string);
  for (const { id, run, rows, tables } of evidence) {
    expect(places).toContain(id);
    expect(rows.length).toBeGreaterThan(1);
    for (const { columns, rows: told } of tables) {
      expect(told.length).toBeGreaterThan(0);
      for (const row of told) expect(row).toHaveLength(columns.length);
    }
    for (const { command, date, commit } of run === null ? runsOf(tables[0]!) : [run]) {
      expect(command).toMatch(/^npm run /);
      expect(date).toMatch(/^\d{4}-\d\d-\d\d( to \d{4}-\d\d-\d\d)?$/);
      expect(commit).not.toBe("");
    }
  }
  expect(evidence.map(({ id }) => id)).toEqual(expect.arrayContaining(["chaos", "bench:gate"]));
});

function runsOf({ columns, rows }: EvidenceTable) {
  const at = (row: readonly string[], name: string) => row[columns.indexOf(name)]!;
  return rows.map((row) => ({
    command: at(row, "Command"),
    date: at(row, "Date"),
    commit: at(row, "Commit"),
  }));
}

test("the kills of the runs are those of the sum", () => {
  const chaos = collectEvidence().find(({ id }) => id === "chaos")!;
  const [runs] = chaos.tables;
  const sum = runs!.rows.reduce((kills, row) => kills + Number(row[runs!.columns.indexOf("Kills")]), 0);
  expect(chaos.rows[0]).toEqual(["kills", sum.toLocaleString("en-US")]);
});

test("servers are compared on each processor, by the last run that it had", () => {
  const run = (cpu: string, date: string, times: number) =>
    ({ machine: { cpu }, date, figures: { rate: 7, "times the bare route": { constant: times } } }) as never;
  const runs = [run("A", "2026-01-01", 2), run("B", "2026-01-02", 5), run("A", "2026-01-03", 3)];
  expect(processorTables(runs)).toEqual([
    {
      title: "On each processor",
      columns: ["Figure", "A, 2026-01-03", "B, 2026-01-02"],
      rows: [["times the bare route · constant", "3", "5"]],
    },
  ]);
  expect(processorTables(runs.slice(0, 1))).toEqual([]);
});
