import { chargesNothing, phaseOf } from "../../../../lib/providers/stripe/phase";
import { cycleAt, CYCLES_PER_MONTH_MAX, cyclesOfMonth, periodOf } from "../../../../lib/rules/billing/cycle";
import { trialCycleEndMs } from "../../../../lib/rules/subscriptions/trial-cycle";
import { SECOND_MS } from "../../../../lib/shared/durations";
import { isSameMonthlyAnchor, type Subscription } from "../../../../lib/providers/stripe/subscriptions";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { moveAnchorAtCycleStart } from "../../customers/planChanges";
import { isCycleAlignedWithStripe } from "../../customers/stripeRules";
import type { SubscriptionChange } from "../../customers/subscription";
import { storeAllowance } from "../../pricing/allowance";
import { readAccount } from "../../pricing/reader";
import { setReviewFinding } from "../../reviews/findings";

/** Makes a customer's cycles follow its subscription's periods. */

type Account = Doc<"accounts">;

/**
 * Aligns the customer's cycle with the subscription's billing anchor, once
 * per anchor. If the month has no room for more cycles, it opens a review instead, and the customer still gets its
 * plan.
 */
export async function restartFor(
  ctx: MutationCtx,
  account: Account,
  subscription: Subscription,
  hasTerm: boolean,
  nowMs: number,
): Promise<SubscriptionChange> {
  const [{ id, anchorMs }, known] = [subscription, account.stripeSubscription];
  if (anchorMs === known?.anchorMs) return {};
  const isKnown = id === known?.id && known.planKey !== null;
  // Nobody pays for the period that a moved trial_end begins, so it must bring no new included units.
  if (isKnown && chargesNothing(subscription)) return {};
  const endsTrial = isKnown && chargesNothing(known);
  const open = cycleAt(account, nowMs + SECOND_MS);
  const hasSameMonthlyAnchor = isSameMonthlyAnchor(anchorMs, account.cycleAnchorMs);
  // For a yearly plan, adopt the month of Stripe's billing cycle anchor even if the day already matches. If the
  // customer is later unlinked from Stripe, that month decides when statements renew the year.
  const movesTerm =
    hasTerm &&
    new Date(anchorMs).getUTCMonth() !== new Date(account.cycleAnchorMs).getUTCMonth() &&
    open.startMs > (account.cycleRestarts?.at(-1)?.atMs ?? 0);
  // Detect a cycle anchor that moved to the start of the current billing
  // cycle. The cycle then does not need to be restarted. A change to a yearly plan moves the anchor in this way. The
  // anchor's day then changes if the renewal was on the last day of a short month.
  const isAtRenewal =
    id === known?.id &&
    isCycleAlignedWithStripe(account) &&
    Math.abs(open.startMs - anchorMs) < SECOND_MS &&
    nowMs < cycleAt(anchorMs, anchorMs).endMs;
  if (!endsTrial && (hasSameMonthlyAnchor || isAtRenewal)) {
    if (!hasSameMonthlyAnchor || movesTerm) await moveAnchorAtCycleStart(ctx, account, anchorMs, open, nowMs);
    return {};
  }
  const cycleAnchor = new Date(anchorMs).toISOString();
  // Require room for two more billing cycles this month. Restarting the cycle begins one, and the new monthly start day
  // can begin another.
  if (cyclesOfMonth(account, cycleAt(null, nowMs).name).length + 2 <= CYCLES_PER_MONTH_MAX)
    return { cycleAnchor, restartCycle: true };
  const facts = { subscriptionId: id, anchor: cycleAnchor };
  await setReviewFinding(ctx, "cycle_differs", { subject: id, accountId: account._id }, facts, nowMs);
  return {};
}

/** Moves the open cycle's end when a trial begins or its end moves. `before` is the account from before this read. */
export async function followTrialEnd(
  ctx: MutationCtx,
  { _id: accountId, stripeSubscription: known }: Account,
  subscription: Subscription,
  nowMs: number,
): Promise<void> {
  const { id, createdMs, anchorMs, periodEndMs } = subscription;
  if (!chargesNothing(subscription) || periodEndMs <= nowMs) return;
  const { account, cycle } = await readAccount(ctx, accountId, nowMs);
  const phase = phaseOf(account.stripeSubscription);
  const previous = id === known?.id ? known : undefined;
  if (anchorMs === previous?.anchorMs && periodEndMs === previous.periodEndMs && phase === phaseOf(previous))
    return;
  // Free time either follows a cycle that has its own end, or is the subscription's start.
  const followsCycle = phase === "free_time" && previous?.planKey && phaseOf(previous) !== "trial";
  const monthEndMs = followsCycle ? cycle.endMs : cycleAt(createdMs, createdMs).endMs;
  const endMs = trialCycleEndMs(subscription, phase === "trial" ? Infinity : monthEndMs, nowMs);
  if (endMs === cycle.endMs && isSameMonthlyAnchor(anchorMs, account.cycleAnchorMs)) return;
  // Stripe has prorated this cycle's increases over the period that was paid for.
  const paid = periodOf(account, cycle);
  const period = followsCycle ? { startMs: paid.startMs, endMs: paid.endMs } : undefined;
  await moveAnchorAtCycleStart(ctx, account, anchorMs, cycle, nowMs, { endMs, period });
  await storeAllowance(await readAccount(ctx, accountId, nowMs));
}
