import { cycleAt } from "../../../lib/billing/cycle";
import type { Budget } from "../../../lib/gate/types";
import { hasReached } from "../../../lib/usage/webhook-events";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { queueWebhook, subscribers } from "../alerts/queue";
import { type EntryInput, meteredAccount, recordNewEntries } from "../ledger/ledger";
import { scheduleSummary } from "../usage/summaries";
import { currentLimit } from "./limits";

export type BudgetId = Pick<Doc<"budgets">, "accountId" | "feature" | "cycle">;
export type BudgetChange = Budget & Pick<Doc<"budgets">, "overCapUnits" | "entryCount" | "notified">;

export async function saveBudget(
  ctx: MutationCtx,
  id: BudgetId,
  stored: Doc<"budgets"> | null,
  after: BudgetChange,
): Promise<void> {
  if (stored === null) await ctx.db.insert("budgets", { ...id, ...after });
  else await ctx.db.patch(stored._id, after);
}

/** Writes usage to the ledger and its budget, and queues what follows from it. Used by jobs and by events. */
export async function spend(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  usage: {
    feature: string;
    cycle: string;
    stored: Doc<"budgets"> | null;
    after: BudgetChange;
    entries: readonly EntryInput[];
  },
  nowMs: number,
): Promise<void> {
  const { feature, cycle, stored, after, entries } = usage;
  const id = { accountId: account._id, feature, cycle };
  await recordNewEntries(ctx, account, await meteredAccount(ctx, account), feature, entries, nowMs);
  const countBefore = stored?.entryCount ?? 0;
  const entryCount = countBefore + entries.length;
  if (account.source !== "lab") await scheduleSummary(ctx, id, countBefore, entryCount);
  const notified = await notifyThresholds(
    ctx,
    account,
    { ...id, usedUnits: after.usedUnits, notified: stored?.notified },
    nowMs,
  );
  await saveBudget(ctx, id, stored, { ...after, entryCount, notified });
}

/** Bounds the row if a limit is changed again and again within a cycle. */
const NOTIFIED_MAX = 200;

/** Queues `usage.threshold_reached` once per limit and percentage. Returns the budget's new `notified`. */
async function notifyThresholds(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  {
    feature,
    cycle,
    usedUnits,
    notified,
  }: Pick<Doc<"budgets">, "feature" | "cycle" | "usedUnits" | "notified">,
  nowMs: number,
): Promise<string[] | undefined> {
  const type = "usage.threshold_reached";
  const endpoints = await subscribers(ctx, type, account);
  // Today's limit says nothing about a cycle that has ended.
  if (endpoints.length === 0 || cycle !== cycleAt(account.cycleAnchorMs, nowMs).name) return notified;
  const limitUnits = (await currentLimit(ctx, account, feature, nowMs))?.limitUnits ?? null;
  if (limitUnits === null) return notified;

  const sent = new Set(notified);
  for (const percent of endpoints.flatMap(({ thresholds }) => thresholds).toSorted((a, b) => a - b)) {
    const name = `${percent}% of ${limitUnits}`;
    if (sent.has(name) || !hasReached(usedUnits, limitUnits, percent)) continue;
    sent.add(name);
    const data = { feature, cycle, threshold: percent, usedUnits, limitUnits };
    await queueWebhook(
      ctx,
      { type, account, data, nowMs },
      endpoints.filter(({ thresholds }) => thresholds.includes(percent)),
    );
  }
  return [...sent].slice(-NOTIFIED_MAX);
}
