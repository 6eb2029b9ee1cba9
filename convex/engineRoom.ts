import { v } from "convex/values";
import { changeInstant, DELIVERIES, shuffled, stepsOf } from "../lib/rules/inbox/scenario";
import { checkUnits } from "../lib/shared/units";
import { internal } from "./_generated/api";
import { allowances } from "./model/accounts/allowances";
import { planAndBalance } from "./model/labs/engineRoomState";
import { operatorMutation, operatorQuery } from "./lib/functions";
import { refuse } from "./lib/refuse";
import { topPlan, openAccount, runViewValidator, viewRun } from "./model/labs/engineRoomRuns";

export const experimental_reuseContext = true;

/**
 * The Engine Room: nine deliveries of three events to a throw-away account, through the code of the live inbox, and
 * beside it through a handler as tutorials show it, which touches nothing but its own two numbers in the run.
 */

const SEED_MAX = 2 ** 32 - 1;

/** Starts a run. Without a seed the deliveries come in the order of S10; with one in the order that it tells. */
export const start = operatorMutation({
  args: { seed: v.optional(v.number()) },
  returns: v.object({ runId: v.string() }),
  handler: async (ctx, { seed }) => {
    const fault = seed === undefined ? null : checkUnits("seed", seed, { maximum: SEED_MAX });
    if (fault !== null) refuse("invalid", fault.message);
    const catalogue = allowances();
    const top = topPlan(catalogue);
    if (top === null) refuse("invalid", "no plan in HOLDFAST_ALLOWANCES has more credits than the free one");

    const nowMs = Date.now();
    const changedAtMs = changeInstant(nowMs);
    const accountId = await openAccount(ctx, changedAtMs, nowMs);
    const begin = await planAndBalance(ctx, { accountId, changedAtMs });
    const order = seed === undefined ? DELIVERIES : shuffled(DELIVERIES, seed);
    const runId = await ctx.db.insert("engineRoomRuns", {
      accountId,
      seed: seed ?? null,
      ...top,
      changedAtMs,
      start: begin,
      script: [...stepsOf(order)],
      naive: begin,
      steps: [],
      failure: null,
      startedAtMs: nowMs,
    });
    const driverId = await ctx.scheduler.runAfter(0, internal.engineRoomSteps.drive, { runId });
    await ctx.db.patch(runId, { driverId });
    return { runId };
  },
});

/** One run, live. Null for one that is not there, or not any more. */
export const get = operatorQuery({
  allowReadOnly: true,
  args: { runId: v.string() },
  returns: v.union(runViewValidator, v.null()),
  handler: async (ctx, { runId }) => {
    const id = ctx.db.normalizeId("engineRoomRuns", runId);
    const run = id === null ? null : await ctx.db.get(id);
    return run === null ? null : await viewRun(ctx, run);
  },
});

/** The newest run, live. */
export const latest = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.union(runViewValidator, v.null()),
  handler: async (ctx) => {
    const run = await ctx.db.query("engineRoomRuns").order("desc").first();
    return run === null ? null : await viewRun(ctx, run);
  },
});
