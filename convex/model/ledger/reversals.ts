import { correctionKeyPrefix } from "../../../lib/ledger/corrections";
import { carriedKey, closingKey } from "../../../lib/ledger/late-usage";
import { indexOfLine } from "../../../lib/ledger/lines";
import { negateParts, type Parts } from "../../../lib/ledger/parts";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findEntryByKey, findLastMove } from "./entries";
import { type EntryInput, recordInMeter } from "./ledger";
import { lineOfEntry, linesOf } from "./lines";
import { decidedLateReviews } from "./meterState";
import { reportedBeforeMs } from "./unreported";

/**
 * Refunds in the ledger. A refund returns the money that was charged, on the line that charged it. So if a review removed
 * the usage from its meter, that removal is reversed too: written-off usage then returns no money, and carried usage is
 * credited where it was billed.
 */

/** Records the refund of an entry. Returns its key, or null if it has already been refunded. */
export async function recordRefund(
  ctx: MutationCtx,
  entry: Doc<"entries">,
  nowMs: number,
): Promise<string | null> {
  const key = `${correctionKeyPrefix(entry._id)}refund`;
  const refund = { key, origin: { kind: "take_back" as const }, budgetCycle: entry.budgetCycle ?? undefined };
  return (await reverse(ctx, entry, entry, refund, entry._id, nowMs)) ? key : null;
}

/** Takes `parts` of an entry out of the meter that it is in now. */
async function reverse(
  ctx: MutationCtx,
  entry: Doc<"entries">,
  parts: Parts,
  fields: Pick<EntryInput, "key" | "origin" | "budgetCycle">,
  refundedId: Id<"entries">,
  nowMs: number,
): Promise<boolean> {
  const placed = (await findLastMove(ctx, entry._id)) ?? entry;
  const meter = must(await ctx.db.get(placed.meterId), `meter ${placed.meterId} is missing`);
  const line = await lineOfEntry(ctx, meter, placed);
  const reversal = { ...fields, ...negateParts(parts), atMs: entry.atMs, correctsEntryId: entry._id };
  const isCorrection = entry.origin.kind === "carry_over";
  if (!(await recordInMeter(ctx, meter._id, { entry: reversal, line, isCorrection }, nowMs))) return false;

  const index = indexOfLine(await linesOf(ctx, meter, nowMs), line);
  const removal = parts.units > 0 ? await takeRemovedUnits(ctx, meter, index, placed, parts.units) : null;
  if (removal === null) return true;
  const { closing, units } = removal;
  const { origin, atMs } = closing;
  const restored = { key: `${closing.key}:refund:${refundedId}`, units, atMs, origin };
  await recordInMeter(ctx, meter._id, { entry: restored, line, isCorrection: true }, nowMs);
  if (origin.kind === "carry_over") {
    const carried = must(
      await findEntryByKey(ctx, carriedKey(origin.reviewId)),
      "the carried entry is missing",
    );
    const key = `${correctionKeyPrefix(carried._id)}refund:${refundedId}`;
    await reverse(ctx, carried, { units }, { key, origin }, refundedId, nowMs);
  }
  return true;
}

/** How many of an entry's units a review removed from its line. They are taken off the review, so they count once. */
async function takeRemovedUnits(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  line: number,
  entry: Doc<"entries">,
  unitsMax: number,
): Promise<{ closing: Doc<"entries">; units: number } | null> {
  for await (const review of decidedLateReviews(ctx, meter._id)) {
    const closing = await findEntryByKey(ctx, closingKey(review._id));
    if (closing === null || closing._creationTime < entry._creationTime) continue;
    const removed = review.removed ?? {
      reportedBeforeMs: await reportedBeforeMs(ctx, meter),
      lines: [{ line: null, units: -closing.units }],
    };
    const own = removed.lines.find((each) => (each.line ?? line) === line);
    if (own === undefined) continue;
    const units = Math.min(unitsMax, own.units);
    if (units <= 0 || entry._creationTime < removed.reportedBeforeMs) return null;
    const lines = removed.lines.map((each) => (each === own ? { ...each, units: each.units - units } : each));
    await ctx.db.patch(review._id, { removed: { ...removed, lines } });
    return { closing, units };
  }
  return null;
}
