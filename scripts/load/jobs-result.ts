// Compares a job load run's results with the expected ones. Every job holds its estimate and spends all of it, so the
// started, refused and spent totals follow from the options alone, in any order of the jobs.
import { formatTable } from "../support/progress.ts";
import { quantile, rounded } from "../support/statistics.ts";
import type { Tally } from "./jobs.ts";

export type Usage = { usedUnits: number; heldUnits: number; limit: { limitUnits: number | null } | null };
export type Result = ReturnType<typeof summarizeJobRun>;
export type Expected = { started: number; refused: number; spent: number };

/** Returns the expected totals for an account with no earlier usage. */
export function expectedNewAccountTotals({
  jobs,
  estimate,
  limit,
}: {
  jobs: number;
  estimate: number;
  limit: number;
}): Expected {
  const started = Math.min(jobs, Math.floor(limit / estimate));
  return { started, refused: jobs - started, spent: started * estimate };
}

export function summarizeJobRun(
  tally: Tally,
  before: Usage,
  after: Usage,
  seconds: number,
  requests: number,
) {
  const startMs = (share: number) => {
    const value = quantile(tally.startMs, share);
    return value === null ? null : rounded(value);
  };
  return {
    started: tally.started,
    refused: tally.refused,
    failed: tally.failed,
    spent: after.usedUnits - before.usedUnits,
    held: after.heldUnits,
    limit: after.limit?.limitUnits ?? null,
    seconds: rounded(seconds, 2),
    requestsPerSecond: rounded(requests / seconds),
    p50Ms: startMs(0.5),
    p95Ms: startMs(0.95),
    p99Ms: startMs(0.99),
  };
}

export function formatJobReport(result: Result): string {
  return formatTable([
    ["started", result.started],
    ["refused", result.refused],
    ["failed", result.failed],
    ["spent", result.spent],
    ["still held", result.held],
    ["limit", result.limit ?? "unlimited"],
    ["seconds", result.seconds],
    ["requests/s", result.requestsPerSecond],
    ["start p50", msText(result.p50Ms)],
    ["start p95", msText(result.p95Ms)],
    ["start p99", msText(result.p99Ms)],
  ]);
}

function msText(value: number | null): string {
  return value === null ? "-" : `${value} ms`;
}

export function findJobRunProblems(
  result: Result,
  { usedUnits }: Usage,
  expected: Partial<Expected>,
): string[] {
  const { failed, held, limit } = result;
  const names = ["started", "refused", "spent"] as const;
  const problems = names.flatMap((name) => {
    const wanted = expected[name];
    return wanted === undefined || wanted === result[name]
      ? []
      : [`${result[name]} ${name}, expected ${wanted}`];
  });
  if (limit !== null && usedUnits > limit)
    problems.push(`${usedUnits} units spent, ${usedUnits - limit} over the limit`);
  if (held !== 0) problems.push(`${held} units are still held`);
  if (failed !== 0) problems.push(`${failed} jobs failed`);
  return problems;
}
