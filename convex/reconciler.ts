import { v } from "convex/values";
import { retryRun, runAll, type RunResult } from "./lib/accountRunner";
import { internalAction } from "./lib/conflictRetry";
import { checkpointValidator, reconciler } from "./model/metering/reconcileRun";

/* Checks counters against ledger entries and the ledger against the provider's meters. A reading never changes the ledger. */

/** The nightly run. */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx): Promise<null> => throwIfFailed(await runAll(ctx, reconciler)),
});

/** Continues a run whose action ran out of time. */
export const goOn = internalAction({
  args: { place: checkpointValidator },
  returns: v.null(),
  handler: async (ctx, { place }): Promise<null> => throwIfFailed(await runAll(ctx, reconciler, place)),
});

export const retry = internalAction({
  args: { place: checkpointValidator, failedRunStartedAtMs: v.number() },
  returns: v.null(),
  handler: async (ctx, args): Promise<null> => throwIfFailed(await retryRun(ctx, reconciler, args)),
});

function throwIfFailed(result: RunResult<unknown> | null): null {
  if (result?.status !== "failed") return null;
  const { errors, unread } = result.counts;
  throw new Error(`meters without a confirmed repair: ${errors}; unreadable meters: ${unread}`);
}
