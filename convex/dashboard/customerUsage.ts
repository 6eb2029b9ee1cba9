import { v } from "convex/values";
import { FEATURE_TOKENS } from "../../lib/rules/billing/features";
import { freeUnitsOf } from "../../lib/rules/gate/quota";
import { currentLimit, GateState } from "../model/gate/state";
import { featureUsage, featureUsageValidator } from "../model/usage/featureUsage";
import { readJobRateLimit } from "../model/pricing/rate";
import { cycleAt } from "../../lib/rules/billing/cycle";
import { internal } from "../_generated/api";
import type { Id } from "../_generated/dataModel";
import { operatorAction, operatorMutation, operatorQuery } from "../lib/functions";
import { accountSourceValidator, anchorSourceValidator } from "../tables/inboxValidators";
import { refreshLimit } from "../model/providers/limitRefresh";
import { findAccount, runningJobs } from "../lib/lookups";
import { jobViewValidator, providerValidator } from "../../lib/rules/gate/validators";
import { cacheBustingArgs, limitUnitsValidator, notFoundValidator } from "../tables/validators";
import { summaryOf } from "../model/accounts/summaries";
import { stageValidator } from "../../lib/rules/dashboard/customer-filters";
import { limitUsageValidator, statusValidator } from "../../lib/rules/dashboard/limit-status";
import { planOf } from "../model/customers/view";
import { requireOpenAccount } from "../model/customers/openAccount";
import {
  overridesValidator,
  overrideValidator,
  readOverrides,
  resetOverride,
} from "../model/customers/overrides";
import { overdueValidator, readOverdue } from "../model/gate/overdue";
import { cyclesBackTo, firstCycleOf } from "../model/statements/entrySearch";
import { readCustomerStatus, readStage } from "../model/dashboard/customerStatus";

export const experimental_reuseContext = true;

/** The customer's page: its identity, usage and limits, and anything that blocks it. */

const AGREEMENTS_SHOWN = 20;

const summaryFields = {
  id: v.string(),
  name: v.string(),
  email: v.union(v.string(), v.null()),
  source: accountSourceValidator,
  externalId: v.union(v.string(), v.null()),
  localPlanKey: v.union(v.string(), v.null()),
  provider: providerValidator,
  planKey: v.string(),
  createdAtMs: v.number(),
  overdueSinceMs: v.union(v.number(), v.null()),
  deletedAtMs: v.union(v.number(), v.null()),
  mergedIntoAccountId: v.union(v.string(), v.null()),
  usedUnits: v.number(),
  heldUnits: v.number(),
  /** Null if no limit has been read yet. A null `limitUnits` means unlimited. */
  limit: v.union(v.object({ limitUnits: limitUnitsValidator, readAtMs: v.number() }), v.null()),
};

export const get = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...cacheBustingArgs },
  returns: v.union(
    v.object({
      ...summaryFields,
      freeUnits: v.union(v.number(), v.null()),
      /** The account's usage of the `tokens` feature as the gate sees it, including grants and caps. */
      usage: featureUsageValidator,
      kindeUserId: v.union(v.string(), v.null()),
      customerId: v.union(v.string(), v.null()),
      jobsPerMinute: v.number(),
      overdue: v.union(overdueValidator, v.null()),
      cycle: v.object({ name: v.string(), startMs: v.number(), endMs: v.number() }),
      /** The names of the cycles before it, newest first. */
      earlierCycles: v.array(v.string()),
      cycleAnchorMs: v.number(),
      cycleAnchorSource: anchorSourceValidator,
      cycleAnchorFrozenAtMs: v.union(v.number(), v.null()),
      /** Why the last read of the limit failed, or null if it succeeded. */
      limitFailure: v.union(v.object({ reason: v.string(), atMs: v.number() }), v.null()),
      agreements: v.array(
        v.object({
          agreementId: v.string(),
          planKey: v.union(v.string(), v.null()),
          fromMs: v.number(),
          untilMs: v.union(v.number(), v.null()),
        }),
      ),
    }),
    v.null(),
  ),
  handler: async (ctx, { accountId }) => {
    const account = await findAccount(ctx, accountId);
    if (account === null) return null;
    const nowMs = Date.now();
    const cached = await currentLimit(ctx, account, FEATURE_TOKENS, nowMs);
    const summary = await summaryOf(ctx, account, cached, nowMs);
    const state = new GateState(ctx, account, nowMs);
    const usage = await featureUsage(state, FEATURE_TOKENS);
    const agreements = await ctx.db
      .query("agreements")
      .withIndex("by_account", (q) => q.eq("accountId", account._id))
      .order("desc")
      .take(AGREEMENTS_SHOWN);
    const { kindeUserId, customerId, cycleAnchorSource, cycleAnchorFrozenAtMs } = account;
    const { name, startMs, endMs } = cycleAt(account, nowMs);
    const earlier = cyclesBackTo(account, await firstCycleOf(ctx, account._id), nowMs).slice(1);
    const { refreshFailure: reason = null, refreshFailedAtMs: atMs = null } = cached ?? {};
    return {
      ...summary,
      freeUnits: usage.freeUnits ?? (await freeUnitsUnder(state, summary.limit)),
      usage,
      kindeUserId,
      customerId,
      jobsPerMinute: await readJobRateLimit(ctx, account),
      overdue: await readOverdue(ctx, account, nowMs),
      cycle: { name, startMs, endMs },
      earlierCycles: earlier.map((each) => each.name),
      cycleAnchorMs: account.cycleAnchorMs,
      cycleAnchorSource,
      cycleAnchorFrozenAtMs,
      limitFailure: reason === null || atMs === null ? null : { reason, atMs },
      agreements: agreements.map(({ agreementId, planKey, fromMs, untilMs }) => {
        return { agreementId, planKey, fromMs, untilMs };
      }),
    };
  },
});

