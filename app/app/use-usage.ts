"use client";

import { useAction, useQuery } from "convex/react";
import { useEffect } from "react";
import { api } from "../../convex/_generated/api";
import { LIMIT_FRESH_MS } from "../../lib/rules/gate/limit-cache.ts";
import { correctNow } from "../components/use-now.ts";
import { useUntilEnd } from "../components/use-until-end.ts";
import { nextChangeMs } from "../components/usage-totals.ts";
import { ClockLead } from "./clock-lead.ts";
import { LimitAsks } from "./limit-asks.ts";
import type { Usage } from "./limit-words.ts";

/** Of this page: a screen that is opened again is no reason to ask again. */
const asks = new LimitAsks();
const clockLead = new ClockLead();

/**
 * Usage of the current cycle, live, also across resets and expiries. A limit is read when a job needs it, so whoever
 * comes back after a while would see none, and whoever changes the plan the old one: it is read then.
 */
export function useUsage(feature?: string): Usage | undefined {
  const usage = useUntilEnd(api.gate.usage, feature === undefined ? {} : { feature }, nextChangeMs);
  // The gate of the screens asks for the same, so this is no question more.
  const planKey = useQuery(api.signIn.me, {})?.planKey;
  const refresh = useAction(api.limits.refreshNow);
  const accountId = usage?.accountId;
  // Undefined where there is no limit to rely on.
  const stale = usage?.limit?.stale;
  useEffect(() => {
    if (accountId === undefined) return undefined;
    const limit = stale === undefined ? null : { stale };
    // What comes of it is seen in the usage itself; a provider that does not answer leaves it as it is.
    const ask = () => {
      if (asks.take({ accountId, limit, planKey }, Date.now())) void refresh({}).catch(() => undefined);
    };
    ask();
    if (stale === false) return undefined;
    const timer = setInterval(ask, LIMIT_FRESH_MS);
    return () => clearInterval(timer);
  }, [accountId, stale, planKey, refresh]);
  useEffect(() => {
    if (usage !== undefined) correctNow(clockLead.see(usage.running, Date.now()));
  }, [usage]);
  useEffect(() => () => clockLead.lookAway(), []);
  return usage;
}
