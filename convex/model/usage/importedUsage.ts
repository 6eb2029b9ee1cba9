import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { eventEntryKey, type UsageEvent } from "../../../lib/rules/usage/event";
import { assert } from "../../../lib/shared/assert";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { UnitOfWork } from "../gate/unitOfWork";

/*
 * A provider's earlier total (model/metering/earlierUsage.ts) and a seller's imported events describe the same usage.
 * Whichever arrives second counts only with what it has beyond the other.
 */

/** The most entries that are compared with an earlier total. This stays within Convex's limit on reads. */
const IMPORTED_ENTRIES_MAX = 8_000;

/**
 * Whether a service's event with this time is taken to be in a total that was last written at `untilMs`. An import dates
 * its sum at the cycle's start. Events that are sent again after a restore are older than the account.
 */
function isImported({ account }: UnitOfWork, atMs: number, cycleStartMs: number, untilMs: number): boolean {
  return atMs === cycleStartMs || (atMs < account.createdAtMs && atMs <= untilMs);
}

/** Returns the billable units of the current cycle that were imported with a time from `fromMs` on. */
export async function importedUnitsOf(
  unit: UnitOfWork,
  feature: string,
  fromMs: number,
  untilMs: number,
): Promise<number> {
  const { ctx, account, cycle } = unit;
  const entries = await ctx.db
    .query("entries")
    .withIndex("by_account_feature_cycle", (q) =>
      q
        .eq("accountId", account._id)
        .eq("feature", feature)
        .eq("cycle", cycle.name)
        .gte("atMs", fromMs)
        .lte("atMs", Math.max(account.createdAtMs, fromMs)),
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
    if (atMs !== undefined && isOfService && isImported(unit, atMs, cycle.startMs, untilMs))
      units += entry.units;
  }
  return units;
}

/** Returns how many units of a service's event an earlier total already counts, and uses up that much of the total. */
export async function matchEarlierTotal(
  unit: UnitOfWork,
  { feature, units, atMs }: UsageEvent,
): Promise<number> {
  if (atMs === undefined || !hasExternalProvider(unit.account)) return 0;
  const cycle = unit.cycleAt(atMs);
  if (!isImported(unit, atMs, cycle.startMs, Infinity)) return 0;
  for (const agreement of await unit.agreements()) {
    const total = getOwnProperty(agreement.earlierUsage, feature);
    if (total?.cycle !== cycle.name || !isImported(unit, atMs, cycle.startMs, total.untilMs)) continue;
    const matchedUnits = Math.min(units, total.unmatchedUnits);
    if (matchedUnits === 0) continue;
    // The row is shared by the transaction, so the next event of the batch sees this change.
    total.unmatchedUnits -= matchedUnits;
    await unit.ctx.db.patch(agreement._id, { earlierUsage: agreement.earlierUsage });
    return matchedUnits;
  }
  return 0;
}
