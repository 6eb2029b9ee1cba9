import type { FunctionReference } from "convex/server";
import { forEachConcurrently } from "../../lib/shared/concurrently";
import { MINUTE_MS } from "../../lib/shared/durations";
import type { WorkerName } from "../../lib/shared/periodic-workers";
import type { Id } from "../_generated/dataModel";
import type { ActionCtx } from "../_generated/server";
import { beginRun, finishRun, lastStartedAtMs, recordRunProgress, type RunCounts } from "./runs";

/* Runs a step for every account, page by page, across as many actions as that takes. */

/**
 * How long one action scans before it hands over to the next. This is half of Convex's ten-minute limit, which leaves
 * time to finish the work in progress.
 */
export const ACTION_BUDGET_MS = 5 * MINUTE_MS;

export interface Page<Account> {
  readonly accounts: readonly Account[];
  step(account: Account): Promise<void>;
  /** Moves the checkpoint past this page. Returns true to end the scan. */
  commit(): boolean;
}

export interface Scan<Account> {
  readonly concurrency: number;
  nextPage(): Promise<Page<Account>>;
  /** Runs once, after the last page. */
  finish?(): Promise<void>;
}

export function startTimeBudget(budgetMs: number): () => boolean {
  const startMs = performance.now();
  return () => performance.now() - startMs >= budgetMs;
}

/** Returns false if the time ran out before the scan ended. */
export async function scanAccounts<Account>(
  scan: Scan<Account>,
  isTimeUp: () => boolean,
  saveProgress: () => Promise<void>,
): Promise<boolean> {
  for (let isDone = false; !isDone;) {
    if (isTimeUp()) return false;
    const page = await scan.nextPage();
    await forEachConcurrently(page.accounts, scan.concurrency, (account) => page.step(account));
    isDone = page.commit();
    await saveProgress();
  }
  await scan.finish?.();
  return true;
}

/**
 * A worker's position in a scan. Scheduled calls store it as their `place` argument and survive an upgrade, so its
 * shape must stay compatible with earlier releases.
 */
export type Checkpoint = { counts: RunCounts; retries: number };

type Action<Args extends Record<string, unknown>> = FunctionReference<"action", "internal", Args>;

/** A scan that continues in a scheduled action when its time is up, and is retried when it fails. */
export interface Worker<State extends Checkpoint, Account, Finding> {
  readonly name: WorkerName;
  readonly start: State;
  readonly findingsMax: number;
  /** The delay before each retry. If the last retry fails too, the work waits for the cron's next run. */
  readonly retryDelaysMs: readonly number[];
  readonly resumeAction: Action<{ place: State }>;
  readonly retryAction: Action<{ place: State; failedRunStartedAtMs: number }>;
  /** The scan advances `checkpoint` in place. */
  scan(run: Run<Finding>, checkpoint: State): Scan<Account> | Promise<Scan<Account>>;
  checkOne(run: Run<Finding>, accountId: Id<"accounts">): Promise<void>;
  hasFailed(counts: RunCounts): boolean;
  retryFrom(checkpoint: State): State;
}

export interface RunResult<Finding> {
  /** "running" if another action continues the run. */
  readonly status: "good" | "failed" | "running";
  readonly counts: RunCounts;
  readonly findings: Finding[];
}

/** The counts and findings that the steps of one action collect. */
export class Run<Finding> {
  readonly findings: Finding[] = [];
  readonly isTimeUp: () => boolean;
  readonly ctx: ActionCtx;
  /** A run for one account has no time limit and records no progress. */
  readonly scope: "all" | "one";
  readonly counts: RunCounts;
  private readonly findingsMax: number;

  constructor(ctx: ActionCtx, scope: "all" | "one", counts: RunCounts, findingsMax: number) {
    this.ctx = ctx;
    this.scope = scope;
    this.counts = counts;
    this.findingsMax = findingsMax;
    this.isTimeUp = startTimeBudget(scope === "all" ? ACTION_BUDGET_MS : Infinity);
  }