/**
 * Computes the free tokens under the cached limit, even if that limit is stale. The gate would refresh a stale limit
 * first.
 */
async function freeUnitsUnder(
  state: GateState,
  limit: { limitUnits: number | null } | null,
): Promise<number | null> {
  if (limit === null) return null;
  const sources = await state.sources(FEATURE_TOKENS);
  const windows = sources.windows.filter(({ cap }) => cap.by === undefined);
  return freeUnitsOf({ ...sources, windows, limitUnits: limit.limitUnits });
}

/** Lists the running jobs that hold an account's units: the 100 whose leases expire first. */
export const holds = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string() },
  returns: v.array(jobViewValidator),
  handler: async (ctx, { accountId }) => {
    const account = await findAccount(ctx, accountId);
    if (account === null) return [];
    const jobs = await runningJobs(ctx, account._id);
    return account.deletedAtMs === null ? jobs : jobs.map((job) => ({ ...job, metadata: {} }));
  },
});

/** Refreshes an account's limit from its provider. Also returns "failed" if another caller is already refreshing it. */
export const readLimit = operatorAction({
  args: { accountId: v.string() },
  returns: v.union(
    v.object({ kind: v.union(v.literal("refreshed"), v.literal("failed")) }),
    notFoundValidator,
  ),
  handler: async (ctx, args): Promise<{ kind: "refreshed" | "failed" | "not_found" }> => {
    const accountId: Id<"accounts"> | null = await ctx.runQuery(internal.accounts.idOf, args);
    return accountId === null ? { kind: "not_found" } : await refreshLimit(ctx, accountId);
  },
});

/** Computes a customer's current status, by the same rules as the rolled-up status in the list. */
export const standing = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...cacheBustingArgs },
  returns: v.union(
    v.object({
      status: statusValidator,
      stage: v.optional(stageValidator),
      gauge: v.union(limitUsageValidator, v.null()),
      changesAtMs: v.number(),
      planKey: v.nullable(v.string()),
      overrides: overridesValidator,
    }),
    v.null(),
  ),
  handler: async (ctx, { accountId }) => {
    const account = await findAccount(ctx, accountId);
    if (account === null) return null;
    const state = new GateState(ctx, account, Date.now());
    const { status, gauge, endsMs } = await readCustomerStatus(state);
    const changesAtMs = endsMs.reduce((a, b) => Math.min(a, b), state.cycle.endMs);
    const overrides = await readOverrides(ctx, account);
    const stage = await readStage(state);
    return { status, stage, gauge, changesAtMs, planKey: await planOf(ctx, account), overrides };
  },
});

export const removeOverride = operatorMutation({
  args: { accountId: v.string(), override: overrideValidator },
  returns: v.null(),
  handler: async (ctx, { accountId, override }) => {
    await resetOverride(ctx, await requireOpenAccount(ctx, accountId), override, ctx.actor, Date.now());
    return null;
  },
});
