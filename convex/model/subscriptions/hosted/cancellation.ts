import { ConvexError, type Infer, v } from "convex/values";
import type { Stripe } from "stripe";
import { must } from "../../../../lib/shared/assert";
import { DAY_MS } from "../../../../lib/shared/durations";
import type { ContractError } from "../../../../lib/shared/errors";
import { isWriteDue } from "../../../../lib/providers/stripe/renewals";
import { internal } from "../../../_generated/api";
import type { Doc } from "../../../_generated/dataModel";
import { internalMutation } from "../../../_generated/server";
import { internalAction } from "../../../lib/conflictRetry";
import { findStripeReadState, findHostedPurchase } from "../../../lib/lookups";
import { refuse, refuseForNow } from "../../../lib/refuse";
import { planSettingSubscriptionOf } from "../../../lib/subscribers";
import { writeAuditLog } from "../../records/auditLog";
import { cancelRenewal } from "../changes/cancel";
import { readCurrentSubscription } from "../changes/current";
import { editRenewal } from "../changes/renewal";
import { refreshPortalSetting, withStripe } from "../reads/refresh";
import { countAttempt } from "./purchase";
import { nextPurchaseLeaseEndMs } from "../sales/attach";
import { cancellationArgs, type CancellationState, cancellationStateValidator } from "./views";
import { requireUndeletedAccount } from "../offers/offers";
import { type Ctx, loadBuyer, refreshBuyer } from "../sales/checkout";

export const experimental_reuseContext = true;

/** Cancels a subscription at the end of its paid period from the hosted page, and takes that back. */

const ACTOR = "usage page link";
/**
 * After this many attempts in a UTC day, a customer's requests are refused, because each costs about ten requests to
 * Stripe. Resuming stops first, so that someone who switches back and forth cannot keep the customer from canceling.
 */
const ATTEMPTS_PER_DAY = { cancel: 12, resume: 6 } as const;
const SELLER_SCHEDULE =
  "The seller has scheduled a change to this subscription. Contact the seller to cancel or keep it";
const SELLER_ONLY = "Contact the seller to cancel or keep this subscription";

type DailyAttempts = NonNullable<Doc<"hostedPurchases">["cancellations"]>;

function countDailyAttempt(
  last: DailyAttempts | undefined,
  isCanceled: boolean,
  nowMs: number,
): DailyAttempts {
  const dayStartMs = nowMs - (nowMs % DAY_MS);
  const count = last?.dayStartMs === dayStartMs ? last.count : 0;
  if (count >= ATTEMPTS_PER_DAY[isCanceled ? "cancel" : "resume"])
    refuseForNow(
      "Too many attempts today. Try again tomorrow, or contact the seller",
      dayStartMs + DAY_MS - nowMs,
    );
  return { dayStartMs, count: count + 1 };
}

const attemptValidator = v.object({ rowId: v.id("hostedPurchases"), externalId: v.string() });
type Attempt = Infer<typeof attemptValidator>;

/**
 * Counts the attempt and takes the customer's purchase lease. If the subscription is already as requested, returns its
 * state instead, so that a repeat costs no request to Stripe.
 */
export const begin = internalMutation({
  args: cancellationArgs,
  returns: v.union(attemptValidator, cancellationStateValidator),
  handler: async (ctx, { isCanceled, ...args }): Promise<Attempt | CancellationState> => {
    const account = await requireUndeletedAccount(ctx, args.accountId);
    const [accountId, nowMs] = [account._id, Date.now()];
    const { cancelAtMs } =
      planSettingSubscriptionOf(account) ?? refuse("customer_conflict", "There is no running subscription");
    // A request that failed may still be completed, and must not outlast this one.
    const isDue = isWriteDue((await findStripeReadState(ctx, account.stripeCustomerId ?? ""))?.renewal);
    if (isCanceled === (cancelAtMs !== null) && !isDue) return { cancelAtMs };
    const last = await findHostedPurchase(ctx, accountId);
    const fields = {
      runningUntilMs: nextPurchaseLeaseEndMs(last, nowMs),
      cancellations: countDailyAttempt(last?.cancellations, isCanceled, nowMs),
      ...countAttempt(last, nowMs),
    };
    if (last !== null) await ctx.db.patch(last._id, fields);
    const rowId =
      last?._id ?? (await ctx.db.insert("hostedPurchases", { accountId, key: "", offerId: "", ...fields }));
    const action = isCanceled ? "cancellation_requested" : "resumption_requested";
    await writeAuditLog(ctx, { actor: ACTOR, action, accountId, details: {}, nowMs });
    return { rowId, externalId: must(account.externalId, `the subscriber ${accountId} has no external id`) };
  },
});

/** Releases the lease, and keeps the result of the last purchase. */
export const finish = internalMutation({
  args: attemptValidator.pick("rowId").fields,
  returns: v.null(),
  handler: async (ctx, { rowId }): Promise<null> => {
    // The row is missing if the customer was deleted meanwhile.
    if ((await ctx.db.get(rowId)) !== null) await ctx.db.patch(rowId, { runningUntilMs: undefined });
    return null;
  },
});

export const set = internalAction({
  args: cancellationArgs,
  returns: cancellationStateValidator,
  handler: async (ctx, request): Promise<CancellationState> => {
    const steps = internal.model.subscriptions.hosted.cancellation;
    const attempt: Attempt | CancellationState = await ctx.runMutation(steps.begin, request);
    if ("cancelAtMs" in attempt) return attempt;
    try {
      return await withStripe((stripe) =>
        setCancellation({ ...ctx, actor: ACTOR }, stripe, attempt.externalId, request.isCanceled),
      );
    } catch (error) {
      if (!(error instanceof ConvexError)) throw error;
      const { message } = error.data as ContractError;
      if (message === SELLER_SCHEDULE || message === SELLER_ONLY) throw error;
      // oxlint-disable-next-line no-console -- Stripe's error is for the seller, who finds it in the deployment's log
      console.error(`hosted_billing_failed: account ${request.accountId}: ${message}`);
      return refuse("unavailable", "The change could not be confirmed. Try again, or contact the seller");
    } finally {
      await ctx.runMutation(steps.finish, { rowId: attempt.rowId });
    }
  },
});

async function setCancellation(
  ctx: Ctx,
  stripe: Stripe,
  externalId: string,
  isCanceled: boolean,
): Promise<CancellationState> {
  if (await refreshPortalSetting(ctx, stripe)) refuse("customer_conflict", SELLER_ONLY);
  let buyer = await refreshBuyer(ctx, stripe, await loadBuyer(ctx, { externalId }), { externalId });
  const current = buyer.customer.subscription && (await readCurrentSubscription(stripe, buyer));
  if (current && [current.now, current.renewal].some((each) => each.isCanceled !== isCanceled)) {
    const { subscription, hasOtherChange } = current;
    // Both changes release the schedule, so a customer could use them to remove terms that the seller set in Stripe.
    if (isCanceled ? hasOtherChange : current.now.isCanceled && subscription.schedule !== null)
      refuse("customer_conflict", SELLER_SCHEDULE);
    if (isCanceled) await cancelRenewal(ctx, stripe, current);
    else await editRenewal(ctx, stripe, current, (renewal) => ({ ...renewal, isCanceled }));
    buyer = await refreshBuyer(ctx, stripe, buyer, { externalId });
  }
  // The plan may be over already. For example, canceling a year whose fee is overdue ends it at once.
  const { cancelAtMs = Date.now() } = buyer.customer.subscription ?? {};
  return { cancelAtMs };
}
