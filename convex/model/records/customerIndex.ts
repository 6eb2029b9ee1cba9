import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import {
  normalizeSearchText,
  indexedTermPrefix,
  searchTermsOf,
} from "../../../lib/rules/dashboard/search-terms";
import { NO_TOTALS } from "../../../lib/rules/dashboard/totals";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { requestStateCheck } from "./webhooks/stateChecks";

/**
 * Updates the customer search index, and queues changed customers for the rollup. A change is dated now unless
 * `changedAtMs` is given. Only the rollup passes that, for an earlier change that it has just found.
 */

type Reader = Pick<QueryCtx, "db">;

export function findRollupState(ctx: Reader): Promise<Doc<"rollupState"> | null> {
  return ctx.db.query("rollupState").first();
}

export function findRollup(ctx: Reader, accountId: Id<"accounts">): Promise<Doc<"customerRollups"> | null> {
  return ctx.db
    .query("customerRollups")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .unique();
}

/**
 * Returns the plan key to index. For a billing provider's customer, it is null until a billing event sets the plan.
 * Until then, the rollup takes the plan from the cached limit.
 */
function planKeyOf(account: Doc<"accounts">): string | null {
  if (!hasExternalProvider(account)) return account.localPlanKey ?? null;
  return account.planSetBy === null ? null : account.planKey;
}

/**
 * Whether the account is a real customer. Lab and load test accounts are not, so they stay out of the customer list and
 * the business figures.
 */
export function isCustomer({ source, isLoadTest }: Doc<"accounts">): boolean {
  return source !== "lab" && isLoadTest !== true;
}

/**
 * Updates the account's search terms and rollup row. Call it after creating an account, or changing its name, email,
 * external id, plan or state.
 */
export async function indexCustomer(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  changedAtMs?: number,
): Promise<void> {
  const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
  if (!isCustomer(account)) return;
  if (changedAtMs === undefined) await requestStateCheck(ctx, accountId);
  const closed = closedStatusOf(account);
  await replaceTerms(ctx, accountId, closed === null ? searchTermsOf(account) : []);
  const row = await findRollup(ctx, accountId);
  const listed = {
    sortName: indexedTermPrefix(normalizeSearchText(account.name)),
    planKey: planKeyOf(account),
    status: closed ?? row?.status ?? "active",
    // Clear the most used limit of a deleted or merged account, because it names a person if it is a per-member cap.
    gauge: closed === null ? (row?.gauge ?? null) : null,
    stage: closed === null ? row?.stage : undefined,
    planVersion: planKeyOf(account) === row?.planKey ? row.planVersion : undefined,
    ...dueSince(row, changedAtMs),
  };
  if (row !== null) return await ctx.db.patch(row._id, listed);
  const figures = { totals: NO_TOTALS, currency: null, amount: 0, usedUnits: 0, share: 0 };
  await ctx.db.insert("customerRollups", {
    accountId,
    createdAtMs: account.createdAtMs,
    ...figures,
    ...listed,
  });
}

export function closedStatusOf(account: Doc<"accounts">): "merged" | "deleted" | null {
  if (account.mergedIntoAccountId !== null) return "merged";
  return account.deletedAtMs === null ? null : "deleted";
}

async function replaceTerms(ctx: MutationCtx, accountId: Id<"accounts">, terms: string[]): Promise<void> {
  const missing = new Set(terms.map(indexedTermPrefix));
  const rows = await ctx.db
    .query("customerTerms")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .collect();
  for (const row of rows) if (!missing.delete(row.term)) await ctx.db.delete(row._id);
  for (const term of missing) await ctx.db.insert("customerTerms", { accountId, term });
}

/**
 * Queues a customer for the rollup. `cycles` lists the cycles with new entries. An account without a rollup row is
 * skipped: either it is not a customer, or the first sweep has yet to reach it.
 */
export async function queueCustomerRollup(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  cycles: readonly string[] = [],
  changedAtMs?: number,
): Promise<void> {
  if (changedAtMs === undefined) await requestStateCheck(ctx, accountId);
  const row = await findRollup(ctx, accountId);
  if (row === null) return;
  const progress = row.progress && {
    ...row.progress,
    outdated: [...new Set([...row.progress.outdated, ...cycles])],
  };
  await ctx.db.patch(row._id, { ...dueSince(row, changedAtMs), progress });
}

/**
 * Returns the fields that queue a rollup row. The due time is that of the row's oldest unprocessed change, so the head
 * of the queue shows how old the dashboard's figures are.
 */
function dueSince(
  row: Doc<"customerRollups"> | null,
  changedAtMs: number = Infinity,
): { dueAtMs: number; version: number } {
  return {
    dueAtMs: Math.min(row?.dueAtMs ?? Infinity, changedAtMs, Date.now()),
    version: (row?.version ?? 0) + 1,
  };
}

/**
 * Restarts the sweep to recompute this plan's customers, or all customers if `planKey` is null. It does nothing before
 * the rollup's first run.
 */
export async function markPlanChanged(ctx: MutationCtx, planKey: string | null): Promise<void> {
  const state = await findRollupState(ctx);
  if (state === null) return;
  const { planKeys } = state.sweep ?? { planKeys: [] };
  const sweep = {
    after: 0,
    planKeys: planKey === null ? null : planKeys && [...new Set([...planKeys, planKey])],
  };
  await ctx.db.patch(state._id, { sweep });
}
