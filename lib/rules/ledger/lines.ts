import { must } from "../../shared/assert.ts";
import { makeParts, negateParts, type KeptParts, type UsageParts, sumParts } from "./parts.ts";

/*
 * A meter's usage is divided into lines, one for each local plan and revision of its prices. One line is open: it
 * stores no units, and its total is the meter's total minus the other lines. Recording usage under the current terms
 * therefore does not have to update the lines. Lines are only appended, and entries refer to them by index.
 */

export interface LineKey {
  readonly planKey: string | null;
  readonly priceRevision: number;
  /**
   * Set if price edits after this revision were deferred to the next cycle. The line then uses this revision's prices,
   * plus only those later edits that took effect immediately. Also set if the customer returned to the plan after an edit.
   */
  readonly baseRevision?: number;
  /**
   * If true, later plan edits do not change the line's price. Its units were either carried over from another cycle at
   * that price, or were free and therefore not sent to a provider.
   */
  readonly isPriceFixed?: boolean;
  /** The units are free whatever the plan's price: the customer was on trial, or its subscription does not sell them. */
  readonly isWaived?: true;
  /** The revision of a Stripe subscriber's prices when the units were recorded, which decides what Stripe charges. */
  readonly subscriberRevision?: number;
}

export interface MeterLine extends LineKey {
  /** When the customer started on the line's plan. It is used for projections. */
  readonly sinceMs: number;
  /** Null on the open line. */
  readonly parts: Required<UsageParts> | null;
  /** Billable units that were recorded after the meter closed. */
  readonly lateUnits: number;
  /** Billable units that were written off or carried between cycles. */
  readonly correctionUnits: number;
  /** Billable units of jobs that started in an earlier cycle, and so counted toward that cycle's budget. */
  readonly earlierUnits?: number;
}

export const NO_LOCAL_PLAN_LINE_KEY: LineKey = { planKey: null, priceRevision: 0 };

export type CountedLine = MeterLine & { readonly parts: Required<UsageParts> };

/** Returns the key of a meter line (its plan and price revision) for storage, without the fields that are not set. */
export function lineKeyOf(line: LineKey): LineKey {
  const { planKey, priceRevision, baseRevision, isPriceFixed, isWaived, subscriberRevision } = line;
  return {
    planKey,
    priceRevision,
    ...(baseRevision !== undefined && { baseRevision }),
    ...(isPriceFixed && { isPriceFixed }),
    ...(isWaived && { isWaived }),
    ...(subscriberRevision !== undefined && { subscriberRevision }),
  };
}

export function newLine(key: LineKey, sinceMs: number, isOpen: boolean): MeterLine {
  return {
    ...lineKeyOf(key),
    sinceMs,
    parts: isOpen ? null : sumParts([]),
    lateUnits: 0,
    correctionUnits: 0,
  };
}

export function indexOfLine(lines: readonly LineKey[], key: LineKey): number {
  return lines.findIndex(
    ({ planKey, priceRevision, baseRevision, isPriceFixed, isWaived, subscriberRevision }) =>
      subscriberRevision === key.subscriberRevision &&
      isWaived === key.isWaived &&
      planKey === key.planKey &&
      priceRevision === key.priceRevision &&
      baseRevision === key.baseRevision &&
      !isPriceFixed === !key.isPriceFixed,
  );
}

/**
 * Returns a meter's lines (its usage by plan and price revision) with all units filled in. One line, the open line,
 * stores no units. It gets the meter's total minus the units of the other lines.
 */
export function linesWithUnits(lines: readonly MeterLine[], total: UsageParts): CountedLine[] {
  const rest = sumParts([total, ...lines.flatMap(({ parts }) => (parts === null ? [] : negateParts(parts)))]);
  const all = lines.length > 0 ? lines : [newLine(NO_LOCAL_PLAN_LINE_KEY, 0, true)];
  return all.map((line) => ({ ...line, parts: line.parts ?? rest }));
}

/**
 * Makes the meter line (plan and price revision) at `index` the open line. The open line stores no units, because they
 * are derived from the meter's total.
 */
