"use client";

import { useAction, useQuery } from "convex/react";
import { useEffect } from "react";
import { api } from "../../../convex/_generated/api";
import { LIMIT_FRESH_MS } from "../../../lib/rules/gate/limit-cache.ts";
import { setClockSkew } from "../ui/use-now.ts";
import { usePeriodQuery } from "../queries/use-period-query.ts";
import { nextChangeMs } from "../billing/usage-totals.ts";
import { ClockSkewEstimator } from "./clock-skew.ts";
import { LimitRefreshTracker } from "./limit-refresh-tracker.ts";
import type { Usage } from "../billing/limit-warning.ts";
import { currentPlanKey } from "../billing/plans.ts";

/** Shared by the whole page, so that reopening a screen does not refresh the limit again. */
const refreshes = new LimitRefreshTracker();
const clockSkew = new ClockSkewEstimator();

/**
 * Subscribes to the current cycle's usage, and queries again when a limit resets or a grant expires. The hook also
 * refreshes a missing or outdated limit. The gate reads a limit only when a job needs it, so without this refresh a
 * returning customer would see no limit, and a customer who changed plans would see the old limit.
 */
export function useUsage(feature?: string): Usage | undefined {
  const usage = usePeriodQuery(api.gate.usage, feature === undefined ? {} : { feature }, nextChangeMs);
  // `AccountGate` subscribes to the same query, so this adds no request.
  const me = useQuery(api.signIn.me, {});
  const planKey = me ? currentPlanKey(me) : undefined;
  const refresh = useAction(api.limits.refreshNow);
  const accountId = usage?.accountId;
  // Undefined if there is no usable limit.
  const stale = usage?.limit?.stale;
  useEffect(() => {
    if (accountId === undefined) return undefined;
    const limit = stale === undefined ? null : { stale };
    // A successful refresh updates the usage query. A failed refresh changes nothing, so its error is ignored.
    const refreshIfNeeded = () => {
      if (refreshes.shouldRefresh({ accountId, limit, planKey }, Date.now()))
        void refresh({}).catch(() => undefined);
    };
    refreshIfNeeded();
    if (stale === false) return undefined;
    const timer = setInterval(refreshIfNeeded, LIMIT_FRESH_MS);
    return () => clearInterval(timer);
  }, [accountId, stale, planKey, refresh]);
  useEffect(() => {
    if (usage !== undefined) setClockSkew(clockSkew.observe(usage.running, Date.now()));
  }, [usage]);
  useEffect(() => () => clockSkew.forgetLeases(), []);
  return usage;
}
