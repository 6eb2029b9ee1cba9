import { isZeroPrice } from "../../../lib/billing/prices";
import { isAtProvider } from "../../../lib/billing/provider";
import { correctionKeyPrefix } from "../../../lib/ledger/corrections";
import { carriedKey, closingKey } from "../../../lib/ledger/late-usage";
import { indexOfLine, type LineKey, refundedParts } from "../../../lib/ledger/lines";
import { negateParts, type Parts } from "../../../lib/ledger/parts";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import type { AccountReader } from "../terms/reader";
import { termsAt } from "../terms/terms";
import { findEntryByKey, findLastMove } from "./entries";
import { type EntryInput, recordInMeter } from "./ledger";
import { groupsOf, lineOfEntry, linesOf, pricedLinesOf } from "./lines";
import { decidedLateReviews } from "./meterState";
import { reportedBeforeMs } from "./unreported";

/**
 * Refunds in the ledger. A refund returns the money that was charged, on the line that charged it. So if a review removed
 * the usage from its meter, that removal is reversed too: written-off usage then returns no money, and carried usage is
 * credited where it was billed.
 */

export interface Refund {
  readonly key: string;
  /** What it returns. Only the division between billable and included units can differ from that of its entry. */
  readonly parts: Parts;
  readonly line: LineKey;
  readonly isReplayed: boolean;
}

/** Records the refund of an entry, unless it has one. */
export async function recordRefund(
  reader: AccountReader<MutationCtx>,
  entry: Doc<"entries">,
): Promise<Refund> {
  const { ctx, nowMs } = reader;
  const key = `${correctionKeyPrefix(entry._id)}refund`;
  const meter = must(await ctx.db.get(entry.meterId), `meter ${entry.meterId} is missing`);
  const line = await lineOfEntry(ctx, meter, entry);
  const stored = await findEntryByKey(ctx, key);
  if (stored !== null) return { key, parts: negateParts(stored), line, isReplayed: true };
  const parts = await partsToRefund(reader, entry, meter, line);
  const refund = { key, origin: { kind: "take_back" as const }, budgetCycle: entry.budgetCycle ?? undefined };
  await reverse(ctx, entry, parts, refund, entry._id, nowMs);
  return { key, parts, line, isReplayed: false };
}

async function partsToRefund(
  reader: AccountReader,
  entry: Doc<"entries">,
  meter: Doc<"meters">,
  line: LineKey,
): Promise<Parts> {
  // Kinde's entries can still move between meters one by one. The included units of an earlier cycle cannot pay in this one.
  if (isAtProvider(reader.account) || entry.budgetCycle !== meter.cycle || line.isPriceFixed) return entry;
  const lines = (await pricedLinesOf(reader, meter)).filter(({ isPriceFixed }) => !isPriceFixed);
  const group = groupsOf(lines).find((each) => indexOfLine(each, line) >= 0);
  if (group === undefined) return entry;
  const [{ price }] = group;
  if (price !== null) return refundedParts(entry, group, !isZeroPrice(price.rule));
  return refundedParts(entry, group, await (await termsAt(reader, entry.feature, entry.atMs)).isPriced());
}

/** Takes `parts` of an entry out of the meter that it is in now. */
async function reverse(
  ctx: MutationCtx,
  entry: Doc<"entries">,
  parts: Parts,
  fields: Pick<EntryInput, "key" | "origin" | "budgetCycle">,
  refundedId: Id<"entries">,
  nowMs: number,
): Promise<void> {
  const placed = (await findLastMove(ctx, entry._id)) ?? entry;
  const meter = must(await ctx.db.get(placed.meterId), `meter ${placed.meterId} is missing`);
  const line = await lineOfEntry(ctx, meter, placed);
  const reversal = { ...fields, ...negateParts(parts), atMs: entry.atMs, correctsEntryId: entry._id };
  const isCorrection = entry.origin.kind === "carry_over";
  if (!(await recordInMeter(ctx, meter._id, { entry: reversal, line, isCorrection }, nowMs))) return;

  const index = indexOfLine(await linesOf(ctx, meter, nowMs), line);
  const ownUnits = Math.min(parts.units, entry.units);
  const removal = ownUnits > 0 ? await takeRemovedUnits(ctx, meter, index, placed, ownUnits) : null;
  if (removal === null) return;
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
