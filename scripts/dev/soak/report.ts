// Formats a soak test's results: the growth of each measurement, and whether the totals match.
import { formatTable } from "../../support/progress.ts";
import type { RunStamp } from "../../support/results.ts";
import { rounded } from "../../support/statistics.ts";
import type { ResourceGrowth } from "./growth.ts";

export interface SoakResult extends RunStamp {
  /** The real time from the start to the last sample. */
  readonly minutes: number;
  /** The value of --minutes, which is how long the load ran. */
  readonly minutesAsked: number;
  readonly days: number;
  readonly scale: number;
  readonly rounds: number;
  readonly answered: Readonly<
    Record<"jobs" | "refused" | "repeated" | "clicks" | "reminders" | "failed", number>
  > & { readonly faults: readonly string[] };
  readonly meters: number;
  /** The number of meters that differ from the ledger because of late usage, and have an open review. */
  readonly lateMeters: number;
  readonly reviews: readonly string[];
  readonly budgets: number;
  readonly growth: readonly ResourceGrowth[];
  /** For each table, the maximum number of hours that a row was kept beyond its retention period. */
  readonly overdueHours: Readonly<Record<string, number>>;
  readonly answerMs: { readonly first: number; readonly last: number };
  readonly faults: readonly string[];
}

/**
 * A run has tested a table's retention if the age of the oldest row came within this many hours of the retention
 * period.
 */
const NEAR_HOURS = 24;
const HEADER = ["Measured", "First quarter", "Second", "Last", "Peak", "Rule"];

export function growthTable(growth: readonly ResourceGrowth[]): string {
  return formatTable([HEADER, ...growth.map(cellsOf)]);
}

function cellsOf({ name, first, second, last, max, rule, isLeak }: ResourceGrowth): string[] {
  const ruleLabel = rule === null ? "" : isLeak ? `LEAK: ${rule}` : rule;
  return [
    name,
    ...[first, second, last, max].map((value) => rounded(value).toLocaleString("en-US")),
    ruleLabel,
  ];
}

export function soakSummaryLines(result: SoakResult): string[] {
  const { minutes, days, scale, rounds, answered, meters, lateMeters, budgets, answerMs, faults } = result;
  const { jobs, refused, clicks, reminders } = answered;
  return [
    `${rounded(days)} days in ${rounded(minutes)} minutes (scale ${scale}), ${rounds} rounds of work`,
    `${jobs} jobs started, ${refused} refused, ${clicks} clicks, ${reminders} reminders`,
    `${budgets} budgets audited, ${meters} meters: ledger = counters = sent = meter, except ${lateMeters} with late usage under review`,
    `/api/health latency: ${rounded(answerMs.first)} ms in the first quarter, ${rounded(answerMs.last)} ms in the last`,
    faults.length === 0 ? "no leaks found, and all totals match" : `${faults.length} failures`,
  ];
}

export function formatRetentionLines(overdueHours: SoakResult["overdueHours"]): string[] {
  return Object.entries(overdueHours).map(([table, hours]) =>
    hours < -NEAR_HOURS
      ? `${table}: no row reached its retention limit (${rounded(-hours / 24)} days remaining)`
      : `${table}: the oldest row was ${rounded(Math.abs(hours))} hours ${hours > 0 ? "past" : "before"} its retention limit`,
  );
}
