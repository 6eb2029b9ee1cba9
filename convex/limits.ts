import { v } from "convex/values";
import { FEATURE_TOKENS } from "../lib/rules/billing/features";
import {
  applyFailedLimitRead,
  applyLimitRead,
  emptyLimitRow,
  withRefreshLease,
  evaluateLimit,
  isRefreshExpected,
  refreshLeaseLeftMs,
  withRefreshRequired,
} from "../lib/rules/gate/limit-cache";
import { parseRefreshLease } from "../lib/rules/gate/refresh-lease";
import { must } from "../lib/shared/assert";
import { internal } from "./_generated/api";
import { internalMutation, internalQuery } from "./_generated/server";
import { requireLimitedFeature } from "./model/catalog/features";
import { currentLimit } from "./model/gate/state";
import { invalidateLimits, storeOtherLimits } from "./model/pricing/limits";
import { setAnchorFromSubscription } from "./model/ledger/cycleAnchor";
import { accountAction } from "./lib/functions";
import { internalAction } from "./lib/conflictRetry";
import { findLimitOverride, findLimit, findRunningJobs } from "./lib/lookups";
import {
  prefetch,
  type PrefetchedData,
  prefetchedDataValidator,
  storedToken,
} from "./model/providers/prefetch";
import { entitlementsValidator, limitUnitsValidator } from "./tables/validators";
import {
  type LimitRefreshResult,
  refreshLimitIfDue,
  refreshLimit,
  readAndStoreLimit,
  storeUsedRefreshLease,
} from "./model/providers/limitRefresh";
import { hasExternalProvider } from "../lib/rules/billing/provider";
import { featuresWithoutLimit, withholdLimit } from "./model/providers/firstLimits";
import { recordPlanPrices } from "./model/ledger/agreements";

export const experimental_reuseContext = true;

/** Refreshes cached limits. An action reads the limit from the provider, and mutations store the result. */

const refreshedValidator = v.object({ kind: v.union(v.literal("refreshed"), v.literal("failed")) });
const refreshedIfDueValidator = refreshedValidator.extend({ isPending: v.optional(v.literal(true)) });
const tooSoonValidator = v.object({ kind: v.literal("too_soon") });

/**
 * Reads the limit from the provider for a caller that received the refresh lease from `admit`. Each lease allows one
 * read. A call without a valid, unused lease fails before it contacts the provider, so an API key cannot flood the
 * provider.
 */
export const refresh = accountAction({
  scope: "jobs:write",
  args: { refreshLease: v.string() },
  returns: refreshedValidator,
  handler: async (ctx, { refreshLease }): Promise<LimitRefreshResult> => {
    const { accountId } = ctx;
    const lease = parseRefreshLease(refreshLease);
    if (lease === null) return { kind: "failed" };
    const prefetched: PrefetchedData | "refreshed" | null = await ctx.runMutation(internal.limits.useLease, {
      accountId,
      ...lease,
    });
    if (prefetched === null) return { kind: "failed" };
    if (prefetched === "refreshed") return { kind: "refreshed" };
    prefetch(ctx, prefetched);
    return await readAndStoreLimit(ctx, accountId, lease);
  },
});

/**
 * Marks the cached limit as stale when a customer returns from the plan page, and refreshes it unless another caller is
 * already doing so. If this refresh fails, the limit stays marked as stale, so the next admission does not treat it as
 * current.
 */
export const refreshNow = accountAction({
  scope: null,
  args: {},
  returns: v.union(refreshedValidator, tooSoonValidator),
  handler: async (ctx): Promise<LimitRefreshResult | { kind: "too_soon" }> => {
    const { accountId } = ctx;
    const act = "read_limit" as const;
    const isAllowed: boolean = await ctx.runMutation(internal.model.providers.throttle.take, {
      who: accountId,
      act,
    });
    return isAllowed ? await refreshLimit(ctx, accountId) : { kind: "too_soon" };
  },
});

/**
 * Refreshes the cached limit before a preview, if a refresh is due. A preview is a query, so it cannot take the refresh
 * lease itself.
 */
export const refreshForPreview = accountAction({
  scope: "jobs:read",
  args: { feature: v.optional(v.string()) },
  returns: refreshedIfDueValidator,
  handler: async (ctx, { feature }): Promise<LimitRefreshResult> =>
    await refreshLimitIfDue(ctx, ctx.accountId, feature),
});

/** Like `refreshForPreview`, for callers that have only the `usage:read` scope. */
export const refreshForUsage = accountAction({
  scope: "usage:read",
  args: { feature: v.optional(v.string()) },
  returns: refreshedIfDueValidator,
  handler: async (ctx, { feature }): Promise<LimitRefreshResult> =>
    await refreshLimitIfDue(ctx, ctx.accountId, feature),
});

/** Refreshes the limit in the background after a billing event has created an account or changed its plan. */
export const readInBackground = internalAction({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }) => {
    await refreshLimit(ctx, accountId);
    return null;
  },
});

/**
 * Refreshes the limit after a plan change if a job is running, because its settlement needs to know whether the new plan
 * has a price. A query looks for the job, so that the billing event's transaction does not conflict with jobs.
 */
export const readForRunningJobs = internalAction({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }): Promise<null> => {
    if (await ctx.runQuery(internal.limits.hasRunningJob, { accountId })) await refreshLimit(ctx, accountId);
    return null;
  },
});

export const hasRunningJob = internalQuery({
  args: { accountId: v.id("accounts") },
  returns: v.boolean(),
  handler: async (ctx, { accountId }): Promise<boolean> =>
    (await findRunningJobs(ctx, accountId, 1)).length > 0,
});

const leaseArgs = { accountId: v.id("accounts"), feature: v.string(), fence: v.number() };

