import { v } from "convex/values";
import { formatMoney } from "../../../lib/rules/billing/money";
import { must } from "../../../lib/shared/assert";
import {
  FAILURE_TEXTS,
  invoiceItemResultValidator,
  invoiceItemStateOf,
} from "../../../lib/providers/stripe/invoice-items";
import { internalMutation } from "../../_generated/server";
import { findInvoice } from "../providers/stripe/debts";
import { type InvoiceItem, isResolvedManually } from "../providers/stripe/invoiceItems";
import { requestInvoiceRead } from "../providers/stripe/invoiceQueue";
import { setReviewFinding } from "../reviews/findings";
import { findCurrentInvoiceReadRow, invoiceReadTicketValidator } from "./queue";

export const experimental_reuseContext = true;

export function describeFailure({ failure, error }: Pick<InvoiceItem, "failure" | "error">): string | null {
  return failure === undefined ? null : FAILURE_TEXTS[failure] + (error === undefined ? "" : ` (${error})`);
}

/** Records the outcome of one requested invoice item. The invoices must be stored first. */
export const save = internalMutation({
  args: {
    ticket: invoiceReadTicketValidator,
    id: v.id("invoiceItems"),
    isLive: v.boolean(),
    read: invoiceItemResultValidator,
  },
  returns: v.null(),
  handler: async (ctx, { ticket, id, isLive, read }): Promise<null> => {
    if ((await findCurrentInvoiceReadRow(ctx, ticket)) === null) return null;
    const item = must(await ctx.db.get(id), `the invoice item ${id} is missing`);
    const { accountId, key, amount, currency } = item;
    const { itemId = item.itemId, invoiceId } = read.kind === "found" ? read : {};
    const invoice = invoiceId === undefined ? null : await findInvoice(ctx, accountId, invoiceId);
    const error = read.kind === "rejected" ? read.error : read.kind === "absent" ? item.error : undefined;
    const state = { ...invoiceItemStateOf(item, read, isLive, invoice?.status), itemId, invoiceId, error };
    await ctx.db.patch(id, state);
    // The draft's stored total predates this item.
    if (item.status === "unsent" && invoice?.status === "draft")
      await requestInvoiceRead(ctx, accountId, Date.now());
    // A failed correction needs no review of its own. The cycle's statement still differs from its invoices, so the
    // invoice comparison opens a review.
    if (item.source === "correction") return null;
    const [cause, adjustment] = [describeFailure(state), { key, amount: formatMoney(amount, currency) }];
    const isAtStripe = read.kind === "found" && invoiceId === undefined;
    // Open a review in two cases: the invoice item failed and no one has dealt with it, or it was dealt with but is
    // active again. An item can become active again because Stripe keeps the pending items of an unpaid or paused
    // subscription. Stripe invoices them if the subscription resumes.
    const isSettled = item.isReversed || (await isResolvedManually(ctx, item));
    const ifFailed = cause === null ? null : { ...adjustment, cause, isAtStripe };
    const ifRevived = cause === null ? { ...adjustment, invoiceId: invoiceId ?? null } : null;
    const facts = isSettled ? ifRevived : ifFailed;
    await setReviewFinding(ctx, "stripe_adjustment_failed", { subject: id, accountId }, facts, Date.now());
    return null;
  },
});
