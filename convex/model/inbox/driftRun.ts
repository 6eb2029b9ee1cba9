import { type Infer, v } from "convex/values";
import type { ProviderName } from "../../../lib/rules/billing/provider";
import { DRIFT_READS_GAP_MS } from "../../../lib/rules/inbox/drift";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import type { Run, RunResult, Scan, Worker } from "../../lib/accountRunner";
import type { PlanLookupResult } from "../providers/directory";
import { syncAgreements } from "../providers/syncAgreements";
import { directoryOf } from "../providers/providers";
import { ACCOUNTS_PAGE, type CheckedAccount, driftEvaluationValidator } from "./driftFindings";

/** If a page has at least this many accounts and all of them fail, the run assumes that the provider is down and stops. */
const OUTAGE_PAGE_MIN = 10;
/** The run also stops after this many failed accounts in total. */
const FAILED_MAX = 500;
const ERROR_LENGTH_MAX = 500;

const findingValidator = v.object({
  accountId: v.string(),
  outcome: v.union(
    ...driftEvaluationValidator.fields.kind.members,
    v.literal("unclear"),
    v.literal("moved"),
    v.literal("gone"),
    v.literal("failed"),
  ),
  beforePlanKey: v.union(v.string(), v.null()),
  providerPlanKey: v.union(v.string(), v.null()),
  /** Why the plans were not compared. */
  error: v.union(v.string(), v.null()),
});
type Finding = Infer<typeof findingValidator>;
type Comparison = Pick<Finding, "outcome"> & Partial<Finding>;
const NOT_COMPARED = { beforePlanKey: null, providerPlanKey: null, error: null };

export const driftResultValidator = v.object({
  kind: v.literal("ran"),
  status: v.union(v.literal("good"), v.literal("failed"), v.literal("running")),
  counts: v.record(v.string(), v.number()),
  accounts: v.array(findingValidator),
});
export type DriftResult = Infer<typeof driftResultValidator>;

export const checkpointValidator = v.object({
  /**
   * Accounts that failed in an earlier attempt. They are retried after the last page, so they cannot block other
   * accounts.
   */
  left: v.array(v.id("accounts")),
  cursor: v.union(v.string(), v.null()),
  counts: v.record(v.string(), v.number()),
  newestSubscribedAtMs: v.union(v.number(), v.null()),
  /** Accounts that failed in this attempt. */
  failed: v.array(v.id("accounts")),
  retries: v.number(),
});
type Checkpoint = Infer<typeof checkpointValidator>;

export const driftCheck: Worker<Checkpoint, CheckedAccount, Finding> = {
  name: "drift",
  start: { left: [], cursor: null, counts: {}, newestSubscribedAtMs: null, failed: [], retries: 0 },
  findingsMax: 200,
  retryDelaysMs: [1, 4, 16].map((minutes) => minutes * MINUTE_MS),
  resumeAction: internal.drift.goOn,
  retryAction: internal.drift.retry,
  scan,
  async checkOne(run, accountId) {
    const account = await run.ctx.runQuery(internal.driftRows.accountOf, { accountId });
    if (account === null) run.report({ ...NOT_COMPARED, accountId, outcome: "skipped" }, true);
    else await checkAccount(run, account);
  },
  hasFailed: ({ failed = 0 }) => failed > 0,
  // A retry repeats only the failed accounts.
  retryFrom: ({ left, failed, counts, ...rest }) => ({
    ...rest,
    left: [...left, ...failed],
    counts: { ...counts, accounts: (counts["accounts"] ?? 0) - failed.length, failed: 0 },
    failed: [],
  }),
};

export function viewDriftResult({ findings, ...result }: RunResult<Finding>): DriftResult {
  return { kind: "ran", ...result, accounts: findings };
}

function scan(run: Run<Finding>, checkpoint: Checkpoint): Scan<CheckedAccount> {
  const { ctx } = run;
  const reachable = new Set<ProviderName>();
  const observe = (provider: ProviderName, read: PlanLookupResult): void => {
    if (read.kind === "read" || read.kind === "inconsistent") reachable.add(provider);
    const atMs = read.kind === "read" ? read.reading.subscribedAtMs : null;
    // No webhook is due yet for a subscription that starts in the future.
    if (atMs !== null && atMs <= Date.now() && atMs >= (checkpoint.newestSubscribedAtMs ?? 0))
      checkpoint.newestSubscribedAtMs = atMs;
  };
  return {
    concurrency: 5,
    async nextPage() {
      const left = checkpoint.cursor === null ? checkpoint.left.slice(0, ACCOUNTS_PAGE) : [];
      const { accounts, cursor } = await ctx.runQuery(internal.driftRows.listAccounts, {
        left,
        cursor: checkpoint.cursor,
      });
      const failed: Id<"accounts">[] = [];
      return {
        accounts,
        async step(account) {
          const { outcome } = await checkAccount(run, account, (read) => observe(account.provider, read));
          if (outcome === "failed") failed.push(account.accountId);
        },
        commit() {
          checkpoint.left = checkpoint.left.slice(left.length);
          checkpoint.cursor = cursor;
          checkpoint.failed = [...checkpoint.failed, ...failed];
          const isOutage = failed.length >= OUTAGE_PAGE_MIN && failed.length === accounts.length;
          return (
            isOutage ||
            checkpoint.failed.length >= FAILED_MAX ||
            (checkpoint.left.length === 0 && cursor === null)
          );
        },
      };
    },
    async finish() {
      const { newestSubscribedAtMs } = checkpoint;
      for (const provider of reachable) {
        const isDisabled = await directoryOf(provider).areWebhooksDisabled(ctx);
        await ctx.runMutation(internal.driftRows.judgeWebhooks, { newestSubscribedAtMs, isDisabled });
      }
    },
  };
}

/** Never throws, so that one account cannot stop the run. */
async function checkAccount(
  run: Run<Finding>,
  { accountId, provider, customerId }: CheckedAccount,
  onRead?: (read: PlanLookupResult) => void,
): Promise<Comparison> {
  let comparison: Comparison;
  try {
    const read = await directoryOf(provider).readPlan(run.ctx, accountId, customerId);
    onRead?.(read);
    comparison = await compare(run.ctx, accountId, read);
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    comparison = { outcome: "failed", error: message.slice(0, ERROR_LENGTH_MAX) };
  }
  run.count("accounts");
  run.count(comparison.outcome);
  run.report({ ...NOT_COMPARED, ...comparison, accountId }, comparison.outcome === "same");
  return comparison;
}

async function compare(
  ctx: ActionCtx,
  accountId: Id<"accounts">,
  read: PlanLookupResult,
): Promise<Comparison> {
  if (read.kind === "gone") await ctx.runMutation(internal.driftRows.noteGone, { accountId });
  // The delay prevents a tight loop if the provider alternates between two customers.
  if (read.kind === "moved")
    await ctx.scheduler.runAfter(DRIFT_READS_GAP_MS, internal.drift.checkOne, { accountId });
  if (read.kind !== "read")
    return { outcome: read.kind === "inconsistent" ? "unclear" : read.kind, error: read.reason };
  const { periodStartMs, period, entitlements } = read;
  const reading = { ...read.reading, inForceIds: [...read.reading.inForceIds] };
  const args = { accountId, reading, periodStartMs, period, entitlements };
  const { kind, hasMoreToTell, ...planKeys } = await ctx.runMutation(internal.driftRows.judge, args);
  if (hasMoreToTell) await syncAgreements(ctx, accountId);
  return { outcome: kind, ...planKeys };
}
