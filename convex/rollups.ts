import { v } from "convex/values";
import { must } from "../lib/shared/assert";
import { internalMutation, internalQuery } from "./_generated/server";
import { scheduledAction, scheduledMutation } from "./lib/background";
import { operatorAction } from "./lib/functions";
import { applyChanges, changesValidator, readChanges, sweepPage } from "./model/dashboard/changes";
import {
  computeDueRollups,
  computedRollupValidator,
  storeComputedRollups,
} from "./model/dashboard/recompute";
import { REFRESH_RUN_LIMITS, rollUp, SCHEDULED_RUN_LIMITS } from "./model/dashboard/rollupRun";
import { finishRollup, getOrCreateRollupState, wakeRollup } from "./model/dashboard/rollupState";
import { resumeOriginScan } from "./model/links/origins";
import { findRollupState, markPlanChanged } from "./model/records/customerIndex";

export const experimental_reuseContext = true;

/*
 * The rollup worker, which computes the figures for the overview, the monthly statements and the customer list. Runs
 * may safely overlap, because each step checks that its input is unchanged before it writes.
 */

export const wake = scheduledMutation({
  args: {},
  handler: async (ctx) => {
    await resumeOriginScan(ctx, Date.now());
    await wakeRollup(ctx, Date.now());
  },
});

export const run = scheduledAction({
  args: { customersMax: v.optional(v.number()) },
  handler: (ctx, limits) => rollUp(ctx, { ...SCHEDULED_RUN_LIMITS, ...limits }),
});

export const refresh = operatorAction({
  args: {},
  returns: v.object({ isComplete: v.boolean() }),
  handler: async (ctx): Promise<{ isComplete: boolean }> => ({
    isComplete: await rollUp(ctx, REFRESH_RUN_LIMITS),
  }),
});

/** Follows a plan's edit. In the edit's own transaction, it would conflict with every write of a running rollup. */
export const sweepPlan = scheduledMutation({
  args: { planKey: v.nullable(v.string()) },
  handler: (ctx, { planKey }) => markPlanChanged(ctx, planKey),
});

export const sweep = internalMutation({
  args: {},
  returns: v.boolean(),
  handler: async (ctx) => await sweepPage(ctx, await getOrCreateRollupState(ctx)),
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
  handler: async (ctx, args) => await applyChanges(ctx, await getOrCreateRollupState(ctx), args.changes),
});

export const compute = internalQuery({
  args: { nowMs: v.number() },
  returns: v.array(computedRollupValidator),
  handler: (ctx, { nowMs }) => computeDueRollups(ctx, nowMs),
});

/**
 * Stores computed figures. Returns whether this is the first pass over all customers. The screens have no complete
 * figures until that pass ends.
 */
export const store = internalMutation({
  args: { computed: v.array(computedRollupValidator) },
  returns: v.object({ isFirstPass: v.boolean() }),
  handler: async (ctx, { computed }) => {
    const state = await getOrCreateRollupState(ctx);
    await storeComputedRollups(ctx, state, computed, Date.now());
    return { isFirstPass: state.asOfMs === null };
  },
});

/** `asOfMs` is the time up to which the run has found all changes. */
export const finish = internalMutation({
  args: { asOfMs: v.number() },
  handler: (ctx, { asOfMs }): Promise<void> => finishRollup(ctx, asOfMs),
});
