import { literals } from "convex-helpers/validators";
import { ConvexError, type Infer, v } from "convex/values";
import type { Stripe } from "stripe";
import { unitLookup } from "../../../../lib/rules/billing/features";
import { describeChanges } from "../../../../lib/rules/dashboard/edit-text";
import { hasSameAddOns } from "../../../../lib/rules/pricing/add-ons";
import { feeMonthsOf } from "../../../../lib/rules/pricing/fees";
import { paidTermsOf } from "../../../../lib/rules/pricing/subscriber";
import { PORTAL_NOTE, previewIdOf } from "../../../../lib/rules/subscriptions/price-move";
import { isFlatMove, type Item, leavesPlan, type Renewal } from "../../../../lib/rules/subscriptions/renewal";
import type { ContractError } from "../../../../lib/shared/errors";
import { swapItems, itemUpdateParams } from "../../../../lib/providers/stripe/changes";
import { choiceAtRenewal, keyOfItems } from "../../../../lib/providers/stripe/renewals";
import { withSeats } from "../../../../lib/providers/stripe/schedules";
import { asBought } from "../../../../lib/providers/stripe/shopper";
import { internal } from "../../../_generated/api";
import { refuse } from "../../../lib/refuse";
import type { LocalPlan } from "../../catalog/plans";
import { editRenewal } from "./renewal";
import { changeExclusively } from "../sales/attach";
import type { Buyer } from "../sales/buyer";
import { type Ctx, refreshBuyer } from "../sales/checkout";
import { sellsSeats, subscriptionItemsOfPlan } from "../sales/items";
import { changePlan, type ChangeRequest } from "./change";
import {
  buildPlanChange,
  checkEndsWithPeriod,
  checkSubscriptionChangeable,
  type CurrentSubscription,
  readCurrentSubscription,
} from "./current";
import { addMissingItems } from "./missingItems";
import type { SubscriptionChangeResult } from "../sales/changeValidators";

/** Moves subscribers to the prices that their plan lists today, at the end of their periods. */

export const priceMovePageValidator = v.object({
  subscribers: v.array(
    v.object({
      externalId: v.string(),
      status: literals("scheduled", "current", "skipped"),
      reason: v.optional(v.string()),
      isOnTrial: v.optional(v.literal(true)),
      isLeaving: v.optional(v.literal(true)),
      replacesMove: v.optional(v.literal(true)),
      changes: v.optional(v.string()),
      addedPriceIds: v.optional(v.array(v.string())),
    }),
  ),
  cursor: v.union(v.string(), v.null()),
  previewId: v.string(),
  note: v.optional(v.string()),
});
export type PriceMovePage = Infer<typeof priceMovePageValidator>;
/** A preview shows only the present plan, so only a `direct` move also changes the prices of a scheduled one. */
type Mode = "dry_run" | "confirmed" | "direct";
type Moved = PriceMovePage["subscribers"][number];

/** A move to a plan without a fee per seat ends with one seat. */
const seatsOn = (plan: LocalPlan, seats: number): number => (sellsSeats(plan) ? seats : 1);

/** Throws `plan_changed` unless the plan still has the terms that a preview showed. */
function checkPreviewed(key: string, listedId: string, previewId: string | undefined): void {
  if (previewId !== undefined && previewId !== listedId)
    refuse(
      "plan_changed",
      `The fee, prices or units of the plan "${key}" have changed since the preview, so no more subscribers were moved. Preview the move again`,
    );
}

/** Makes a request's price move if it has `prices`, and otherwise its change of plan, seats or add-ons. */
export function changePlanOrPrices(ctx: Ctx, request: ChangeRequest): Promise<SubscriptionChangeResult> {
  if (request.prices !== undefined && (request.dryRun || request.correctFee))
    refuse("invalid", "prices charges nothing now, and cannot be combined with dryRun or correctFee");
  const namesChange = (request.plan ?? request.seats ?? request.addOns) !== undefined || request.resume;
  if (request.prices !== undefined && request.isPartial && namesChange)
    refuse("invalid", "Send prices in a request of its own");
  if (request.resume && (request.correctFee || !request.isPartial))
    refuse("invalid", "resume needs a partial request without correctFee");
  const change = request.prices === undefined ? changePlan : changePrices;
  return changeExclusively(ctx, request, (stripe, buyer) => change(ctx, stripe, buyer, request));
}

