import { type Infer, v } from "convex/values";
import { type Cycle, cycleAt } from "../../../lib/billing/cycle";
import { isAtProvider } from "../../../lib/billing/provider";
import { emptyLimitRow, grantRefresh, judgeLimit, usableLimit } from "../../../lib/gate/limit-cache";
import { type Budget, NOTHING_YET, type Refusal } from "../../../lib/gate/types";
import { assert, must } from "../../../lib/shared/assert";
import { SECOND_MS } from "../../../lib/shared/durations";
import { addUnits } from "../../../lib/shared/units";
import {
  eventDifferences,
  eventEntryKey,
  eventError,
  EVENTS_MAX,
  eventTimeMs,
  spendRefusal,
  type UsageEvent,
} from "../../../lib/usage/event";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { type Principal, refuse } from "../../lib/functions";
import { findBudget } from "../../lib/lookups";
import { metadataValidator, refusalValidator } from "../../../lib/gate/validators";
import { featureError } from "../catalog/features";
import { spend } from "../gate/budgets";
import { expireLapsedJobs } from "../gate/jobEnds";
import { currentLimit } from "../gate/limits";
import { grantRefreshLease, type RefreshAnswer } from "../gate/refreshLease";
import { earliestLeaseEndMs } from "../gate/refusals";
import { type EntryInput, findEntryByKey } from "../ledger/ledger";
import { findBlock } from "../operations/settings";

/** Records one account's usage events in one transaction. Each budget is read once and written once. */

export const usageEventValidator = v.object({
  key: v.string(),
  feature: v.string(),
  units: v.number(),
  atMs: v.optional(v.number()),
  metadata: v.optional(metadataValidator),
  enforce: v.optional(v.boolean()),
});

export const eventResultValidator = v.union(
  v.object({ status: v.union(v.literal("recorded"), v.literal("duplicate")) }),
  v.object({ status: v.union(v.literal("conflict"), v.literal("invalid")), reason: v.string() }),
  v.object({ status: v.literal("refused"), refusal: refusalValidator }),
);
type EventResult = Infer<typeof eventResultValidator>;

/** What the events of one feature are checked against. */
type FeatureState =
  | { readonly kind: "invalid"; readonly reason: string }
  | { readonly kind: "limit"; readonly limitUnits: number | null }
  /** Enforced events are refused; the others are recorded. */
  | { readonly kind: "blocked"; readonly refusal: Refusal };

interface OpenBudget {
  readonly feature: string;
  readonly cycle: string;
  readonly stored: Doc<"budgets"> | null;
  readonly entries: EntryInput[];
  after: Budget;
  earliestLeaseMs?: number;
}

interface Batch {
  readonly ctx: MutationCtx;
  readonly principal: Principal;
  readonly nowMs: number;
  readonly cycle: Cycle;
  readonly budgets: Map<string, OpenBudget>;
  /** Accepted in this batch and not yet written, by key. */
  readonly accepted: Map<string, UsageEvent>;
}

/**
 * If a limit must be read first, nothing is recorded and the caller refreshes it, as for an admission. A caller that has
 * run out of time passes `skipRefresh`.
 */
export async function recordEvents(
  ctx: MutationCtx,
  principal: Principal,
  { events, skipRefresh = false }: { events: readonly UsageEvent[]; skipRefresh?: boolean },
  nowMs: number,
): Promise<{ kind: "processed"; results: EventResult[] } | RefreshAnswer> {
  if (events.length > EVENTS_MAX) refuse("invalid", `A batch can have at most ${EVENTS_MAX} events`);
  const enforced = new Set(events.filter(({ enforce }) => enforce).map(({ feature }) => feature));
  const features = new Map<string, FeatureState>();
  for (const feature of new Set(events.map((event) => event.feature))) {
    const state = await featureState(
      ctx,
      principal.account,
      feature,
      { isEnforced: enforced.has(feature), skipRefresh },
      nowMs,
    );
    if (state.kind === "refresh_needed" || state.kind === "refresh_pending") return state;
    features.set(feature, state);
  }
  if (enforced.size > 0) await expireLapsedJobs(ctx, principal.accountId, nowMs);

  const cycle = cycleAt(principal.account.cycleAnchorMs, nowMs);
  const batch: Batch = { ctx, principal, nowMs, cycle, budgets: new Map(), accepted: new Map() };
  const results: EventResult[] = [];
  for (const event of events)
    results.push(
      await decideEvent(batch, event, must(features.get(event.feature), "every feature was read")),
    );

  for (const budget of batch.budgets.values()) {
    if (budget.entries.length > 0) await spend(ctx, principal.account, budget, nowMs);
  }
  return { kind: "processed", results };
}

