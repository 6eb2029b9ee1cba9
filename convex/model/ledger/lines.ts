import { type CountedLine, countLines, type LineKey, type MeterLine } from "../../../lib/ledger/lines";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { type LinePrice, priceOfLine } from "../terms/prices";
import type { AccountReader } from "../terms/reader";
import { ledgerPartsOf } from "./meterState";
import { olderLineOf, olderLinesOf } from "./olderLines";

/** Reads the lines of a meter. The rules are in lib/ledger/lines.ts. */

type Reader = Pick<QueryCtx, "db">;

export async function linesOf(ctx: Reader, meter: Doc<"meters">, nowMs: number): Promise<MeterLine[]> {
  return meter.lines ?? (await olderLinesOf(ctx, meter, nowMs));
}

export async function countedLinesOf(
  ctx: Reader,
  meter: Doc<"meters">,
  nowMs: number,
): Promise<CountedLine[]> {
  return countLines(await linesOf(ctx, meter, nowMs), await ledgerPartsOf(ctx, meter._id));
}

export type PricedLine = CountedLine & LinePrice;

export async function pricedLinesOf(reader: AccountReader, meter: Doc<"meters">): Promise<PricedLine[]> {
  const priced: PricedLine[] = [];
  for (const line of await countedLinesOf(reader.ctx, meter, reader.nowMs))
    priced.push({ ...line, ...(await priceOfLine(reader, meter, line)) });
  return priced;
}

/** The line that an entry of this meter is counted in. */
export async function lineOfEntry(
  ctx: Reader,
  meter: Doc<"meters">,
  entry: Doc<"entries">,
): Promise<LineKey> {
  if (entry.line === undefined) return await olderLineOf(ctx, meter, entry);
  return must(meter.lines?.[entry.line], `meter ${meter._id} has no line ${entry.line}`);
}
