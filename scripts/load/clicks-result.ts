// Summarizes a click load run, and lists its problems.
import { refererPrefix, type ClickTally, type Recorded } from "./follow-clicks.ts";
import { formatTable } from "../support/progress.ts";
import { quantile, rounded } from "../support/statistics.ts";

/** The results of the report and the reconciliation that follow the run. */
export type MeterResult = {
  ledger: number | null;
  reported: number | null;
  meter: number | null;
  isAtProvider: boolean;
  verdict: string;
};
export type Result = ReturnType<typeof summarizeClickRun> & MeterResult;

/** The maximum number of missing clicks to list individually. The rest are only counted. */
const NAMED_MAX = 20;

/** `recorded` and `billable` count ledger rows, so that a click that was recorded twice is visible. */
export function summarizeClickRun(
  tally: ClickTally,
  recorded: Recorded,
  missing: readonly number[],
  seconds: number,
) {
  const responseMs = (share: number) => {
    const value = quantile(tally.responseMs, share);
    return value === null ? null : rounded(value);
  };
  return {
    sent: tally.sent,
    redirected: tally.redirected.size,
    recorded: recorded.rows,
    billable: recorded.billable,
    lost: missing.length,
    seconds: rounded(seconds, 2),
    clicksPerSecond: rounded(tally.sent / seconds),
    p50Ms: responseMs(0.5),
    p95Ms: responseMs(0.95),
    p99Ms: responseMs(0.99),
  };
}

const orDash = (value: number | null) => value ?? "-";

export function formatClickReport(result: Result): string {
  const ms = (value: number | null) => (value === null ? "-" : `${value} ms`);
  return formatTable([
    ["sent", result.sent],
    ["redirected", result.redirected],
    ["recorded", result.recorded],
    ["billable", result.billable],
    ["lost", result.lost],
    ["seconds", result.seconds],
    ["clicks/s", result.clicksPerSecond],
    ["p50", ms(result.p50Ms)],
    ["p95", ms(result.p95Ms)],
    ["p99", ms(result.p99Ms)],
    ["ledger", orDash(result.ledger)],
    ...meterLines(result),
  ]);
}

function meterLines({ reported, meter, verdict, isAtProvider }: Result): [string, string | number][] {
  if (isAtProvider) {
    return [
      ["sent to the meter", orDash(reported)],
      ["provider's meter", orDash(meter)],
      ["verdict", verdict],
    ];
  }
  return [
    ["local meter total", orDash(meter)],
    ["verdict", verdict],
    ["provider's meter", "none"],
  ];
}

export function describeMissingClicks(missing: readonly number[], runId: string): string[] {
  const names = missing
    .slice(0, NAMED_MAX)
    .map((number) => `the click from ${refererPrefix(runId)}${number}`);
  return missing.length > NAMED_MAX ? [...names, `and ${missing.length - NAMED_MAX} more`] : names;
}

export function findClickRunProblems(
  { sent, redirected, lost, verdict }: Result,
  recorded: Recorded,
  causes: readonly string[],
  hasBacklog: boolean,
): string[] {
  const { rows, billable, overCap, rules, numbers } = recorded;
  const problems = [];
  const twice = rows - numbers.size;
  const uncounted = rows - billable - overCap;
  // A click that got no redirect may still be in the ledger, because the response may have been lost after the click
  // was recorded.
  if (redirected !== sent) problems.push(`${sent - redirected} clicks were not redirected`);
  const advice = hasBacklog
    ? "Clicks still wait in the server's spool. Check /api/health and the server's log, or raise --drain-timeout"
    : "From another machine or outside a container, first add your address to HOLDFAST_CLICK_EXEMPT_ADDRESSES";
  if (lost > 0) problems.push(`${lost} redirected clicks are not in the ledger. ${advice}`);
  if (twice > 0) problems.push(`${twice} clicks are in the ledger twice`);
  if (uncounted > 0) problems.push(`${uncounted} clicks are not billable (${[...rules].join(", ")})`);
  if (verdict !== "match") problems.push([`reconciliation returned ${verdict}`, ...causes].join(": "));
  return problems;
}

/**
 * The extra checks for a new account: every click must be billable, and the ledger's total must equal their number.
 */
export function newAccountProblems({ redirected, billable, ledger }: Result): string[] {
  const problems = [];
  if (billable !== redirected) problems.push(`${billable} billable, expected ${redirected}`);
  if (ledger !== redirected) problems.push(`${orDash(ledger)} in the ledger's total, expected ${redirected}`);
  return problems;
}
