import { type Infer, v } from "convex/values";

import { RUN_MS } from "../../../lib/ledger/report-state";
import type { AuditAction } from "../../../lib/shared/audit-actions";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import { type ActionCtx, internalQuery } from "../../_generated/server";
import { beginRun, noteProgress } from "../../lib/runs";
import { audit } from "../gate/budgetAudit";
import * as drift from "../inbox/driftRun";
import * as reconciler from "../ledger/reconcileRun";
import { report, reportOne } from "../ledger/reportRun";

/** One step of each operation: as much work as fits into one action. */

/** Below the ten minutes of an action. */
const AUDIT_STEP_MS = 5 * MINUTE_MS;

/** Where a step starts. Empty for the first step. */
export const resumeValidator = v.object({
  reconcile: v.optional(reconciler.placeValidator),
  drift: v.optional(drift.placeValidator),
  audit: v.optional(v.number()),
});
type Resume = Infer<typeof resumeValidator>;

type Run = Doc<"operationRuns">;
type Step = Pick<Run, "accountId" | "startedAtMs"> & { resume: Resume };
/** `resume` is null after the last step. */
type Outcome = Pick<Run, "counts" | "findings" | "hasErrors"> & { resume: Resume | null };

interface Operation {
  /** The periodic worker that does the same work. */
  readonly worker: string;
  readonly action: AuditAction | null;
  readonly findingsMax: number;
  /** Whether a step's counts include those of the earlier steps. */
  readonly carriesCounts: boolean;
  readonly step: (ctx: ActionCtx, step: Step) => Promise<Outcome>;
}

export const OPERATIONS: Readonly<Record<Run["operation"], Operation>> = {
  report: {
    worker: "reporter",
    action: "totals_reported",
    findingsMax: 0,
    carriesCounts: false,
    step: reportStep,
  },
  reconcile: {
    worker: "reconciler",
    action: "meters_reconciled",
    findingsMax: 500,
    carriesCounts: true,
    step: reconcileStep,
  },
  audit: { worker: "audit", action: null, findingsMax: 0, carriesCounts: false, step: auditStep },
  drift: { worker: "drift", action: "drift_checked", findingsMax: 200, carriesCounts: true, step: driftStep },
};

export async function performStep(ctx: ActionCtx, operation: Run["operation"], step: Step): Promise<Outcome> {
  // Otherwise the counts of the worker's previous run would show as this step's progress.
  if (step.accountId === null) await noteProgress(ctx, OPERATIONS[operation].worker, {});
  return await OPERATIONS[operation].step(ctx, step);
}

async function reportStep(ctx: ActionCtx, { accountId, startedAtMs }: Step): Promise<Outcome> {
  const startMs = performance.now();
  const counts = accountId === null ? await report(ctx) : await reportOne(ctx, accountId);
  // Only what was due at the start, so that the run ends under constant traffic too.
  const hasMore: boolean =
    accountId === null &&
    performance.now() - startMs >= RUN_MS &&
    (await ctx.runQuery(internal.model.operations.operationSteps.hasMarksDue, { atMs: startedAtMs }));
  return { counts, findings: [], hasErrors: false, resume: hasMore ? {} : null };
}

export const hasMarksDue = internalQuery({
  args: { atMs: v.number() },
  returns: v.boolean(),
  handler: async (ctx, { atMs }) => {
    const due = ctx.db.query("marks").withIndex("by_due", (q) => q.lte("dueAtMs", atMs));
    return (await due.first()) !== null;
  },
});

async function auditStep(ctx: ActionCtx, step: Step): Promise<Outcome> {
  const cursor = { after: step.resume.audit ?? 0 };
  const { isWhole, ...counts } = await audit(ctx, {
    which: "all",
    timeMs: AUDIT_STEP_MS,
    place: null,
    cursor,
  });
  return { counts, findings: [], hasErrors: false, resume: isWhole ? null : { audit: cursor.after } };
}

async function reconcileStep(ctx: ActionCtx, { accountId, resume: from }: Step): Promise<Outcome> {
  let resume: Resume | null = null;
  if (accountId === null && from.reconcile === undefined) await beginRun(ctx, reconciler.NAME);
  const { status, counts, meters } = await (accountId === null
    ? reconciler.drive(ctx, from.reconcile ?? reconciler.BEGINNING, (next) => (resume = { reconcile: next }))
    : reconciler.reconcileOne(ctx, accountId));
  return { counts, findings: meters, hasErrors: status === "failed", resume };
}

async function driftStep(ctx: ActionCtx, { accountId, resume: from }: Step): Promise<Outcome> {
  let resume: Resume | null = null;
  if (accountId === null && from.drift === undefined) await beginRun(ctx, drift.NAME);
  const { status, counts, accounts } = await (accountId === null
    ? drift.drive(ctx, from.drift ?? drift.BEGINNING, (next) => (resume = { drift: next }))
    : drift.checkAccount(ctx, accountId));
  return { counts, findings: accounts, hasErrors: status === "failed", resume };
}
