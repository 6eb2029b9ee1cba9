import { type Infer, v } from "convex/values";
import { cycleAt } from "../../../lib/billing/cycle";
import { isAtProvider } from "../../../lib/billing/provider";
import { decideHold } from "../../../lib/gate/admit";
import { allocateUnenforced, decideQuota, type Portion, type QuotaRefusal } from "../../../lib/gate/quota";
import { sumUnits } from "../../../lib/gate/audit";
import type { Refusal } from "../../../lib/gate/types";
import { metadataValidator, refusalValidator } from "../../../lib/gate/validators";
import { usageOf } from "../../../lib/ledger/parts";
import { assert } from "../../../lib/shared/assert";
import { SECOND_MS } from "../../../lib/shared/durations";
import {
  eventDifferences,
  eventEntryKey,
  eventError,
  EVENTS_MAX,
  eventTimeMs,
  type UsageEvent,
} from "../../../lib/usage/event";
import { type Principal, refuse, withKeyMetadata } from "../../lib/functions";
import { expireLapsedJobs } from "../gate/jobEnds";
import type { RefreshAnswer } from "../gate/refreshLease";
import { completeRefusal, earliestLeaseEndMs } from "../gate/refusals";
import { readFeatureError } from "../gate/requests";
import type { UnitOfWork } from "../gate/unitOfWork";
import { findEntryByKey } from "../ledger/ledger";
import { findBlock } from "../records/settings";

/** Usage without a job. An event is a hold that is spent at once. */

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
type Payment =
  | { readonly kind: "granted"; readonly portions: Portion[] }
  | { readonly kind: "refused"; readonly refusal: Refusal | QuotaRefusal };

/**
 * If a limit must be read first, nothing is recorded and the caller refreshes it, as for an admission. A caller that has
 * run out of time passes `skipRefresh`.
 */
export async function recordEvents(
  unit: UnitOfWork,
  principal: Principal,
  { events, skipRefresh = false }: { events: readonly UsageEvent[]; skipRefresh?: boolean },
): Promise<{ kind: "processed"; results: EventResult[] } | RefreshAnswer> {
  if (events.length > EVENTS_MAX) refuse("invalid", `A batch can have at most ${EVENTS_MAX} events`);
  const entryKeyOf = ({ key }: UsageEvent): string =>
    eventEntryKey(unit.account._id, principal.isService, key);
  // The keys are read together, and before the budgets: the longer a transaction takes, the more it conflicts.
  const recorded = new Map(
    await Promise.all(
      events.map(entryKeyOf).map(async (key) => [key, await findRecorded(unit, key)] as const),
    ),
  );
  const enforced = new Set(events.filter(({ enforce }) => enforce).map(({ feature }) => feature));
  for (const feature of skipRefresh ? [] : new Set(events.map((event) => event.feature))) {
    const refresh = await refreshIfNeeded(unit, feature, enforced.has(feature));
    if (refresh !== null) return refresh;
  }
  if (enforced.size > 0) await expireLapsedJobs(unit);

  const results: EventResult[] = [];
  for (const event of events.map((sent) => withKeyMetadata(principal, sent))) {
    const key = entryKeyOf(event);
    const result = await recordEvent(unit, key, event, recorded.get(key) ?? null);
    if (result.status === "recorded") recorded.set(key, event);
    results.push(result);
  }
  return { kind: "processed", results };
}

async function refreshIfNeeded(
  unit: UnitOfWork,
  feature: string,
  isEnforced: boolean,
): Promise<RefreshAnswer | null> {
  if ((await readFeatureError(unit, feature)) !== null) return null;
  const row = await unit.limitRow(feature);
  // For an unenforced event, an old limit will do until the plan changes.
  const isOutdated = row === null || row.readAtMs === null || row.refreshRequiredAtMs !== null;
  if (!isEnforced && !(isOutdated && isAtProvider(unit.account))) return null;
  const limit = await unit.limit(feature);
  if (limit.kind === "pending") return { kind: "refresh_pending", retryAfterMs: limit.retryAfterMs };
  return limit.kind === "refresh" ? await unit.requestRefresh(feature) : null;
}

