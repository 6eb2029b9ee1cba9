import { type Infer, type ObjectType, v } from "convex/values";
import { isAtProvider } from "../../../lib/billing/provider";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { limitsValidator, accessFields, priceFields, pricingFields } from "../../tables/validators";
import { recordAct } from "../records/auditLog";
import { checkKeyAndName, checkLimits, meteredFeatures } from "./features";
import { changedModels } from "./models";
import { planWarnings, warningValidator } from "./planWarnings";
import { changed, changedAccess, checkPricing, isSameValue, pricingArgs, pricingDetails } from "./pricing";
import { CURRENCY_PATTERN, CURRENCY_RULE, PRICE_PATTERN, PRICE_RULE } from "../../../lib/billing/money";
import { keepEarlierTerms, planSubject, recordRevision } from "./history";
import { markPlanChanged } from "../records/customerIndex";

const PLANS_MAX = 200;

export const planValidator = v.object({
  key: v.string(),
  name: v.string(),
  limits: limitsValidator,
  ...priceFields,
  ...pricingFields,
  ...accessFields,
  jobsPerMinute: v.optional(v.number()),
});
export type LocalPlan = Infer<typeof planValidator>;

export const planArgs = { ...planValidator.fields, ...pricingArgs };

export const savedPlanValidator = v.object({
  plan: planValidator,
  warnings: v.array(warningValidator),
});
export type SavedPlan = Infer<typeof savedPlanValidator>;

export function findLocalPlan(ctx: Pick<QueryCtx, "db">, key: string): Promise<Doc<"plans"> | null> {
  return ctx.db
    .query("plans")
    .withIndex("by_key", (q) => q.eq("key", key))
    .unique();
}

/** The local plan of an account. A billing provider's customer has none. */
export async function findPlanOf(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
): Promise<Doc<"plans"> | null> {
  return account.localPlanKey === undefined || isAtProvider(account)
    ? null
    : await findLocalPlan(ctx, account.localPlanKey);
}

export async function listPlans(ctx: Pick<QueryCtx, "db">): Promise<LocalPlan[]> {
  const rows = await ctx.db.query("plans").withIndex("by_key").take(PLANS_MAX);
  return rows.map(viewPlan);
}

export function viewPlan(row: Doc<"plans">): LocalPlan {
  const { _id, _creationTime, priceRevision: _revision, termsSinceMs: _sinceMs, ...plan } = row;
  return plan;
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
  change: ObjectType<typeof planArgs>,
  actor: string,
  nowMs: number,
): Promise<SavedPlan> {
  checkKeyAndName(change);
  await checkPricing(ctx, change);
  const row = await findLocalPlan(ctx, change.key);
  const plan: LocalPlan = {
    ...change,
    included: changed(row?.included, change.included),
    caps: changed(row?.caps, change.caps),
    jobsPerMinute: changed(row?.jobsPerMinute, change.jobsPerMinute),
    models: await changedModels(ctx, row?.models, change.models),
    ...changedAccess(row, change),
  };
  await checkLimits(ctx, plan.limits);
  await checkPrices(ctx, plan);
  if (row === null && (await listPlans(ctx)).length >= PLANS_MAX)
    refuse("invalid", `An installation can have at most ${PLANS_MAX} plans`);
  // Every request of the plan's customers reads its row, so a repeated save must not write it.
  if (row === null || !isSameValue(viewPlan(row), plan)) {
    await writePlan(ctx, row, plan, nowMs);
    const [details, before] = [auditDetails(plan), row && auditDetails(row)];
    await recordAct(ctx, { actor, action: "plan_saved", accountId: null, details, before, nowMs });
  }
  return { plan, warnings: planWarnings(row, plan) };
}

async function writePlan(
  ctx: MutationCtx,
  row: Doc<"plans"> | null,
  plan: LocalPlan,
  nowMs: number,
): Promise<void> {
  const { key: planKey, currency, prices } = plan;
  const subject = planSubject(planKey);
  const included = [row, plan].flatMap((each) => Object.entries(each?.included ?? {}));
  const includedFeatures = included.flatMap(([feature, units]) => (units > 0 ? feature : []));
  const priceRevision = await recordRevision(ctx, subject, { planKey, currency, prices }, nowMs, {
    includedFeatures,
    isNew: row === null,
  });
  const revised = { ...plan, priceRevision };
  if (row === null) await ctx.db.insert("plans", { ...revised, termsSinceMs: nowMs });
  else {
    const termsSinceMs = await keepEarlierTerms(ctx, subject, row, revised, nowMs);
    await ctx.db.replace(row._id, { ...revised, termsSinceMs });
  }
  await markPlanChanged(ctx, planKey);
}

/** Earlier statements keep their prices, which are stored apart from the plan. */
export async function deletePlan(ctx: MutationCtx, key: string, actor: string, nowMs: number): Promise<void> {
  const plan = (await findLocalPlan(ctx, key)) ?? refuse("not_found", `No such plan: ${JSON.stringify(key)}`);
  const customer = await ctx.db
    .query("accounts")
    .withIndex("by_local_plan", (q) => q.eq("localPlanKey", key).eq("deletedAtMs", null))
    .first();
  if (customer !== null)
    refuse(
      "plan_in_use",
      `Move the plan's customers to another plan first, such as ${JSON.stringify(customer.externalId)}`,
    );
  await keepEarlierTerms(ctx, planSubject(key), plan, null, nowMs);
  await ctx.db.delete(plan._id);
  const before = auditDetails(plan);
  await recordAct(ctx, { actor, action: "plan_deleted", accountId: null, details: { key }, before, nowMs });
}

function auditDetails(plan: LocalPlan): Doc<"audit">["details"] {
  const { key, name, limits, currency, prices } = plan;
  return {
    key,
    name,
    limits: JSON.stringify(limits),
    ...(prices && { prices: `${currency} ${JSON.stringify(prices)}` }),
    ...pricingDetails(plan),
  };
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
