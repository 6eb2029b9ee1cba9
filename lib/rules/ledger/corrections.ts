import { assert, must } from "../../shared/assert.ts";
import { meterKey, type Meter, type MeterFinder } from "./meter.ts";
import { hasNoUnits, makeParts, negateParts, type UsageParts, sumParts } from "./parts.ts";

/*
 * Entries are immutable, so an entry in the wrong meter is corrected by new entries that refer to it. An entry and its
 * corrections form a family. A family's units in a meter are the sum of its rows in that meter.
 */

/** The fields of a stored ledger entry that corrections need. */
export interface EntryRow extends UsageParts {
  readonly id: string;
  readonly meter: Meter;
  /** When the usage happened. A correction has the time of the entry that it corrects. */
  readonly atMs: number;
  /** When the usage started, if it had a duration, as a job does. */
  readonly sinceMs?: number | undefined;
  /** The entry that this row corrects, or null for an original entry. */
  readonly correctsEntryId: string | null;
}

/** An entry to insert. A key is inserted only once, so retrying the same decision adds nothing. */
export interface NewEntry extends UsageParts {
  readonly key: string;
  readonly meter: Meter;
  readonly atMs: number;
  readonly correctsEntryId: string;
}

/** Moves units between meters without changing their sum: `out.units` is `-in.units`. */
export interface CorrectionPair {
  readonly out: NewEntry;
  readonly in: NewEntry;
}

/**
 * Returns the corrections that move entries to the right meter after billing agreements (subscriptions) have changed
 * retroactively. If an entry and its corrections have units in a meter other than the one that `meterOf` now returns, a
 * pair of corrections subtracts the units there and adds them to the right meter. `rows` must contain each entry with
 * all of its corrections, in any order. Once the pairs are recorded, the same call returns none. Throws
 * `AssertionError` for a correction without its entry, and for sums above 2^53 - 1.
 */
export function correctionPairsFor(
  rows: readonly EntryRow[],
  meterOf: MeterFinder,
): readonly CorrectionPair[] {
  return familiesOf(rows).flatMap((family) => {
    const { entry } = family;
    const right = meterOf(entry.atMs, entry.sinceMs);
    const wrong = family.unitsByMeter.filter(({ meter }) => meterKey(meter) !== meterKey(right));
    return wrong.map(({ meter, parts }, index) => {
      // Number the key by how many rows the entry and its corrections already have. The key is then unique even if the
      // entry moves back and forth between two meters.
      const keyOf = (side: string): string =>
        `${correctionKeyPrefix(entry.id)}${family.rows + index}:${side}`;
      const common = { atMs: entry.atMs, correctsEntryId: entry.id };
      return {
        out: { key: keyOf("out"), meter, ...negateParts(parts), ...common },
        in: { key: keyOf("in"), meter: right, ...parts, ...common },
      };
    });
  });
}

/**
 * The prefix of the keys of an entry's corrections. Stored rows are looked up by this prefix, so its format must not
 * change.
 */
export function correctionKeyPrefix(entryId: string): string {
  return `move:${entryId}:`;
}

/** The key of an entry's refund. It is unique, so an entry is refunded once. */
export const refundKey = (entryId: string): string => `${correctionKeyPrefix(entryId)}refund`;

interface Family {
  readonly entry: EntryRow;
  readonly rows: number;
  /** The net units of the entry and its corrections, for each meter where they are not zero. */
  readonly unitsByMeter: readonly { readonly meter: Meter; readonly parts: UsageParts }[];
}

/** Groups each entry with its corrections. The groups are in the order of their first rows. */
function familiesOf(rows: readonly EntryRow[]): Family[] {
  const byEntry = new Map<string, EntryRow[]>();
  for (const row of rows) {
    const entryId = row.correctsEntryId ?? row.id;
    const group = byEntry.get(entryId);
    if (group === undefined) byEntry.set(entryId, [row]);
    else group.push(row);
  }
  return [...byEntry].map(([entryId, group]) => {
    const entry = must(
      group.find(({ id }) => id === entryId),
      `the corrections of ${entryId} came without it`,
    );
    assert(entry.correctsEntryId === null, `${entryId} is a correction and has corrections of its own`);
    const sums = new Map<string, { meter: Meter; parts: UsageParts }>();
    for (const row of group) {
      const { meter } = row;
      const { units, includedUnits, prepaidUnits } = sumParts([
        sums.get(meterKey(meter))?.parts ?? { units: 0 },
        row,
      ]);
      assert(Number.isSafeInteger(units), `${entryId} has ${units} units in one meter`);
      sums.set(meterKey(meter), { meter, parts: makeParts(units, includedUnits, prepaidUnits) });
    }
    return {
      entry,
      rows: group.length,
      unitsByMeter: [...sums.values()].filter(({ parts }) => !hasNoUnits(parts)),
    };
  });
}
