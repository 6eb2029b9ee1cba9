import { v } from "convex/values";
import { internalAction } from "./lib/conflictRetry";
import { beginRun, lastStartedAtMs } from "./lib/runs";
import { NAME, placeValidator, BEGINNING, insist, drive } from "./model/ledger/reconcileRun";

/**
 * Proves that the provider's meters show what the ledger says: counters against rows, ledger against meter, and where
 * they differ a repair that is read back. The ledger is the fact; nothing a meter says changes it.
 *
 * Every account that is no throw-away one is gone through, in pages; a run that has taken long hands on to a scheduled
 * continuation, because an action may not run for more than ten minutes. It does so wherever it is, also in the middle
 * of a counter, so one large meter keeps no run from its end.
 */

/** Every night. A run with errors, or with meters that could not be read, ends with an error. */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    await beginRun(ctx, NAME);
    insist(await drive(ctx, BEGINNING));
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
    insist(await drive(ctx, place));
    return null;
  },
});

/** The same run, in another action. */
export const goOn = internalAction({
  args: { place: placeValidator },
  returns: v.null(),
  handler: async (ctx, { place }) => {
    insist(await drive(ctx, place));
    return null;
  },
});
