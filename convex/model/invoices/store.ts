import { v } from "convex/values";
import { formatMoney } from "../../../lib/rules/billing/money";
import { must } from "../../../lib/shared/assert";
import { INVOICES_FINAL_AFTER_MS } from "../../../lib/providers/stripe/invoice-comparison";
import {
  balanceValidator,
  type InvoiceView,
  fetchedInvoiceValidator,
  type FetchedInvoiceLine,
  unexpiredUrl,
  type UsageLine,
} from "../../../lib/providers/stripe/invoices";
import { dashboardUrl } from "../../../lib/providers/stripe/settings";
import type { Doc } from "../../_generated/dataModel";
import { internalMutation, type MutationCtx, type QueryCtx } from "../../_generated/server";
import { listPlans } from "../catalog/plans";
import { findTopUpRule } from "../gate/topUpTrigger";
import { findInvoice, updateOverdue } from "../providers/stripe/debts";
import { invoicesWithStatus } from "../records/openInvoices";
import { setReviewFinding, withdrawReview } from "../reviews/findings";
import { findStripePrice } from "../stripe/prices";
import { findCurrentInvoiceReadRow, invoiceReadTicketValidator } from "./queue";

export const experimental_reuseContext = true;

/** Stores the invoices that were read, and lists them. */

const LISTED_MAX = 100;
const kind = "stripe_invoice_uncollected";

type Row = Omit<Doc<"stripeInvoices">, "_id" | "_creationTime">;

/** The newest final invoices of the linked Stripe customer. An invoice whose link may have expired has none. */
export async function listInvoices(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
): Promise<InvoiceView[]> {
  const rows = await ctx.db
    .query("stripeInvoices")
    .withIndex("by_account", (q) => q.eq("accountId", account._id))
    .order("desc")
    .take(LISTED_MAX);
  return rows
    .filter(
      ({ stripeCustomerId, status }) => stripeCustomerId === account.stripeCustomerId && status !== "draft",
    )
    .map((row) => viewInvoice(row, Date.now()));
}

export function viewInvoice(row: Row, nowMs: number): InvoiceView {
  const { id, number, status, total, amountRemaining, amountPaid, creditApplied, currency, createdAtMs } =
    row;
  const amounts = { total, amountRemaining, amountPaid, creditApplied, currency };
  return { id, number, status, ...amounts, createdAtMs, url: unexpiredUrl(row, nowMs) };
}

export async function usageLinesOf(
  ctx: Pick<QueryCtx, "db">,
  lines: readonly FetchedInvoiceLine[],
): Promise<UsageLine[]> {
  const eventNames = new Map<string | null, string | null>();
  for (const id of new Set(lines.flatMap(({ priceId }) => priceId ?? [])))
    eventNames.set(id, must(await findStripePrice(ctx, id), `the price ${id} was not read`).eventName);
  return lines
    .map(({ priceId, ...line }) => ({ ...line, eventName: eventNames.get(priceId) ?? null }))
    .filter(
      ({ eventName, cycle, doubt }) => eventName !== null || cycle !== undefined || doubt === "unknown_line",
    );
}

/**
 * Stores a batch of invoices. `draftIds` lists all of the customer's drafts, so any other stored draft has been
 * finalized or deleted.
 */
