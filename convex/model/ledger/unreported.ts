import { isZeroPrice } from "../../../lib/billing/money";
import { reportedByLine, type UnreportedLine } from "../../../lib/ledger/unreported";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import type { AccountReader } from "../terms/reader";
import { type PricedLine, pricedLinesOf } from "./lines";
import { closingOf, reportStateOf } from "./meterState";

/** Which of a meter's lines the units belong to that its provider does not have. */

type Reader = Pick<QueryCtx, "db">;
type Snapshot = Doc<"reportSnapshots">;

const totalOf = ({ unitsByLine }: Snapshot): number => unitsByLine.reduce((sum, units) => sum + units, 0);

/** Oldest first. */
function snapshotsOf(ctx: Reader, meterId: Id<"meters">): Promise<Snapshot[]> {
  return ctx.db
    .query("reportSnapshots")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .collect();
}

/** The snapshot of a total. An operator can confirm a total that was never sent, and then the older one is closest. */
function snapshotOf(snapshots: readonly Snapshot[], totalUnits: number): Snapshot | undefined {
  return snapshots.findLast((each) => totalOf(each) === totalUnits) ?? snapshots[0];
}

/** Records what a total that is about to be sent consists of. `confirmedUnits` is the provider's total so far. */
export async function saveSnapshot(
  ctx: MutationCtx,
  meterId: Id<"meters">,
  unitsByLine: number[],
  confirmedUnits: number,
): Promise<void> {
  const snapshots = await snapshotsOf(ctx, meterId);
  const kept = snapshotOf(snapshots, confirmedUnits);
  for (const snapshot of snapshots) if (snapshot !== kept) await ctx.db.delete(snapshot._id);
  await ctx.db.insert("reportSnapshots", { meterId, unitsByLine });
}

/** Each line's units beyond its part of `reportedUnits`. */
export async function unreportedLinesOf(
  reader: AccountReader,
  meter: Doc<"meters">,
  reportedUnits: number,
): Promise<(UnreportedLine & { readonly of: PricedLine })[]> {
  const lines = await pricedLinesOf(reader, meter);
  const snapshot = snapshotOf(await snapshotsOf(reader.ctx, meter._id), reportedUnits);
  const unitsThen = snapshot?.unitsByLine ?? lines.map(unitsWithoutReview);
  const reported = reportedByLine(unitsThen, lines.length, reportedUnits);
  return lines.map((of, line) => ({
    line,
    of,
    price: of.price,
    units: of.parts.units - (reported[line] ?? 0),
  }));
}

/**
 * The units of a closed meter's line that need no decision if no provider is involved: those recorded in time, and late
 * ones that cost nothing. Without a plan, the cost is unknown.
 */
export function unitsWithoutReview({ parts, lateUnits, plan, price, isFree }: PricedLine): number {
  const costsNothing = price === null ? isFree && plan !== null : isZeroPrice(price.unitPrice);
  return costsNothing ? parts.units : parts.units - lateUnits;
}

/** A closed meter's entries that were created before this time are in its reported total. 0 if that is unknown. */
export async function reportedBeforeMs(ctx: Reader, meter: Doc<"meters">): Promise<number> {
  const { confirmed } = await reportStateOf(ctx, meter._id);
  if (confirmed === null) return 0;
  const snapshot = snapshotOf(await snapshotsOf(ctx, meter._id), confirmed.totalUnits);
  if (snapshot === undefined) return Math.min(confirmed.atMs + 1, await closingOf(ctx, meter));
  return totalOf(snapshot) === confirmed.totalUnits ? snapshot._creationTime : 0;
}
