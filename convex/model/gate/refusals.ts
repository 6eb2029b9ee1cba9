import { EXPIRE_BATCH_MAX } from "../../../lib/rules/gate/expire";
import type { QuotaRefusal } from "../../../lib/rules/gate/quota";
import { decideRefusalRow } from "../../../lib/rules/gate/refusal-rows";
import type { Refusal } from "../../../lib/rules/gate/types";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findBilling } from "../../lib/lookups";
import { limitResetOf } from "./dailyUnits";
import type { GateState } from "./state";

/** A refused job, extension or event. Extensions cause webhooks but are not listed. */
export interface RefusedRequest extends Pick<Doc<"refusals">, "key" | "kind" | "requestedUnits" | "refusal"> {
  readonly feature: string;
  readonly source: "job" | "extension" | "event";
}

/** Adds the feature, and when daily units or the end of a running job's lease can make room. */
export async function completeRefusal(
  state: GateState,
  feature: string,
  refusal: Refusal | QuotaRefusal,
  askingJobId?: Id<"jobs">,
): Promise<Refusal> {
  if (refusal.code === "out_of_range" || refusal.code === "key_conflict") return refusal;
  if (refusal.code === "limit_reached" && refusal.cap === undefined) {
    const neededUnits = Math.max(1, refusal.requestedUnits - refusal.freeUnits - refusal.heldUnits);
    const resetsAtMs = await limitResetOf(state, feature, neededUnits);
    if (resetsAtMs !== undefined) return { ...refusal, feature, resetsAtMs };
  }
  if (refusal.code !== "held_by_running_jobs") return { ...refusal, feature };
  return {
    ...refusal,
    feature,
    earliestLeaseExpiresAtMs: await earliestLeaseEndMs(state, feature, askingJobId),
  };
}

/** A job that asks for more does not wait for itself. */
async function earliestLeaseEndMs(
  state: GateState,
  feature: string,
  askingJobId?: Id<"jobs">,
): Promise<number> {
  const { cycle, nowMs } = state;
  const running = await state.runningJobs(EXPIRE_BATCH_MAX);
  // Jobs of other features and cycles can come first. If none of these matches, the first is a lower bound.
  const others = running.filter(({ _id }) => _id !== askingJobId);
  const earliest = others.find((job) => job.cycle === cycle.name && job.feature === feature) ?? others[0];
  return earliest?.leaseExpiresAtMs ?? nowMs;
}

/**
 * Stores refusals for support. A flood cannot fill the disk: one rate refusal is kept per window, and beyond a number of
 * rows per minute the last row counts the rest.
 */
export async function storeRefusals(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  refusals: readonly RefusedRequest[],
  nowMs: number,
): Promise<void> {
  let newest: Pick<Doc<"refusals">, "_id" | "atMs" | "ordinal" | "times"> | null | undefined;
  let gathered: Partial<Doc<"refusals">> | null = null;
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
      gathered = { ...fields, times: row.times };
    }
  }
  if (newest && gathered !== null) await ctx.db.patch(newest._id, gathered);
}

async function repeatsRateRefusal(ctx: MutationCtx, accountId: Id<"accounts">): Promise<boolean> {
  const billing = await findBilling(ctx, accountId);
  if (billing === null) return false;
  if (billing.refusedWindowStartMs === billing.windowStartMs) return true;
  await ctx.db.patch(billing._id, { refusedWindowStartMs: billing.windowStartMs });
  return false;
}
