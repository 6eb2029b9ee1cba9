import { v } from "convex/values";
import { internal } from "./_generated/api";
import type { Id } from "./_generated/dataModel";
import { noteRun } from "./model/operations/auditLog";
import { operatorAction } from "./lib/functions";
import { internalAction } from "./lib/conflictRetry";
import { beginRun, lastStartedAtMs } from "./lib/runs";
import { notFoundValidator } from "./tables/validators";
import {
  NAME,
  ranValidator,
  type Ran,
  placeValidator,
  BEGINNING,
  checkAccount,
  drive,
} from "./model/inbox/driftRun";

/**
 * Compares what events have told of each customer with what the provider says, for events that never came. Nothing is
 * believed that was read once (lib/inbox/drift.ts); what is, goes through the facts and effects that events go through.
 */

export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    await beginRun(ctx, NAME);
    await drive(ctx, BEGINNING);
    return null;
  },
});

/** What is left of a run that failed, unless another one has begun since: that one has its own. */
export const retry = internalAction({
  args: { place: placeValidator, failedRunStartedAtMs: v.number() },
  returns: v.null(),
  handler: async (ctx, { place, failedRunStartedAtMs }) => {
    if ((await lastStartedAtMs(ctx, NAME)) !== failedRunStartedAtMs) return null;
    await beginRun(ctx, NAME);
    await drive(ctx, place);
    return null;
  },
});

/** The same run, in another action. */
export const goOn = internalAction({
  args: { place: placeValidator },
  returns: v.null(),
  handler: async (ctx, { place }) => {
    await drive(ctx, place);
    return null;
  },
});

/** One account, when there is a reason to: a difference that was seen five minutes ago, or a first sign-in. */
export const checkOne = internalAction({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }) => {
    await checkAccount(ctx, accountId);
    return null;
  },
});

/** On demand: all accounts as the cron does, or one, which is no run of its own. */
export const check = operatorAction({
  args: { accountId: v.optional(v.string()) },
  returns: v.union(ranValidator, notFoundValidator),
  handler: async (ctx, args): Promise<Ran | { kind: "not_found" }> => {
    if (args.accountId === undefined) {
      await noteRun(ctx, "drift_checked", null);
      await beginRun(ctx, NAME);
      return await drive(ctx, BEGINNING);
    }
    const accountId: Id<"accounts"> | null = await ctx.runQuery(internal.accounts.idOf, {
      accountId: args.accountId,
    });
    if (accountId === null) return { kind: "not_found" };
    await noteRun(ctx, "drift_checked", accountId);
    return await checkAccount(ctx, accountId);
  },
});
