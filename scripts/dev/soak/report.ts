// A soak for people: what grew, what did not, and what the books say.
import { columns } from "../../support/progress.mjs";
import type { RunStamp } from "../../support/results.ts";
import { rounded } from "../../support/statistics.mjs";
import type { Growth } from "./growth.ts";

export interface SoakResult extends RunStamp {
  /** From the start to the last look. */
  readonly minutes: number;
  /** What --minutes said: so long there was work. */
  readonly minutesAsked: number;
  readonly days: number;
  readonly scale: number;
  readonly rounds: number;
  readonly answered: Readonly<
    Record<"jobs" | "refused" | "repeated" | "clicks" | "reminders" | "failed", number>
  > & { readonly faults: readonly string[] };
  readonly meters: number;
  /** Those that differ by late usage that a person was told of. */
  readonly lateMeters: number;
  readonly reviews: readonly string[];
  readonly budgets: number;
  readonly growth: readonly Growth[];
  /** By how many hours the oldest row of a table passed its time, at worst. */
  readonly overdueHours: Readonly<Record<string, number>>;
  readonly answerMs: { readonly first: number; readonly last: number };
  readonly faults: readonly string[];
}

/** Rows that are removed in time are seen just before it. */
const NEAR_HOURS = 24;
const HEADER = ["Measured", "First quarter", "Second", "Last", "Peak", "Rule"];

export function growthTable(growth: readonly Growth[]): string {
  return columns([HEADER, ...growth.map(cellsOf)]);
}

function cellsOf({ name, first, second, last, max, rule, isLeak }: Growth): string[] {
  const words = rule === null ? "" : isLeak ? `LEAK: ${rule}` : rule;
  return [name, ...[first, second, last, max].map((value) => rounded(value).toLocaleString("en-US")), words];
}

export function headline(result: SoakResult): string[] {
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

export function overdueLines(overdueHours: SoakResult["overdueHours"]): string[] {
  return Object.entries(overdueHours).map(([table, hours]) =>
    hours < -NEAR_HOURS
      ? `${table}: no row reached its retention limit (${rounded(-hours / 24)} days remaining)`
      : `${table}: the oldest row was ${rounded(Math.abs(hours))} hours ${hours > 0 ? "past" : "before"} its retention limit`,
  );
}