async function recordEvent(
  unit: UnitOfWork,
  key: string,
  event: UsageEvent,
  earlier: UsageEvent | null,
): Promise<EventResult> {
  const { account, nowMs } = unit;
  const { feature, units, metadata } = event;
  const unknownFeature = await readFeatureError(unit, feature);
  if (unknownFeature !== null) return { status: "invalid", reason: unknownFeature };
  // Checked before the event's age, so that a very late retry is still a duplicate.
  if (earlier !== null) {
    const differences = eventDifferences(earlier, event);
    if (differences.length === 0) return { status: "duplicate" };
    return {
      status: "conflict",
      reason: `This key was used for a different event: ${differences.join(", ")}`,
    };
  }
  const reason = eventError(event, nowMs);
  if (reason !== null) return { status: "invalid", reason };

  const atMs = eventTimeMs(event, account.createdAtMs, nowMs);
  const cycle = (atMs >= unit.cycle.startMs ? unit.cycle : cycleAt(account.cycleAnchorMs, atMs)).name;
  const payment = await (event.enforce ? payEnforced : payUnenforced)(unit, event, cycle);
  if (payment.kind === "refused") {
    // Events change no lease, so one read serves the whole batch.
    const readLeaseEnd = () => unit.once(`lease end ${feature}`, () => earliestLeaseEndMs(unit, feature));
    const refusal = await completeRefusal(unit, feature, payment.refusal, readLeaseEnd);
    if (event.enforce)
      unit.addRefusal({
        source: "event",
        key: event.key,
        kind: "event",
        feature,
        requestedUnits: units,
        refusal,
      });
    return { status: "refused", refusal };
  }
  const slices = await unit.hold(feature, cycle, payment.portions, metadata);
  const includedLimitUnits = (await unit.includedUnits(feature)) ?? undefined;
  const origin = { kind: "event" as const, metadata, reportedAtMs: event.atMs };
  await unit.spend({ feature, cycle, slices, usedUnits: units, includedLimitUnits }, { key, atMs, origin });
  return { status: "recorded" };
}

async function payEnforced(
  unit: UnitOfWork,
  { feature, units, metadata }: UsageEvent,
  cycle: string,
): Promise<Payment> {
  const block = await unit.once("block", () => findBlock(unit.ctx, unit.account, unit.nowMs));
  if (block !== null) return { kind: "refused", refusal: block };
  if (cycle !== unit.cycle.name) return { kind: "refused", refusal: { code: "cycle_ended", cycle } };
  const decision = decideHold({ units }, await unit.holdStateWithoutRefresh(feature, metadata));
  if (decision.kind === "hold") return { kind: "granted", portions: decision.portions };
  return decision.kind === "refused"
    ? decision
    : { kind: "refused", refusal: { code: "limit_unknown", retryAfterMs: SECOND_MS } };
}

/** Refuses only units that the budget could not count. */
async function payUnenforced(
  unit: UnitOfWork,
  { feature, units, metadata }: UsageEvent,
  cycle: string,
): Promise<Payment> {
  const sources = await unit.sources(feature, metadata, cycle);
  // A limit that was never read is null, like no limit. Grants then pay first.
  const limitUnits = (await unit.limitRow(feature))?.limitUnits ?? null;
  const portions = allocateUnenforced({ ...sources, limitUnits }, units);
  const budgetUnits = sumUnits(portions.filter(({ grantId }) => grantId === undefined));
  const unlimited = { ...sources, limitUnits: null, grants: [], windows: [] };
  const counted = decideQuota(unlimited, { units: budgetUnits }, unit.cycle.endMs);
  return counted.kind === "refused" ? counted : { kind: "granted", portions };
}

async function findRecorded({ ctx }: UnitOfWork, key: string): Promise<UsageEvent | null> {
  const entry = await findEntryByKey(ctx, key);
  if (entry === null) return null;
  const { feature, origin } = entry;
  assert(origin.kind === "event", `entry ${entry._id} has the key of an event`);
  return { key, feature, units: usageOf(entry), atMs: origin.reportedAtMs, metadata: origin.metadata };
}
