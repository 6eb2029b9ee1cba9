import { msOfNs, nsOfMs } from "../../../lib/rules/inbox/event-time";
import { paidUntilNs, type PaymentFact } from "../../../lib/rules/inbox/facts";
import { cycleAt } from "../../../lib/rules/billing/cycle";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

/** Payment facts as decisions need them: a customer who pays by use may have many a day, for years. */

type Reader = Pick<QueryCtx, "db">;
type Payment = Doc<"payments">;

/** So many are read in one go: years of monthly invoices. */
const WHOLE_MAX = 100;

/**
 * Payment facts that come to the same as all of the account, also with `incoming` among them, the one that is decided on.
 * Of a long history they are the newest payment of each month, the newest word of an operator, the first notice that none
 * of these answers, the newest notice, and `incoming` where it is stored. One may be there twice.
 */
export async function decidingPayments(
  ctx: Reader,
  accountId: Id<"accounts">,
  incoming: PaymentFact | null,
): Promise<PaymentFact[]> {
  const rows = await ctx.db
    .query("payments")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .take(WHOLE_MAX + 1);
  const deciding = rows.length <= WHOLE_MAX ? rows : await pickDeciding(ctx, accountId, incoming);
  return deciding.map(({ eventId, kind, atNs }) => ({ eventId, kind, atNs }));
}

async function pickDeciding(
  ctx: Reader,
  accountId: Id<"accounts">,
  incoming: PaymentFact | null,
): Promise<Payment[]> {
  const newest = (kind: Payment["kind"]) =>
    ctx.db
      .query("payments")
      .withIndex("by_account_kind_at", (q) => q.eq("accountId", accountId).eq("kind", kind))
      .order("desc")
      .first();
  const answers = [...(await newestOfMonths(ctx, accountId)), await newest("settled")].filter(isThere);
  const answeredNs = paidUntilNs(incoming === null ? answers : [...answers, incoming]);
  const unanswered = await ctx.db
    .query("payments")
    .withIndex("by_account_kind_at", (q) =>
      q.eq("accountId", accountId).eq("kind", "overdue").gt("atNs", answeredNs),
    )
    .first();
  const copy = incoming === null ? null : await findStored(ctx, accountId, incoming);
  return [...answers, unanswered, await newest("overdue"), copy].filter(isThere);
}

/** The newest payment of each month that has one: a read for each, however many it has. */
async function newestOfMonths(ctx: Reader, accountId: Id<"accounts">): Promise<Payment[]> {
  const found: Payment[] = [];
  const newestBefore = (endNs: bigint | null) =>
    ctx.db
      .query("payments")
      .withIndex("by_account_kind_at", (q) => {
        const paid = q.eq("accountId", accountId).eq("kind", "succeeded");
        return endNs === null ? paid : paid.lt("atNs", endNs);
      })
      .order("desc")
      .first();
  let row = await newestBefore(null);
  while (row !== null) {
    found.push(row);
    row = await newestBefore(nsOfMs(cycleAt(null, msOfNs(row.atNs)).startMs));
  }
  return found;
}

/** What an event says never changes, so a copy has the kind and the time of the first. */
function findStored(
  ctx: Reader,
  accountId: Id<"accounts">,
  { kind, atNs, eventId }: PaymentFact,
): Promise<Payment | null> {
  return ctx.db
    .query("payments")
    .withIndex("by_account_kind_at", (q) =>
      q.eq("accountId", accountId).eq("kind", kind).eq("atNs", atNs).eq("eventId", eventId),
    )
    .first();
}

function isThere(row: Payment | null): row is Payment {
  return row !== null;
}
