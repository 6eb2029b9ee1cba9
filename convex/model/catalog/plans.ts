import { type Infer, v } from "convex/values";
import { checkUnits } from "../../../lib/shared/units";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { limitsValidator, priceFields } from "../../tables/validators";
import { recordAct } from "../operations/auditLog";
import { checkKeyAndName, meteredFeatures, requireFeature } from "./features";
import { CURRENCY_PATTERN, CURRENCY_RULE, PRICE_PATTERN, PRICE_RULE } from "../../../lib/billing/money";
import { planSubject, recordTerms } from "../billing/prices";

const PLANS_MAX = 200;

export const planValidator = v.object({
  key: v.string(),
  name: v.string(),
  limits: limitsValidator,
  ...priceFields,
});
export type LocalPlan = Infer<typeof planValidator>;

export function findLocalPlan(ctx: Pick<QueryCtx, "db">, key: string): Promise<Doc<"plans"> | null> {
  return ctx.db
    .query("plans")
    .withIndex("by_key", (q) => q.eq("key", key))
    .unique();
}

export async function listPlans(ctx: Pick<QueryCtx, "db">): Promise<LocalPlan[]> {
  const rows = await ctx.db.query("plans").withIndex("by_key").take(PLANS_MAX);
  return rows.map(({ _id, _creationTime, ...plan }) => plan);
}

/** Throws `invalid` with the known keys. */
export async function requirePlan(ctx: Pick<QueryCtx, "db">, key: string): Promise<void> {
  if ((await findLocalPlan(ctx, key)) !== null) return;
  const known = (await listPlans(ctx)).map((plan) => plan.key).join(", ");
  refuse("invalid", `Unknown plan ${JSON.stringify(key)}. Known plans: ${known || "none"}`);
}

/** Creates or replaces a plan. The gate reads plans directly, so new limits apply to the next request. */
export async function savePlan(
  ctx: MutationCtx,
  plan: LocalPlan,
  actor: string,
  nowMs: number,
): Promise<void> {
  checkKeyAndName(plan);
  await checkLimits(ctx, plan.limits);
  await checkPrices(ctx, plan);
  const row = await findLocalPlan(ctx, plan.key);
  if (row !== null) await ctx.db.replace(row._id, plan);
  else if ((await listPlans(ctx)).length < PLANS_MAX) await ctx.db.insert("plans", plan);
  else refuse("invalid", `An installation can have at most ${PLANS_MAX} plans`);
  const { currency, prices } = plan;
  await recordTerms(ctx, planSubject(plan.key), { planKey: plan.key, currency, prices }, nowMs);
  const details = {
    key: plan.key,
    name: plan.name,
    limits: JSON.stringify(plan.limits),
    ...(prices && { prices: `${currency} ${JSON.stringify(prices)}` }),
  };
  await recordAct(ctx, { actor, action: "plan_saved", accountId: null, details, nowMs });
}

export async function checkLimits(ctx: Pick<QueryCtx, "db">, limits: LocalPlan["limits"]): Promise<void> {
  for (const [feature, units] of Object.entries(limits)) {
    await requireFeature(ctx, feature);
    const error = units === null ? null : checkUnits(`limits.${feature}`, units);
    if (error !== null) refuse("invalid", error.message);
  }
}

async function checkPrices(ctx: Pick<QueryCtx, "db">, { currency, prices = {} }: LocalPlan): Promise<void> {
  if (currency !== undefined && !CURRENCY_PATTERN.test(currency))
    refuse("invalid", `currency ${CURRENCY_RULE}`);
  for (const [feature, price] of Object.entries(prices)) {
    await meteredFeatures(ctx, feature);
    if (!PRICE_PATTERN.test(price)) refuse("invalid", `The price of ${feature} ${PRICE_RULE}`);
    if (currency === undefined) refuse("invalid", "A plan with prices needs a currency");
  }
}
