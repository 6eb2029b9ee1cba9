import { literals } from "convex-helpers/validators";
import { defineTable } from "convex/server";
import { v } from "convex/values";
import { itemViewValidator } from "../../lib/stripe/invoice-items";
import { invoiceValidator, invoicingValidator, OBSTACLES } from "../../lib/stripe/invoices";
import { priceFactsValidator } from "../../lib/stripe/price-facts";

export const stripeTables = {
  /** Each price is read once, because Stripe rations reads. Written by model/stripe/prices.ts. */
  stripePrices: defineTable(priceFactsValidator).index("by_price", ["priceId"]),

  /** The queue of invoice reads: one row per subscriber. Written by model/providers/stripe/invoiceQueue.ts and model/invoices/queue.ts. */
  invoiceReads: defineTable({
    accountId: v.id("accounts"),
    /** Invoices that were finalized earlier add no debt and open no review. */
    sinceMs: v.number(),
    /** When an operator last settled the customer's debt. That includes unpaid invoices that had not been read yet. */
    settledAtMs: v.optional(v.number()),
    dueAtMs: v.optional(v.number()),
    /** The number of the newest read. An older one that is still running writes nothing more. */
    number: v.number(),
    leasedUntilMs: v.optional(v.number()),
    /** When the last complete read ended. */
    readAtMs: v.optional(v.number()),
    failures: v.number(),
    failingSinceMs: v.optional(v.number()),
  })
    .index("by_account", ["accountId"])
    .index("by_due", ["dueAtMs"])
    .index("by_failing", ["failingSinceMs"])
    .index("by_lease", ["leasedUntilMs"]),

  /** The evidence of what Stripe charged. Written by model/invoices/store.ts and model/providers/stripe/debts.ts. */
  stripeInvoices: defineTable({
    ...invoiceValidator.fields,
    accountId: v.id("accounts"),
    stripeCustomerId: v.string(),
    readAtMs: v.number(),
    /** Set while it makes its customer overdue. */
    debtSinceMs: v.optional(v.number()),
    /** It can never be a debt again: an operator settled it, or an event said that it is paid or void. */
    isSettled: v.optional(v.literal(true)),
  })
    .index("by_account", ["accountId", "createdAtMs"])
    .index("by_invoice", ["accountId", "id"])
    .index("by_status", ["accountId", "status"]),

  /** The last comparison of an ended cycle with its invoices. Written by model/invoices/compare.ts and by decisions. */
  invoiceChecks: defineTable({
    accountId: v.id("accounts"),
    cycle: v.string(),
    invoicing: invoicingValidator,
    /** The part of the difference that is not the subject of another review, and how much of that an operator has accepted. */
    difference: v.string(),
    acceptedDifference: v.optional(v.string()),
    /** The part of the meters' accepted difference that invoices should have, because it was corrected or invoiced by hand. */
    settledAmount: v.optional(v.string()),
    /** While the cycle differs: the amount that nothing explains, and why it cannot be corrected. */
    open: v.optional(
      v.object({ amount: v.string(), currency: v.string(), obstacle: v.optional(literals(...OBSTACLES)) }),
    ),
  }).index("by_account", ["accountId", "cycle"]),

  /** Amounts for subscribers' next invoices. Written by model/providers/stripe/invoiceItems.ts and model/invoices/items.ts. */
  invoiceItems: defineTable({
    ...itemViewValidator.fields,
    accountId: v.id("accounts"),
    stripeCustomerId: v.string(),
    subscriptionId: v.string(),
    itemId: v.optional(v.string()),
    /** Stripe's reason for a rejection. */
    error: v.optional(v.string()),
    /** It failed, and an adjustment that was not sent has reversed it. */
    isReversed: v.optional(v.literal(true)),
  })
    .index("by_account", ["accountId"])
    .index("by_cycle", ["accountId", "cycle"]),

  /** Written by model/invoices/waived.ts. */
  waivedTotals: defineTable({
    month: v.string(),
    currency: v.string(),
    amount: v.string(),
    cycleCount: v.number(),
  }).index("by_month", ["month", "currency"]),
};
