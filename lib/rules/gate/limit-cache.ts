import { MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";
import type { LimitUnknown, LimitView, NoPlan } from "./types.ts";
import { NO_PLAN_REASON, type ProviderName } from "../billing/provider.ts";

/** A limit that was read from the provider is used without a refresh for this long. */
export const LIMIT_FRESH_MS = MINUTE_MS;
/** If the provider cannot be read, the last limit is used until it is this old. */
export const LIMIT_USABLE_MS = 10 * MINUTE_MS;
/** A failed refresh is not tried again for this long, so that an outage does not become a stampede. */
export const REFRESH_RETRY_MS = 5 * SECOND_MS;
/** The refresh lease expires after this long, in case its holder has died. The lease outlasts the provider's timeout. */
export const REFRESH_LEASE_MS = 10 * SECOND_MS;
/** How soon a caller that is waiting for another caller's refresh should retry. */
export const REFRESH_POLL_MS = 50;
/** The most plans whose limits are kept after a customer has left them. */
const EARLIER_PLANS_MAX = 10;

/** The limit and price that a provider last reported for a plan that the customer has left. */
export interface EarlierPlanLimit {
  readonly planKey: string;
  readonly limitUnits: number | null;
  readonly isPriced?: boolean;
}

/** The cached limit of an account and feature, and the state of its refresh. */
export interface LimitRow {
  readonly provider: ProviderName;
  /** The last limit that was read. Null means unlimited, unless `readAtMs` is also null. */
  readonly limitUnits: number | null;
  /** The plan that the provider reported with the limit, or null. */
  readonly planKey: string | null;
  /** When the request that returned `limitUnits` was sent. Null before the first read. */
  readonly readAtMs: number | null;
  /** The number of the last refresh lease. It increases with each lease. */
  readonly refreshFence: number;
  readonly refreshLeaseExpiresAtMs: number | null;
  readonly refreshFailedAtMs: number | null;
  /** Why the last refresh failed, for operators. Null if it succeeded. */
  readonly refreshFailure: string | null;
  /** Set by a plan change. The limit is stale until a request sent at or after this instant has returned. */
  readonly refreshRequiredAtMs: number | null;
  /** Whether the provider charges for each unit. */
  readonly isPriced?: boolean;
  /** For late events, the plans before `planKey`, oldest first. */
  readonly earlierPlans?: EarlierPlanLimit[];
}

export type LimitEvaluation =
  | { readonly kind: "use"; readonly limit: LimitView }
  /** The caller may take the refresh lease. A query cannot, so it falls back on `usable`. */
  | { readonly kind: "refresh"; readonly usable: LimitView | null }
  | { readonly kind: "pending"; readonly retryAfterMs: number }
  | { readonly kind: "unknown"; readonly refusal: LimitUnknown | NoPlan };

export function emptyLimitRow(provider: ProviderName): LimitRow {
  return {
    provider,
    limitUnits: null,
    planKey: null,
    readAtMs: null,
    refreshFence: 0,
    refreshLeaseExpiresAtMs: null,
    refreshFailedAtMs: null,
    refreshFailure: null,
    refreshRequiredAtMs: null,
  };
}

/**
 * Decides whether an admission can use the cached limit, must refresh it, or must wait. A missing row means that the
 * limit was never read.
 */
export function evaluateLimit(row: LimitRow | null, nowMs: number): LimitEvaluation {
  if (row === null) return { kind: "refresh", usable: null };
  const usable = usableLimit(row, nowMs);
  if (usable !== null && !usable.stale) return { kind: "use", limit: usable };

  const leaseLeftMs = refreshLeaseLeftMs(row, nowMs);
  if (leaseLeftMs > 0) {
    return usable === null
      ? { kind: "pending", retryAfterMs: Math.min(leaseLeftMs, REFRESH_POLL_MS) }
      : { kind: "use", limit: usable };
  }

  const waitMs = leftMs(row.refreshFailedAtMs, REFRESH_RETRY_MS, nowMs);
  if (waitMs > 0) {
    if (usable === null && row.refreshFailure === NO_PLAN_REASON)
      return { kind: "unknown", refusal: { code: "no_plan" } };
    return usable === null
      ? { kind: "unknown", refusal: { code: "limit_unknown", retryAfterMs: waitMs } }
      : { kind: "use", limit: usable };
  }
  return { kind: "refresh", usable };
}

/** Whether a request that shows this limit should try to refresh it first. Pass null if no usable limit is cached. */
export function isOutdated(limit: Pick<LimitView, "stale"> | null): boolean {
  return limit === null || limit.stale;
}

/** Whether another caller's refresh is worth waiting for. After a failure it is not, so that an outage slows few reads. */
export function isRefreshExpected(row: LimitRow, nowMs: number): boolean {
  return refreshLeaseLeftMs(row, nowMs) > 0 && row.refreshFailedAtMs === null;
}

/** Returns the time left on the refresh lease, or 0 if no caller holds it. */
export function refreshLeaseLeftMs({ refreshLeaseExpiresAtMs }: LimitRow, nowMs: number): number {
  const grantedAtMs = refreshLeaseExpiresAtMs === null ? null : refreshLeaseExpiresAtMs - REFRESH_LEASE_MS;
  return leftMs(grantedAtMs, REFRESH_LEASE_MS, nowMs);
}

/**
 * Returns how much of a wait remains. A start time in the future means that the clock was set back, so the wait counts
 * as over.
 */
function leftMs(startedAtMs: number | null, waitMs: number, nowMs: number): number {
  return startedAtMs === null || startedAtMs > nowMs ? 0 : Math.max(0, startedAtMs + waitMs - nowMs);
}

/**
 * Returns the cached limit if it is under ten minutes old, or null. If its read time is in the future, because the
 * clock was set back, its age is unknown and it counts as stale.
 */
export function usableLimit(row: LimitRow, nowMs: number): LimitView | null {
  if (row.readAtMs === null) return null;
  const ageMs = nowMs - row.readAtMs;
  if (ageMs >= LIMIT_USABLE_MS) return null;
  const superseded = row.refreshRequiredAtMs !== null && row.readAtMs < row.refreshRequiredAtMs;
  const stale = superseded || ageMs < 0 || ageMs >= LIMIT_FRESH_MS;
  return { limitUnits: row.limitUnits, readAtMs: row.readAtMs, stale, provider: row.provider };
}

/**
 * Grants the refresh lease to one caller. The lease's number is a fencing token, which the caller passes back with its
 * result.
 */
export function withRefreshLease(row: LimitRow, nowMs: number): LimitRow {
  return { ...row, refreshFence: row.refreshFence + 1, refreshLeaseExpiresAtMs: nowMs + REFRESH_LEASE_MS };
}

/**
 * Marks the limit as stale until it is read again. The cached limit keeps its age, and is still used if the provider
 * cannot be read.
 */
export function withRefreshRequired(row: LimitRow, nowMs: number): LimitRow {
  return { ...row, refreshRequiredAtMs: nowMs };
}

/**
 * Returns the changes to store for a limit that was read by a request sent at `sentAtMs`.
 * - A read that was sent before the stored read changes nothing.
 * - A read that was sent before `refreshRequiredAtMs` is stored, but a refresh is still required.
 * - A read by a caller that lost its lease is still valid and is stored, but the newer caller keeps the lease.
 *
 * A stored time after `nowMs` means that the clock was set back. If `readAtMs` is in the future, the stored read is
 * always replaced. If `refreshRequiredAtMs` is in the future, it is treated as now, so that the next read satisfies it.
 */
export function applyLimitRead(
  row: LimitRow,
  read: {
    readonly fence: number;
    readonly sentAtMs: number;
    readonly limitUnits: number | null;
    readonly planKey: string | null;
  },
  nowMs: number,
): Partial<LimitRow> {
  const lease = read.fence === row.refreshFence ? { refreshLeaseExpiresAtMs: null } : {};
  if (row.readAtMs !== null && row.readAtMs <= nowMs && read.sentAtMs < row.readAtMs) return lease;
  const required = row.refreshRequiredAtMs === null ? null : Math.min(row.refreshRequiredAtMs, nowMs);
  return {
    ...lease,
    limitUnits: read.limitUnits,
    planKey: read.planKey,
    readAtMs: read.sentAtMs,
    refreshFailedAtMs: null,
    refreshFailure: null,
    refreshRequiredAtMs: required !== null && read.sentAtMs < required ? required : null,
    ...earlierPlansAfter(row, read.planKey),
  };
}

function earlierPlansAfter(
  { planKey, limitUnits, isPriced, earlierPlans = [] }: LimitRow,
  nextPlanKey: string | null,
): Pick<LimitRow, "earlierPlans"> {
  if (planKey === null || planKey === nextPlanKey) return {};
  const others = earlierPlans.filter((plan) => plan.planKey !== planKey);
  return { earlierPlans: [...others, { planKey, limitUnits, isPriced }].slice(-EARLIER_PLANS_MAX) };
}

/** Returns the changes for a failed read. Only the holder of the lease can record a failure. */
export function applyFailedLimitRead(
  row: LimitRow,
  failure: { readonly fence: number; readonly atMs: number; readonly reason: string },
): Partial<LimitRow> {
  if (failure.fence !== row.refreshFence) return {};
  return {
    refreshLeaseExpiresAtMs: null,
    refreshFailedAtMs: failure.atMs,
    refreshFailure: failure.reason,
  };
}
