import { type ObjectType, v } from "convex/values";
import { priceRuleValidator } from "../../../lib/billing/prices";
import type { MutationCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { limitsValidator } from "../../tables/validators";
import { findLocalPlan, planChangeArgs, type SavedPlan, savePlan } from "./plans";
import { pricingArgs } from "./pricing";

export const planPatchArgs = {
  ...pricingArgs,
  ...planChangeArgs,
  key: v.string(),
  name: v.optional(v.string()),
  limits: v.optional(limitsValidator),
  currency: v.optional(v.string()),
  prices: v.optional(v.union(v.record(v.string(), v.union(priceRuleValidator, v.null())), v.null())),
  included: v.optional(v.union(v.record(v.string(), v.union(v.number(), v.null())), v.null())),
  includedPerSeat: v.optional(v.union(v.record(v.string(), v.union(v.number(), v.null())), v.null())),
  flags: v.optional(v.union(v.record(v.string(), v.union(v.boolean(), v.null())), v.null())),
  lowBalance: v.optional(v.union(v.record(v.string(), v.union(v.number(), v.null())), v.null())),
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
  const prices = merged(plan.prices, patch.prices);
  // Prices are amounts of the plan's currency, so relabelling them would be a guess.
  const kept = Object.keys(prices ?? {}).filter((feature) => !Object.hasOwn(patch.prices ?? {}, feature));
  if (currency !== plan.currency && kept.length > 0)
    refuse("invalid", `To change the currency, also send the prices of: ${kept.join(", ")}`);
  const limits = { ...plan.limits, ...patch.limits };
  const included = merged(plan.included, patch.included) ?? null;
  const includedPerSeat = merged(plan.includedPerSeat, patch.includedPerSeat) ?? null;
  const flags = merged(plan.flags, patch.flags) ?? null;
  const lowBalance = merged(plan.lowBalance, patch.lowBalance) ?? null;
  const change = { ...patch, name, currency, limits, prices, included, includedPerSeat, flags, lowBalance };
  return await savePlan(ctx, change, actor, nowMs);
}

/** Null removes one key's value, or all of them. */
function merged<Value>(
  stored: Record<string, Value> | undefined,
  sent: Record<string, Value | null> | null | undefined,
): Record<string, Value> | undefined {
  if (sent === undefined) return stored;
  const entries = Object.entries(sent === null ? {} : { ...stored, ...sent });
  const kept = entries.filter((entry): entry is [string, Value] => entry[1] !== null);
  return kept.length === 0 ? undefined : Object.fromEntries(kept);
}
