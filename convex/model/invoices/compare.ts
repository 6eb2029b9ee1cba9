import { v } from "convex/values";
import { decideRefundCredit } from "../../../lib/providers/stripe/refund-credit";
import { formatMoney, roundAmount, sum, multiplyPrice } from "../../../lib/rules/billing/money";
import {
  compareInvoices,
  describeDifference,
  type InvoiceComparisonInput,
  invoicesOfCycle,
  isCharged,
  correctionObstacleOf,
  unexplainedAmount,
} from "../../../lib/providers/stripe/invoice-comparison";
import { type InvoiceComparison, fetchedInvoiceLineValidator } from "../../../lib/providers/stripe/invoices";
import { dashboardUrl } from "../../../lib/providers/stripe/settings";
import type { Doc } from "../../_generated/dataModel";
import { internalMutation, type MutationCtx } from "../../_generated/server";
import { hasStripeSubscription } from "../../lib/subscribers";
import { findInvoiceCheck } from "../providers/stripe/invoiceQueue";
import { saveDecision, setReviewFinding, withdrawReview } from "../reviews/findings";
import { type AccountReader, readAccount } from "../pricing/reader";
import { acceptInvoicedLateUsage } from "./corrections";
import { loadCycleEvidence, type CycleEvidence } from "./evidence";
import { describeFailure } from "./items";
import { findCurrentInvoiceReadRow, invoiceReadTicketValidator } from "./queue";
import { findUncreditedRefund, settleRefund } from "./refunds";
import { openUncollectedReview, usageLinesOf } from "./store";
import { updateWaivedTotal } from "./waived";

export const experimental_reuseContext = true;

/* Compares one ended cycle with the stored invoices. The rules are in lib/providers/stripe/invoice-comparison.ts. */

const kind = "stripe_invoice_differs";

/**
 * Compares a cycle with its invoices and stores the result. If they differ or a refund is left, and `pendingItems` was not passed, stores
 * nothing and returns false. The caller must then read Stripe's pending invoice items and call again.
 */
export const run = internalMutation({
  args: {
    ticket: invoiceReadTicketValidator,
    cycle: v.string(),
    pendingItems: v.optional(v.array(fetchedInvoiceLineValidator)),
  },
  returns: v.boolean(),
  handler: async (ctx, { ticket, cycle, pendingItems }): Promise<boolean> => {
    if ((await findCurrentInvoiceReadRow(ctx, ticket)) === null) return true;
    const [{ accountId }, nowMs] = [ticket, Date.now()];
    const reader = await readAccount(ctx, accountId, nowMs);
    const found = await loadCycleEvidence(reader, cycle, await usageLinesOf(ctx, pendingItems ?? []));
    if (found === null) return true;
    const { currency } = found.evidence;
    const before = await findInvoiceCheck(ctx, accountId, cycle);
    const explained = explainedAmount(found, before);
    const known = { ...found.evidence, accepted: [explained, before?.acceptedDifference ?? "0"] };
    const refund = await findUncreditedRefund(reader, found);
    const step = refund && decideRefundCredit(known, refund, hasStripeSubscription(reader.stored), nowMs);
    // A credit that waits for its invoice's payment is no difference to review.
    const awaited = refund && step?.kind === "wait" ? [...known.awaited, refund.amount] : known.awaited;
    const evidence = { ...known, awaited };
    const invoicing = compareInvoices(evidence, nowMs);
    const { status } = invoicing;
    if ((status === "differs" || refund !== null) && pendingItems === undefined) return false;

    // If the cycle cannot be compared, no difference will reveal its uncollected invoices, so open a review for each of
    // them here.
    for (const invoice of status === "not_checked" ? invoicesOfCycle(evidence) : [])
      if (!isCharged(invoice)) await openUncollectedReview(ctx, accountId, invoice, nowMs);

    const open = {
      amount: unexplainedAmount(evidence, invoicing),
      currency,
      obstacle: correctionObstacleOf(evidence),
    };
    const row = {
      invoicing,
      difference: unexplainedAmount({ ...evidence, accepted: [explained] }, invoicing),
      open: status === "differs" ? open : undefined,
      // Once the invoices match, clear the accepted difference so that it cannot hide a later one.
      ...(status === "matches" && {
        acceptedDifference: undefined,
        settledAmount: Number(found.acceptedAtMeters) === 0 ? undefined : found.acceptedAtMeters,
      }),
    };
    await updateWaivedTotal(ctx, cycle, currency, before?.invoicing.waivedAmount, invoicing.waivedAmount);
    if (before !== null) await ctx.db.patch(before._id, row);
    const subject = before?._id ?? (await ctx.db.insert("invoiceChecks", { accountId, cycle, ...row }));
    if (refund && step && step.kind !== "wait") await settleRefund(reader, found, refund, step);
    else await updateReviews(reader, subject, { ...found, evidence }, invoicing);
    return true;
  },
});

