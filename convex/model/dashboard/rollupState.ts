import { NO_TOTALS } from "../../../lib/rules/dashboard/totals";
import { restoredAtMs } from "../../../lib/rules/billing/restore-time";
import { must } from "../../../lib/shared/assert";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findRun, recordSuccessfulRun } from "../../lib/runs";
import { scheduleFeeStatementTracking } from "../catalog/planFollowUps";
import { listPlans } from "../catalog/plans";
import { findRollupState } from "../records/customerIndex";
import { firstCursors, hasChanges, restartAfterClockChange } from "./changes";
import { dueRollups } from "./recompute";
import { RULES_VERSION } from "./statementRollups";

/* The transactions that start and finish a rollup run, and record how recent its figures are. */

const NAME = "rollup";
const FIRST_SWEEP = {
  sweep: { after: 0, planKeys: null },
  asOfMs: null,
  hasMonths: true,
  rulesVersion: RULES_VERSION,
} as const;

/** Schedules a rollup run if there is work. On an idle deployment, this check is the rollup's only cost. */
export async function wakeRollup(ctx: MutationCtx, nowMs: number): Promise<void> {
  const state = await getOrCreateRollupState(ctx);
  const hasWork =
    state.sweep !== null ||
    (await dueRollups(ctx, nowMs, 1)).length > 0 ||
    (await hasChanges(ctx, state.cursors));
  if (hasWork) await ctx.scheduler.runAfter(0, internal.rollups.run, {});
  else await ctx.db.patch(state._id, { asOfMs: nowMs });
  // Record a successful run if there is no work. Also record one on the very first call, so that the health check has a
  // time to measure from and reports the rollup as late if its first run never finishes.
  if (!hasWork || (await findRun(ctx, NAME)) === null) await recordSuccessfulRun(ctx, NAME, nowMs);
}

/**
 * Records a finished rollup run, which has found every change made before `readUntilMs`. The run counts as successful
 * even if some customers still await recomputation. The figures are then dated at the oldest change among those
 * customers.
 */
export async function finishRollup(ctx: MutationCtx, readUntilMs: number): Promise<void> {
  const state = await getOrCreateRollupState(ctx);
  const [oldest] = await dueRollups(ctx, readUntilMs, 1);
  // A `dueAtMs` of 0 comes from a sweep that ran while `asOfMs` was null, such as the first sweep (see `sweepPage`).
  // That customer has not been recomputed yet, so the figures are incomplete. In that case, record nothing.
  if (oldest?.dueAtMs === 0) return;
  await ctx.db.patch(state._id, { asOfMs: oldest?.dueAtMs ?? readUntilMs });
  await recordSuccessfulRun(ctx, NAME, readUntilMs);
}

/**
 * Returns the rollup's state row. The first call creates it, and starts a sweep that rolls up the data of earlier
 * releases.
 */
export async function getOrCreateRollupState(ctx: MutationCtx): Promise<Doc<"rollupState">> {
  const found = await findRollupState(ctx);
  if (found !== null) {
    if (found.rulesVersion === undefined)
      await scheduleAllFeeWatches(ctx, Math.min(found.asOfMs ?? Infinity, Date.now()));
    // The sweep after a restore sends every customer's state again.
    const restore = { restoredAtMs: restoredAtMs(process.env) || undefined };
    const isCurrent =
      found.hasMonths && found.rulesVersion === RULES_VERSION && found.restoredAtMs === restore.restoredAtMs;
    const afterClockChange = restartAfterClockChange(found, Date.now());
    const restart = isCurrent ? afterClockChange : { ...afterClockChange, ...FIRST_SWEEP, ...restore };
    if (restart !== null) await ctx.db.patch(found._id, restart);
    return { ...found, ...restart };
  }
  const id = await ctx.db.insert("rollupState", {
    totals: NO_TOTALS,
    cursors: firstCursors(Date.now()),
    recentDays: [],
    ...FIRST_SWEEP,
  });
  return must(await ctx.db.get(id), "the rollup's state is missing");
}

/**
 * Schedules the statement webhooks of the customers of every plan with a fee. In version 0.3 the rollup did this after
 * an edit added a fee, and it may not have finished before the upgrade.
 */
async function scheduleAllFeeWatches(ctx: MutationCtx, sinceMs: number): Promise<void> {
  for (const { key, fee } of await listPlans(ctx))
    if (fee !== undefined) await scheduleFeeStatementTracking(ctx, key, sinceMs);
}
