import { countsOfItems } from "../../../../lib/providers/stripe/add-on-items";
import type { StoredRenewal } from "../../../../lib/providers/stripe/renewals";
import type { SubscribedState } from "../../../../lib/providers/stripe/subscriptions";
import { scheduledChangeOf } from "../../../../lib/rules/subscriptions/renewal";
import type { Doc } from "../../../_generated/dataModel";
import type { LocalPlan } from "../../catalog/plans";

/** Converts the two records in which earlier releases kept what a cancellation or an unpaid increase had removed. */
export function renewalOfDisplaced(
  { displacedMove, displacedChange }: Doc<"stripeReads">,
  { subscription, planKey, seats, addOns }: SubscribedState,
  plans: readonly LocalPlan[],
  nowMs: number,
): StoredRenewal | undefined {
  const { id: subscriptionId, cancelAtMs, next } = subscription;
  const isMoved = displacedMove?.subscriptionId === subscriptionId && displacedMove.planKey === planKey;
  const isChanged = displacedChange?.subscriptionId === subscriptionId && nowMs < displacedChange.atMs;
  if (next !== null || !(isMoved || isChanged)) return undefined;
  const [isCanceled, old] = [cancelAtMs !== null, isChanged ? displacedChange : undefined];
  const from = { planKey, seats, ...old?.from, addOns: old ? (old.from.addOns ?? {}) : addOns, isCanceled };
  const [present, to] = [from, old].map((each) => plans.find(({ key }) => key === each?.planKey));
  const counts = old?.addOnItems ? countsOfItems(old.addOnItems, plans) : from.addOns;
  const change = old && to && scheduledChangeOf(from, { items: [], ...old, addOns: counts }, present, to);
  const wanted = { isCanceled, ...change, move: isMoved ? displacedMove.items : undefined };
  // The move is for the present plan, even if the change was stored on an earlier one.
  if (from.planKey !== planKey) wanted.plan = undefined;
  return { subscriptionId, from: { ...from, planKey }, wanted, notBeforeMs: 0 };
}
