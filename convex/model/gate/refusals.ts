import { EXPIRE_BATCH_MAX } from "../../../lib/rules/gate/expire";
import type { QuotaRefusal } from "../../../lib/rules/gate/quota";
import { decideRefusalRow } from "../../../lib/rules/gate/refusal-rows";
import type { Refusal } from "../../../lib/rules/gate/types";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findBilling } from "../../lib/lookups";
import { dailyLimitResetTimeOf } from "./dailyUnits";
import type { GateState } from "./state";

/**
 * A refused job, extension or usage event. A refused extension triggers webhooks, but is not stored in the list of
 * refusals.
 */
export type RefusedRequest = Pick<Doc<"refusals">, "key" | "kind" | "requestedUnits" | "refusal"> & {
  readonly feature: string;
  readonly source: "job" | "extension" | "event";
};

/**
 * Completes a refusal with its feature and the time at which a retry could succeed: when daily units reset, or a
 * running job's lease ends.
 */
export async function completeRefusal(
  state: GateState,
  feature: string,
  refusal: Refusal | QuotaRefusal,
  extendingJobId?: Id<"jobs">,
): Promise<Refusal> {
  if (refusal.code === "out_of_range" || refusal.code === "key_conflict") return refusal;
  if (refusal.code === "limit_reached" && refusal.cap === undefined && refusal.parentJobId === undefined) {
    const neededUnits = Math.max(1, refusal.requestedUnits - refusal.freeUnits - refusal.heldUnits);
    const resetsAtMs = await dailyLimitResetTimeOf(state, feature, neededUnits);
    if (resetsAtMs !== undefined) return { ...refusal, feature, resetsAtMs };
  }
  if (refusal.code !== "held_by_running_jobs") return { ...refusal, feature };
  return {
    ...refusal,
    feature,
    earliestLeaseExpiresAtMs: await earliestLeaseEndMs(state, feature, extendingJobId),
  };
}

/**
 * Returns when the first lease of a running job ends. A job that requests an extension is excluded, because it cannot
 * wait for its own hold.
 */
async function earliestLeaseEndMs(
  state: GateState,
  feature: string,
  extendingJobId?: Id<"jobs">,
): Promise<number> {
  const { cycle, nowMs } = state;
  const running = await state.runningJobs(EXPIRE_BATCH_MAX);
  // The list holds only the leases that end soonest, so all of them may belong to other features or cycles. In that
  // case, use the first lease as a lower bound.
  const others = running.filter(({ _id }) => _id !== extendingJobId);
  const earliest = others.find((job) => job.cycle === cycle.name && job.feature === feature) ?? others[0];
  return earliest?.leaseExpiresAtMs ?? nowMs;
}

/**
 * Stores refusals so that support staff can look them up. Two bounds keep a flood from filling the disk. Only one
 * `rate_limited` refusal is stored per rate window. After a maximum number of rows per minute, further refusals only
 * increment a counter on the newest row.
 */
export async function storeRefusals(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  refusals: readonly RefusedRequest[],
  nowMs: number,
): Promise<void> {
  let newest: Pick<Doc<"refusals">, "_id" | "atMs" | "ordinal" | "times"> | null | undefined;
  let aggregated: Partial<Doc<"refusals">> | null = null;
  let hasRateRefusal = false;
  for (const { source, feature: _feature, ...refused } of refusals) {
    if (source === "extension") continue;
    // A paused account has no rate window, so its refusals are all kept.
    if (refused.refusal.code === "rate_limited" && refused.refusal.limitPerMinute > 0) {
      const isRepeat = hasRateRefusal || (await repeatsRateRefusal(ctx, accountId));
      hasRateRefusal = true;
      if (isRepeat) continue;
    }
    newest ??= await ctx.db
      .query("refusals")
      .withIndex("by_account", (q) => q.eq("accountId", accountId))
      .order("desc")
      .first();
    const fields = { ...refused, isEvent: source === "event" ? (true as const) : undefined, atMs: nowMs };
    const row = decideRefusalRow(newest, nowMs);
    if (row.kind === "own") {
      const own = { accountId, ...fields, ordinal: row.ordinal, times: 1 };
      newest = { _id: await ctx.db.insert("refusals", own), ...own };
    } else if (newest !== null) {
      newest = { ...newest, times: row.times };
      aggregated = { ...fields, times: row.times };
    }
  }
  if (newest && aggregated !== null) await ctx.db.patch(newest._id, aggregated);
}

async function repeatsRateRefusal(ctx: MutationCtx, accountId: Id<"accounts">): Promise<boolean> {
  const billing = await findBilling(ctx, accountId);
  if (billing === null) return false;
  if (billing.refusedWindowStartMs === billing.windowStartMs) return true;
  await ctx.db.patch(billing._id, { refusedWindowStartMs: billing.windowStartMs });
  return false;
}
