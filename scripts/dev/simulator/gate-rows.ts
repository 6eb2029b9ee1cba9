/** The fields of stored rows that the checks read. */
import type { Slice } from "../../../lib/rules/gate/types.ts";
import type { KeptParts, UsageParts } from "../../../lib/rules/ledger/parts.ts";
import type { Metadata } from "../../../lib/rules/usage/metadata.ts";
import type { Row } from "./mirror.ts";

export const UNIT_FIELDS = ["units", "includedUnits", "prepaidUnits"] as const;

export interface JobRow extends Row {
  readonly accountId: string;
  readonly feature: string;
  readonly cycle: string;
  readonly status: string;
  readonly heldUnits: number;
  readonly usedUnits: number;
  readonly startedAtMs: number;
  readonly slices?: readonly Slice[];
  readonly metadata?: Metadata;
  readonly overCapUnits: number;
  readonly parentJobId?: string;
  readonly children?: Readonly<
    Record<"count" | "runningCount" | "heldUnits" | "usedUnits" | "lentUnits", number> & {
      overCapUnits?: number;
    }
  >;
}

/** Returns a job's hold, including the part that a parent has lent to its children. */
export const wholeHoldOf = (job: JobRow | null): number =>
  (job?.heldUnits ?? 0) + (job?.children?.lentUnits ?? 0);

export interface EntryRow extends Row, UsageParts, KeptParts {
  readonly accountId: string;
  readonly feature: string;
  readonly key: string;
  readonly meterId: string;
  readonly atMs: number;
  readonly budgetCycle: string | null;
  readonly correctsEntryId: string | null;
  readonly origin: {
    readonly kind: string;
    readonly linkId?: string;
    readonly reviewId?: string;
    readonly isEarlierTotal?: true;
    readonly metadata?: Metadata;
  };
}

/** A budget, grant or cap window. */
export interface BalanceRow extends Row {
  readonly usedUnits: number;
  readonly heldUnits: number;
}

export interface BalanceDeductionRow extends Row {
  readonly entryKey: string;
  readonly balanceId: string;
  readonly units: number;
}

/**
 * Sorts one commit's ledger entries in the order in which they were charged. Job entries come first, in the order of
 * writing. Events follow batch by batch, each at its position in the batch. A job that was written after an event of its
 * meter follows that event's batch, because a later admission ended it.
 */
export function sortByPaymentOrder(entries: readonly EntryRow[]): EntryRow[] {
  const indexOf = ({ origin, key }: EntryRow): number =>
    origin.kind === "event" ? Number(key.split("-").at(-1)) : -1;
  const batchOf = ({ origin, key }: EntryRow): string =>
    origin.kind === "event" ? key.replace(/-\d+$/, "") : "";
  const batches = [...new Set(["", ...entries.map(batchOf)])];
  const placeOf = (entry: EntryRow): number => {
    const earlier = entries.slice(0, entries.indexOf(entry));
    const event = earlier.findLast(
      ({ origin, meterId }) => origin.kind === "event" && meterId === entry.meterId,
    );
    return entry.origin.kind === "job" && event
      ? batches.indexOf(batchOf(event)) + 0.5
      : batches.indexOf(batchOf(entry));
  };
  return entries.toSorted((one, other) => placeOf(one) - placeOf(other) || indexOf(one) - indexOf(other));
}