async function changePrices(
  ctx: Ctx,
  stripe: Stripe,
  known: Buyer,
  request: ChangeRequest,
): Promise<SubscriptionChangeResult> {
  const buyer = await refreshBuyer(ctx, stripe, known, request);
  const { customer } = buyer;
  const plan = buyer.plan ?? buyer.currentPlan;
  if (
    plan?.key !== customer.plan ||
    (request.seats ?? customer.seats) !== customer.seats ||
    !hasSameAddOns(request.addOns ?? customer.addOns, customer.addOns)
  )
    refuse(
      "invalid",
      "prices needs the customer's current plan, seats and addOns. Change those in a separate request",
    );
  checkPreviewed(plan.key, previewIdOf(plan), request.previewId);
  const seats = seatsOn(plan, customer.seats);
  if (request.prices === "keep") await cancelMove(ctx, stripe, await readCurrentSubscription(stripe, buyer));
  else {
    const items = await subscriptionItemsOfPlan(stripe, buyer, plan, seats);
    await moveOne(ctx, stripe, buyer, items, request.previewId === undefined ? "direct" : "confirmed");
  }
  return {
    customer: (await refreshBuyer(ctx, stripe, buyer, request)).customer,
    paymentUrl: null,
    warnings: [],
  };
}

async function moveOne(ctx: Ctx, stripe: Stripe, buyer: Buyer, items: Item[], mode: Mode): Promise<void> {
  if (buyer.isOnFirstTrial) {
    const current = await readCurrentSubscription(stripe, buyer);
    checkSubscriptionChangeable(current, false);
    await swapItems(stripe, buildPlanChange(current, current.plan, items));
  } else
    await move(ctx, stripe, (await addMissingItems(ctx, stripe, buyer, items, false)).current, items, mode);
}

/** Cancels a price move that has not taken effect. Any other scheduled change, such as fewer seats, stays. */
async function cancelMove(ctx: Ctx, stripe: Stripe, current: CurrentSubscription): Promise<void> {
  if (current.buyer.isOnFirstTrial)
    refuse(
      "customer_conflict",
      "A price move replaces a trial's prices at once, so none is scheduled. To undo it, give the plan its earlier prices, sync it, and move this customer again",
    );
  checkSubscriptionChangeable(current, current.renewal.move !== undefined);
  if (current.renewal.move) await editRenewal(ctx, stripe, current, (each) => ({ ...each, move: undefined }));
}

export async function moveSubscribersToNewPrices(
  ctx: Ctx,
  {
    dryRun,
    previewId: confirmedId,
    ...page
  }: { key: string; version?: number; cursor: string | null; dryRun: boolean; previewId?: string },
): Promise<PriceMovePage> {
  const { externalIds, cursor, previewId } = await ctx.runQuery(
    internal.model.subscriptions.sales.buyer.subscribers,
    page,
  );
  checkPreviewed(page.key, previewId, confirmedId);
  const subscribers: PriceMovePage["subscribers"] = [];
  const mode = confirmedId === undefined ? "direct" : "confirmed";
  let items: Item[] | undefined;
  for (const externalId of externalIds) {
    try {
      await changeExclusively(ctx, { externalId, dryRun }, async (stripe, known) => {
        const buyer = await refreshBuyer(ctx, stripe, known, { externalId });
        if (buyer.currentPlan?.key !== page.key) return;
        // The plan is read again for each subscriber, and a dry run must show what its ID names.
        checkPreviewed(page.key, previewIdOf(buyer.currentPlan), dryRun ? previewId : confirmedId);
        items ??= await subscriptionItemsOfPlan(stripe, buyer, buyer.currentPlan, 1, dryRun);
        const changes = describeMove(buyer, buyer.currentPlan);
        subscribers.push({
          ...(await moveOrSkip(ctx, stripe, buyer, items, dryRun ? "dry_run" : mode)),
          changes,
        });
      });
    } catch (thrown) {
      const error = thrown instanceof ConvexError ? (thrown.data as ContractError) : undefined;
      if (error?.code !== "too_many_requests") throw thrown;
      subscribers.push({ externalId, status: "skipped", reason: error.message });
    }
  }
  const isScheduled = subscribers.some(({ status }) => status === "scheduled");
  return { subscribers, cursor, previewId, ...(isScheduled && { note: PORTAL_NOTE }) };
}