export const save = internalMutation({
  args: {
    ticket: invoiceReadTicketValidator,
    customer: v.string(),
    invoices: v.array(fetchedInvoiceValidator),
    draftIds: v.array(v.string()),
    balance: v.optional(balanceValidator),
  },
  returns: v.null(),
  handler: async (
    ctx,
    { ticket, customer: stripeCustomerId, invoices, draftIds, balance },
  ): Promise<null> => {
    const [reads, nowMs] = [await findCurrentInvoiceReadRow(ctx, ticket), Date.now()];
    if (reads === null) return null;
    const { accountId, sinceMs, settledAtMs = 0 } = reads;
    const account = await ctx.db.get(accountId);
    const isLinked = account?.stripeCustomerId === stripeCustomerId;
    if (isLinked) await ctx.db.patch(reads._id, { balance: balance && { ...balance, stripeCustomerId } });
    const topUp = account && (await findTopUpRule(ctx, account));
    const listedIds = new Set((await listPlans(ctx)).flatMap(({ stripePriceIds = [] }) => stripePriceIds));
    for (const { details, subscription, latestOf, finalizedAtMs, isUnpaid, ...header } of invoices) {
      const before = await findInvoice(ctx, accountId, header.id);
      // An unpaid invoice counts as a debt if a plan lists one of its prices. An existing debt still counts after that
      // plan is deleted.
      const isKnown =
        before?.debtSinceMs !== undefined || subscription?.priceIds.some((id) => listedIds.has(id));
      const counts = isLinked && isKnown && (finalizedAtMs ?? header.createdAtMs) >= sinceMs;
      const isNewOrWasDraft = before === null || before.status === "draft";
      const isSettled =
        before?.isSettled ?? (isNewOrWasDraft && isUnpaid && (finalizedAtMs ?? Infinity) <= settledAtMs);
      const row: Row = {
        // Clear the optional fields that the invoice no longer has.
        amountPaid: undefined,
        creditApplied: undefined,
        finalizesAtMs: undefined,
        ...header,
        accountId,
        stripeCustomerId,
        // Keep the URL only while the customer is linked to Stripe, because the invoice page shows the customer's name
        // and address.
        url: isLinked ? header.url : null,
        lines: details ? await usageLinesOf(ctx, details.lines) : (before?.lines ?? []),
        unassignedCredit: (details ?? before)?.unassignedCredit ?? "0",
        readAtMs: nowMs,
        isSettled: isSettled || undefined,
        debtSinceMs: counts && isUnpaid && !isSettled ? (before?.debtSinceMs ?? nowMs) : undefined,
      };
      if (before === null) await ctx.db.insert("stripeInvoices", row);
      else await ctx.db.patch(before._id, row);
      if (topUp?.unpaid?.invoiceId === row.id && topUp.unpaid.url !== row.url)
        await ctx.db.patch(topUp._id, { unpaid: { ...topUp.unpaid, url: row.url } });
      if (counts && header.isRenewal)
        await reviewUncollected(ctx, row, subscription?.status === "active", nowMs);
      if (latestOf)
        await reviewBlocked(ctx, row, latestOf.subscriptionId, !!counts && latestOf.isBlocked, nowMs);
    }
    for (const draft of await invoicesWithStatus(ctx, accountId, "draft"))
      if (draft.stripeCustomerId === stripeCustomerId && !draftIds.includes(draft.id))
        await ctx.db.delete(draft._id);
    await updateOverdue(ctx, accountId);
    return null;
  },
});

export async function openUncollectedReview(
  ctx: MutationCtx,
  accountId: Row["accountId"],
  { id: subject, number, status, total, currency }: InvoiceView,
  nowMs: number,
): Promise<void> {
  const url = dashboardUrl(process.env, `invoices/${subject}`);
  const facts = { invoice: number ?? subject, amount: formatMoney(total, currency), status, url };
  await setReviewFinding(ctx, kind, { subject, accountId }, facts, nowMs);
}

/**
 * Opens or withdraws the review of an invoice that will not be collected. Besides uncollectible invoices, this covers
 * an active subscription's invoices that are void or stuck as drafts, as happens while payment collection is paused. If
 * a void or draft invoice has usage lines, the cycle's comparison reports it instead.
 */
async function reviewUncollected(
  ctx: MutationCtx,
  row: Row,
  isActive: boolean,
  nowMs: number,
): Promise<void> {
  const { id: subject, accountId, status, total } = row;
  const isStuck =
    status === "void" || (status === "draft" && row.createdAtMs < nowMs - INVOICES_FINAL_AFTER_MS);
  if (Number(total) > 0 && (status === "uncollectible" || (isActive && isStuck && row.lines.length === 0)))
    await openUncollectedReview(ctx, accountId, row, nowMs);
  else if (status === "open" || status === "paid")
    await withdrawReview(
      ctx,
      kind,
      subject,
      { actor: "Stripe", note: `the invoice is now ${status}` },
      nowMs,
    );
}

/** Opens or withdraws the review of an unpaid subscription that no payment can resume. `latest` is its latest invoice. */
async function reviewBlocked(
  ctx: MutationCtx,
  latest: Row,
  subscriptionId: string,
  isBlocked: boolean,
  nowMs: number,
): Promise<void> {
  const [amount, url] = [
    formatMoney(latest.total, latest.currency),
    dashboardUrl(process.env, `invoices/${latest.id}`),
  ];
  const about = { subject: subscriptionId, accountId: latest.accountId };
  await setReviewFinding(
    ctx,
    "stripe_subscription_blocked",
    about,
    isBlocked ? { subscriptionId, amount, url } : null,
    nowMs,
  );
}
