import { type Infer, type ObjectType, v } from "convex/values";
import { FEATURE_TOKENS } from "../../../lib/billing/features";
import { isAtProvider } from "../../../lib/billing/provider";
import { JOBS_PER_MINUTE_DEFAULT } from "../../../lib/gate/rate";
import { viewOwner } from "../../../lib/kinde/owner";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { agreementsOf, findBilling, findCustomerAccount, findLimit } from "../../lib/lookups";
import { providerValidator } from "../../../lib/gate/validators";
import { limitsValidator, accessFields, pricingFields } from "../../tables/validators";
import { queueWebhook } from "../records/webhooks/queue";
import { changedModels } from "../catalog/models";
import { checkLimits } from "../catalog/features";
import { type LocalPlan, requirePlan } from "../catalog/plans";
import {
  changed,
  changedAccess,
  checkPricing,
  isSameValue,
  pricingArgs,
  pricingDetails,
} from "../catalog/pricing";
import { ownLimits } from "../terms/limits";
import { ownRateOf } from "../terms/rate";
import { recordAct } from "../records/auditLog";
import { setAnchor } from "../ledger/cycleAnchor";
import { anchorFrom, insertAccount } from "../accounts/accounts";
import { obstaclesOf } from "./deletion";
import { type KindeOwner, linkOwner } from "./linkOwner";
import { hasUsage, mergeAccounts } from "../accounts/merge";
import { buryAccount } from "../accounts/softDelete";
import { accountSubject, keepEarlierTerms, recordRevision } from "../catalog/history";
import { linkStripeCustomer } from "../providers/stripe/links";
import { indexCustomer } from "../records/customerIndex";

/** Accounts that the developer's backend addresses by its own ids. */

const nullableString = v.union(v.string(), v.null());

export const customerValidator = v.object({
  externalId: v.string(),
  accountId: v.string(),
  name: v.string(),
  email: nullableString,
  plan: nullableString,
  limits: limitsValidator,
  ...pricingFields,
  ...accessFields,
  jobsPerMinute: v.optional(v.number()),
  kindeUserId: nullableString,
  kindeOrgCode: nullableString,
  stripeCustomerId: v.optional(v.string()),
  provider: providerValidator,
  cycleAnchorMs: v.number(),
  createdAtMs: v.number(),
});

/** An omitted field stays as it is. */
export const customerArgs = {
  externalId: v.string(),
  name: v.optional(v.string()),
  email: v.optional(nullableString),
  plan: v.optional(nullableString),
  limits: v.optional(limitsValidator),
  ...pricingArgs,
  cycleAnchor: v.optional(v.string()),
  stripeCustomerId: v.optional(nullableString),
};
export type CustomerChange = ObjectType<typeof customerArgs>;

export const savedCustomerValidator = v.object({ customer: customerValidator, created: v.boolean() });
export type SavedCustomer = Infer<typeof savedCustomerValidator>;

export async function viewCustomer(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
): Promise<Infer<typeof customerValidator>> {
  const { _id: accountId, name, email, provider, createdAtMs } = account;
  return {
    externalId: must(account.externalId, `account ${accountId} has no external id`),
    accountId,
    name,
    email,
    plan: await planOf(ctx, account),
    limits: Object.fromEntries((await ownLimits(ctx, accountId)).map((row) => [row.feature, row.limitUnits])),
    included: account.included,
    caps: account.caps,
    models: account.models,
    flags: account.flags,
    maxRunningJobs: account.maxRunningJobs,
    lowBalance: account.lowBalance,
    jobsPerMinute: ownRateOf(await findBilling(ctx, accountId)),
    ...viewOwner(account.kindeUserId),
    stripeCustomerId: account.stripeCustomerId,
    provider,
    cycleAnchorMs: account.cycleAnchorMs,
    createdAtMs,
  };
}

/** Until a billing event has set the plan, the provider's last response is the only source. */
export async function planOf(ctx: Pick<QueryCtx, "db">, account: Doc<"accounts">): Promise<string | null> {
  if (!isAtProvider(account)) return account.localPlanKey ?? null;
  if (account.planSetBy !== null) return account.planKey;
  return (await findLimit(ctx, account._id, FEATURE_TOKENS))?.planKey ?? null;
}

