import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { refundKey } from "../../../lib/rules/ledger/corrections";
import { eventEntryKey, type UsageEvent } from "../../../lib/rules/usage/event";
import { assert } from "../../../lib/shared/assert";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import type { UnitOfWork } from "../gate/unitOfWork";
import { findEntryByKey } from "../ledger/entries";

/*
 * A provider's earlier total (model/metering/earlierUsage.ts) and a seller's imported events describe the same usage.
 * Whichever arrives second counts only with what it has beyond the other.
 */

type Span = Omit<NonNullable<Doc<"agreements">["earlierUsage"]>[string], "unmatchedUnits">;

/** The most entries that are compared with an earlier total. This stays within Convex's limit on reads. */
const IMPORTED_ENTRIES_MAX = 8_000;

export function earlierTotalKey({ accountId, agreementId }: Doc<"agreements">, feature: string): string {
  return eventEntryKey(accountId, true, `earlier-usage:${feature}:${agreementId}`);
}

/**
 * Whether a service's event with this time is taken to be in an earlier total. An import dates its sum at the cycle's
 * start. Events that are sent again after a restore are older than the account.
 */
function isImported({ account }: UnitOfWork, atMs: number, { cycleStartMs, fromMs, untilMs }: Span): boolean {
  return atMs === cycleStartMs || (atMs >= fromMs && atMs <= untilMs && atMs < account.createdAtMs);
}

/** Returns the billable units of the current cycle that were imported with a time from `sinceMs` on. */
export async function importedUnitsOf(
  unit: UnitOfWork,
  feature: string,
  sinceMs: number,
  span: Span,
): Promise<number> {
  const { ctx, account, cycle } = unit;
  const entries = await ctx.db
    .query("entries")
    .withIndex("by_account_feature_cycle", (q) =>
      q
        .eq("accountId", account._id)
        .eq("feature", feature)
        .eq("cycle", cycle.name)
        .gte("atMs", sinceMs)
        .lte("atMs", Math.max(account.createdAtMs, sinceMs)),
    )
    .take(IMPORTED_ENTRIES_MAX + 1);
  assert(
    entries.length <= IMPORTED_ENTRIES_MAX,
    `account ${account._id} has too many imported events to compare`,
  );
  let units = 0;
  for (const entry of entries) {
    const atMs = entry.origin.kind === "event" ? entry.origin.reportedAtMs : undefined;
    const isOfService = entry.key.startsWith(eventEntryKey(account._id, true, ""));
    if (atMs !== undefined && isOfService && isImported(unit, atMs, span)) units += entry.units;
  }
  return units;
}

/** Returns how many units of a service's event an earlier total already counts, and uses up that much of the total. */
export async function matchEarlierTotal(
  unit: UnitOfWork,
  { feature, units, atMs }: UsageEvent,
): Promise<number> {
  if (atMs === undefined || !hasExternalProvider(unit.account)) return 0;
  for (const agreement of await unit.agreements()) {
    const total = getOwnProperty(agreement.earlierUsage, feature);
    if (!total?.unmatchedUnits || !isImported(unit, atMs, total)) continue;
    if (await isRefunded(unit, agreement, feature)) continue;
    const matchedUnits = Math.min(units, total.unmatchedUnits);
    // The row is shared by the transaction, so the next event of the batch sees this change.
    total.unmatchedUnits -= matchedUnits;
    await unit.ctx.db.patch(agreement._id, { earlierUsage: agreement.earlierUsage });
    return matchedUnits;
  }
  return 0;
}

/** Whether an earlier total still counts a part of this event, which refunding the event would not return. */
export async function isInEarlierTotal(
  unit: UnitOfWork,
  { origin, feature }: Doc<"entries">,
): Promise<boolean> {
  if (origin.kind !== "event" || origin.matchedUnits === undefined) return false;
  for (const agreement of await unit.agreements())
    if (await isRefunded(unit, agreement, feature)) return false;
  return true;
}

function isRefunded(unit: UnitOfWork, agreement: Doc<"agreements">, feature: string): Promise<boolean> {
  const key = earlierTotalKey(agreement, feature);
  return unit.once(`refund of ${key}`, async () => {
    const entry = await findEntryByKey(unit.ctx, key);
    return entry !== null && (await findEntryByKey(unit.ctx, refundKey(entry._id))) !== null;
  });
}
