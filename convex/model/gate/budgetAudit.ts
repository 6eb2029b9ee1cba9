import { type Infer, v } from "convex/values";
import { MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { ActionCtx } from "../../_generated/server";
import { checkBudgets, type Which } from "./budgetCheck";
import { noteProgress, withRun } from "../../lib/runs";

export const NAME = "audit";
export const ACCOUNTS_PAGE = 100;
/** Some ten thousand accounts. Those of a larger installation are left to the hours after the start. */
const START_MS = MINUTE_MS;
/** Below the 30 s that an operator's call has. */
const ON_DEMAND_MS = 20 * SECOND_MS;

export const auditedValidator = v.object({
  budgets: v.number(),
  repaired: v.number(),
  /** False: the time was up before all were checked. */
  isWhole: v.boolean(),
});
export type Audited = Infer<typeof auditedValidator>;

interface Round {
  readonly which: Which;
  readonly timeMs: number;
  /** The creation time of the last account that was checked before; null for a round that no other goes on with. */
  readonly place: number | null;
  /** A position of the caller's own, which the round starts from and advances. The hourly audit's stays as it is. */
  readonly cursor?: { after: number };
}

/** On demand, from the first account on: what a start waits for, or all. */
export function auditBudgets(ctx: ActionCtx, which: Which): Promise<Audited> {
  return audit(ctx, { which, timeMs: which === "open" ? START_MS : ON_DEMAND_MS, place: null });
}

export async function audit(ctx: ActionCtx, round: Round): Promise<Audited> {
  let isWhole = false;
  const counts = await withRun(ctx, NAME, async () => {
    const audited = await goThrough(ctx, round);
    ({ isWhole } = audited);
    return { budgets: audited.budgets, repaired: audited.repaired };
  });
  return { ...counts, isWhole };
}

async function goThrough(ctx: ActionCtx, { which, timeMs, place, cursor }: Round): Promise<Audited> {
  const startMs = performance.now();
  const isTimeUp = (): boolean => performance.now() - startMs >= timeMs;
  const counts = { budgets: 0, repaired: 0 };
  let after = cursor?.after ?? place ?? 0;
  const tell = () => noteProgress(ctx, NAME, counts, place === null ? undefined : after);
  try {
    for (;;) {
      const accounts: AccountToAudit[] = await ctx.runQuery(internal.audit.listAccounts, { after });
      for (const { accountId, createdAtMs } of accounts) {
        if (isTimeUp()) return { ...counts, isWhole: false };
        const before = after;
        // Before it is checked: where that throws this run has failed, and the next one goes on with the others.
        after = createdAtMs;
        const checked = await checkBudgets(ctx, accountId, which, isTimeUp);
        counts.budgets += checked.budgets;
        counts.repaired += checked.repaired;
        if (checked.isWhole) continue;
        after = before;
        return { ...counts, isWhole: false };
      }
      if (accounts.length < ACCOUNTS_PAGE) break;
      await tell();
    }
    after = 0;
    return { ...counts, isWhole: true };
  } finally {
    if (cursor !== undefined) cursor.after = after;
    await tell();
  }
}

export const accountValidator = v.object({ accountId: v.id("accounts"), createdAtMs: v.number() });
type AccountToAudit = Infer<typeof accountValidator>;