/** The upsert. Concurrent calls conflict on the index of external ids, so exactly one creates the account. */
export async function saveCustomer(
  ctx: MutationCtx,
  change: CustomerChange,
  owner: KindeOwner | null,
  actor: string,
  nowMs: number,
): Promise<SavedCustomer> {
  const { externalId, plan, limits } = change;
  await checkPricing(ctx, change);
  const known = await findCustomerAccount(ctx, externalId);
  const before = known === null ? null : await viewCustomer(ctx, known);
  const accountId =
    owner !== null
      ? await linkCustomer(ctx, known, owner, actor, nowMs)
      : (known?._id ??
        (await insertAccount(ctx, {
          name: externalId,
          email: null,
          source: "service",
          anchorMs: null,
          jobsPerMinute: JOBS_PER_MINUTE_DEFAULT,
          limitUnits: undefined,
          nowMs,
        })));
  const found = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
  const stored = change.cycleAnchor === undefined ? found : await moveAnchor(ctx, found, change.cycleAnchor);

  if (typeof plan === "string") {
    if (isAtProvider(stored))
      refuse("limit_of_plan", "Kinde sets this customer's plan. Change it there, or override it with limits");
    await requirePlan(ctx, plan);
  }
  const { name = (known ?? stored).name, email = known?.email ?? stored.email } = change;
  const localPlanKey = plan === undefined ? stored.localPlanKey : (plan ?? undefined);
  const included = changed(stored.included, change.included);
  const caps = changed(stored.caps, change.caps);
  const models = await changedModels(ctx, stored.models, change.models);
  const subject = accountSubject(accountId);
  const isPlanChanged = localPlanKey !== stored.localPlanKey;
  const planChangedAtMs = isPlanChanged ? nowMs : stored.planChangedAtMs;
  const own = { limits: limits ?? before?.limits ?? {}, included, caps };
  const termsSinceMs =
    before === null
      ? stored.termsSinceMs
      : await keepEarlierTerms(ctx, subject, { ...stored, limits: before.limits }, own, nowMs);
  const fields = {
    externalId,
    name,
    email,
    localPlanKey,
    planChangedAtMs,
    included,
    caps,
    models,
    ...changedAccess(stored, change),
    termsSinceMs,
  };
  const account = { ...stored, ...fields };
  // Every request of the customer reads this row, so a repeated upsert must not write it.
  if (!isSameValue(account, stored)) {
    await ctx.db.patch(accountId, fields);
    await indexCustomer(ctx, accountId);
  }
  if (change.jobsPerMinute !== undefined) await setOwnRate(ctx, accountId, change.jobsPerMinute);
  if (isPlanChanged) await recordRevision(ctx, subject, { planKey: localPlanKey ?? null }, nowMs);
  if (limits !== undefined) await replaceLimits(ctx, accountId, limits, nowMs);

  const stripeCustomerId = await linkStripeCustomer(ctx, stored, change.stripeCustomerId, nowMs);
  const customer = await viewCustomer(ctx, { ...account, stripeCustomerId });
  if (!isSameValue(customer, before)) {
    const values = { details: auditDetails(customer), before: before && auditDetails(before) };
    await recordAct(ctx, { actor, action: "customer_saved", accountId, ...values, nowMs });
  }
  if (known !== null && isPlanChanged) {
    const data = { plan: localPlanKey ?? null, previousPlan: stored.localPlanKey ?? null };
    await queueWebhook(ctx, { type: "plan.changed", account, data, nowMs });
  }
  return { customer, created: known === null };
}

/** Names and emails are left out, because the audit log outlives a customer's deletion. */
function auditDetails(customer: SavedCustomer["customer"]): Doc<"audit">["details"] {
  const { plan, limits, stripeCustomerId } = customer;
  return {
    plan,
    limits: JSON.stringify(limits),
    ...pricingDetails(customer),
    ...(stripeCustomerId && { stripeCustomerId }),
  };
}

