import { v } from "convex/values";
import { NO_TOTALS } from "../lib/business/totals";
import { must } from "../lib/shared/assert";
import { SECOND_MS } from "../lib/shared/durations";
import { internal } from "./_generated/api";
import type { Doc } from "./_generated/dataModel";
import { type ActionCtx, internalMutation, internalQuery, type MutationCtx } from "./_generated/server";
import { internalAction } from "./lib/conflictRetry";
import { operatorAction } from "./lib/functions";
import { findRun, markGoodRun } from "./lib/runs";
import { scheduleFeeWatch } from "./model/catalog/planFollowUps";
import { listPlans } from "./model/catalog/plans";
import {
  applyChanges,
  type Changes,
  changesValidator,
  firstCursors,
  hasChanges,
  readChanges,
  restartAfterClockChange,
  sweepPage,
} from "./model/dashboard/changes";
import {
  type Computed,
  computeDue,
  computedValidator,
  dueRollups,
  storeComputed,
} from "./model/dashboard/recompute";
import { RULES_VERSION } from "./model/dashboard/statementRollups";
import { findRollupState } from "./model/records/customerIndex";

export const experimental_reuseContext = true;

/** The worker behind the overview, the months and the customer list. Every step checks what it read, so runs may overlap. */

const NAME = "rollup";
/** Ends before the cron's next run, which continues the work. */
const RUN_MS = 100 * SECOND_MS;
const REFRESH_MS = 10 * SECOND_MS;
const FIRST_SWEEP = {
  sweep: { after: 0, planKeys: null },
  asOfMs: null,
  hasMonths: true,
  rulesVersion: RULES_VERSION,
} as const;

/** An idle deployment pays for this one call, which reads two rows. */
export const wake = internalMutation({
  args: {},
  returns: v.null(),
  handler: async (ctx): Promise<null> => {
    const nowMs = Date.now();
    const state = await openState(ctx);
    const hasWork =
      state.sweep !== null ||
      (await dueRollups(ctx, nowMs, 1)).length > 0 ||
      (await hasChanges(ctx, state.cursors));
    if (!hasWork) return await markCurrent(ctx, state, nowMs);
    await ctx.scheduler.runAfter(0, internal.rollups.run, {});
    // A rollup that never catches up becomes late, counted from here.
    if ((await findRun(ctx, NAME)) === null) await markGoodRun(ctx, NAME, nowMs);
    return null;
  },
});

export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx): Promise<null> => {
    await rollUp(ctx, RUN_MS);
    return null;
  },
});

export const refresh = operatorAction({
  args: {},
  returns: v.object({ isComplete: v.boolean() }),
  handler: async (ctx): Promise<{ isComplete: boolean }> => ({ isComplete: await rollUp(ctx, REFRESH_MS) }),
});

/** Returns whether it caught up in time. Finding changes gets half of the time, so that a flood cannot stop the rest. */
async function rollUp(
  ctx: Pick<ActionCtx, "runQuery" | "runMutation">,
  durationMs: number,
): Promise<boolean> {
  const { rollups } = internal;
  const startedAtMs = Date.now();
  /** Runs `step` until it has no more work, and at least once. */
  const drain = async (share: number, step: () => Promise<boolean>): Promise<boolean> => {
    while (await step()) if (Date.now() - startedAtMs > share * durationMs) return false;
    return true;
  };
  let readUntilMs = startedAtMs;
  const isSwept = await drain(0.25, () => ctx.runMutation(rollups.sweep, {}));
  const isRead = await drain(0.5, async () => {
    const changes: Changes = await ctx.runQuery(rollups.changes, { nowMs: Date.now() });
    readUntilMs = changes.readUntilMs;
    return !(await ctx.runMutation(rollups.advance, { changes })) || changes.hasMore;
  });
  const isComputed = await drain(1, async () => {
    const computed: Computed[] = await ctx.runQuery(rollups.compute, { nowMs: Date.now() });
    if (computed.length > 0) await ctx.runMutation(rollups.store, { computed });
    return computed.length > 0;
  });
  const isComplete = isSwept && isRead && isComputed;
  if (isComplete) await ctx.runMutation(rollups.finish, { asOfMs: Math.min(startedAtMs, readUntilMs) });
  return isComplete;
}

/** The first call starts the sweep that rolls up the data of earlier releases. */
async function openState(ctx: MutationCtx): Promise<Doc<"rollupState">> {
  const found = await findRollupState(ctx);
  if (found !== null) {
    if (found.rulesVersion === undefined)
      await handOverFees(ctx, Math.min(found.asOfMs ?? Infinity, Date.now()));
    const isCurrent = found.hasMonths && found.rulesVersion === RULES_VERSION;
    const afterClockChange = restartAfterClockChange(found, Date.now());
    const restart = isCurrent ? afterClockChange : { ...afterClockChange, ...FIRST_SWEEP };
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

/** In version 0.3 the rollup found the customers of a fee that an edit added. It may not have reached all of them. */
async function handOverFees(ctx: MutationCtx, sinceMs: number): Promise<void> {
  for (const { key, fee } of await listPlans(ctx))
    if (fee !== undefined) await scheduleFeeWatch(ctx, key, sinceMs);
}

/** In health, the worker's last good run is the time of its figures. */
async function markCurrent(ctx: MutationCtx, state: Doc<"rollupState">, asOfMs: number): Promise<null> {
  await ctx.db.patch(state._id, { asOfMs });
  await markGoodRun(ctx, NAME, asOfMs);
  return null;
}

export const sweep = internalMutation({
  args: {},
  returns: v.boolean(),
  handler: async (ctx) => await sweepPage(ctx, await openState(ctx)),
});

export const changes = internalQuery({
  args: { nowMs: v.number() },
  returns: changesValidator,
  handler: async (ctx, { nowMs }) =>
    await readChanges(ctx, must(await findRollupState(ctx), "the rollup has not started").cursors, nowMs),
});

export const advance = internalMutation({
  args: { changes: changesValidator },
  returns: v.boolean(),
  handler: async (ctx, args) => await applyChanges(ctx, await openState(ctx), args.changes),
});

export const compute = internalQuery({
  args: { nowMs: v.number() },
  returns: v.array(computedValidator),
  handler: (ctx, { nowMs }) => computeDue(ctx, nowMs),
});

export const store = internalMutation({
  args: { computed: v.array(computedValidator) },
  returns: v.null(),
  handler: async (ctx, { computed }) => {
    await storeComputed(ctx, await openState(ctx), computed, Date.now());
    return null;
  },
});

export const finish = internalMutation({
  args: { asOfMs: v.number() },
  returns: v.null(),
  handler: async (ctx, { asOfMs }) => await markCurrent(ctx, await openState(ctx), asOfMs),
});
