import { v } from "convex/values";
import type { Stripe } from "stripe";
import { writingUntil } from "../../../../lib/providers/stripe/client";
import { isDue } from "../../../../lib/shared/due";
import { MINUTE_MS } from "../../../../lib/shared/durations";
import { internal } from "../../../_generated/api";
import type { Doc } from "../../../_generated/dataModel";
import { type ActionCtx, internalMutation, type MutationCtx } from "../../../_generated/server";
import { withStripe } from "../reads/refresh";

export const experimental_reuseContext = true;

/*
 * One sync runs at a time, across all plans. A sync creates what it has not found at Stripe, and plans share meters, so
 * two would both create the same meter or price.
 */

/** Enough for the few requests that each of a plan's prices takes. It is also the delay that a dead sync causes. */
const LEASE_MS = 2 * MINUTE_MS;

type Lease = Pick<Doc<"stripeSyncs">, "_id" | "leaseExpiresAtMs">;

/** Runs `work` with a client that cannot write after the lease has expired, and then ends the lease. */
export async function underSyncLease<Result>(
  ctx: ActionCtx,
  { _id: leaseId, leaseExpiresAtMs }: Lease,
  work: (stripe: Stripe) => Promise<Result>,
): Promise<Result> {
  try {
    return await withStripe(work, writingUntil(leaseExpiresAtMs));
  } finally {
    await ctx.runMutation(internal.model.subscriptions.sales.syncLease.release, { leaseId });
  }
}

async function endLease(ctx: MutationCtx, { _id, waiting }: Doc<"stripeSyncs">): Promise<void> {
  await ctx.db.delete(_id);
  for (const sync of waiting) await ctx.scheduler.runAfter(0, internal.billing.stripeSync.afterEdit, sync);
}

/**
 * Returns null if another sync has the lease. The `automatic` sync then starts again when that lease ends, once for each
 * plan, so that it occupies none of the scheduler's slots while it waits.
 */
export const claim = internalMutation({
  args: { automatic: v.optional(v.object({ key: v.string(), failures: v.number() })) },
  returns: v.nullable(v.object({ _id: v.id("stripeSyncs"), leaseExpiresAtMs: v.number() })),
  handler: async (ctx, { automatic }): Promise<Lease | null> => {
    const [held, nowMs] = [await ctx.db.query("stripeSyncs").first(), Date.now()];
    if (held === null || isDue(held.leaseExpiresAtMs, nowMs)) {
      if (held !== null) await endLease(ctx, held);
      const leaseExpiresAtMs = nowMs + LEASE_MS;
      return { _id: await ctx.db.insert("stripeSyncs", { leaseExpiresAtMs, waiting: [] }), leaseExpiresAtMs };
    }
    if (automatic === undefined) return null;
    const { _id: leaseId, leaseExpiresAtMs, waiting } = held;
    // The holder may die without releasing the lease.
    if (waiting.length === 0)
      await ctx.scheduler.runAt(leaseExpiresAtMs, internal.model.subscriptions.sales.syncLease.release, {
        leaseId,
      });
    await ctx.db.patch(leaseId, {
      waiting: [...waiting.filter(({ key }) => key !== automatic.key), automatic],
    });
    return null;
  },
});

export const release = internalMutation({
  args: { leaseId: v.id("stripeSyncs") },
  returns: v.null(),
  handler: async (ctx, { leaseId }): Promise<null> => {
    const lease = await ctx.db.get(leaseId);
    if (lease !== null) await endLease(ctx, lease);
    return null;
  },
});
