import { multiplyPrice, roundAmount, sum } from "../../../lib/rules/billing/money";
import { cycleUnitsSpent } from "../../../lib/rules/ledger/days";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import { includedPlusRolloverUnits } from "../gate/rollover";
import type { GateState } from "../gate/state";
import {
  chargeOfGroup,
  groupsOf,
  isCharged,
  type PricedLine,
  pricedLinesOf,
  unitsOfGroup,
} from "../ledger/lines";
import { lastKnownUnits } from "../pricing/limits";
import { termsAt } from "../pricing/terms";
import { adjustmentsOf } from "../ledger/adjustments";

/**
 * A correction does not change who paid for usage. This file finds the open cycle's usage that was billed or prepaid
 * since the mistake, and that the corrected included units would have covered.
 */

export interface KeptOverage {
  readonly currency: string | null;
  /** The credit for the units, as a negative amount. Null if there were too many entries to count. */
  readonly amount: string | null;
}

/** How many more ledger entries a request may read. All of its customers share this allowance. */
export interface EntryAllowance {
  remaining: number;
}

const UNKNOWN: KeptOverage = { currency: null, amount: null };

type Entry = Doc<"entries">;

export interface KeptUsage {
  /** Null if the mistake caused no overage. */
  readonly overage: KeptOverage | null;
  /** The units that grants paid for. Null if there were too many entries to count. */
  readonly prepaidUnits: number | null;
}

/** Call this after the correction is saved. */
export async function findKeptUsage(
  state: GateState,
  feature: string,
  sinceMs: number,
  allowance: EntryAllowance,
): Promise<KeptUsage> {
  const { ctx, account, cycle } = state;
  const meters = await ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) =>
      q.eq("accountId", account._id).eq("feature", feature).eq("cycle", cycle.name),
    )
    .collect();
  const linesByMeter = new Map<Entry["meterId"], readonly PricedLine[]>();
  for (const meter of meters) linesByMeter.set(meter._id, await pricedLinesOf(state, meter));
  const lines = [...linesByMeter.values()].flat();
  const search = { feature, sinceMs, allowance };

  const billed = await findCoveredUnits(state, search, {
    totalUnits: unitsOfGroup(lines.filter(isCharged)),
    unitsOf: ({ meterId, line = 0, units }) => (isCharged(linesByMeter.get(meterId)?.[line]) ? units : 0),
  });
  if (billed === "unknown") return { overage: UNKNOWN, prepaidUnits: 0 };
  const overage =
    billed &&
    priceOverage(must(linesByMeter.get(billed.last.meterId), "the entry's meter is missing"), billed);
  // Grants pay before overage is billed, so more included units replace the billed units first.
  const prepaid = await findCoveredUnits(state, search, {
    totalUnits: lines.reduce((all, { parts }) => all + (parts.prepaidUnits ?? 0), 0),
    unitsOf: ({ prepaidUnits = 0 }) => prepaidUnits,
    takenUnits: billed?.units,
  });
  if (prepaid === "unknown") return { overage, prepaidUnits: null };
  const isKept = prepaid !== null && (await spendsAllIncludedFirst(state, prepaid.last));
  return { overage, prepaidUnits: isKept ? prepaid.units : 0 };
}

/**
 * Totals the features' overage, less the adjustments that already credit it. Their keys name the mistake. The amount is
 * positive if they credit too much, and the result is null if nothing remains.
 */
export async function remainingCredit(
  { ctx, account, cycle }: GateState,
  kept: readonly KeptOverage[],
  sinceMs: number,
): Promise<(KeptOverage & { adjustmentKey: string }) | null> {
  const prefix = `overage_${cycle.name}_${sinceMs}_`;
  const given = (await adjustmentsOf(ctx, account, cycle.name)).filter(({ key }) => key.startsWith(prefix));
  const parts = [...kept, ...given.map((each) => ({ ...each, amount: multiplyPrice(each.amount, -1) }))];
  if (parts[0] === undefined) return null;
  const { currency } = parts[0];
  const amounts = parts.flatMap((each) => (each.currency === currency ? (each.amount ?? []) : []));
  const amount =
    currency !== null && amounts.length === parts.length ? roundAmount(sum(amounts), currency) : null;
  if (amount !== null && Number(amount) === 0) return null;
  return { currency, amount, adjustmentKey: `${prefix}${given.length + 1}` };
}

/** False if a limit or cap can make a grant pay while included units are left. */
async function spendsAllIncludedFirst(state: GateState, { feature, atMs }: Entry): Promise<boolean> {
  const terms = await termsAt(state, feature, atMs);
  const limitUnits = lastKnownUnits(await terms.limit()) ?? Infinity;
  return limitUnits >= (terms.includedUnits ?? 0) && !terms.caps.some(({ counts }) => counts === "plan");
}

