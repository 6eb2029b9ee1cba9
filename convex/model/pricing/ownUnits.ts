import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { allowanceOf, allowanceScopeOf, monthlyAllowance } from "../../../lib/rules/pricing/allowance";
import { freeUnitsOf, hasPrice } from "../../../lib/rules/pricing/coverage";
import { type FeeBasis, hasFee, isYearly, paysLessThan } from "../../../lib/rules/pricing/fees";
import type { PlanTerms } from "../../../lib/rules/pricing/fields";
import { planLimitOf } from "../../../lib/rules/pricing/plan-limit";
import { subscribedFee } from "../../../lib/rules/pricing/subscriber";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import { type CustomerTerms, lastRowBefore, subscriberSubject } from "../catalog/history";
import { earlierCustomerTerms, hasLocalPlans, priceTimeline, termsTimeline } from "./history";
import { clickLimitAfter, decidesClicks, limitOverrideUnits } from "./limits";
import { isNextPlanDue } from "./nextPlan";
import type { AccountReader } from "./reader";

/*
 * Decides which of a customer's own limits and included units a move ends.
 * - It has outgrown a value that gave at least as much as the old plan, and gives less than the new plan's fee pays for.
 *   A lower value is a restriction, and a higher limit bounds the bill, so both stay.
 * - Nothing pays for a value above the new plan's if the fee falls, or for a limit whose feature loses its price.
 */

export interface OwnUnits {
  readonly limits?: PlanTerms["limits"];
  readonly included?: PlanTerms["included"];
}

/** What the customer had before a move. Without `seats`, the move was in an earlier cycle, and no fees are compared. */
export interface Origin {
  readonly planKey: string | undefined;
  readonly seats?: number;
}

/** Returns the values that stay. `waits` is set if outgrown units exceed the new plan's prorated ones, and so last the cycle. */
export async function unitsAfterMove(
  reader: AccountReader,
  own: OwnUnits,
  origin: Origin,
): Promise<Required<OwnUnits> & { waits: boolean }> {
  const { localPlanKey, seats = 1 } = reader.account;
  const rest = { limits: { ...own.limits }, included: { ...own.included }, waits: false };
  if (origin.planKey === localPlanKey || Object.keys({ ...own.limits, ...own.included }).length === 0)
    return rest;
  const planOf = async (key: string | undefined): Promise<Doc<"plans"> | null> =>
    key === undefined ? null : await reader.storedPlan(key);
  const [from, to] = [
    await planOf(origin.planKey),
    hasLocalPlans(reader.account) ? await planOf(localPlanKey) : null,
  ];
  const paid = from && origin.seats && { terms: await feeBefore(reader, from), seats: origin.seats };
  const paysLess = (feature: string): boolean => {
    if (!paid || !paysLessThan({ terms: to, seats }, paid, false)) return false;
    // A year costs less than its months, so that change is a downgrade only if it also gives fewer units.
    const startsYear = to !== null && isYearly(to) && !isYearly(from);
    return !startsYear || freeUnitsOf(to, feature, seats) < freeUnitsOf(from, feature, paid.seats);
  };

  for (const [key, units] of Object.entries(rest.limits)) {
    const isPriced = to !== null && hasPrice(to, key);
    const isUnpaid = !isPriced && (paysLess(key) || (from !== null && hasPrice(from, key)));
    const keepsClickLimit = key === FEATURE_CLICKS && !decidesClicks(to);
    const listedUnits =
      (keepsClickLimit ? clickLimitAfter(reader.stored, from) : planLimitOf(to, key)) ?? Infinity;
    const boughtUnits = monthlyAllowance({ terms: to, seats }, key) ?? (isPriced ? 0 : listedUnits);
    // A limit of 0 blocks a feature on purpose.
    const lowest = Math.max(1, planLimitOf(from, key) ?? Infinity);
    const isOutgrown = hasFee(to) && units !== null && units >= lowest && units < boughtUnits;
    if (isOutgrown || (isUnpaid && (units ?? Infinity) > listedUnits)) delete rest.limits[key];
  }
  for (const [key, units] of Object.entries(rest.included)) {
    const [was = 0, is = 0] = [from, to].map((plan) => getOwnProperty(plan?.included, key));
    const isOutgrown = units >= was && units < is;
    if (isOutgrown && (await addsToAllowance(reader, key, units))) rest.waits = true;
    else if (isOutgrown || (units > is && paysLess(key))) delete rest.included[key];
  }
  return rest;
}

/** The fee that a customer paid for the plan that it leaves: its subscription's, or one from before an edit that waits. */
async function feeBefore(reader: AccountReader, plan: Doc<"plans">): Promise<FeeBasis["terms"]> {
  const row = await lastRowBefore(reader.ctx, subscriberSubject(reader.account._id), Infinity);
  const fee = row?.planKey === plan.key ? subscribedFee(row.subscriber) : undefined;
  if (fee) return { fee, currency: row?.subscriber?.currency };
  const timeline = await priceTimeline(
    reader,
    reader.cycleAt((reader.account.planChangedAtMs ?? reader.nowMs) - 1),
  );
  return timeline.findLast(({ planKey }) => planKey === plan.key)?.terms ?? plan;
}

/** Whether a customer's own included units give it more in the current cycle than its plan does. */
async function addsToAllowance(reader: AccountReader, feature: string, ownUnits: number): Promise<boolean> {
  const timeline = await termsTimeline(reader, reader.cycle);
  const scope = allowanceScopeOf(reader.account, reader.cycle, feature);
  return (allowanceOf(timeline, { ...scope, ownUnits }) ?? 0) > (allowanceOf(timeline, scope) ?? 0);
}

/**
 * Returns the settings that the customer itself has at `atMs`, or null if its rows have them. A scheduled function stores
 * the end of a value, but it can run minutes late when many cycles end together.
 */
export async function ownTermsAt(reader: AccountReader, atMs: number): Promise<CustomerTerms | null> {
  const { ctx, stored, nowMs } = reader;
  const earlier = await earlierCustomerTerms(reader, atMs);
  const untilMs = Math.min(atMs, nowMs);
  const isMoved = isNextPlanDue(stored, untilMs);
  const { outgrowsAtMs = Infinity, outgrownPlanKey } = stored;
  const hasOutgrown = outgrowsAtMs <= untilMs && outgrownPlanKey !== undefined;
  if (earlier !== null || !(isMoved || hasOutgrown)) return earlier;
  return await reader.once(`own terms now ${isMoved} ${hasOutgrown}`, async () => {
    let own = { ...stored, limits: await limitOverrideUnits(ctx, stored._id) };
    if (hasOutgrown) {
      const { included } = await unitsAfterMove(reader, own, { planKey: outgrownPlanKey ?? undefined });
      own = { ...own, included };
    }
    const origin = { planKey: stored.localPlanKey, seats: stored.seats ?? 1 };
    return isMoved ? { ...own, ...(await unitsAfterMove(reader, own, origin)) } : own;
  });
}
