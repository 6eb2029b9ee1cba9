import { type Infer, v } from "convex/values";
import { cycleByName } from "../../../lib/rules/billing/cycle";
import { formatMoney, roundAmount, sum } from "../../../lib/rules/billing/money";
import { must } from "../../../lib/shared/assert";
import { CORRECTION_OBSTACLE_TEXTS } from "../../../lib/providers/stripe/invoice-comparison";
import type { ItemView } from "../../../lib/providers/stripe/invoice-items";
import type { Invoice } from "../../../lib/providers/stripe/invoices";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { hasStripeSubscription } from "../../lib/subscribers";
import { saveAcceptedDifference } from "../ledger/unreported";
import { findStripeMeter, type StripeMeter } from "../providers/stripe/destination";
import { requestInvoiceItem } from "../providers/stripe/invoiceItems";
import { findInvoiceCheck } from "../providers/stripe/invoiceQueue";
import { undecidedUsageValue } from "../providers/stripe/unsentUsage";
import type { Review } from "../reviews/reads";
import { AccountReader } from "../pricing/reader";

/*
 * Resolving a review with the decision `correct` adds the missing or excess amount to the subscriber's next Stripe
 * invoice. The statement does not change.
 */

type Reader = Pick<QueryCtx, "db">;
type Check = Doc<"invoiceChecks">;

/** The amount that the review decision `correct` would add to the next invoice, or the reason that it would be refused. */
export const correctionValidator = v.union(
  v.object({ amount: v.string(), currency: v.string() }),
  v.object({ obstacle: v.string() }),
);
export type Correction = Infer<typeof correctionValidator>;

async function stripeMeterOf(ctx: Reader, { kind, subject }: Review): Promise<StripeMeter | null> {
  const meterId = kind === "late_usage" ? ctx.db.normalizeId("meters", subject) : null;
  const meter = meterId && (await ctx.db.get(meterId));
  return meter && (await findStripeMeter(ctx, meter));
}

/** The last comparison of the cycle that a review is about. */
export async function invoiceCheckOfReview(ctx: Reader, review: Review): Promise<Check | null> {
  const checkId = ctx.db.normalizeId("invoiceChecks", review.subject);
  if (checkId !== null) return await ctx.db.get(checkId);
  const { meter } = (await stripeMeterOf(ctx, review)) ?? {};
  return meter === undefined ? null : await findInvoiceCheck(ctx, meter.accountId, meter.cycle);
}

/**
 * Previews the decision `correct`, as of the last read from Stripe. Returns null unless the review is open and about a
 * subscriber's invoice.
 */
export async function correctionOf(ctx: Reader, review: Review, nowMs: number): Promise<Correction | null> {
  if (review.status !== "open" || review.accountId === null) return null;
  const stripe = await stripeMeterOf(ctx, review);
  if (stripe === null && review.kind !== "stripe_invoice_differs") return null;
  const account = must(await ctx.db.get(review.accountId), `account ${review.accountId} is missing`);
  if (account.subscribedSinceMs === undefined) return null;
  if (!hasStripeSubscription(account))
    return {
      obstacle: "The subscription has ended, so there is no next invoice. Settle the difference in Stripe",
    };
  const { invoicing, open } = (await invoiceCheckOfReview(ctx, review)) ?? {};
  if (invoicing?.status === "not_checked")
    return {
      obstacle: `The cycle cannot be compared with its invoices (${invoicing.reason}). Settle the difference in Stripe`,
    };
  if (invoicing?.status !== "differs" || open === undefined)
    return { obstacle: "The cycle has not been compared with its final invoice yet" };
  const { amount, currency, obstacle } = open;
  if (obstacle !== undefined) return { obstacle: CORRECTION_OBSTACLE_TEXTS[obstacle] };
  if (stripe === null) return { amount, currency };

  // Use this meter's difference or the whole cycle's, whichever is smaller. The cycle's is smaller if part of the
  // amount was invoiced manually, and larger if it has a second cause.
  const worth = await undecidedUsageValue(new AccountReader(ctx, account, nowMs), stripe);
  const own = roundAmount(worth?.[currency] ?? "0", currency);
  if (Math.sign(Number(own)) !== Math.sign(Number(amount)))
    return {
      obstacle: `The cycle's invoices differ by ${formatMoney(amount, currency)} in all. Resolve its other reviews first, or accept this one`,
    };
  return { amount: Math.abs(Number(own)) < Math.abs(Number(amount)) ? own : amount, currency };
}

/**
 * Accepts that Stripe's meter lacks the units of a `late_usage` review. Their value is added to `settledAmount`, so the
 * invoice comparison still requires an invoice to cover it.
 */
export async function acceptInvoicedLateUsage(
  reader: AccountReader<MutationCtx>,
  review: Review,
): Promise<void> {
  const stripe = must(await stripeMeterOf(reader.ctx, review), `${review.subject} is not a Stripe meter`);
  await acceptInvoicedDifference(reader, stripe);
}

export async function acceptInvoicedDifference(
  reader: AccountReader<MutationCtx>,
  stripe: StripeMeter,
): Promise<void> {
  const { ctx } = reader;
  const { accountId, cycle } = stripe.meter;
  const check = must(await findInvoiceCheck(ctx, accountId, cycle), `the cycle ${cycle} was not compared`);
  const worth = Object.values((await undecidedUsageValue(reader, stripe)) ?? {});
  await saveAcceptedDifference(reader, stripe.meter, stripe.outbox.acceptedUnits);
  await ctx.db.patch(check._id, { settledAmount: sum([check.settledAmount ?? "0", ...worth]) });
}

export async function applyCorrection(
  reader: AccountReader<MutationCtx>,
  review: Review,
  money: { readonly amount: string; readonly currency: string },
): Promise<void> {
  const { cycle } = must(
    await invoiceCheckOfReview(reader.ctx, review),
    `${review.subject} was not compared`,
  );
  if (review.kind === "late_usage") await acceptInvoicedLateUsage(reader, review);
  await requestCorrection(reader, { key: review._id, cycle, ...money });
}

/** Adds an amount of a cycle's usage to `draft`, or else to the next invoice. */
export async function requestCorrection(
  { ctx, stored: account, nowMs }: AccountReader<MutationCtx>,
  correction: Pick<ItemView, "key" | "cycle" | "amount" | "currency">,
  draft?: Invoice,
): Promise<void> {
  const { cycle, amount } = correction;
  const { _id, invoicing } = must(
    await findInvoiceCheck(ctx, account._id, cycle),
    `the cycle ${cycle} was not compared`,
  );
  await ctx.db.patch(_id, { invoicing: { ...invoicing, status: "pending" }, open: undefined });
  const { startMs, endMs } = must(cycleByName(account, cycle), `the cycle ${cycle} is missing`);
  const [from, to] = [startMs, endMs].map((ms) => new Date(ms).toISOString().slice(0, "YYYY-MM-DD".length));
  const description = `${Number(amount) < 0 ? "Credit for usage" : "Additional usage"} from ${from} to ${to}`;
  await requestInvoiceItem(ctx, account, { ...correction, source: "correction", description }, nowMs, draft);
}