/** One way in which usage was paid: billed or prepaid. */
interface Payer {
  /** The payer's units in the whole cycle. */
  readonly totalUnits: number;
  readonly unitsOf: (entry: Entry) => number;
  /** The unspent included units that already replace another payer's units. */
  readonly takenUnits?: number;
}

interface CoveredUnits {
  /** The payer's latest entry. */
  readonly last: Entry;
  readonly units: number;
}

/** Counts a payer's units since the mistake, up to the included units that the corrected terms left unspent. */
async function findCoveredUnits(
  state: GateState,
  { feature, sinceMs, allowance }: { feature: string; sinceMs: number; allowance: EntryAllowance },
  { totalUnits, unitsOf, takenUnits = 0 }: Payer,
): Promise<CoveredUnits | "unknown" | null> {
  if (totalUnits <= 0) return null;
  const { ctx, account, cycle } = state;
  const newestFirst = ctx.db
    .query("entries")
    .withIndex("by_account_feature_cycle", (q) =>
      q.eq("accountId", account._id).eq("feature", feature).eq("cycle", cycle.name).gte("atMs", sinceMs),
    )
    .order("desc");
  const later: Entry[] = [];
  let last: { entry: Entry; unspentUnits: number } | undefined;
  let paidUnits = 0;
  for await (const entry of newestFirst) {
    if (allowance.remaining-- <= 0) return "unknown";
    if (entry.budgetCycle !== cycle.name) continue;
    paidUnits += unitsOf(entry);
    if (last === undefined && unitsOf(entry) > 0 && entry.correctsEntryId === null) {
      last = { entry, unspentUnits: (await unspentUnitsAt(state, entry, later)) - takenUnits };
      // If the mistake covers the whole cycle, the meters' counters have the units, so stop reading entries.
      if (sinceMs <= Math.max(cycle.startMs, account.createdAtMs)) {
        paidUnits = totalUnits;
        break;
      }
    }
    if (last === undefined) later.push(entry);
    else if (paidUnits >= last.unspentUnits) break;
  }
  if (last === undefined) return null;
  const units = Math.min(paidUnits, last.unspentUnits);
  return units > 0 ? { last: last.entry, units } : null;
}

/**
 * Returns the cycle's included units that the corrected terms left unspent when an entry was recorded. Using that
 * instant keeps a later upgrade out of the result, and gives a retried correction the same result until
 * more usage is billed.
 */
async function unspentUnitsAt(
  state: GateState,
  { feature, atMs, _creationTime }: Entry,
  later: readonly Entry[],
): Promise<number> {
  const allowedUnits = (await includedPlusRolloverUnits(state, await termsAt(state, feature, atMs))) ?? 0;
  const spentLaterUnits = later
    .filter((each) => each._creationTime > _creationTime)
    .reduce((all, { includedUnits = 0, day }) => all + includedUnits - (day?.dailyUnits ?? 0), 0);
  return allowedUnits - cycleUnitsSpent(await state.budget(feature)) + spentLaterUnits;
}

/** Prices the last billable units of a meter's lines, starting with the statement line of the latest entry. */
function priceOverage(
  lines: readonly PricedLine[],
  { last: entry, units: unitsMax }: CoveredUnits,
): KeptOverage | null {
  const groups = groupsOf(lines);
  type Group = readonly PricedLine[];
  const ownLine = lines[entry.line ?? 0];
  const own = groups.find((group) => group.some((line) => line === ownLine));
  const removed = new Map<Group, number>();
  let units = 0;
  for (const group of new Set([
    ...(own ? [own] : []),
    ...groups.filter(([line]) => isCharged(line)).toReversed(),
  ])) {
    const taken = Math.max(0, Math.min(unitsOfGroup(group), unitsMax - units));
    removed.set(group, taken);
    units += taken;
  }
  const currency = ownLine?.price?.currency;
  if (currency === undefined) return null;
  const totalOf = (count: (group: Group) => number): string =>
    sum(
      groups
        .filter(([{ price }]) => price?.currency === currency)
        .map((group) => roundAmount(chargeOfGroup(groups, group, count)?.amount ?? "0", currency)),
    );
  const right = totalOf((group) => unitsOfGroup(group) - (removed.get(group) ?? 0));
  const amount = roundAmount(sum([right, multiplyPrice(totalOf(unitsOfGroup), -1)]), currency);
  return Number(amount) < 0 ? { currency, amount } : null;
}
