import { feeKeyOf, feeKeyOfPlan } from "../../../../lib/providers/stripe/plan-prices";
import { type PricedItem, subscriberPricesOf } from "../../../../lib/providers/stripe/price-facts";
import { itemsAt, type SubscribedState } from "../../../../lib/providers/stripe/subscriptions";
import { countOf } from "../../../../lib/rules/pricing/add-ons";
import { repricedFeatures } from "../../../../lib/rules/pricing/kept-terms";
import { paidTermsOf } from "../../../../lib/rules/pricing/subscriber";
import { must } from "../../../../lib/shared/assert";
import { getOwnProperty } from "../../../../lib/shared/own-value";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { earlierVersionsOf, FIRST_VERSION, listedVersionOf } from "../../catalog/keptTerms";
import { findLocalPlan } from "../../catalog/plans";
import { listFeaturesSentToStripe } from "../../stripe/eventNames";
import { findPricedItems } from "../../stripe/prices";

/**
 * Returns the version of a subscription's plan and of each add-on: the one whose fee and prices it pays. With any other fee, it
 * keeps the version that it had, or gets the listed one. A subscription from 0.10.0 or earlier has none stored, until it
 * changes its plan or leaves a first version.
 */
export async function boughtVersions(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { subscription, planKey, addOns }: SubscribedState,
  nowMs: number,
): Promise<Record<string, number> | undefined> {
  const before = account.stripeSubscription?.id === subscription.id ? account.stripeSubscription : undefined;
  const isOlder = before?.planKey === planKey && before.versions === undefined;
  // Until an upgrade's metered items are swapped, the subscription has parts of two plans.
  const items =
    subscription.upgradeKey === planKey ? null : await findPricedItems(ctx, itemsAt(subscription, nowMs));
  const versions: Record<string, number> = {};
  let isMoved = false;
  for (const key of [planKey, ...Object.keys(addOns ?? {})]) {
    const plan = must(await findLocalPlan(ctx, key), `the plan ${key} is missing`);
    const hadIt = key === before?.planKey || countOf(account.addOns, key) > 0;
    const held = before && hadIt && !before.versions ? FIRST_VERSION : getOwnProperty(before?.versions, key);
    const paid =
      items && plan.version !== undefined ? await findPaidVersion(ctx, plan, items, held) : undefined;
    versions[key] = paid ?? held ?? listedVersionOf(plan);
    isMoved ||= held !== undefined && versions[key] !== held;
  }
  // The new version covers the whole open cycle, so the units that rolled into it are computed again.
  if (isMoved) await ctx.db.patch(account._id, { correctionCount: (account.correctionCount ?? 0) + 1 });
  return isOlder && Object.values(versions).every((each) => each === FIRST_VERSION) ? undefined : versions;
}

/**
 * Finds the version whose fee a subscription's items charge. Of several, it prefers one with their usage prices, then
 * `held`, and then the newest. A fee that was never listed has none.
 */
async function findPaidVersion(
  ctx: MutationCtx,
  plan: Doc<"plans">,
  items: readonly PricedItem[],
  held: number | undefined,
): Promise<number | undefined> {
  const fee = items.find(
    ({ priceId, quantity }) => quantity !== null && plan.stripePriceIds?.includes(priceId),
  );
  // A quantity of 1 costs the same, whether or not the fee is per seat. An add-on's quantity is its count.
  const kinds = (fee?.quantity ?? 0) > 1 && !plan.isAddOn ? [true] : [false, true];
  const keys = fee ? kinds.map((perSeat) => feeKeyOf(fee, perSeat)) : [""];
  const listed = { ...plan, version: listedVersionOf(plan), feeKey: feeKeyOfPlan(plan) };
  const candidates = [listed, ...(await earlierVersionsOf(ctx, plan))]
    .filter(({ feeKey }) => keys.includes(feeKey))
    .toSorted((a, b) => Number(b.version === held) - Number(a.version === held));
  if (candidates.length <= 1) return candidates[0]?.version;
  const features = await listFeaturesSentToStripe(ctx);
  const paid = paidTermsOf(subscriberPricesOf(items, items[0]?.currency ?? "", plan, features));
  return (candidates.find((each) => repricedFeatures(paid, each).length === 0) ?? candidates[0])?.version;
}
