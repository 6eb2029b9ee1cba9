import { type Infer, type ObjectType, v } from "convex/values";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findAccount } from "../../lib/lookups";
import { refuseCursor } from "../../lib/pagination";
import { refuse } from "../../lib/refuse";
import { readUnits } from "../catalog/features";
import { latestEditOf } from "../catalog/latestEdit";
import { requireStoredPlan } from "../catalog/plans";
import { requireAccount } from "../customers/openAccount";
import { type CorrectionReport, describeCorrection, type PendingReport } from "../statements/misstated";
import { findOpenOverage, misstatedValidator, overageWarnings } from "../statements/openOverage";
import { customersReachedSince } from "./planCustomers";

/** Describes a saved correction as of the time of its write. */
export async function readPendingReport(
  ctx: QueryCtx,
  { subject, replaces, changesIncluded, savedAtMs }: PendingReport,
): Promise<CorrectionReport> {
  const reached =
    "accountId" in subject
      ? { accounts: [await requireAccount(ctx, subject.accountId)], hasMore: false }
      : await customersReachedSince(ctx, subject, replaces.atMs, savedAtMs);
  // Customers that signed up after the write never had the mistake.
  const accounts = reached.accounts.filter(({ createdAtMs }) => createdAtMs <= savedAtMs);
  return await describeCorrection(ctx, replaces, { ...reached, accounts, changesIncluded }, savedAtMs);
}

export const overagePageArgs = {
  key: v.string(),
  sinceMs: v.optional(v.number()),
  cursor: v.optional(v.string()),
};

export const overagePageValidator = v.object({
  statements: v.array(misstatedValidator),
  warning: v.optional(v.string()),
  summary: v.optional(v.string()),
  cursor: v.nullable(v.string()),
  reachesAllCustomers: v.boolean(),
});

/** Oldest first, so that a customer that leaves the plan between two pages keeps its place. */
const byAge = (a: Doc<"accounts">, b: Doc<"accounts">): number =>
  a._creationTime - b._creationTime || Number(a._id > b._id) - Number(a._id < b._id);

/** Checks one page of a corrected plan's customers. The cursor is the last account that was checked. */
export async function readOveragePage(
  ctx: QueryCtx,
  { key, sinceMs: expectedMs, cursor }: ObjectType<typeof overagePageArgs>,
  nowMs: number,
): Promise<Infer<typeof overagePageValidator>> {
  const last = cursor === undefined ? null : ((await findAccount(ctx, cursor)) ?? refuseCursor());
  const plan = await requireStoredPlan(ctx, key);
  // An earlier time would count the overage of a later mistake again, under other adjustment keys.
  const sinceMs = (await latestEditOf(ctx, plan)).view.atMs;
  if ((expectedMs ?? sinceMs) !== sinceMs)
    refuse(
      "invalid",
      "Must be the correction's replaces.atMs, and the plan must not have been edited since",
      "sinceMs",
    );
  const reached = await customersReachedSince(ctx, plan, sinceMs, nowMs);
  const accounts = reached.accounts.filter((each) => last === null || byAge(each, last) > 0).toSorted(byAge);
  const open = await findOpenOverage(ctx, sinceMs, accounts, nowMs);
  const [warning] = overageWarnings(open, await readUnits(ctx));
  return {
    statements: open.statements,
    warning: warning?.message,
    summary: warning?.summary,
    cursor:
      open.checkedCount < accounts.length
        ? must(accounts[open.checkedCount - 1], "no account was checked")._id
        : null,
    reachesAllCustomers: !reached.hasMore,
  };
}