/** Budgets and meters are named after their cycles, so the anchor cannot move once there is usage. */
async function moveAnchor(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  cycleAnchor: string,
): Promise<Doc<"accounts">> {
  const cycleAnchorMs = anchorFrom(cycleAnchor);
  if (cycleAnchorMs === account.cycleAnchorMs) return account;
  if (account.cycleAnchorFrozenAtMs !== null || (await hasUsage(ctx, account._id))) {
    const current = new Date(account.cycleAnchorMs).toISOString();
    refuse(
      "customer_conflict",
      `cycleAnchor cannot change after the first usage. This customer's is ${current}`,
    );
  }
  return await setAnchor(ctx, account, { cycleAnchorMs, cycleAnchorSource: "operator" });
}

export async function setOwnRate(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  jobsPerMinute: number | null,
): Promise<void> {
  const billing = must(await findBilling(ctx, accountId), `account ${accountId} has no rate window`);
  if ((ownRateOf(billing) ?? null) === jobsPerMinute) return;
  await ctx.db.patch(billing._id, {
    limitPerMinute: jobsPerMinute ?? JOBS_PER_MINUTE_DEFAULT,
    isOwnRate: jobsPerMinute !== null,
  });
}

/** The account of a Kinde user or organization: the same one that sign-in and billing events find. */
async function linkCustomer(
  ctx: MutationCtx,
  known: Doc<"accounts"> | null,
  owner: KindeOwner,
  actor: string,
  nowMs: number,
): Promise<Id<"accounts">> {
  const ownerId = owner.kindeUserId;
  if (known !== null && known.kindeUserId !== null && known.kindeUserId !== ownerId) {
    refuse("customer_conflict", `This customer is already linked to ${known.kindeUserId}`);
  }
  if (known?.stripeCustomerId !== undefined)
    refuse("customer_conflict", "This customer is linked to Stripe. Set stripeCustomerId to null first");
  const accountId = await linkOwner(ctx, owner, nowMs);
  const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
  if (account.deletedAtMs !== null) refuse("customer_conflict", `The account of ${ownerId} was deleted`);
  if (account.externalId !== undefined && account.externalId !== known?.externalId) {
    refuse(
      "customer_conflict",
      `The Kinde id ${ownerId} is already linked to the customer ${JSON.stringify(account.externalId)}`,
    );
  }
  if (known !== null && !isAtProvider(known)) {
    if (await hasUsage(ctx, known._id)) {
      refuse(
        "customer_conflict",
        "This customer already has usage in its own billing cycles. Delete it, then create it again with the Kinde id",
      );
    }
    for (const { _id } of await agreementsOf(ctx, known._id)) await ctx.db.delete(_id);
    await mergeAccounts(ctx, { survivor: account, merged: known, actor, nowMs });
  }
  return accountId;
}

async function replaceLimits(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  limits: LocalPlan["limits"],
  nowMs: number,
): Promise<void> {
  await checkLimits(ctx, limits);
  const missing = new Map(Object.entries(limits));
  for (const row of await ownLimits(ctx, accountId)) {
    if (missing.get(row.feature) === row.limitUnits) missing.delete(row.feature);
    else await ctx.db.delete(row._id);
  }
  for (const [feature, limitUnits] of missing)
    await ctx.db.insert("fixedLimits", { accountId, feature, limitUnits, setAtMs: nowMs });
}

export async function deleteCustomer(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  actor: string,
  nowMs: number,
): Promise<void> {
  const [obstacle] = await obstaclesOf(ctx, account);
  if (obstacle?.code === "paid_plan")
    refuse("customer_conflict", `Cancel the plan ${obstacle.planKey} in Kinde first`);
  if (obstacle?.code === "jobs_running")
    refuse("customer_conflict", "This customer has running jobs. Settle them first");
  await buryAccount(ctx, account, nowMs);
  await recordAct(ctx, { actor, action: "account_deleted", accountId: account._id, details: {}, nowMs });
}
