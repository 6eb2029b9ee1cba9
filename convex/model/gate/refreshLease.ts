import type { LimitRow } from "../../../lib/rules/gate/limit-cache";
import { formatRefreshLease } from "../../../lib/rules/gate/refresh-lease";
import type { Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findLimit } from "../../lib/lookups";

/** The limit has to be read first: whoever is given the lease reads it, everybody else waits. */
export type RefreshAnswer =
  | { kind: "refresh_needed"; accountId: string; feature: string; refreshLease: string }
  | { kind: "refresh_pending"; retryAfterMs: number };

/** Writes the lease that `lib/rules/gate/limit-cache.ts` granted and tells it to its holder. */
export async function grantRefreshLease(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  feature: string,
  granted: LimitRow,
): Promise<RefreshAnswer> {
  const { refreshFence, refreshLeaseExpiresAtMs } = granted;
  const stored = await findLimit(ctx, accountId, feature);
  if (stored === null) {
    await ctx.db.insert("limits", { accountId, feature, ...granted });
  } else {
    await ctx.db.patch(stored._id, { refreshFence, refreshLeaseExpiresAtMs });
  }
  return {
    kind: "refresh_needed",
    accountId,
    feature,
    refreshLease: formatRefreshLease(feature, refreshFence),
  };
}
