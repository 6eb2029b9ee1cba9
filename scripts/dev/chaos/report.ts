// Summarizes a run as counts, and formats them as a table.
import { formatTable } from "../../support/progress.ts";
import type { Discrepancy, DiscrepancyKind } from "./findings.ts";
import type { Journal } from "./journal.ts";
import type { Kill } from "./killer.ts";
import type { ProviderRows } from "./rows.ts";

/**
 * The counts for one kind of operation. `open` counts requests without a response, which may or may not have been
 * applied.
 */
export interface ReportLine {
  readonly what: string;
  readonly answered: number;
  readonly open: number;
  readonly lost: number;
  readonly doubled: number;
  readonly wrong: number;
}

export interface ChaosResult {
  readonly seed: number;
  readonly kills: number;
  readonly killsByKind: Readonly<Record<string, number>>;
  readonly processesKilled: number;
  readonly seconds: number;
  /** The number of client requests that a kill interrupted. */
  readonly cutOff: number;
  readonly lines: readonly ReportLine[];
  readonly findings: readonly Discrepancy[];
}

/** The table row for findings that have no row of their own, such as those about budgets, counters, meters and plans. */
const CATCH_ALL_LINE = "books";

export function buildReportLines(
  journal: Journal,
  provider: ProviderRows,
  findings: readonly Discrepancy[],
): ReportLine[] {
  const { jobs, clicks, events, plans, calls } = journal;
  const admitted = jobs.filter(({ refused }) => !refused);
  const steps = jobs.flatMap((job) => job.steps.filter(({ step }) => isSent(job, step)));
  const extensions = jobs.flatMap((job) => job.extensions);
  const settles = jobs.filter(({ settle, ended }) => settle !== null || ended !== null);
  const accepted = provider.accepted.length;
  const counts: [string, number, number][] = [
    ["admission", ...split(admitted, (job) => job.admitted !== null)],
    ["refusal", jobs.length - admitted.length, 0],
    ["charge", ...split(steps, ({ chargedUnits }) => chargedUnits !== null)],
    ["extension", ...split(extensions, ({ answered }) => answered)],
    ["settle", ...split(settles, ({ ended }) => ended !== null)],
    ["click", ...split(clicks, ({ answered }) => answered)],
    ["told event", ...split(events, ({ eventId }) => eventId !== null)],
    ["plan change", ...split(plans, ({ answered }) => answered)],
    ["webhook", accepted, provider.deliveries.length - accepted],
    ...[...calls].map(([name, count]): [string, number, number] => [`operator's ${name}`, count, 0]),
  ];
  const names = new Set(counts.map(([what]) => what));
  const lines = counts.map(([what, answered, open]) => {
    return lineOf(
      what,
      answered,
      open,
      findings.filter((one) => one.what === what),
    );
  });
  const others = findings.filter(({ what }) => !names.has(what));
  return [...lines, lineOf(CATCH_ALL_LINE, 0, 0, others)];
}

/**
 * Whether a step may have been sent. A worker process logs only the responses that it gets, so the step after its last
 * logged response may have been sent too.
 */
function isSent({ steps }: Journal["jobs"][number], step: number): boolean {
  const lastAnswered = steps.findLast(({ chargedUnits }) => chargedUnits !== null)?.step ?? 0;
  return step <= lastAnswered + 1;
}

function split<Item>(items: readonly Item[], isAnswered: (item: Item) => boolean): [number, number] {
  const answered = items.filter(isAnswered).length;
  return [answered, items.length - answered];
}

function lineOf(what: string, answered: number, open: number, findings: readonly Discrepancy[]): ReportLine {
  const count = (kind: DiscrepancyKind): number => findings.filter((one) => one.kind === kind).length;
  return {
    what,
    answered,
    open,
    lost: count("lost"),
    doubled: count("doubled"),
    wrong: count("wrong"),
  };
}

export function countKillsByKind(kills: readonly Kill[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { kind } of kills) counts[kind] = (counts[kind] ?? 0) + 1;
  return counts;
}

/** Formats the result for a terminal. */
export function formatChaosResult(result: ChaosResult): string {
  const { kills, killsByKind, processesKilled, seconds, cutOff, lines } = result;
  const kinds = Object.entries(killsByKind).map(([kind, count]) => `${kind} ${count}`);
  const head = ["", "acknowledged", "no response", "lost", "duplicated", "wrong"];
  const rows = lines.map((line) => [
    line.what,
    ...[line.answered, line.open, line.lost, line.doubled, line.wrong].map((count) =>
      count.toLocaleString("en-US"),
    ),
  ]);
  return [
    `${kills} kills of ${processesKilled} processes in ${seconds} s: ${kinds.join(", ")}`,
    `${cutOff} client requests were interrupted`,
    "",
    formatTable([head, ...rows]),
    "",
    verdictOf(result.findings),
  ].join("\n");
}

function verdictOf(findings: readonly Discrepancy[]): string {
  const count = (kind: DiscrepancyKind): number => findings.filter((one) => one.kind === kind).length;
  const wrong = count("wrong");
  return `${count("lost")} lost, ${count("doubled")} duplicated${wrong === 0 ? "" : `, ${wrong} wrong`}`;
}
