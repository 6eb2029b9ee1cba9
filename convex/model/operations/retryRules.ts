import { ON_DEMAND_WORKERS, type WorkerName } from "../../../lib/shared/periodic-workers";
import type { QueryCtx } from "../../_generated/server";
import { findRun } from "../../lib/runs";

/* A failed scheduled function is retried unless this file says otherwise. */

export const NEVER_RETRIED_FUNCTIONS: ReadonlySet<string> = new Set([
  // The next cron that starts the workers finds these functions' work again, sooner than a retry would.
  ...ON_DEMAND_WORKERS.map(({ path }) => path),
  "alerts:send",
  "alerts:sendAll",
  "inboxWorker:kick",
  "model/links/origins:scanNextPage",
  "reporter:flush",
  "rollups:run",
  // These actions are not safe to repeat. The operator who started one sees that it failed.
  "engineRoomSteps:drive",
  "ops:runStep",
]);

/**
 * Whether a function is a step of a customer's deletion. An operator cannot abandon such a step, because nothing would
 * start the step again.
 */
export const isCustomerDeletionStep = (path: string): boolean =>
  path.startsWith("tombstone:") || path === "reminders:cancelAll";

/**
 * Maps each function that runs a step of a worker to that worker. These workers retry a failed run themselves, as long
 * as the step was able to record the failure.
 */
export const WORKER_OF_STEP: Readonly<Record<string, WorkerName>> = {
  "billing/stripeEvents:catchUp": "stripeSearch",
  "billing/stripeEvents:compareLinks": "stripeSearch",
  "billing/stripeEvents:compareSubscriptions": "stripeSearch",
  "drift:goOn": "drift",
  "drift:retry": "drift",
  "reconciler:goOn": "reconciler",
  "reconciler:retry": "reconciler",
  "reconciler:run": "reconciler",
  "retention:run": "retention",
};

/**
 * Whether a failed scheduled call must be retried, because nothing else would resume its work. `path` names the
 * function, and `dueAtMs` is when the call was due.
 */
export async function needsRetry(ctx: QueryCtx, path: string, dueAtMs: number): Promise<boolean> {
  if (NEVER_RETRIED_FUNCTIONS.has(path)) return false;
  const worker = WORKER_OF_STEP[path];
  const run = worker === undefined ? null : await findRun(ctx, worker);
  if (run === null) return true;
  // Retry only if the step died without recording its failure, and no later run has taken over. That is the case if the
  // step's run still shows as running, or if no run has finished since the step was due.
  return run.status === "running" ? run.lastStartedAtMs <= dueAtMs : (run.lastFinishedAtMs ?? 0) < dueAtMs;
}
