import { Stripe } from "stripe";
import {
  connectStripe,
  failureOf,
  StripeSetupError,
  type WrapClient,
} from "../../../../lib/providers/stripe/client";
import { kindOfSubject } from "../../../../lib/providers/stripe/events";
import { readChargeback } from "../../../../lib/providers/stripe/invoice-reads";
import { readPrice } from "../../../../lib/providers/stripe/price-reads";
import { findSessionId, readPurchase } from "../../../../lib/providers/stripe/payment-reads";
import { readCustomer, isPortalCancellationOff } from "../../../../lib/providers/stripe/reads";
import { hasEnded } from "../../../../lib/providers/stripe/subscriptions";
import { findTopUpId, readTopUp } from "../../../../lib/providers/stripe/top-up-calls";
import { readUnusedYears } from "../../../../lib/providers/stripe/unused-fee";
import { isSameValue } from "../../../../lib/shared/same-value";
import { internal } from "../../../_generated/api";
import type { ActionCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import type { ClaimedEvent } from "../../inbox/worker";
import { storeNewPrices } from "../../stripe/prices";
import { throwStripeApiError } from "../../stripe/refusals";
import { finishChange } from "./complete";
import type { UnfinishedChange } from "./remaining";

/** An upgrade can leave three steps: the renewal, the metered items, and the renewal with those items. */
const STEPS_MAX = 3;

/**
 * Reads an object from Stripe, applies it, and marks the claimed events about it as finished. Throws if the object
 * cannot be read.
 */
export async function refreshStripeObject(
  ctx: ActionCtx,
  stripe: Stripe,
  id: string,
  claimed: ClaimedEvent[] = [],
): Promise<void> {
  if (kindOfSubject(id) === "customer") return await refreshCustomer(ctx, stripe, id, claimed);
  const { start, finishPayment, finishPurchase } = internal.model.subscriptions.reads.steps;
  const subject =
    kindOfSubject(id) === "payment"
      ? ((await findSessionId(stripe, id)) ?? (await findTopUpId(stripe, id)) ?? id)
      : id;
  const number: number | null = await ctx.runMutation(start, { subject, claimed });
  if (number === null) return;
  const args = { subject, number, claimed };
  const read = kindOfSubject(subject) === "invoice" ? readTopUp : readPurchase;
  if (kindOfSubject(subject) === "payment")
    await ctx.runMutation(finishPayment, { ...args, chargeback: await readChargeback(stripe, subject) });
  else await ctx.runMutation(finishPurchase, { ...args, purchase: await read(stripe, subject) });
}

/**
 * Reads a customer's subscriptions from Stripe and applies them. The account's plan is updated even if the prices
 * cannot be read, or a pending change cannot be completed.
 */
async function refreshCustomer(
  ctx: ActionCtx,
  stripe: Stripe,
  subject: string,
  claimed: ClaimedEvent[],
  finished: readonly UnfinishedChange[] = [],
): Promise<void> {
  const { start, finishCustomer } = internal.model.subscriptions.reads.steps;
  const number: number | null = await ctx.runMutation(start, { subject, claimed });
  if (number === null) return;
  const { originals, ...read } = await readCustomer(stripe, subject);
  const unusedYears = await readUnusedYears(stripe, read, originals, Date.now());
  const priceIds = read.subscriptions
    .filter((each) => !hasEnded(each))
    .flatMap(({ items, next }) => [...items, ...(next?.items ?? [])].map(({ priceId }) => priceId));
  const [prices] = await Promise.allSettled([storeNewPrices(ctx, priceIds, (id) => readPrice(stripe, id))]);
  const unfinished: UnfinishedChange | null = await ctx.runMutation(finishCustomer, {
    subject,
    number,
    read: { ...read, unusedYears },
    claimed: prices.status === "rejected" ? [] : claimed,
  });
  try {
    if (prices.status === "rejected") throw prices.reason;
    if (unfinished === null) return;
    if (finished.length === STEPS_MAX || isSameValue(finished.at(-1), unfinished))
      throw new Error(`Stripe does not show the change of ${unfinished.subscriptionId} yet`);
    await finishChange(ctx, stripe, subject, unfinished);
    await refreshCustomer(ctx, stripe, subject, claimed, [...finished, unfinished]);
  } catch (thrown) {
    if (claimed.length > 0) throw thrown;
    // Do not fail an API request whose payment has already been made. Queue a check instead, so that the inbox retries
    // the work and shows any error.
    await ctx.runMutation(internal.billing.stripeEvents.check, { stripeCustomerId: subject });
  }
}

/**
 * Runs `work` with a Stripe client, and converts Stripe's errors to API errors. An invalid request or a rejected key is
 * reported as not retryable.
 */
export async function withStripe<Result>(
  work: (stripe: Stripe) => Promise<Result>,
  wrap?: WrapClient,
): Promise<Result> {
  try {
    return await work(connectStripe(process.env, wrap));
  } catch (thrown) {
    const isOfStripe = thrown instanceof StripeSetupError || thrown instanceof Stripe.errors.StripeError;
    if (!isOfStripe) throw thrown;
    const failure = failureOf(thrown);
    const isInvalid =
      thrown instanceof StripeSetupError || (failure.kind === "rejected" && failure.isInvalid);
    return isInvalid ? refuse("invalid", failure.error) : throwStripeApiError(failure.error);
  }
}

/** Returns whether Stripe's portal forbids canceling. It stores the answer, so that loading the hosted page calls nothing. */
export async function refreshPortalSetting(ctx: ActionCtx, stripe: Stripe): Promise<boolean> {
  const isCancellationOff = await isPortalCancellationOff(stripe);
  await ctx.runMutation(internal.model.subscriptions.hosted.portalSetting.save, { isCancellationOff });
  return isCancellationOff;
}
