import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { sumUnits } from "../../../lib/rules/gate/audit";
import { refundKey } from "../../../lib/rules/ledger/corrections";
import { eventEntryKey, type UsageEvent } from "../../../lib/rules/usage/event";
import { SECOND_MS } from "../../../lib/shared/durations";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import type { UnitOfWork } from "../gate/unitOfWork";
import { findEntryByKey } from "../ledger/entries";
import { setReviewFinding } from "../reviews/findings";
import { newestReview } from "../reviews/reads";

/*
 * A provider's earlier total (model/metering/earlierTotals.ts) and a seller's imported events describe the same usage.
 * Whichever arrives second counts only with what it has beyond the other.
 */

type Span = Omit<NonNullable<Doc<"agreements">["earlierUsage"]>[string], "unmatchedUnits">;

/** The most entries that are compared with an earlier total. This stays within Convex's limit on reads. */
const IMPORTED_ENTRIES_MAX = 8_000;

interface EarlierEntries {
  readonly recorded: Doc<"entries">[];
  readonly unrefunded: Doc<"entries">[];
  nextKey: string;
}

/** Returns an agreement's entries of earlier usage from `fromMs` on. Their keys are numbered from the second on. */
export function earlierEntriesOf(
  unit: UnitOfWork,
  { accountId, agreementId }: Doc<"agreements">,
  feature: string,
  fromMs: number,
): Promise<EarlierEntries> {
  const firstKey = eventEntryKey(accountId, true, `earlier-usage:${feature}:${agreementId}`);
  return unit.once(`${firstKey} from ${fromMs}`, async () => {
    const found: EarlierEntries = { recorded: [], unrefunded: [], nextKey: firstKey };
    for (let number = 2; ; number += 1) {
      const entry = await findEntryByKey(unit.ctx, found.nextKey);
      if (entry === null) return found;
      found.nextKey = `${firstKey}:${number}`;
      if (entry.atMs < fromMs) continue;
      found.recorded.push(entry);
      if ((await findEntryByKey(unit.ctx, refundKey(entry._id))) === null) found.unrefunded.push(entry);
    }
  });
}

/**
 * Whether a service's event with this time is taken to be in an earlier total. An import dates its sum at the cycle's
 * start. Events that are sent again after a restore are older than the account.
 */
function isImported({ account }: UnitOfWork, atMs: number, { cycleStartMs, fromMs, untilMs }: Span): boolean {
  return atMs === cycleStartMs || (atMs >= fromMs && atMs <= untilMs && atMs < account.createdAtMs);
}

/**
 * Whether usage is taken to be in a total that replaced the meter's afterwards. After a restore, that total is
 * Holdfast's own. The write's time is rounded down, so within its second, only usage that arrived later counts.
 */
function isReplaced(atMs: number, recordedAtMs: number, { fromMs, replacedAtMs }: Span): boolean {
  if (replacedAtMs === undefined || atMs < fromMs) return false;
  const latestMs = replacedAtMs + SECOND_MS;
  return atMs < (recordedAtMs > latestMs ? latestMs : replacedAtMs);
}

/**
 * Returns the billable units of the current cycle, from `sinceMs` on, that a meter's total counts too: those that were
 * imported, and Holdfast's own from before the total was replaced.
 */
export async function unitsInTotalOf(
  unit: UnitOfWork,
  feature: string,
  sinceMs: number,
  span: Span,
): Promise<{ importedUnits: number; overlapUnits: number }> {
  const { ctx, account, cycle } = unit;
  const entries = await ctx.db
    .query("entries")
    .withIndex("by_account_feature_cycle", (q) =>
      q
        .eq("accountId", account._id)
        .eq("feature", feature)
        .eq("cycle", cycle.name)
        .gte("atMs", sinceMs)
        .lte("atMs", Math.max(account.createdAtMs, sinceMs, (span.replacedAtMs ?? 0) + SECOND_MS)),
    )
    .take(IMPORTED_ENTRIES_MAX + 1);
  let importedUnits = 0;
  // Usage that is too much to compare is taken to cover the whole total, which bills nothing twice.
  let overlapUnits = entries.length > IMPORTED_ENTRIES_MAX ? Infinity : 0;
  for (const { origin, key, units, atMs, _creationTime } of entries) {
    const reportedAtMs = origin.kind === "event" ? origin.reportedAtMs : undefined;
    const isOfService = key.startsWith(eventEntryKey(account._id, true, ""));
    if (reportedAtMs !== undefined && isOfService && isImported(unit, reportedAtMs, span))
      importedUnits += units;
    // Earlier usage and its refunds are dated at `sinceMs`.
    else if (atMs > sinceMs && isReplaced(atMs, _creationTime, span)) overlapUnits += units;
  }
  return { importedUnits, overlapUnits: Math.max(0, overlapUnits) };
}

/** Returns how many units of a service's event an earlier total already counts, and uses up that much of the total. */
export async function matchEarlierTotal(
  unit: UnitOfWork,
  { feature, units, atMs }: UsageEvent,
): Promise<number> {
  if (atMs === undefined || !hasExternalProvider(unit.account)) return 0;
  for (const agreement of await unit.agreements()) {
    const total = getOwnProperty(agreement.earlierUsage, feature);
    if (!total?.unmatchedUnits) continue;
    if (!isImported(unit, atMs, total) && !isReplaced(atMs, unit.nowMs, total)) continue;
    const refundedUnits = await refundedUnitsOf(unit, agreement, feature, total.fromMs);
    if (refundedUnits >= total.unmatchedUnits) continue;
    const matchedUnits = Math.min(units, total.unmatchedUnits - refundedUnits);
    // The row is shared by the transaction, so the next event of the batch sees this change.
    total.unmatchedUnits -= matchedUnits;
    await unit.ctx.db.patch(agreement._id, { earlierUsage: agreement.earlierUsage });
    if (!isImported(unit, atMs, total)) await reviewLateEvent(unit, feature, matchedUnits);
    return matchedUnits;
  }
  return 0;
}

/** Adds an event's unbilled units to a review, because only the seller knows whether the total really has them. */
async function reviewLateEvent(
  { ctx, account, nowMs }: UnitOfWork,
  feature: string,
  units: number,
): Promise<void> {
  const about = { subject: `${account._id}:${feature}`, accountId: account._id };
  const open = await newestReview(ctx, "earlier_total_late_events", about.subject, "open");
  const countedUnits = Number(open?.facts?.["countedUnits"] ?? 0) + units;
  await setReviewFinding(ctx, "earlier_total_late_events", about, { feature, countedUnits }, nowMs);
}

/** Whether an earlier total still counts a part of this event, which refunding the event would not return. */
export async function isInEarlierTotal(
  unit: UnitOfWork,
  { origin, feature }: Doc<"entries">,
): Promise<boolean> {
  if (origin.kind !== "event" || origin.matchedUnits === undefined) return false;
  for (const agreement of await unit.agreements())
    if ((await refundedUnitsOf(unit, agreement, feature, 0)) > 0) return false;
  return true;
}

async function refundedUnitsOf(...query: Parameters<typeof earlierEntriesOf>): Promise<number> {
  const { recorded, unrefunded } = await earlierEntriesOf(...query);
  return sumUnits(recorded) - sumUnits(unrefunded);
}
