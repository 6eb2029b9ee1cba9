import {
  addOnCountsError,
  type AddOns,
  findIncreasedAddOn,
  hasSameAddOns,
  isBilledAlike,
  storedAddOns,
} from "../../../lib/rules/pricing/add-ons";
import type { FeeBasis } from "../../../lib/rules/pricing/fees";
import { must } from "../../../lib/shared/assert";
import { withAdvice } from "../../../lib/shared/warning";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { planSettingSubscriptionOf } from "../../lib/subscribers";
import { findLocalPlan, type LocalPlan, requireAddOn } from "../catalog/plans";
import type { SubscriptionDecision, SubscriptionFacts } from "./decision";
import type { SubscriptionChange } from "./subscription";

/** Rules for the add-ons that a customer can have, now and after its scheduled change. */

type Plan = Doc<"plans">;

/** Loads the add-ons that a change can result in, by key. Throws `invalid` for a bad count or an unknown add-on. */
export async function loadAddOns(
  ctx: Pick<QueryCtx, "db">,
  { addOns, nextPlan }: SubscriptionChange,
  kept: readonly (AddOns | undefined)[],
): Promise<Map<string, Plan>> {
  const error = addOnCountsError("addOns", addOns) ?? addOnCountsError("nextPlan.addOns", nextPlan?.addOns);
  if (error !== null) refuse("invalid", error);
  const plans = new Map<string, Plan>();
  for (const counts of [addOns, nextPlan?.addOns, ...kept])
    for (const key of Object.keys(storedAddOns(counts) ?? {}))
      if (!plans.has(key)) plans.set(key, await requireAddOn(ctx, key));
  return plans;
}

/** Returns the add-ons on `plan`: those that were sent, or else the `kept` ones. A plan without a fee keeps none. */
export function addOnsOn(
  plan: Plan | undefined,
  sent: AddOns | null | undefined,
  kept: AddOns | undefined,
): AddOns | undefined {
  return sent === undefined ? plan?.fee && kept : storedAddOns(sent);
}

/** Throws `customer_conflict`. A scheduled change stores all add-ons, so it would undo a later change of them. */
export function refuseWithoutNextPlan(): never {
  return refuse(
    "customer_conflict",
    withAdvice(
      "This customer has a scheduled change, which would undo new add-ons",
      'Send nextPlan again with them, or "nextPlan": null',
    ),
  );
}

export function refuseDuringTrial(): never {
  return refuse(
    "customer_conflict",
    "A customer cannot get add-ons during a trial or free time. Add them once it has ended",
  );
}

/** Throws if the decision gives the customer add-ons that it cannot have. It is not for changes that come from Stripe. */
export function checkAddOns(
  facts: SubscriptionFacts,
  change: SubscriptionChange,
  { after, next }: SubscriptionDecision,
): void {
  const { account: before } = facts;
  const isChanged = !hasSameAddOns(before.addOns, after.addOns);
  // A yearly count cannot fall in any other way, once another change has followed the mistake.
  const isCorrectable = facts.term !== null && findIncreasedAddOn(before.addOns, after.addOns) === undefined;
  if (isChanged && change.correctFee && before.localPlanKey === after.localPlanKey && !isCorrectable)
    refuse(
      "invalid",
      withAdvice(
        "A correction of the fee does not reach add-ons, except to lower a yearly count",
        'If they were the latest change, send them with "correct": true. Otherwise send them alone, and credit the difference with an adjustment',
      ),
    );
  if (isChanged && after.addOns && after.isTrial) refuseDuringTrial();
  // Stripe can give a subscriber add-ons that do not fit, and this request cannot change them.
  if (planSettingSubscriptionOf(after) !== undefined) return;
  checkFit(facts, "addOns", after.localPlanKey, after.addOns);
  if (change.nextPlan) checkFit(facts, "nextPlan.addOns", next?.planKey, next?.addOns);
  if (isChanged && next !== null && change.nextPlan === undefined && !change.replaces)
    refuseWithoutNextPlan();
}

function checkFit(
  { plans, listedPlans, addOnPlans }: SubscriptionFacts,
  field: string,
  planKey: string | undefined,
  addOns: AddOns = {},
): void {
  // The customer can have an older version of its plan, and gets the listed one later.
  const versions = [plans, listedPlans].map((each) => each.get(planKey ?? "") ?? null);
  for (const key of Object.keys(addOns))
    checkAddOnFits(must(addOnPlans.get(key), `the add-on ${key} was not loaded`), versions, field);
}

/** Throws `customer_conflict` unless the add-on fits each version of a plan. `field` is the request's field. */
export function checkAddOnFits(
  addOn: LocalPlan,
  versions: readonly FeeBasis["terms"][],
  field: string,
): void {
  if (versions.every((plan) => isBilledAlike(plan, addOn))) return;
  const fee = `${addOn.fee?.per === "year" ? "yearly" : "monthly"} fee in ${addOn.currency}`;
  refuse(
    "customer_conflict",
    withAdvice(
      `The add-on ${JSON.stringify(addOn.key)} needs a plan with a ${fee}`,
      `Choose such a plan, or set its count in ${field} to 0`,
    ),
  );
}

/** Sets `hadAddOns` on the account, and on each add-on and plan that it has together, now or after its scheduled change. */
export async function markAddOnsInUse(
  ctx: MutationCtx,
  { after, next }: SubscriptionDecision,
): Promise<void> {
  const keys = [{ planKey: after.localPlanKey, addOns: after.addOns }, next].flatMap((choice) => {
    const held = Object.keys(choice?.addOns ?? {});
    return held.length > 0 && choice?.planKey ? [choice.planKey, ...held] : [];
  });
  if (keys.length > 0 && !after.hadAddOns) await ctx.db.patch(after._id, { hadAddOns: true });
  for (const key of new Set(keys)) {
    const plan = await findLocalPlan(ctx, key);
    if (plan !== null && !plan.hadAddOns) await ctx.db.patch(plan._id, { hadAddOns: true });
  }
}
