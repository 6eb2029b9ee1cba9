import { isLostConflict } from "../../../lib/rules/gate/conflict-retry";
import { lastLeaseEndMs } from "../../../lib/rules/gate/lease";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx, QueryCtx } from "../../_generated/server";
import { withRun } from "../../lib/runs";

/** Ten thousand jobs a sweep. More than that waits fifteen seconds for the next one. */
const BATCHES_MAX = 200;

export interface SweepCounts extends Record<string, number> {
  readonly expired: number;
  readonly batches: number;
  readonly broken: number;
}

/** One sweep. Two at once are harmless: each job is judged again in the transaction that ends it. */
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

/** One transaction for the batch; when that throws, one for each job, so that only the one at fault stays behind. */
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
    if (isLostConflict(error)) {
      conflicts.push(error);
      return { expired: 0, broken: 0 };
    }
    const detail = error instanceof Error ? error.message : String(error);
    await ctx.runMutation(internal.sweeper.reportBroken, { jobId, detail });
    return { expired: 0, broken: 1 };
  }
}

/** Running jobs whose lease has ended, the longest ended first. */
export function jobsDue(ctx: Pick<QueryCtx, "db">, nowMs: number) {
  return ctx.db
    .query("jobs")
    .withIndex("by_status_lease", (q) => q.eq("status", "running").lte("leaseExpiresAtMs", nowMs));
}

/** Running jobs with a lease that is longer than any, because the clock was set back since it was given. */
export function jobsLeasedTooLong(ctx: Pick<QueryCtx, "db">, nowMs: number) {
  return ctx.db
    .query("jobs")
    .withIndex("by_status_lease", (q) =>
      q.eq("status", "running").gt("leaseExpiresAtMs", lastLeaseEndMs(nowMs)),
    );
}
