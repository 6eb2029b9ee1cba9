import { type Infer, type ObjectType, v } from "convex/values";
import { cycleAt } from "../../../lib/rules/billing/cycle";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { addOnsValidator, storedAddOns } from "../../../lib/rules/pricing/add-ons";
import { nextPlanValidator } from "../../../lib/rules/pricing/requests";
import type { ReplacedRevision } from "../../../lib/rules/pricing/substitution";
import { periodAt } from "../../../lib/rules/pricing/timeline";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { hasStripeSubscription } from "../../lib/subscribers";
import { hasUsage } from "../accounts/merge";
import { requirePlan } from "../catalog/plans";
import { setAnchor } from "../ledger/cycleAnchor";
import { trackFeeStatements } from "../statements/feeStatements";
import { mayOweFees } from "../pricing/fees";
import { customerChanges, planWithFeeOfCorrection, priceTimeline } from "../pricing/history";
import { AccountReader, readAccount } from "../pricing/reader";
import { loadAddOns, markAddOnsInUse } from "./addOns";
import type { SubscriptionDecision, SubscriptionFacts } from "./decision";
import { recordPlanChange, resumeMonthlyCycles, saveRestartedCycle, scheduleNextPlan } from "./planChanges";
import { buildEndingChange, withoutSubscription } from "./stripeRules";
import { endSubscriberPrices } from "./subscriberPrices";
import { type EarlierChoice, yearlyTermBaselineOf } from "./yearlyTerm";

/** Loads the facts for a change of a customer's plan, seats, add-ons and cycle, and writes what decision.ts decides. */

type Account = Doc<"accounts">;

const nullableString = v.union(v.string(), v.null());

export const subscriptionArgs = {
  plan: v.optional(nullableString),
  seats: v.optional(v.union(v.number(), v.null())),
  addOns: v.optional(v.union(addOnsValidator, v.null())),
  nextPlan: v.optional(v.union(nextPlanValidator, v.null())),
  cycleAnchor: v.optional(v.string()),
  restartCycle: v.optional(v.boolean()),
  paidInFull: v.optional(v.boolean()),
  correct: v.optional(v.boolean()),
  correctFee: v.optional(v.boolean()),
};
export type SubscriptionChange = ObjectType<typeof subscriptionArgs> & {
  /** For a request with the `correct` option, the time and revision of the change that it replaces. */
  readonly replaces?: ReplacedRevision;
  /**
   * Set if the replaced change was sent with `correctFee`. Replacing that change undoes its fee correction, so it has
   * an effect even if the plan and seats stay the same.
   */
  readonly replacesFeeCorrection?: true;
  /** Fields that only a Stripe subscription sets. `nextSeats` takes effect with `nextPlan`. */
  readonly fromStripe?: {
    readonly isTrial?: true;
    readonly isPaidInFull?: true;
    readonly nextSeats?: number;
  };
};

export function viewNextPlan(account: Account): Infer<typeof nextPlanValidator> | null {
  const { nextPlanKey: plan = null, nextPlanAtMs, nextSeats: seats, nextAddOns: addOns } = account;
  return nextPlanAtMs === undefined
    ? null
    : { plan, at: new Date(nextPlanAtMs).toISOString(), seats, ...(addOns && { addOns }) };
}

/**
 * Loads everything that a decision needs, and throws if the request names an unknown plan. Any due scheduled change
 * must already be applied to `account`.
 */
export async function loadSubscriptionFacts(
  ctx: MutationCtx,
  account: Account,
  change: SubscriptionChange,
  { isNew = false, earlier = {} }: { readonly isNew?: boolean; readonly earlier?: EarlierChoice },
  nowMs: number,
): Promise<SubscriptionFacts> {
  const reader = new AccountReader(ctx, account, nowMs);
  const ending = hasStripeSubscription(account) ? await buildEndingChange(ctx, account) : {};
  const plans = new Map<string, Doc<"plans">>();
  // Skip the plans of a Kinde customer. The decision refuses any plan for it, with a more useful error.
  for (const key of hasExternalProvider(account) ? [] : [change.plan, change.nextPlan?.plan, ending.plan]) {
    if (typeof key !== "string") continue;
    const plan = await reader.storedPlan(key);
    if (plan === null || plan.isAddOn) await requirePlan(ctx, key);
    else plans.set(key, plan);
  }
  const listedPlans = new Map(plans);
  const keptAddOns = earlier.addOns === undefined ? account.addOns : storedAddOns(earlier.addOns);
  const addOnPlans = await loadAddOns(ctx, change, [keptAddOns]);
  const term = await yearlyTermBaselineOf(reader, earlier);
  const named = plans.get(change.plan ?? "");
  if (term && named && change.replaces)
    plans.set(named.key, await planWithFeeOfCorrection(reader, named, change.replaces));
  // A correction that returns the customer to its yearly plan also returns it to the version that it had.
  if (term?.terms) plans.set(term.terms.key, term.terms);
  const current = await reader.plan();
  if (current !== null) {
    plans.set(current.key, current);
    listedPlans.set(current.key, (await reader.storedPlan(current.key)) ?? current);
  }
  return {
    account,
    isNew,
    plans,
    listedPlans,
    addOnPlans,
    keptAddOns,
    ending,
    term,
    isAnchorFixed:
      change.cycleAnchor !== undefined &&
      (account.cycleAnchorFrozenAtMs !== null || (await hasUsage(ctx, account._id))),
    isFeeCorrectable: change.correctFee === true && (await isCorrectable(reader)),
  };
}