export function withOpenLine(lines: readonly MeterLine[], total: UsageParts, index: number): MeterLine[] {
  return linesWithUnits(lines, total).map((line, each) => (each === index ? { ...line, parts: null } : line));
}

/**
 * Adds a ledger entry's units to the meter line (plan and price revision) at `index`. Returns the same list if nothing
 * has to be stored.
 */
export function withEntry(
  lines: readonly MeterLine[],
  index: number,
  entry: UsageParts,
  {
    isLate,
    isCorrection,
    isEarlier = false,
  }: { isLate: boolean; isCorrection: boolean; isEarlier?: boolean },
): readonly MeterLine[] {
  const line = must(lines[index], `the meter has no line ${index}`);
  const earlierUnits = isEarlier ? entry.units : 0;
  if (line.parts === null && !isLate && !isCorrection && earlierUnits === 0) return lines;
  return lines.with(index, {
    ...line,
    parts: line.parts && sumParts([line.parts, entry]),
    lateUnits: line.lateUnits + (isLate ? entry.units : 0),
    correctionUnits: line.correctionUnits + (isCorrection ? entry.units : 0),
    ...(earlierUnits !== 0 && { earlierUnits: (line.earlierUnits ?? 0) + earlierUnits }),
  });
}

interface RefundContext {
  readonly costsMoney: boolean;
  /**
   * `removedUnits` is the usage on these lines that reviews wrote off or carried over to another cycle. `restoredUnits`
   * is the part of it that belongs to the refunded entry.
   */
  readonly removedUnits: number;
  readonly restoredUnits: number;
  /** The refunded daily units. They go back to their own day, so they cannot cover another day's usage. */
  readonly dailyUnits?: number;
  /** The overage that was not already owed before the entry. See lib/rules/gate/overage-phases.ts. */
  readonly removableUnits?: number;
}

/**
 * Returns how many billable and included units a refund removes from `lines`, which a statement shows as one line.
 * Billable units are removed first. For example, take an entry of 1,000 included units followed by an entry of 900
 * billable units. Refunding the first entry removes 900 billable and 100 included units. Refunding the second then
 * removes the other 900 included units.
 */
export function refundedParts(
  {
    units,
    includedUnits = 0,
    prepaidUnits,
    keptFreeUnits = 0,
    keptIncludedUnits = 0,
    keptRegainedUnits = 0,
  }: UsageParts & KeptParts,
  lines: readonly CountedLine[],
  { costsMoney, removedUnits, restoredUnits, dailyUnits = 0, removableUnits = Infinity }: RefundContext,
): UsageParts {
  const total = sumParts(lines.map(({ parts }) => parts));
  const sumOf = (name: "earlierUnits" | "correctionUnits"): number =>
    lines.reduce((sum, line) => sum + (line[name] ?? 0), 0);
  // Carrying a credit over to another cycle adds its units back to this line. That usage was already refunded, so
  // subtract it from the units that can still be refunded.
  const creditedUnits = sumOf("correctionUnits") + removedUnits;
  const billedUnits = Math.max(0, total.units - creditedUnits - sumOf("earlierUnits")) + restoredUnits;
  const allUnits = units + includedUnits;
  // Units that a job kept from another plan cannot cover this plan's usage. Kept included units can be daily ones.
  const reservedUnits = keptFreeUnits + keptRegainedUnits + Math.max(keptIncludedUnits, dailyUnits);
  const billableUnits = Math.max(
    Math.min(allUnits - reservedUnits, costsMoney ? allUnits : units, billedUnits, removableUnits),
    Math.min(units, allUnits - total.includedUnits),
  );
  return makeParts(billableUnits, allUnits - billableUnits, prepaidUnits);
}

/**
 * Returns the total to report for an open meter. After a refund, a credit that was carried over from an earlier cycle
 * can make the total negative. The meter then reports 0, and the remaining credit offsets later usage. Any credit that
 * is left when the meter closes gets a review.
 */
export function reportableUnits(lines: readonly MeterLine[] | undefined, ledgerUnits: number): number {
  const creditUnits = (lines ?? []).reduce((sum, line) => sum + Math.min(0, line.correctionUnits), 0);
  return ledgerUnits < 0 && ledgerUnits >= creditUnits ? 0 : ledgerUnits;
}
