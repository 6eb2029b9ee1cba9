import { omit } from "convex-helpers";
import { type ObjectType, v } from "convex/values";
import { limitsValidator, RECORD_FIELDS } from "../../../lib/pricing/fields";
import { patchedRecords, recordPatchArgs } from "../../../lib/pricing/requests";
import type { MutationCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { findLocalPlan, planArgs, type SavedPlan, savePlan } from "./plans";

export const planPatchArgs = {
  ...planArgs,
  ...recordPatchArgs,
  name: v.optional(v.string()),
  limits: v.optional(limitsValidator),
};

/** Changes only what is sent. Records, such as `limits` and `flags`, are merged by key. */
export async function patchPlan(
  ctx: MutationCtx,
  patch: ObjectType<typeof planPatchArgs>,
  actor: string,
  nowMs: number,
): Promise<SavedPlan> {
  const plan =
    (await findLocalPlan(ctx, patch.key)) ??
    refuse("not_found", `No such plan: ${JSON.stringify(patch.key)}`);
  const { name = plan.name, currency = plan.currency } = patch;
  const records = patchedRecords(plan, patch);
  const prices = records.prices ?? undefined;
  // Prices are amounts of the plan's currency, so relabelling them would be a guess.
  const kept = Object.keys(prices ?? {}).filter((feature) => !Object.hasOwn(patch.prices ?? {}, feature));
  if (currency !== plan.currency && kept.length > 0)
    refuse("invalid", `To change the currency, also send the prices of: ${kept.join(", ")}`);
  // A limit of null is unlimited, so it is not removed.
  const limits = { ...plan.limits, ...patch.limits };
  return await savePlan(
    ctx,
    { ...omit(patch, RECORD_FIELDS), ...records, name, currency, limits, prices },
    actor,
    nowMs,
  );
}
