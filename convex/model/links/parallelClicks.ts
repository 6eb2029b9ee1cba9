import { type ClickQuota, parallelUnitsFor } from "../../../lib/rules/links/parallel-clicks";
import { internal } from "../../_generated/api";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { subscribedEndpoints } from "../gate/notifications";
import type { GateState } from "../gate/state";
import { type ClickLimit, readClickQuota } from "./clickLimit";

/* Lets a limited customer's batches run together. lib/rules/links/parallel-clicks.ts says why the limit stays exact. */

/** Returns the quota that a batch is checked against. Far from the limit, the read conflicts with no other click. */
export async function readBatchQuota(state: GateState<MutationCtx>, limit: ClickLimit): Promise<ClickQuota> {
  const { ctx, account, nowMs } = state;
  if (account.parallelClickUnits !== undefined) {
    const args = { accountId: account._id, atMs: limit.terms.atMs, nowMs };
    const { quota, snapshotTs } = await ctx.runQuery(internal.clicks.quota, args, { useStaleSnapshot: true });
    // Convex may give a nested query an older snapshot, which could miss any number of batches.
    if (quota !== null && snapshotTs === snapshotTsOf(ctx)) return quota;
  }
  return await readClickQuota(state, limit);
}

/** Adapts the account's `parallelClickUnits` to the quota after a batch. The limit is exact only if every batch does. */
export async function updateParallelUnits(state: GateState<MutationCtx>, quota: ClickQuota): Promise<void> {
  // The embedded engine runs one mutation at a time. A snapshot gains nothing there, and slows a lone click by 25%.
  if (process.env.LOCAL_CONVEX_CONCURRENCY === "1") return;
  const { ctx, account } = state;
  const endpoints = await subscribedEndpoints(state, "usage.threshold_reached");
  const parallelClickUnits =
    parallelUnitsFor(
      quota,
      endpoints.flatMap(({ thresholds }) => thresholds),
    ) || undefined;
  if (parallelClickUnits !== account.parallelClickUnits)
    await ctx.db.patch(account._id, { parallelClickUnits });
}

/** Returns null on a backend that lacks the call. There, a nested query always has its parent's snapshot. */
export function snapshotTsOf({ meta }: Pick<QueryCtx, "meta">): bigint | null {
  try {
    return meta.getSnapshotTs();
  } catch (error) {
    if (error instanceof Error && error.message.includes("Unknown operation")) return null;
    throw error;
  }
}
