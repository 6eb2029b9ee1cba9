import { isConflictOrOverload } from "../../../lib/rules/gate/conflict-retry";
import { KEEP_MS_MAX, lastLeaseEndMs } from "../../../lib/rules/gate/lease";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import type { ActionCtx, QueryCtx } from "../../_generated/server";
import { withRun } from "../../lib/runs";
import { EXPIRE_BATCH_MAX } from "../../../lib/rules/gate/expire";

/** Limits one sweep to 10,000 jobs. Any others wait 15 seconds for the next sweep. */
const BATCHES_MAX = 200;
const LONG_LEASES_READ_MAX = 500;

export interface SweepCounts extends Record<string, number> {
  readonly expired: number;
  readonly batches: number;
  readonly broken: number;
}

/**
 * Expires the jobs whose lease has ended. Concurrent sweeps are safe, because the transaction that ends a job checks it
 * again.
 */
export function sweep(ctx: ActionCtx): Promise<SweepCounts> {
  return withRun(ctx, "sweeper", async () => {
    const dueAtMs = Date.now();
    let counts: SweepCounts = { expired: 0, batches: 0, broken: 0 };
    const conflicts: unknown[] = [];
    let cursor: string | null = null;
    while (counts.batches < BATCHES_MAX) {
      const page: DuePage = await ctx.runQuery(internal.sweeper.listDue, { dueAtMs, cursor });
      if (page.jobIds.length > 0) {
        const { expired, broken } = await expireBatch(ctx, page.jobIds, conflicts);
        counts = {
          expired: counts.expired + expired,
          batches: counts.batches + 1,
          broken: counts.broken + broken,
        };
      }
      if (page.cursor === null) break;
      cursor = page.cursor;
    }
    for (const conflict of conflicts) throw conflict;
    return counts;
  });
}

interface DuePage {
  jobIds: Id<"jobs">[];
  cursor: string | null;
}

interface BatchCounts {
  expired: number;
  broken: number;
}

/**
 * Expires a batch in one transaction. If that throws, each job gets its own transaction, so that one failing job does
 * not block the others.
 */
async function expireBatch(ctx: ActionCtx, jobIds: Id<"jobs">[], conflicts: unknown[]): Promise<BatchCounts> {
  try {
    return await ctx.runMutation(internal.sweeper.expireJobs, { jobIds });
  } catch {
    const counts: BatchCounts = { expired: 0, broken: 0 };
    for (const jobId of jobIds) {
      const one = await expireOne(ctx, jobId, conflicts);
      counts.expired += one.expired;
      counts.broken += one.broken;
    }
    return counts;
  }
}

async function expireOne(ctx: ActionCtx, jobId: Id<"jobs">, conflicts: unknown[]): Promise<BatchCounts> {
  try {
    return await ctx.runMutation(internal.sweeper.expireJobs, { jobIds: [jobId] });
  } catch (error) {
    if (isConflictOrOverload(error)) {
      conflicts.push(error);
      return { expired: 0, broken: 0 };
    }
    const detail = error instanceof Error ? error.message : String(error);
    await ctx.runMutation(internal.sweeper.reportBroken, { jobId, detail });
    return { expired: 0, broken: 1 };
  }
}

/** Queries the running jobs whose lease has ended, oldest first. */
export function jobsDue(ctx: Pick<QueryCtx, "db">, nowMs: number) {
  return ctx.db
    .query("jobs")
    .withIndex("by_status_lease", (q) => q.eq("status", "running").lte("leaseExpiresAtMs", nowMs));
}

/**
 * Finds running jobs whose lease ends further in the future than any valid lease can. This happens when the system
 * clock is set back. `keepForMs` legitimately keeps a lease for longer. There can be any number of such jobs, so only the
 * latest leases are read.
 */
export async function findJobsLeasedTooLong(
  ctx: Pick<QueryCtx, "db">,
  nowMs: number,
  readMax: number = LONG_LEASES_READ_MAX,
): Promise<Doc<"jobs">[]> {
  const latest = await ctx.db
    .query("jobs")
    .withIndex("by_status_lease", (q) =>
      q.eq("status", "running").gt("leaseExpiresAtMs", lastLeaseEndMs(nowMs)),
    )
    .order("desc")
    .take(readMax);
  const keptEndMs = lastLeaseEndMs(nowMs) + KEEP_MS_MAX;
  return latest
    .filter((job) => job.leaseExpiresAtMs > Math.min(job.keptUntilMs ?? 0, keptEndMs))
    .slice(0, EXPIRE_BATCH_MAX);
}
