import { restoredAtMs } from "../../../lib/rules/billing/restore-time";
import { type Bill, billDifference, withKnownTotal } from "../../../lib/rules/statements/changes";
import { isEmptyStatement } from "../../../lib/rules/statements/statement";
import { must } from "../../../lib/shared/assert";
import { SECOND_MS } from "../../../lib/shared/durations";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { reopenInvoiceCheck } from "../providers/stripe/invoiceQueue";
import { endpointsOf, queueWebhook } from "../records/webhooks/queue";
import { freezeAnchor } from "../ledger/cycleAnchor";
import { COMMITTED_AGE_MS } from "../ledger/entrySums";
import { readBilledStatement, type Statement } from "./statement";

/** Announces the statement of an ended cycle, and every later change to it, with the `statement.closed` webhook. */

/**
 * A query for the meters whose cycle has ended and whose entries are not all covered by a `statement.closed` webhook
 * yet. A late entry makes a meter match again.
 */
export function metersToAnnounce(ctx: Pick<QueryCtx, "db">, nowMs: number) {
  // Wait a minute after a cycle ends, because a transaction that began before the end can still add usage to the cycle.
  return ctx.db
    .query("meters")
    .withIndex("by_announced", (q) =>
      q.eq("isAnnounced", undefined).lte("cycleEndMs", nowMs - COMMITTED_AGE_MS),
    );
}

/**
 * Sends `statement.closed` for the meter's cycle if its statement has changed since the last one was sent. Returns
 * whether it had changed.
 */
export async function announceStatementOfMeter(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  nowMs: number,
): Promise<boolean> {
  const { accountId, cycle, _creationTime } = meter;
  await ctx.db.patch(meter._id, { isAnnounced: true });
  const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
  return account.source !== "lab" && (await announceStatement(ctx, account, cycle, _creationTime, nowMs));
}

/** A restore may have erased corrections that an app has received, so later ones count on from the restore's second. */
function nextRevision(revision: number, cycleEndMs: number): number {
  const restoreMs = restoredAtMs(process.env);
  return Math.max(revision + 1, cycleEndMs <= restoreMs ? Math.floor(restoreMs / SECOND_MS) : 0);
}

/**
 * Sends `statement.closed` if a cycle's statement differs from the last one sent, and returns whether it did. `sinceMs`
 * is when the cycle first had something to send, and decides which endpoints receive it.
 */
export async function announceStatement(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  cycle: string,
  sinceMs: number,
  nowMs: number,
): Promise<boolean> {
  const accountId = account._id;
  const { statement, uncharged } = await readBilledStatement(ctx, account, cycle, nowMs);
  // The cycle can still be open if its dates changed after this meter was created. Its statement is then sent when the
  // cycle ends, for the meters that its usage was moved to.
  if (statement.isOpen) return false;

  const stored = await ctx.db
    .query("closedStatements")
    .withIndex("by_account", (q) => q.eq("accountId", accountId).eq("cycle", cycle))
    .unique();
  const bill = billOf(statement, stored?.currency ?? null);
  const before = withKnownTotal(stored ?? { currency: null, amount: null, lines: [] }, uncharged);
  const adjustments = bill.adjustments.slice(stored?.adjustments?.length ?? 0);
  const difference = { ...billDifference(before, bill), adjustments };
  if (difference.lines.length + adjustments.length === 0 && (stored !== null || bill.fees.length === 0))
    return false;
  const { startMs: cycleStartMs, endMs: cycleEndMs } = statement.cycle;
  const revision = stored === null ? 1 : nextRevision(stored.revision, cycleEndMs);
  const data = { cycle, cycleStartMs, cycleEndMs, revision, ...bill };
  if (statement.invoicing?.status === "pending") await reopenInvoiceCheck(ctx, accountId, cycle, nowMs);
  if (stored !== null) {
    await ctx.db.patch(stored._id, { revision, ...bill });
    await queueWebhook(ctx, { type: "statement.corrected", account, data: { ...data, difference }, nowMs });
    return true;
  }
  // Freeze the cycle anchor (the time from which cycles are counted) even if there was no usage, because a fee has now
  // been billed for these dates.
  if (bill.fees.length > 0) await freezeAnchor(ctx, account, nowMs);
  await ctx.db.insert("closedStatements", { accountId, cycle, revision, ...bill });
  // Skip endpoints that were created after this statement was due. An upgrade or a long outage can leave old statements
  // unsent, and a new endpoint must not bill them.
  const dueAtMs = Math.max(cycleEndMs, sinceMs) + COMMITTED_AGE_MS;
  const type = "statement.closed";
  const endpoints = (await endpointsOf(ctx, account)).filter(
    ({ events, createdAtMs }) => events.includes(type) && createdAtMs <= dueAtMs,
  );
  await queueWebhook(ctx, { type, account, data, nowMs }, endpoints);
  return true;
}

/**
 * Returns the amounts to announce. If all of a statement's usage was refunded, its total is zero in its earlier
 * currency.
 */
function billOf(
  statement: Statement,
  earlierCurrency: string | null,
): Bill & Pick<Statement, "fees" | "adjustments"> {
  const { currency, amount, total, fees, adjustments, lines } = statement;
  if (isEmptyStatement(statement))
    return { currency: earlierCurrency, amount: earlierCurrency && "0", total, fees, adjustments, lines: [] };
  return {
    currency,
    amount,
    total,
    fees,
    adjustments,
    lines: lines.map((line) => {
      const { feature, plan, agreementId, units, includedUnits, prepaidUnits, unitPrice, tiers, packages } =
        line;
      const parts = { units, includedUnits, prepaidUnits };
      return {
        feature,
        plan,
        agreementId,
        ...parts,
        unitPrice,
        tiers,
        packages,
        currency: line.currency,
        amount: line.amount,
      };
    }),
  };
}
