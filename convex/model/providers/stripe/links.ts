import {
  usesStripeSubscriptions,
  stripeMode,
  stripeSettings,
} from "../../../../lib/providers/stripe/settings";
import { internal } from "../../../_generated/api";
import type { Doc, Id } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { agreementsOf, findStripeAccount } from "../../../lib/lookups";
import { hasExternalProvider } from "../../../../lib/rules/billing/provider";
import { setReviewFinding } from "../../reviews/findings";
import { stopTopUpOnStripeUnlink } from "./topUpRules";

/*
 * Links accounts to Stripe customers. Each period in which usage is sent to Stripe is stored as a billing agreement (a
 * row of `agreements`). It takes precedence over the account's local agreement, which never ends. Usage before and
 * after that period therefore goes to local meters, and is never sent.
 */

const STALE_EMAILS_MAX = 10;

export function requireStripe(field: string): void {
  if (stripeSettings(process.env) === null)
    refuse("invalid", `${field} needs Stripe, which is turned off. Set HOLDFAST_STRIPE_KEY first`);
}

/**
 * Links the account to the Stripe customer `wanted`, or unlinks it if `wanted` is null. Returns the Stripe customer id
 * to show for the account.
 */
export async function linkStripeCustomer(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  wanted: string | null | undefined,
  nowMs: number,
  { isIdle }: { readonly isIdle?: true } = {},
): Promise<string | undefined> {
  if (wanted === undefined) return account.stripeCustomerId;
  const stripeCustomerId = wanted ?? undefined;
  if (stripeCustomerId === account.stripeCustomerId) {
    // Resume sending usage. If Holdfast receives no Stripe events, this request is the only sign that the customer has
    // subscribed.
    if (!usesStripeSubscriptions(process.env)) await setStripeReportingIdle(ctx, account, false, nowMs);
    return stripeCustomerId;
  }
  if (stripeCustomerId !== undefined) await checkLink(ctx, account, stripeCustomerId);
  await stopTopUpOnStripeUnlink(ctx, account, nowMs);
  await ctx.db.patch(account._id, {
    stripeCustomerId,
    stripeMode: stripeCustomerId === undefined ? undefined : stripeMode(process.env),
    stripeStaleEmails: undefined,
    isStripeIdle: isIdle,
    stripeSubscription: undefined,
    overdueSinceMs: null,
  });
  await sendUsageTo(ctx, account._id, isIdle ? undefined : stripeCustomerId, nowMs);
  if (account.stripeStaleEmails !== undefined)
    await setReviewFinding(
      ctx,
      "stripe_email_failed",
      { subject: account._id, accountId: account._id },
      null,
      nowMs,
    );
  if (account.stripeCustomerId !== undefined)
    await setReviewFinding(
      ctx,
      "stripe_customer_missing",
      { subject: account.stripeCustomerId, accountId: account._id },
      null,
      nowMs,
    );
  return stripeCustomerId;
}

/**
 * Schedules an update of the Stripe customer's email to match the account's. `stale` is the previous email, which
 * Stripe may still have.
 */
export async function scheduleStripeEmailSync(
  ctx: MutationCtx,
  { _id: accountId, stripeCustomerId, stripeStaleEmails = [] }: Doc<"accounts">,
  stale: string | null,
): Promise<void> {
  if (stripeCustomerId === undefined || !usesStripeSubscriptions(process.env)) return;
  const emails = [...new Set([...stripeStaleEmails, stale])];
  // When the list is full, drop the second email and keep the first, because Stripe still has the first unless an
  // update has succeeded.
  await ctx.db.patch(accountId, {
    stripeStaleEmails: emails.length > STALE_EMAILS_MAX ? emails.toSpliced(1, 1) : emails,
  });
  await ctx.scheduler.runAfter(0, internal.billing.stripeEvents.copyEmail, { accountId, attempt: 0 });
}

/** Stops or resumes sending a linked customer's usage to Stripe. */
export async function setStripeReportingIdle(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  isIdle: boolean,
  nowMs: number,
): Promise<void> {
  if (isIdle === (account.isStripeIdle ?? false)) return;
  await ctx.db.patch(account._id, { isStripeIdle: isIdle || undefined });
  await sendUsageTo(ctx, account._id, isIdle ? undefined : account.stripeCustomerId, nowMs);
}

async function sendUsageTo(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  stripeCustomerId: string | undefined,
  nowMs: number,
): Promise<void> {
  const agreements = await agreementsOf(ctx, accountId);
  const current = agreements.find(({ provider, untilMs }) => provider === "stripe" && untilMs === null);
  if (current !== undefined) await ctx.db.patch(current._id, { untilMs: Math.max(nowMs, current.fromMs) });
  if (stripeCustomerId === undefined) return;
  await ctx.db.insert("agreements", {
    accountId,
    agreementId: `stripe:${accountId}:${agreements.length}`,
    provider: "stripe",
    stripeCustomerId,
    planKey: null,
    fromMs: nowMs,
    untilMs: null,
  });
}

/** Opens a review for a linked customer id that Stripe does not have, at most once per id. */
export async function reviewMissingCustomer(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  subject: string,
  nowMs: number,
): Promise<void> {
  await setReviewFinding(
    ctx,
    "stripe_customer_missing",
    { subject, accountId },
    { stripeCustomerId: subject },
    nowMs,
  );
}

async function checkLink(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  stripeCustomerId: string,
): Promise<void> {
  requireStripe("stripeCustomerId");
  if (hasExternalProvider(account))
    refuse("customer_conflict", "Kinde bills this customer, so it cannot be linked to Stripe");
  // Allow only one account per Stripe customer. Stripe adds up usage per Stripe customer, so the usage of two accounts
  // could not be reconciled.
  const other = await findStripeAccount(ctx, stripeCustomerId);
  if (other !== null) {
    const message = `The Stripe customer ${stripeCustomerId} is already linked to the customer ${JSON.stringify(other.externalId)}`;
    refuse("customer_conflict", message);
  }
}