/** Describes a subscriber's fee, prices, units and seats before and after a move. Undefined if it has the listed ones. */
function describeMove(buyer: Buyer, listed: LocalPlan): string | undefined {
  const own = { ...asBought(buyer, listed), ...(buyer.subscriber && paidTermsOf(buyer.subscriber)) };
  const { seats } = buyer.customer;
  // A flat fee has one seat, which also cuts the units that come with each seat.
  const lostSeats = seatsOn(listed, seats) < seats && `seats: ${seats} -> 1`;
  return (
    [describeChanges(own, listed, unitLookup(buyer.features)), lostSeats].filter(Boolean).join(", ") ||
    undefined
  );
}

async function moveOrSkip(ctx: Ctx, stripe: Stripe, buyer: Buyer, items: Item[], mode: Mode): Promise<Moved> {
  const [{ externalId }, dryRun] = [buyer.customer, mode === "dry_run"];
  let addedPriceIds: string[] | undefined;
  try {
    const { current, added } = await addMissingItems(ctx, stripe, buyer, items, dryRun);
    addedPriceIds = added.length > 0 ? added.map(({ price }) => price) : undefined;
    // In a dry run, leave out the missing items. A real run would have added them by now, and so would not need to
    // schedule them.
    const rest = dryRun ? items.filter((item) => !added.includes(item)) : items;
    const isLeaving = leavesPlan(current.renewal) || undefined;
    return { externalId, ...(await move(ctx, stripe, current, rest, mode)), isLeaving, addedPriceIds };
  } catch (thrown) {
    if (!(thrown instanceof ConvexError)) throw thrown;
    const [reason, isOnTrial] = [(thrown.data as ContractError).message, buyer.isOnFirstTrial || undefined];
    return { externalId, status: "skipped", reason, isOnTrial, addedPriceIds };
  }
}

/**
 * Schedules the switch to the plan's current prices. It replaces any switch that was scheduled earlier, so a seller can
 * undo a mistake by correcting the plan and moving the subscribers again.
 */
async function move(
  ctx: Ctx,
  stripe: Stripe,
  current: CurrentSubscription,
  listed: Item[],
  mode: Mode,
): Promise<Pick<Moved, "status" | "replacesMove">> {
  const { buyer, subscription, plan, now, renewal, plans } = current;
  const keptSeats = seatsOn(plan, now.seats);
  // The move stores this itself, because the plan can get another kind of fee before the renewal.
  const items = keptSeats < now.seats ? listed.map((item): Item => ({ ...item, isFlat: true })) : listed;
  const isCurrent =
    itemUpdateParams(buildPlanChange(current, plan, withSeats(items, keptSeats))).length === 0;
  // A scheduled plan gets its current prices too, unless the seller chose prices with another interval.
  const [to, { seats }] = [buyer.nextPlan, choiceAtRenewal(now, renewal, plans)];
  const next =
    to && mode === "direct" && renewal.plan?.months === feeMonthsOf(to)
      ? {
          ...renewal.plan,
          isPerSeat: renewal.plan.isPerSeat && to.fee?.perSeat === true,
          items: await subscriptionItemsOfPlan(stripe, buyer, to, seatsOn(to, seats)),
        }
      : renewal.plan;
  const edit = (each: Renewal): Renewal => ({ ...each, plan: next, move: isCurrent ? undefined : items });
  const hasSamePrices = (one: Item[] = [], other: Item[] = []): boolean =>
    keyOfItems(withSeats(one, 1)) === keyOfItems(withSeats(other, 1)) &&
    isFlatMove(one) === isFlatMove(other);
  const keepsPlan = hasSamePrices(next?.items, renewal.plan?.items);
  const status = isCurrent && keepsPlan ? "current" : "scheduled";
  const keepsMove = hasSamePrices(edit(renewal).move, renewal.move);
  if (keepsPlan && keepsMove) return { status };

  checkSubscriptionChangeable(current, true);
  checkEndsWithPeriod(current);
  if (buyer.isOnFirstTrial)
    refuse(
      "customer_conflict",
      `The subscription ${subscription.id} is on a trial, so it keeps its prices unless you move it alone, with "prices": "current" or on its page`,
    );
  if (subscription.pending_update !== null)
    refuse(
      "customer_conflict",
      `The subscription ${subscription.id} has a change that waits for its payment, so its prices cannot be changed now`,
    );
  if (mode !== "dry_run") await editRenewal(ctx, stripe, current, edit);
  return { status, ...(renewal.move && !keepsMove && { replacesMove: true }) };
}