/**
 * Returns the value of the cycle's usage that is expected to be missing from the invoices, because resolved reviews
 * accepted the loss.
 */
function explainedAmount(found: CycleEvidence, check: Doc<"invoiceChecks"> | null): string {
  const { expected, currency } = found.evidence;
  const cancellations = found.reviews.filter((review) => review.kind === "stripe_usage_discarded");
  if (cancellations.length > 0)
    return cancellations.some(({ status }) => status === "open") ? "0" : (expected ?? "0");
  return roundAmount(sum([found.acceptedAtMeters, multiplyPrice(check?.settledAmount ?? "0", -1)]), currency);
}

async function updateReviews(
  reader: AccountReader<MutationCtx>,
  subject: Doc<"invoiceChecks">["_id"],
  { evidence, reviews, corrections, isReporting }: CycleEvidence & { evidence: InvoiceComparisonInput },
  invoicing: InvoiceComparison,
): Promise<void> {
  const { ctx, nowMs } = reader;
  const { status, invoicedAmount } = invoicing;
  // Leave the reviews unchanged until the cycle's invoices are final.
  if (status === "pending" && invoicedAmount === null) return;
  if (status === "differs" && !isReporting && !evidence.isInReview) {
    const invoice = invoicesOfCycle(evidence).at(-1) ?? evidence.invoices.at(-1);
    const url = dashboardUrl(process.env, `invoices/${invoice?.id ?? ""}`);
    const last = corrections.at(-1);
    const cause = last && describeFailure(last);
    const failure = cause
      ? `The correction of ${formatMoney(last.amount, last.currency)} failed, because ${cause}. `
      : "";
    const facts = { explanation: failure + describeDifference(evidence, invoicing), url };
    await setReviewFinding(ctx, kind, { subject, accountId: reader.account._id }, facts, nowMs);
    return;
  }

  const note =
    status === "differs"
      ? "another review of this cycle comes first"
      : `the cycle's invoicing status is now ${status}`;
  await withdrawReview(ctx, kind, subject, { actor: "Stripe", note }, nowMs);
  if (status === "differs" || status === "not_checked") return;
  const isCanceled = reviews.some((review) => review.kind === "stripe_usage_discarded");
  for (const review of reviews.filter((each) => each.status === "open")) {
    if (review.kind === "stripe_usage_discarded" && status === "matches")
      await withdrawReview(ctx, review.kind, review.subject, { actor: "Stripe", note }, nowMs);
    // Accept the late usage review, because an invoice already covers that usage. Carrying it over to the next cycle
    // would bill it twice.
    if (review.kind === "late_usage" && (status === "matches" || !isCanceled)) {
      await acceptInvoicedLateUsage(reader, review);
      const decision = {
        decision: "accept",
        note: "The invoices already cover this difference",
        actor: "Stripe",
      } as const;
      await saveDecision(ctx, review, decision, { units: review.late?.lateUnits ?? 0, entries: 0 }, nowMs);
    }
  }
}
