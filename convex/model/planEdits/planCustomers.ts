import { cycleAt } from "../../../lib/rules/billing/cycle";
import { countOf } from "../../../lib/rules/pricing/add-ons";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { accountSubject, rowBeforeRevision } from "../catalog/history";
import { CUSTOMERS_READ_MAX, customersOfPlan, customersWithAddOns } from "../catalog/pendingEdits";
import type { LocalPlan } from "../catalog/plans";
import { changedAtMs, customerChanges } from "../pricing/history";
import { AccountReader } from "../pricing/reader";
import type { CorrectionScope } from "../statements/misstated";

/** Finds the customers that the correction of a plan or an add-on reaches. */

/**
 * The maximum number of customer changes read when looking for customers that a plan correction affects. Each changed
 * customer costs up to four queries.
 */
const CHANGES_READ_MAX = 200;

type Reach = Omit<CorrectionScope, "changesIncluded">;

export function customersReachedSince(
  ctx: QueryCtx,
  { key, isAddOn }: Pick<LocalPlan, "key" | "isAddOn">,
  sinceMs: number,
  nowMs: number,
): Promise<Reach> {
  return isAddOn ? addOnCustomersSince(ctx, key, sinceMs, nowMs) : customersSince(ctx, key, sinceMs);
}

/** The customers that have been on a plan since an instant, including those that have left it or were deleted. */
async function customersSince(ctx: QueryCtx, planKey: string, sinceMs: number): Promise<Reach> {
  const current = await customersOfPlan(ctx, planKey, CUSTOMERS_READ_MAX);
  const { accounts, hasMore } = await withFormerCustomers(ctx, planKey, sinceMs, current);
  return { accounts, hasMore: hasMore || current.length === CUSTOMERS_READ_MAX, planKey };
}

/** Adds to `current` the customers that have left a plan since an instant, or were deleted. They may have returned. */
export async function withFormerCustomers(
  ctx: QueryCtx,
  planKey: string,
  sinceMs: number,
  current: readonly Doc<"accounts">[],
): Promise<Reach> {
  const deleted = await ctx.db
    .query("accounts")
    .withIndex("by_local_plan", (q) => q.eq("localPlanKey", planKey).gte("deletedAtMs", sinceMs))
    .take(CHANGES_READ_MAX);
  // Read the recent changes of all customers, because no index finds customers by the plan that they left.
  const changes = await ctx.db
    .query("priceTerms")
    .withIndex("by_creation_time", (q) => q.gte("_creationTime", sinceMs))
    .take(CHANGES_READ_MAX);
  const accounts = new Map([...current, ...deleted].map((account) => [accountSubject(account._id), account]));
  for (const { subject, revision = 0 } of changes) {
    const id = ctx.db.normalizeId("accounts", subject.split(" ")[1] ?? "");
    if (id === null || subject !== accountSubject(id) || accounts.has(subject)) continue;
    const hasLeft = (await rowBeforeRevision(ctx, subject, revision))?.planKey === planKey;
    const account = hasLeft ? await ctx.db.get(id) : null;
    if (account !== null) accounts.set(subject, account);
  }
  const hasMore = Math.max(deleted.length, changes.length) === CHANGES_READ_MAX;
  return { accounts: [...accounts.values()], hasMore };
}

/** The customers that have had an add-on since the cycle of an instant, including those that removed it or were deleted. */
async function addOnCustomersSince(
  ctx: QueryCtx,
  key: string,
  sinceMs: number,
  nowMs: number,
): Promise<Reach> {
  const current = await customersWithAddOns(ctx, CUSTOMERS_READ_MAX);
  const deleted = await ctx.db
    .query("accounts")
    .withIndex("by_add_ons", (q) => q.eq("hadAddOns", true).gte("deletedAtMs", sinceMs))
    .take(CHANGES_READ_MAX);
  const all = [...current, ...deleted];
  const accounts = all.filter(({ addOns }) => countOf(addOns, key) > 0);
  // A removed add-on keeps its units until the cycle ends, so an edit in that cycle still affects them.
  const changed = all.filter(
    (each) => countOf(each.addOns, key) === 0 && changedAtMs(each) >= cycleAt(each, sinceMs).startMs,
  );
  for (const account of changed.slice(0, CHANGES_READ_MAX)) {
    const span = { ...cycleAt(account, sinceMs), endMs: Infinity };
    const changes = await customerChanges(new AccountReader(ctx, account, nowMs), span, false);
    if (changes.some(({ addOns }) => countOf(addOns, key) > 0)) accounts.push(account);
  }
  const hasMore =
    current.length === CUSTOMERS_READ_MAX || Math.max(deleted.length, changed.length) >= CHANGES_READ_MAX;
  return { accounts, hasMore, planKey: key, isAddOn: true };
}
