import { omit } from "convex-helpers";
import { v } from "convex/values";
import { BUILT_IN_FEATURES } from "../../../lib/rules/billing/features";
import { namesFeature } from "../../../lib/rules/pricing/fields";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { forEachRow } from "../../lib/background";
import { refuse } from "../../lib/refuse";
import { featureAuditDetails, findFeature } from "../catalog/features";
import { keptVersionsOf } from "../catalog/keptTerms";
import { storedKinds } from "../catalog/kinds";
import { allModels } from "../catalog/models";
import { listPacks } from "../catalog/packs";
import { retainedPlanVersions } from "../catalog/pendingEdits";
import { PLANS_MAX } from "../catalog/plans";
import { planVersionsOf } from "../catalog/planVersions";
import { waitingEditsOf } from "../catalog/waitingEdits";
import { writeAuditLog } from "../records/auditLog";

export const experimental_reuseContext = true;

type Reader = Pick<QueryCtx, "db">;

/** The tables of customers' rows that name a feature. All usage has a budget, from the start of its job. */
const CUSTOMER_USES = [
  ["budgets", "has used it"],
  ["quantities", "has had items of it"],
  ["grants", "has had a grant of it"],
  ["fixedLimits", "has its own limit for it. Remove that limit first"],
] as const;

/** Deletes a feature that nothing uses, which frees its key. */
export async function deleteFeature(
  ctx: MutationCtx,
  key: string,
  actor: string,
  nowMs: number,
): Promise<void> {
  if (BUILT_IN_FEATURES.some((each) => each.key === key))
    refuse("feature_in_use", `The feature ${JSON.stringify(key)} is built in, so it cannot be deleted`);
  const row = (await findFeature(ctx, key)) ?? refuse("not_found", `No such feature: ${JSON.stringify(key)}`);
  const use = (await customerUseOf(ctx, key)) ?? (await priceListUseOf(ctx, key, nowMs));
  if (use !== undefined) refuse("feature_in_use", `${row.name} cannot be deleted, because ${use}`);
  await ctx.db.delete(row._id);
  await ctx.scheduler.runAfter(0, internal.model.planEdits.featureDeletion.removeOwnSettings, { key });
  const [details, before] = [{ key }, featureAuditDetails(row)];
  await writeAuditLog(ctx, { actor, action: "feature_deleted", accountId: null, details, before, nowMs });
}

/** Removes customers' own settings for a deleted feature, which no index finds. They would apply to the key's next feature. */
export const removeOwnSettings = forEachRow("model/planEdits/featureDeletion:removeOwnSettings", {
  args: { key: v.string() },
  rows: ({ db }) => db.query("accounts"),
  async each({ db }, { _id, caps, included, maxOverage }, { key }) {
    if (!namesFeature({ limits: {}, caps, included, maxOverage }, key)) return;
    await db.patch(_id, {
      caps: caps?.filter(({ feature }) => feature !== key),
      included: included && omit(included, [key]),
      maxOverage: maxOverage && omit(maxOverage, [key]),
    });
  },
});

async function customerUseOf(ctx: Reader, feature: string): Promise<string | undefined> {
  for (const [table, use] of CUSTOMER_USES) {
    const row = await ctx.db
      .query(table)
      .withIndex("by_feature", (q) => q.eq("feature", feature))
      .first();
    if (row === null) continue;
    const customer = (await ctx.db.get(row.accountId))?.externalId ?? row.accountId;
    return `the customer ${JSON.stringify(customer)} ${use}`;
  }
  return undefined;
}

async function priceListUseOf(ctx: Reader, key: string, nowMs: number): Promise<string | undefined> {
  const isOwn = ({ feature }: { feature: string }): boolean => feature === key;
  const names = {
    pack: (await listPacks(ctx)).find(isOwn)?.name,
    kind: (await storedKinds(ctx)).find(isOwn)?.name,
    model: (await allModels(ctx)).find(isOwn)?.name,
  };
  for (const [what, name] of Object.entries(names))
    if (name !== undefined) return `the ${what} ${name} uses it. Delete that ${what} first`;
  for (const plan of await ctx.db.query("plans").take(PLANS_MAX)) {
    if (namesFeature(plan, key)) return `the plan ${plan.name} has it. Remove it from that plan first`;
    if (await isInEarlierTerms(ctx, plan, key, nowMs))
      return `customers on earlier terms of the plan ${plan.name} still have it`;
  }
  return undefined;
}

/** Reads a plan's customers only if an earlier version of the plan names the feature. */
async function isInEarlierTerms(
  ctx: Reader,
  plan: Doc<"plans">,
  key: string,
  nowMs: number,
): Promise<boolean> {
  if ((await retainedPlanVersions(ctx, plan, nowMs)).some(({ terms }) => namesFeature(terms, key))) {
    const edits = await waitingEditsOf(ctx, plan, nowMs);
    if (edits.some(({ inForce }) => namesFeature(inForce, key))) return true;
  }
  if (!(await keptVersionsOf(ctx, plan)).some((terms) => namesFeature(terms, key))) return false;
  const { versions, isExact } = await planVersionsOf(ctx, plan);
  return versions.some((version) => (version.subscribers > 0 || !isExact) && namesFeature(version, key));
}
