import { v } from "convex/values";
import { internal } from "./_generated/api";
import { accountAction } from "./lib/functions";
import { internalAction } from "./lib/conflictRetry";
import { startedValidator } from "./model/metering/reportRounds";
import { report, reportOne } from "./model/metering/reportRun";
import { sendInThisAction } from "./model/providers/stripe/send";

/**
 * Sends the totals of marked meters to the provider, oldest mark first. Each meter is claimed right before its write,
 * so that a lease never waits behind the writes of others; the claim, the write and what came of it are three steps,
 * and a run that dies between two of them leaves an ended lease, which the next run takes for a mark.
 */

export const run = internalAction({
  /** wake.ts starts the run in its own transaction. */
  args: { started: v.optional(startedValidator) },
  returns: v.null(),
  handler: async (ctx, { started }): Promise<null> => {
    await report(
      ctx,
      started ?? (await ctx.runMutation(internal.model.metering.reportRounds.start, { isPeriodic: true })),
      sendInThisAction,
    );
    return null;
  },
});

/** Between two runs, when meters are about to close. Not a run of its own: it leaves the run's row alone. */
export const flush = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    await reportOne(ctx, null, sendInThisAction);
    return null;
  },
});

/**
 * For a customer who is about to change the plan: what was used up to now is sent while the agreement still takes it.
 * A total that comes after its end would have to go before a person.
 */
export const sendOwn = accountAction({
  scope: null,
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    const asking = { who: ctx.accountId, act: "send_meters" as const };
    const mayAsk: boolean = await ctx.runMutation(internal.model.providers.throttle.take, asking);
    if (mayAsk) await reportOne(ctx, ctx.accountId);
    return null;
  },
});
