import type { ItemView } from "../../../../lib/providers/stripe/invoice-items";
import type { Invoice } from "../../../../lib/providers/stripe/invoices";
import type { Doc, Id } from "../../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { newestReview } from "../../reviews/reads";
import { requestInvoiceRead } from "./invoiceQueue";

/*
 * Stores requests to add an amount to a subscriber's next Stripe invoice. They are sent to Stripe the next time that
 * the subscriber's invoices are read (model/invoices/items.ts).
 */

export type InvoiceItem = Doc<"invoiceItems">;
type Reader = Pick<QueryCtx, "db">;

/** The maximum number of open items per customer, because an invoice read tracks them all in one transaction. */
export const OPEN_ITEMS_MAX = 50;
const LISTED_MAX = 100;

export const isItemPending = ({ status }: InvoiceItem): boolean =>
  status === "unsent" || status === "pending";

/** Whether an operator has accepted the review of a failed adjustment. */
export async function isResolvedManually(ctx: Reader, { _id }: InvoiceItem): Promise<boolean> {
  return (await newestReview(ctx, "stripe_adjustment_failed", _id, "decided")) !== null;
}

export function itemsOfCycle(ctx: Reader, accountId: Id<"accounts">, cycle: string): Promise<InvoiceItem[]> {
  return ctx.db
    .query("invoiceItems")
    .withIndex("by_cycle", (q) => q.eq("accountId", accountId).eq("cycle", cycle))
    .collect();
}

/** Returns the account's most recent invoice items, newest first. */
export function recentItems(ctx: Reader, accountId: Id<"accounts">): Promise<InvoiceItem[]> {
  return ctx.db
    .query("invoiceItems")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .order("desc")
    .take(LISTED_MAX);
}

export function viewItem(item: InvoiceItem): ItemView {
  const { key, source, cycle, amount, currency, description, status, failure, invoiceId, createdAtMs } = item;
  return { key, source, cycle, amount, currency, description, status, failure, invoiceId, createdAtMs };
}

export async function requestInvoiceItem(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  request: Pick<ItemView, "key" | "source" | "cycle" | "amount" | "currency" | "description">,
  nowMs: number,
  draft?: Invoice,
): Promise<void> {
  const { _id: accountId, stripeCustomerId } = account;
  const subscriptionId = account.stripeSubscription?.id ?? (draft && account.endedSubscription?.id);
  if (stripeCustomerId === undefined || subscriptionId === undefined)
    refuse(
      "customer_conflict",
      `Stripe bills the cycle ${request.cycle}, but the customer has no subscription whose next invoice could take this amount. Credit or charge the customer in Stripe`,
    );
  if ((await recentItems(ctx, accountId)).filter(isItemPending).length >= OPEN_ITEMS_MAX)
    refuse("customer_conflict", `At most ${OPEN_ITEMS_MAX} amounts can wait for a customer's next invoice`);
  const target = { accountId, stripeCustomerId, subscriptionId, invoiceId: draft?.id };
  await ctx.db.insert("invoiceItems", { ...target, ...request, status: "unsent", createdAtMs: nowMs });
  await requestInvoiceRead(ctx, accountId, nowMs);
}
