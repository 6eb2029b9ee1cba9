import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { phaseOf, PHASES } from "../../../lib/providers/stripe/phase";
import { viewOwner } from "../../../lib/rules/accounts/owner";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { providerValidator } from "../../../lib/rules/gate/validators";
import { addOnsValidator } from "../../../lib/rules/pricing/add-ons";
import {
  ACCOUNT_FIELDS,
  CUSTOMER_FIELDS,
  limitsValidator,
  pickFields,
  storedFieldValidators,
} from "../../../lib/rules/pricing/fields";
import { nextPlanValidator } from "../../../lib/rules/pricing/requests";
import { must } from "../../../lib/shared/assert";
import { autoTopUpValidator } from "../../../lib/providers/stripe/auto-top-up";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findBilling, findLimit } from "../../lib/lookups";
import { planSettingSubscriptionOf } from "../../lib/subscribers";
import { limitOverrideUnits } from "../pricing/limits";
import { accountAt } from "../pricing/nextPlan";
import { customJobRateOf } from "../pricing/rate";
import { collectorOf, collectorValidator } from "../providers/collector";
import { viewAutoTopUp } from "../providers/stripe/topUpRules";
import { viewNextPlan } from "./subscription";
import { termEndOf } from "./yearlyTerm";
import { lacksProviderPlan } from "../pricing/missingPlan";

/** The customer object that the API and the dashboard return. */

const nullableString = v.union(v.string(), v.null());

export const customerValidator = v.object({
  externalId: v.string(),
  accountId: v.string(),
  name: v.string(),
  email: nullableString,
  plan: nullableString,
  nextPlan: v.union(nextPlanValidator, v.null()),
  termEndMs: v.optional(v.number()),
  seats: v.number(),
  addOns: v.optional(addOnsValidator),
  ...storedFieldValidators(CUSTOMER_FIELDS),
  limits: limitsValidator,
  kindeUserId: nullableString,
  kindeOrgCode: nullableString,
  stripeCustomerId: v.optional(v.string()),
  subscription: v.optional(
    v.object({
      id: v.string(),
      status: v.string(),
      phase: literals(...PHASES),
      periodEndMs: v.number(),
      cancelAtMs: v.union(v.number(), v.null()),
    }),
  ),
  autoTopUp: v.optional(autoTopUpValidator),
  provider: providerValidator,
  collector: collectorValidator,
  isContract: v.optional(v.literal(true)),
  cycleAnchorMs: v.number(),
  createdAtMs: v.number(),
});
type Customer = Infer<typeof customerValidator>;

export async function viewCustomer(
  ctx: Pick<QueryCtx, "db">,
  stored: Doc<"accounts">,
  nowMs: number,
): Promise<Customer> {
  const account = accountAt(stored, nowMs);
  const { _id: accountId, name, email, provider, createdAtMs } = account;
  return {
    externalId: must(account.externalId, `account ${accountId} has no external id`),
    accountId,
    name,
    email,
    plan: await planOf(ctx, account),
    nextPlan: viewNextPlan(account),
    termEndMs: await termEndOf(ctx, account, nowMs),
    seats: account.seats ?? 1,
    addOns: account.addOns,
    limits: await limitOverrideUnits(ctx, accountId),
    ...pickFields(ACCOUNT_FIELDS, account),
    jobsPerMinute: customJobRateOf(await findBilling(ctx, accountId)),
    ...viewOwner(account.kindeUserId),
    stripeCustomerId: account.stripeCustomerId,
    subscription: viewSubscription(account),
    autoTopUp: await viewAutoTopUp(ctx, account, nowMs),
    provider,
    collector: collectorOf(account),
    isContract: account.isContract,
    cycleAnchorMs: account.cycleAnchorMs,
    createdAtMs,
  };
}

function viewSubscription(account: Doc<"accounts">): Customer["subscription"] {
  const subscription = planSettingSubscriptionOf(account);
  if (subscription === undefined) return undefined;
  const { id, status, periodEndMs, cancelAtMs } = subscription;
  return { id, status, phase: phaseOf(subscription), periodEndMs, cancelAtMs };
}

/**
 * Returns the account's plan key. For a billing provider's customer, this is the plan that a billing event set. If no
 * event has set one yet, it is the plan from the last limit refresh.
 */
export async function planOf(ctx: Pick<QueryCtx, "db">, account: Doc<"accounts">): Promise<string | null> {
  if (!hasExternalProvider(account)) return account.localPlanKey ?? null;
  if (await lacksProviderPlan(ctx, account)) return null;
  if (account.planSetBy !== null) return account.planKey;
  return (await findLimit(ctx, account._id, FEATURE_TOKENS))?.planKey ?? null;
}
