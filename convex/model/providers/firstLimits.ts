import type { Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findLimit } from "../../lib/lookups";
import { limitedFeatures } from "../catalog/features";

/* Jobs start as soon as a feature's first limit is stored, so the usage that is already on its meter must come first. */

export async function featuresWithoutLimit(ctx: MutationCtx, accountId: Id<"accounts">): Promise<string[]> {
  const features: string[] = [];
  for (const feature of await limitedFeatures(ctx))
    if (((await findLimit(ctx, accountId, feature))?.readAtMs ?? null) === null) features.push(feature);
  return features;
}

/** Turns a first limit that this transaction has stored into a failed read. Returns whether it did. */
export async function withholdLimit(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  feature: string,
  nowMs: number,
): Promise<boolean> {
  const row = await findLimit(ctx, accountId, feature);
  // Earlier usage changes nothing without a limit, or under a limit of 0.
  if (!row?.limitUnits) return false;
  const failure = { refreshFailedAtMs: nowMs, refreshFailure: "the usage so far could not be read" };
  await ctx.db.patch(row._id, { limitUnits: null, readAtMs: null, ...failure });
  return true;
}