async function featureState(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  feature: string,
  { isEnforced, skipRefresh }: { isEnforced: boolean; skipRefresh: boolean },
  nowMs: number,
): Promise<FeatureState | RefreshAnswer> {
  const reason = await featureError(ctx, feature);
  if (reason !== null) return { kind: "invalid", reason };
  const row = await currentLimit(ctx, account, feature, nowMs);
  const judged = judgeLimit(row, nowMs);
  // Events that are not enforced need the limit only for thresholds, where an old one will do until the plan changes.
  const isOutdated = row === null || row.readAtMs === null || row.refreshRequiredAtMs !== null;
  if (!skipRefresh && (isEnforced || (isOutdated && isAtProvider(account)))) {
    if (judged.kind === "pending") return { kind: "refresh_pending", retryAfterMs: judged.retryAfterMs };
    if (judged.kind === "refresh")
      return await grantRefreshLease(
        ctx,
        account._id,
        feature,
        grantRefresh(row ?? emptyLimitRow(account.provider), nowMs),
      );
  }
  const refusal =
    (await findBlock(ctx, account, nowMs)) ?? (judged.kind === "unknown" ? judged.refusal : null);
  const limit = row === null ? null : usableLimit(row, nowMs);
  if (refusal === null && limit !== null) return { kind: "limit", limitUnits: limit.limitUnits };
  return { kind: "blocked", refusal: refusal ?? { code: "limit_unknown", retryAfterMs: SECOND_MS } };
}

async function decideEvent(batch: Batch, event: UsageEvent, state: FeatureState): Promise<EventResult> {
  const {
    ctx,
    nowMs,
    principal: { account, isService },
  } = batch;
  if (state.kind === "invalid") return { status: "invalid", reason: state.reason };
  const { feature, units, metadata, enforce = false } = event;
  const key = eventEntryKey(account._id, isService, event.key);

  // Checked before the event's age, so that a very late retry is still a duplicate.
  const recorded = batch.accepted.get(key) ?? (await findRecorded(ctx, key));
  if (recorded !== null) {
    const differences = eventDifferences(recorded, event);
    if (differences.length === 0) return { status: "duplicate" };
    return {
      status: "conflict",
      reason: `This key was used for a different event: ${differences.join(", ")}`,
    };
  }
  const reason = eventError(event, nowMs);
  if (reason !== null) return { status: "invalid", reason };

  const atMs = eventTimeMs(event, account.createdAtMs, nowMs);
  const cycle = atMs >= batch.cycle.startMs ? batch.cycle : cycleAt(account.cycleAnchorMs, atMs);
  if (enforce && state.kind === "blocked") return { status: "refused", refusal: state.refusal };
  if (enforce && cycle !== batch.cycle)
    return { status: "refused", refusal: { code: "cycle_ended", cycle: cycle.name } };

  const budget = await openBudget(batch, feature, cycle.name);
  const refusal = spendRefusal(
    units,
    enforce && state.kind === "limit" ? state.limitUnits : null,
    budget.after,
    cycle,
  );
  if (refusal?.code === "held_by_running_jobs") {
    budget.earliestLeaseMs ??= await earliestLeaseEndMs(ctx, account._id, budget, nowMs);
    return { status: "refused", refusal: { ...refusal, earliestLeaseExpiresAtMs: budget.earliestLeaseMs } };
  }
  if (refusal !== null) return { status: "refused", refusal };

  budget.after = { ...budget.after, usedUnits: addUnits(budget.after.usedUnits, units) };
  budget.entries.push({
    key,
    units,
    atMs,
    budgetCycle: cycle.name,
    origin: { kind: "event", metadata, reportedAtMs: event.atMs },
  });
  batch.accepted.set(key, event);
  return { status: "recorded" };
}

async function findRecorded(ctx: MutationCtx, key: string): Promise<UsageEvent | null> {
  const entry = await findEntryByKey(ctx, key);
  if (entry === null) return null;
  const { feature, units, origin } = entry;
  assert(origin.kind === "event", `entry ${entry._id} has the key of an event`);
  return { key, feature, units, atMs: origin.reportedAtMs, metadata: origin.metadata };
}

async function openBudget(
  { ctx, principal, budgets }: Batch,
  feature: string,
  cycle: string,
): Promise<OpenBudget> {
  const name = `${feature} ${cycle}`;
  const open = budgets.get(name);
  if (open !== undefined) return open;
  const stored = await findBudget(ctx, principal.accountId, feature, cycle);
  const { usedUnits, heldUnits } = stored ?? NOTHING_YET;
  const budget: OpenBudget = { feature, cycle, stored, entries: [], after: { usedUnits, heldUnits } };
  budgets.set(name, budget);
  return budget;
}
