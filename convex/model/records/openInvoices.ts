import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

type Reader = Pick<QueryCtx, "db">;
type Row = Doc<"stripeInvoices">;

export function invoicesWithStatus(
  ctx: Reader,
  accountId: Id<"accounts">,
  status: "draft" | "open",
): Promise<Row[]> {
  return ctx.db
    .query("stripeInvoices")
    .withIndex("by_status", (q) => q.eq("accountId", accountId).eq("status", status))
    .collect();
}

/**
 * Returns the account's unpaid invoices. Only those of the currently linked Stripe customer count, so fixing a link to
 * the wrong Stripe customer also clears that customer's debts.
 */
export async function debtsOf(ctx: Reader, { _id, stripeCustomerId }: Doc<"accounts">): Promise<Row[]> {
  const open = await invoicesWithStatus(ctx, _id, "open");
  return open.filter((row) => row.debtSinceMs !== undefined && row.stripeCustomerId === stripeCustomerId);
}
