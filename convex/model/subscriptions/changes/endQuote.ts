import { type Infer, v } from "convex/values";
import { phaseOf } from "../../../../lib/providers/stripe/phase";
import { multiplyPrice, roundAmount, sum } from "../../../../lib/rules/billing/money";
import type { Doc, Id } from "../../../_generated/dataModel";
import { internalMutation, internalQuery, type QueryCtx } from "../../../_generated/server";
import { queryRunningJobs } from "../../../lib/lookups";
import { requireCustomer } from "../../../lib/principal";
import { defaultPlanKey, listPlans } from "../../catalog/plans";
import { customerValidator } from "../../customers/view";
import { hasYearOnStatements } from "../../customers/yearlyTerm";
import { GateState } from "../../gate/state";
import { comingCreditsOf } from "../../invoices/refunds";
import { recentItems } from "../../providers/stripe/invoiceItems";
import { writeAuditLog } from "../../records/auditLog";
import { listFeaturesSentToStripe } from "../../stripe/eventNames";
import { refuse } from "../../../lib/refuse";
import { estimateChange, pendingItemsOf, unbilledUsageOf } from "./quotes";
import { readPurchaseEligibility } from "../sales/buyer";
import { lowerUnusedFee } from "../reads/unusedYear";

export const experimental_reuseContext = true;

/** The query and mutation of ending a subscription now. */

const JOBS_MAX = 100;

const nullableString = v.union(v.string(), v.null());

/** An amount is null if only Stripe knows it. */
const endQuoteValidator = v.object({
  subscriptionId: v.string(),
  /** The plan that the customer has afterwards. */
  plan: nullableString,
  currency: v.string(),
  unbilledUsage: nullableString,
  pendingItems: v.string(),
  unusedFee: v.string(),
  isOverdue: v.boolean(),
  runningJobIds: v.array(v.id("jobs")),
});
export type EndQuote = Infer<typeof endQuoteValidator>;

export const endArgs = {
  externalId: v.string(),
  subscriptionId: v.optional(v.string()),
  dryRun: v.optional(v.boolean()),
};
export const endResultValidator = v.object({
  customer: customerValidator,
  /** Null if the subscription had already ended. */
  quote: v.union(endQuoteValidator, v.null()),
});
export type EndResult = Infer<typeof endResultValidator>;

export const quote = internalQuery({
  args: {
    externalId: v.string(),
    subscriptionId: v.string(),
    currency: v.string(),
    paidFee: v.string(),
    nowMs: v.number(),
  },
  returns: endQuoteValidator,
  handler: async (ctx, { externalId, subscriptionId, currency, paidFee, nowMs }): Promise<EndQuote> => {
    const account = await requireCustomer(ctx, externalId);
    const state = new GateState(ctx, account, nowMs);
    const shopper = await readPurchaseEligibility(ctx, state, await listPlans(ctx));
    const isBilled = phaseOf(account.stripeSubscription) === "billed";
    // Free time can begin within a paid period, whose rest only the invoices show.
    const proration = !isBilled
      ? null
      : estimateChange(state, shopper, { currency, monthlyAmount: "0", addOnsAmount: "0" }, nowMs);
    // Without usage to bill, Stripe makes no last invoice that could take a credit.
    const credits = isBilled ? await comingCreditsOf(state, state.cycle.name) : [];
    return {
      subscriptionId,
      plan: (await hasYearOnStatements(ctx, account)) ? shopper.customer.plan : await defaultPlanKey(ctx),
      currency,
      unbilledUsage: isBilled ? await unbilledUsageOf(state, currency) : roundAmount("0", currency),
      pendingItems: roundAmount(
        sum([await pendingItemsOf(state, currency), ...credits.map(({ amount }) => amount)]),
        currency,
      ),
      unusedFee: lowerUnusedFee(proration && roundAmount(multiplyPrice(proration, -1), currency), paidFee),
      isOverdue: account.overdueSinceMs !== null,
      runningJobIds: isBilled ? await billableJobIdsOf(ctx, account) : [],
    };
  },
});

/** The running jobs whose feature the subscription bills. A job's usage reaches Stripe only once the job has ended. */
async function billableJobIdsOf(
  ctx: QueryCtx,
  { _id, stripeSubscription }: Doc<"accounts">,
): Promise<Id<"jobs">[]> {
  const billed = (await listFeaturesSentToStripe(ctx)).filter(({ stripeEventName }) =>
    stripeSubscription?.eventNames.includes(stripeEventName),
  );
  const ids: Id<"jobs">[] = [];
  if (billed.length > 0)
    for await (const job of queryRunningJobs(ctx, _id))
      if (billed.some(({ key }) => key === job.feature) && ids.push(job._id) === JOBS_MAX) break;
  return ids;
}

/** Records the request, unless the final invoice would miss an amount that its quote includes. */
export const begin = internalMutation({
  args: { accountId: v.id("accounts"), subscriptionId: v.string(), actor: v.string() },
  returns: v.null(),
  handler: async (ctx, { accountId, subscriptionId, actor }): Promise<null> => {
    if ((await recentItems(ctx, accountId)).some(({ status }) => status === "unsent"))
      refuse("unavailable", "An adjustment or correction has not reached Stripe yet. Try again once it has");
    const entry = { actor, accountId, details: { subscriptionId }, nowMs: Date.now() };
    await writeAuditLog(ctx, { ...entry, action: "subscription_end_requested" });
    return null;
  },
});
