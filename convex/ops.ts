import { v } from "convex/values";

import { internal } from "./_generated/api";
import type { Id } from "./_generated/dataModel";
import type { ActionCtx } from "./_generated/server";
import { auditBudgets, type Audited, auditedValidator } from "./model/gate/budgetAudit";
import { noteRun } from "./model/operations/auditLog";
import { operatorAction } from "./lib/functions";
import {
  reconcile as reconcileMeters,
  reconcileOne,
  type Reconciled,
  reconciledValidator,
} from "./model/ledger/reconcileRun";
import { report as reportTotals, type ReportCounts, reportOne } from "./model/ledger/reportRun";
import { sweep as sweepLeases, type SweepCounts } from "./model/gate/sweep";
import { notFoundValidator } from "./tables/validators";

/** The periodic workers on demand: for an operator, and for the supervisor before it lets admissions in. */

export const sweep = operatorAction({
  args: {},
  returns: v.object({ expired: v.number(), batches: v.number(), broken: v.number() }),
  handler: async (ctx): Promise<SweepCounts> => {
    await noteRun(ctx, "leases_swept", null);
    return await sweepLeases(ctx);
  },
});

export const audit = operatorAction({
  /** What a start waits for: the budgets that admissions and running jobs count on. Left out: all. */
  args: { only: v.optional(v.literal("open")) },
  returns: auditedValidator,
  handler: async (ctx, { only }): Promise<Audited> => await auditBudgets(ctx, only ?? "all"),
});

const oneOrAll = { accountId: v.optional(v.string()) };

export const report = operatorAction({
  args: oneOrAll,
  returns: v.union(
    v.object({ kind: v.literal("ran"), counts: v.record(v.string(), v.number()) }),
    notFoundValidator,
  ),
  handler: async (ctx, args): Promise<{ kind: "ran"; counts: ReportCounts } | NotFound> => {
    const accountId = await accountOf(ctx, args);
    if (accountId === undefined) return NOT_FOUND;
    await noteRun(ctx, "totals_reported", accountId);
    const counts = accountId === null ? await reportTotals(ctx) : await reportOne(ctx, accountId);
    return { kind: "ran", counts };
  },
});

export const reconcile = operatorAction({
  args: oneOrAll,
  returns: v.union(reconciledValidator, notFoundValidator),
  handler: async (ctx, args): Promise<Reconciled | NotFound> => {
    const accountId = await accountOf(ctx, args);
    if (accountId === undefined) return NOT_FOUND;
    await noteRun(ctx, "meters_reconciled", accountId);
    return accountId === null ? await reconcileMeters(ctx) : await reconcileOne(ctx, accountId);
  },
});

type NotFound = { kind: "not_found" };
const NOT_FOUND: NotFound = { kind: "not_found" };

/** Null for all accounts, undefined for one that there is not. */
async function accountOf(
  ctx: ActionCtx,
  { accountId }: { accountId?: string },
): Promise<Id<"accounts"> | null | undefined> {
  if (accountId === undefined) return null;
  return (await ctx.runQuery(internal.accounts.idOf, { accountId })) ?? undefined;
}