export async function saveSubscription(
  ctx: MutationCtx,
  { account: before, isNew }: SubscriptionFacts,
  decision: SubscriptionDecision,
  nowMs: number,
): Promise<void> {
  const { after, next, cycleChange, isChanged, correctsFee, isRecorded, replaces, isPaidInFull } = decision;
  const { _id: accountId, localPlanKey, isTrial, planChangedAtMs, seats, addOns, cycleAnchorMs } = after;
  const cycle = cycleAt(after, nowMs);
  if (hasStripeSubscription(before) && !hasStripeSubscription(after)) {
    await endSubscriberPrices(ctx, before, nowMs);
    await ctx.db.patch(accountId, withoutSubscription(before, nowMs));
    if (cycleChange === null) await resumeMonthlyCycles(ctx, accountId, nowMs);
  }
  if (cycleChange === "restart") await saveRestartedCycle(ctx, before, after, nowMs);
  if (cycleChange === "move") await setAnchor(ctx, before, { cycleAnchorMs, cycleAnchorSource: "operator" });
  if (isChanged) await ctx.db.patch(accountId, { localPlanKey, isTrial, planChangedAtMs, seats, addOns });
  await markAddOnsInUse(ctx, decision);
  if (isRecorded) {
    const restart =
      cycleChange === "restart" ? { ended: cycleAt(before, nowMs).name, began: cycle.name } : undefined;
    const cause = { atMs: nowMs, restart, correctsFee: correctsFee || undefined, replaces, isPaidInFull };
    await recordPlanChange(ctx, accountId, isNew ? null : before, cause, nowMs);
  }
  // Recompute rollover units after a fee correction, or after a change at the cycle's first instant. The plan in force
  // at that instant caps the units that roll into the cycle.
  if (correctsFee || (isChanged && !isNew && nowMs === cycle.startMs))
    await recordTermsRewrite(ctx, accountId, nowMs);
  if (cycleChange !== null) await rescheduleFeeStatement(ctx, after, nowMs);
  await scheduleNextPlan(ctx, before, next);
}

/** Records that the history of a customer's terms was rewritten, so that its rollover units are computed again. */
export async function recordTermsRewrite(
  ctx: MutationCtx,
  accountId: Account["_id"],
  nowMs: number,
): Promise<void> {
  const reader = await readAccount(ctx, accountId, nowMs);
  const { correctionCount = 0 } = reader.account;
  const { joinedAtMs } = periodAt(await priceTimeline(reader, { ...reader.cycle, endMs: Infinity }));
  await ctx.db.patch(accountId, { correctionCount: correctionCount + 1, onPlanSinceMs: joinedAtMs });
}

/** Whether `correctFee` would change anything. False for a repeated correction, which must not add to the history. */
async function isCorrectable(reader: AccountReader): Promise<boolean> {
  const { cause } = periodAt(await priceTimeline(reader, reader.cycle));
  if (cause?.kind !== "customer") return cause !== null;
  // The plan's timeline does not show the correction of an add-on.
  return !(await customerChanges(reader, reader.cycle, false)).at(-1)?.correctsFee;
}

/** Reschedules the statement webhook for a cycle's fee after the cycle's end has moved. */
async function rescheduleFeeStatement(ctx: MutationCtx, account: Account, nowMs: number): Promise<void> {
  if (await mayOweFees(new AccountReader(ctx, account, nowMs)))
    await trackFeeStatements(ctx, account._id, nowMs);
}
