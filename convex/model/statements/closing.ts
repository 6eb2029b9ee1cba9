import { type Bill, billDifference } from "../../../lib/billing/statement-changes";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { endpointsOf, queueWebhook } from "../records/webhooks/queue";
import { SETTLED_AGE_MS } from "../ledger/entrySums";
import { readStatement, type Statement } from "./statement";

/** Announces the statement of an ended cycle, and every later change to it. */

/** Meters of ended cycles whose entries no announced statement covers yet. A late entry puts a meter back among them. */
export function metersToAnnounce(ctx: Pick<QueryCtx, "db">, nowMs: number) {
  // A transaction that began before the cycle's end can still be adding to it.
  return ctx.db
    .query("meters")
    .withIndex("by_announced", (q) =>
      q.eq("isAnnounced", undefined).lte("cycleEndMs", nowMs - SETTLED_AGE_MS),
    );
}

/** Compares the statement of a meter's cycle with the last announced one. Returns whether it differed. */
export async function announceStatement(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  nowMs: number,
): Promise<boolean> {
  const { accountId, cycle } = meter;
  await ctx.db.patch(meter._id, { isAnnounced: true });
  const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
  if (account.source === "lab") return false;
  const statement = await readStatement(ctx, account, cycle, nowMs);
  // The cycle was moved after this meter opened. The meters that its usage moved to end with the new one.
  if (statement.isOpen) return false;

  const stored = await ctx.db
    .query("closedStatements")
    .withIndex("by_account", (q) => q.eq("accountId", accountId).eq("cycle", cycle))
    .unique();
  const bill = billOf(statement, stored?.currency ?? null);
  const difference = billDifference(stored ?? { currency: null, amount: null, lines: [] }, bill);
  if (difference.lines.length === 0) return false;
  const revision = (stored?.revision ?? 0) + 1;
  const { startMs: cycleStartMs, endMs: cycleEndMs } = statement.cycle;
  const data = { cycle, cycleStartMs, cycleEndMs, revision, ...bill };
  if (stored !== null) {
    await ctx.db.patch(stored._id, { revision, ...bill });
    await queueWebhook(ctx, { type: "statement.corrected", account, data: { ...data, difference }, nowMs });
    return true;
  }
  await ctx.db.insert("closedStatements", { accountId, cycle, revision, ...bill });
  // An upgrade or a long outage leaves old cycles to announce. A newer endpoint must not bill them.
  const dueAtMs = Math.max(cycleEndMs, meter._creationTime) + SETTLED_AGE_MS;
  const type = "statement.closed";
  const endpoints = (await endpointsOf(ctx, account)).filter(
    ({ events, createdAtMs }) => events.includes(type) && createdAtMs <= dueAtMs,
  );
  await queueWebhook(ctx, { type, account, data, nowMs }, endpoints);
  return true;
}

/** A statement whose usage was all refunded comes to zero in its earlier currency. */
function billOf({ currency, amount, lines }: Statement, earlierCurrency: string | null): Bill {
  if (lines.length === 0) return { currency: earlierCurrency, amount: earlierCurrency && "0", lines: [] };
  return {
    currency,
    amount,
    lines: lines.map((line) => {
      const { feature, plan, agreementId, units, includedUnits, prepaidUnits, unitPrice } = line;
      return {
        feature,
        plan,
        agreementId,
        units,
        includedUnits,
        prepaidUnits,
        unitPrice,
        currency: line.currency,
        amount: line.amount,
      };
    }),
  };
}
