import { correctionKeyPrefix } from "../../../lib/rules/ledger/corrections";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

/** Finds ledger entries by key. */

type Reader = Pick<QueryCtx, "db">;

export function findEntryByKey(ctx: Reader, key: string): Promise<Doc<"entries"> | null> {
  return ctx.db
    .query("entries")
    .withIndex("by_key", (q) => q.eq("key", key))
    .first();
}

/** Returns the inputs whose keys are not in the ledger yet. If several have the same key, only the first is kept. */
export async function filterUnrecordedInputs<Input extends { readonly key: string }>(
  ctx: Reader,
  inputs: readonly Input[],
): Promise<Input[]> {
  const found = new Map<string, Input>();
  for (const input of inputs) {
    if (!found.has(input.key) && (await findEntryByKey(ctx, input.key)) === null) found.set(input.key, input);
  }
  return [...found.values()];
}

/**
 * Returns an entry's corrections (refunds, and moves to another meter), oldest first. They are found by key prefix,
 * because an index on `correctsEntryId` would add an index row for every click.
 */
export async function correctionsOf(ctx: Reader, entryId: Id<"entries">): Promise<Doc<"entries">[]> {
  const prefix = correctionKeyPrefix(entryId);
  const rows = await ctx.db
    .query("entries")
    .withIndex("by_key", (q) => q.gt("key", prefix).lt("key", `${prefix}~`))
    .collect();
  return rows.toSorted((a, b) => a._creationTime - b._creationTime);
}

/** Returns the correction that last moved an entry to another meter, or null if the entry was never moved. */
export async function findLastEntryMove(ctx: Reader, entryId: Id<"entries">): Promise<Doc<"entries"> | null> {
  return (await correctionsOf(ctx, entryId)).findLast(isMoveIn) ?? null;
}

/** Whether this is the half of a move that adds the units to their new meter. */
export const isMoveIn = ({ key }: Doc<"entries">): boolean => key.endsWith(":in");
