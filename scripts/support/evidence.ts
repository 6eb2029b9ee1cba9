// What the page "How we know" shows, gathered from the saved results of the tools.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type BenchResult, flatten } from "../bench/results.ts";
import { type SavedRun, sumLines } from "../chaos/results.ts";
import type { SimulatorRun } from "../simulate/results.ts";
import { isInHistory } from "./commit.ts";
import { ROOT } from "./root.ts";

export interface Evidence {
  /** What the page says about it is found by this. */
  readonly id: string;
  /** What ran; null where a table tells several runs. */
  readonly run: {
    readonly command: string;
    /** A day, or the first and the last of several. */
    readonly date: string;
    /** The code that ran, as commitName has it. Empty where no one commit did, or none that can be looked up. */
    readonly commit: string;
  } | null;
  readonly rows: readonly (readonly [name: string, value: string])[];
  readonly tables: readonly EvidenceTable[];
}

export interface EvidenceTable {
  readonly title: string;
  /** The first names a row. */
  readonly columns: readonly string[];
  readonly rows: readonly (readonly string[])[];
}

export const EVIDENCE_FILE = join(ROOT, "app/(site)/docs/how-we-know/evidence.json");

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");
const readJson = (path: string): unknown => (existsSync(join(ROOT, path)) ? JSON.parse(read(path)) : []);

/** The name of a commit, or nothing for one that the history has lost. */
type Named = (commit: string) => string;

export function collectEvidence(isKnown: (commit: string) => boolean = isInHistory): Evidence[] {
  const named: Named = (commit) => (isKnown(commit) ? commit : "");
  return [
    ...simulatorEvidence(named),
    ...chaosEvidence(named),
    ...soakEvidence(named),
    ...benchEvidence(named),
  ];
}

function simulatorEvidence(named: Named): Evidence[] {
  const runs = readJson("scripts/simulate/results.json") as SimulatorRun[];
  if (runs.length === 0) return [];
  const sum = (count: (run: SimulatorRun) => number) => runs.reduce((all, run) => all + count(run), 0);
  const rows = [
    ["seeds clean since the last fault was mended", number(sum(({ clean }) => clean))],
    ["seeds that failed since then", number(sum(({ failed }) => failed))],
    ["steps", number(sum(({ steps }) => steps))],
  ] as [string, string][];
  const table = {
    title: "Each run",
    columns: ["Command", "Clean", "Failed", "Steps", "Date", "Commit"],
    rows: runs.map(({ command, clean, failed, steps, date, commit }) => [
      command,
      ...[clean, failed, steps].map(number),
      date,
      named(commit),
    ]),
  };
  return [{ id: "simulate", run: null, rows, tables: [table] }];
}

function chaosEvidence(named: Named): Evidence[] {
  const runs = readJson("scripts/chaos/results.json") as SavedRun[];
  if (runs.length === 0) return [];
  const kills = runs.reduce((sum, run) => sum + run.kills, 0);
  const all = countsOf(runs.flatMap((run) => run.lines));
  const rows = [["kills", number(kills)], ...COUNTS.map((name) => [name, number(all[name])])];
  const ran = {
    title: "Each run",
    columns: ["Command", "Kills", "Lost", "Doubled", "Wrong", "Date", "Commit"],
    rows: runs.map(({ kills: of, seed, lines, date, commit }) => {
      const counts = countsOf(lines);
      const command = `npm run chaos -- --kills ${of} --seed ${seed} --save`;
      return [command, number(of), ...COUNTS.map((name) => number(counts[name])), date, named(commit)];
    }),
  };
  const looked = {
    title: "What was looked at, in all runs",
    columns: ["What", "Answered", "No answer", "Lost", "Doubled", "Wrong"],
    rows: sumLines(runs.flatMap((run) => run.lines)).map(({ what, answered, open, ...counts }) => [
      what,
      ...[answered, open, ...COUNTS.map((name) => counts[name])].map(number),
    ]),
  };
  return [{ id: "chaos", run: null, rows: rows as [string, string][], tables: [ran, looked] }];
}

const COUNTS = ["lost", "doubled", "wrong"] as const;

function countsOf(lines: SavedRun["lines"]): Record<(typeof COUNTS)[number], number> {
  const sum = (name: (typeof COUNTS)[number]) => lines.reduce((all, line) => all + line[name], 0);
  return { lost: sum("lost"), doubled: sum("doubled"), wrong: sum("wrong") };
}

function soakEvidence(named: Named): Evidence[] {
  const path = "scripts/soak/RESULTS.md";
  if (!existsSync(join(ROOT, path))) return [];
  const page = read(path);
  const [, command] = /^`(npm run soak[^`]*)`$/m.exec(page) ?? [];
  const [, date, commit] = /^(\d{4}-\d\d-\d\d), commit ([^,]+),/m.exec(page) ?? [];
  const rows = soakRows(page);
  const run = { command: command ?? "", date: date ?? "", commit: named(commit ?? "") };
  return [{ id: "soak", run, rows, tables: [] }];
}

/** What the page of a saved soak says first, each with its name. */
export function soakRows(page: string): [string, string][] {
  const facts = [...page.split("\n\nHow long")[0]!.matchAll(/^- (.+)$/gm)].map(([, fact]) => fact!);
  return facts.map((fact, index) => {
    const [, name, said] = /^(FAULT|told to a person): (.+)$/.exec(fact) ?? [];
    return name === undefined ? [FACTS_OF_SOAK[index]!, fact] : [name.toLowerCase(), said!];
  });
}

const FACTS_OF_SOAK = ["time", "work", "books", "answers", "verdict"];

function benchEvidence(named: Named): Evidence[] {
  const all = readJson("scripts/bench/results.json") as BenchResult[];
  const newest = new Map(all.map((run) => [run.bench, run]));
  return [...newest.values()].map(({ bench, date, commit, figures }) => ({
    id: `bench:${bench}`,
    run: { command: `npm run bench:${bench} -- --save`, date, commit: named(commit) },
    rows: flatten(figures),
    tables: processorTables(all.filter((run) => run.bench === bench)),
  }));
}

/** The figures of a bench that say how many times a server is as fast as another, in one run. */
const TIMES = /^(?:times|beside) the bare /;

/**
 * How much faster one server is than another depends on the processor as well: with each the last run that it had. Empty
 * for a bench that compares no servers, or knows one processor.
 */
export function processorTables(runs: readonly BenchResult[]): EvidenceTable[] {
  const last = [...new Map(runs.map((run) => [run.machine.cpu, run])).values()];
  const times = last.map(({ figures }) => new Map(flatten(figures).filter(([name]) => TIMES.test(name))));
  const names = [...(times.at(-1)?.keys() ?? [])];
  if (last.length < 2 || names.length === 0) return [];
  return [
    {
      title: "On each processor",
      columns: ["Figure", ...last.map(({ machine, date }) => `${machine.cpu}, ${date}`)],
      rows: names.map((name) => [name, ...times.map((each) => each.get(name) ?? "")]),
    },
  ];
}

const number = (value: number): string => value.toLocaleString("en-US");