/** Consumes the refresh lease. Returns null if the lease is not the current one, or has already been used. */
export const useLease = internalMutation({
  args: leaseArgs,
  returns: v.union(prefetchedDataValidator, v.literal("refreshed"), v.null()),
  handler: async (ctx, { accountId, feature, fence }) => {
    const row = await findLimit(ctx, accountId, feature);
    if (row === null || row.refreshFence !== fence || row.refreshLeaseExpiresAtMs === null) return null;
    if (row.refreshUsedFence === fence) return null;
    await ctx.db.patch(row._id, { refreshUsedFence: fence });
    const { provider, customerId } = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
    // A fixed limit needs no provider request, so cache it in this transaction. This saves two function calls, which
    // Convex bills for.
    const fixed = hasExternalProvider({ provider }) ? null : await findLimitOverride(ctx, accountId, feature);
    if (fixed !== null) {
      const read = { fence, sentAtMs: Date.now(), limitUnits: fixed.limitUnits, planKey: null };
      await ctx.db.patch(row._id, applyLimitRead(row, read, read.sentAtMs));
      return "refreshed" as const;
    }
    return { token: await storedToken(ctx), account: { id: accountId, provider, customerId } };
  },
});

/** Marks the cached limit as stale and grants the refresh lease. Returns null if another caller holds the lease. */
export const requireAndGrant = internalMutation({
  args: { accountId: v.id("accounts") },
  returns: v.union(v.string(), v.null()),
  handler: async (ctx, { accountId }) => {
    const nowMs = Date.now();
    const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
    await invalidateLimits(ctx, accountId, nowMs);
    const stored = await findLimit(ctx, accountId, FEATURE_TOKENS);
    const required = withRefreshRequired(stored ?? emptyLimitRow(account.provider), nowMs);
    if (stored !== null && refreshLeaseLeftMs(stored, nowMs) > 0) return null;
    return await storeUsedRefreshLease(
      ctx,
      accountId,
      FEATURE_TOKENS,
      stored,
      withRefreshLease(required, nowMs),
    );
  },
});

/** Grants the refresh lease under the same conditions as an admission. Returns null if no refresh is due. */
export const grantIfDue = internalMutation({
  args: { accountId: v.id("accounts"), feature: v.optional(v.string()) },
  returns: v.union(v.object({ refreshLease: v.string() }), v.literal("pending"), v.null()),
  handler: async (ctx, { accountId, ...args }) => {
    const feature = await requireLimitedFeature(ctx, args.feature);
    const nowMs = Date.now();
    const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
    const stored = await findLimit(ctx, accountId, feature);
    const current = await currentLimit(ctx, account, feature, nowMs);
    if (current !== null && isRefreshExpected(current, nowMs)) return "pending" as const;
    if (evaluateLimit(current, nowMs).kind !== "refresh") return null;
    const granted = withRefreshLease(stored ?? emptyLimitRow(account.provider), nowMs);
    return { refreshLease: await storeUsedRefreshLease(ctx, accountId, feature, stored, granted) };
  },
});

export const storeRead = internalMutation({
  args: {
    ...leaseArgs,
    sentAtMs: v.number(),
    limitUnits: limitUnitsValidator,
    planKey: v.union(v.string(), v.null()),
    subscribedAtMs: v.union(v.number(), v.null()),
    entitlements: v.optional(entitlementsValidator),
    /** Set if the caller can read the agreements and then call again. */
    canWait: v.optional(v.boolean()),
    /** In that second call, the features whose meters could not be read. */
    unreadFeatures: v.optional(v.union(v.array(v.string()), v.literal("all"))),
  },
  /** Whether the plan differs from the stored one, or "waiting" if the limit was not stored. */
  returns: v.union(v.boolean(), v.literal("waiting")),
  handler: async (
    ctx,
    { accountId, feature, subscribedAtMs, entitlements, canWait, unreadFeatures = [], ...read },
  ) => {
    const row = await findLimit(ctx, accountId, feature);
    const hasNewPlan = read.planKey !== (row?.planKey ?? null);
    const account = await ctx.db.get(accountId);
    if (account !== null) await setAnchorFromSubscription(ctx, account, subscribedAtMs);
    const firstFeatures = entitlements === undefined ? [] : await featuresWithoutLimit(ctx, accountId);
    if (canWait && read.planKey !== null && firstFeatures.length > 0) return "waiting" as const;
    // An operator may have changed the fixed limit since the action's read, so read the limit again in this
    // transaction.
    const fixed =
      account !== null && !hasExternalProvider(account)
        ? await findLimitOverride(ctx, accountId, feature)
        : null;
    const { limitUnits } = fixed ?? read;
    if (row !== null) await ctx.db.patch(row._id, applyLimitRead(row, { ...read, limitUnits }, Date.now()));
    if (account !== null && entitlements !== undefined) {
      await recordPlanPrices(ctx, account, { ...read, entitlements }, read.sentAtMs);
      await storeOtherLimits(ctx, account, { ...read, feature, entitlements }, Date.now());
    }
    let isWithheld = false;
    for (const first of firstFeatures) {
      const isUnread = unreadFeatures === "all" || unreadFeatures.includes(first);
      if (isUnread && (await withholdLimit(ctx, accountId, first, Date.now())))
        isWithheld ||= first === feature;
    }
    return isWithheld ? ("waiting" as const) : hasNewPlan;
  },
});

export const storeFailure = internalMutation({
  args: { ...leaseArgs, reason: v.string() },
  returns: v.null(),
  handler: async (ctx, { accountId, feature, fence, reason }) => {
    const row = await findLimit(ctx, accountId, feature);
    const failure = { fence, reason, atMs: Date.now() };
    if (row !== null) await ctx.db.patch(row._id, applyFailedLimitRead(row, failure));
    return null;
  },
});