  count(name: string, amount = 1): void {
    this.counts[name] = (this.counts[name] ?? 0) + amount;
  }

  /** Adds a finding to the result. Expected findings are listed only in a run for a single account. */
  report(finding: Finding, isExpected: boolean): void {
    if (this.findings.length < this.findingsMax && (this.scope === "one" || !isExpected))
      this.findings.push(finding);
  }
}

/**
 * Checks one account. It does not update the worker's status, because a success here would hide a failed or missed full
 * run.
 */
export async function runForOneAccount<State extends Checkpoint, Account, Finding>(
  ctx: ActionCtx,
  worker: Worker<State, Account, Finding>,
  accountId: Id<"accounts">,
): Promise<RunResult<Finding>> {
  const run = new Run<Finding>(ctx, "one", { ...worker.start.counts }, worker.findingsMax);
  await worker.checkOne(run, accountId);
  return {
    status: worker.hasFailed(run.counts) ? "failed" : "good",
    counts: run.counts,
    findings: run.findings,
  };
}

/** Starts a run, or resumes one at `from`. If the time runs out, `onPause` receives the next checkpoint. */
export async function runForAllAccounts<State extends Checkpoint, Account, Finding>(
  ctx: ActionCtx,
  worker: Worker<State, Account, Finding>,
  from?: State,
  onPause: (place: State) => unknown = (place) => schedule(ctx, 0, worker.resumeAction, { place }),
): Promise<RunResult<Finding>> {
  if (from === undefined) await beginRun(ctx, worker.name);
  const counts = { ...worker.start.counts, ...from?.counts };
  const checkpoint: State = { ...(from ?? worker.start), counts };
  const run = new Run<Finding>(ctx, "all", counts, worker.findingsMax);
  const { findings } = run;
  try {
    const scan = await worker.scan(run, checkpoint);
    if (!(await scanAccounts(scan, run.isTimeUp, () => recordRunProgress(ctx, worker.name, counts)))) {
      await onPause(checkpoint);
      return { status: "running", counts, findings };
    }
  } catch (error) {
    await failRun(ctx, worker, checkpoint);
    throw error;
  }
  const status = worker.hasFailed(counts) ? "failed" : "good";
  await (status === "failed"
    ? failRun(ctx, worker, checkpoint)
    : finishRun(ctx, worker.name, status, counts));
  return { status, counts, findings };
}

/** Retries a failed run. Returns null if a newer run has started, because that run has its own retries. */
export async function retryRun<State extends Checkpoint, Account, Finding>(
  ctx: ActionCtx,
  worker: Worker<State, Account, Finding>,
  { place, failedRunStartedAtMs }: { place: State; failedRunStartedAtMs: number },
): Promise<RunResult<Finding> | null> {
  if ((await lastStartedAtMs(ctx, worker.name)) !== failedRunStartedAtMs) return null;
  await beginRun(ctx, worker.name);
  return await runForAllAccounts(ctx, worker, place);
}

async function failRun<State extends Checkpoint, Account, Finding>(
  ctx: ActionCtx,
  worker: Worker<State, Account, Finding>,
  checkpoint: State,
): Promise<void> {
  const failedRunStartedAtMs = await lastStartedAtMs(ctx, worker.name);
  await finishRun(ctx, worker.name, "failed", checkpoint.counts);
  const delayMs = worker.retryDelaysMs[checkpoint.retries];
  if (delayMs === undefined || failedRunStartedAtMs === null) return;
  const place = { ...worker.retryFrom(checkpoint), retries: checkpoint.retries + 1 };
  await schedule(ctx, delayMs, worker.retryAction, { place, failedRunStartedAtMs });
}

/**
 * Schedules an action without checking its argument types, which TypeScript cannot resolve for a generic checkpoint.
 * The `Worker` interface checks them instead.
 */
function schedule(
  ctx: ActionCtx,
  delayMs: number,
  action: FunctionReference<"action", "internal">,
  args: object,
): Promise<unknown> {
  return ctx.scheduler.runAfter(delayMs, action, args);
}
