import type { IndexRange, IndexRangeBuilder } from "convex/server";
import {
  entryCursorText,
  type EntryPosition,
  mergeEntryListings,
  parseEntryCursor,
} from "../../../lib/rules/ledger/entry-order";
import { hasNoUnits } from "../../../lib/rules/ledger/parts";
import type { CostVisibility } from "../../../lib/rules/usage/model-use";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { requireCycle } from "../ledger/cycles";
import { meteredFeatures } from "../catalog/features";
import { createEntryViewBuilder, explanationFactsOf } from "./entryViews";
import type { Principal } from "../../lib/principal";
import { refuseCursor } from "../../lib/pagination";
import { archivedBeforeMs } from "../records/archiveCut";

/** The maximum number of rows scanned per page, because a cycle can have long runs of entries with no units. */
const ROWS_READ_MAX = 1_000;

export async function findEntry(ctx: QueryCtx, entryId: string): Promise<Doc<"entries"> | null> {
  const id = ctx.db.normalizeId("entries", entryId);
  return id === null ? null : await ctx.db.get(id);
}

export async function loadEntryWithFacts(ctx: QueryCtx, entry: Doc<"entries">, reader: CostVisibility) {
  return {
    entry: await createEntryViewBuilder(ctx, reader)(entry),
    facts: await explanationFactsOf(ctx, entry),
  };
}

type CycleRange = IndexRangeBuilder<
  Doc<"entries">,
  ["accountId", "feature", "cycle", "atMs", "_creationTime"],
  3
>;

interface PageArgs {
  readonly cycle?: string;
  readonly feature?: string;
  readonly all?: boolean;
  readonly cursor: string | null;
  readonly nowMs?: number;
}

export async function readPage(ctx: QueryCtx, principal: Principal, args: PageArgs, countMax: number) {
  const { account } = principal;
  const after = args.cursor === null ? null : (parseEntryCursor(args.cursor) ?? refuseCursor());
  // Take the cycle from the cursor, because the current cycle may end between two pages.
  const name = args.cycle ?? (after === null ? undefined : await cycleOfEntry(ctx, account, after.id));
  const cycle = requireCycle(account, name, args.nowMs ?? Date.now());
  const features = await meteredFeatures(ctx, args.feature);
  const rows = mergeEntryListings(
    features.map((feature) => entriesAfter(ctx, account._id, feature, cycle.name, after)),
  );

  const view = createEntryViewBuilder(ctx, principal);
  const entries = [];
  let read = 0;
  let cursor: string | null = null;
  for await (const row of rows) {
    read += 1;
    if (!hasNoUnits(row) || row.model !== undefined || args.all === true) entries.push(await view(row));
    if (entries.length === countMax || read === ROWS_READ_MAX) {
      cursor = entryCursorText(positionOf(row));
      break;
    }
  }
  return {
    cycle: { name: cycle.name, startMs: cycle.startMs, endMs: cycle.endMs },
    entries,
    cursor,
    archivedBeforeMs: await archivedBeforeMs(ctx, cycle.startMs),
  };
}

/** Returns an entry's cycle, or undefined if the entry does not belong to the account. */
async function cycleOfEntry(
  ctx: QueryCtx,
  account: Doc<"accounts">,
  id: string,
): Promise<string | undefined> {
  const entry = await findEntry(ctx, id);
  return entry?.accountId === account._id ? entry.cycle : undefined;
}

const positionOf = (row: Doc<"entries">): EntryPosition => ({
  atMs: row.atMs,
  createdAtMs: row._creationTime,
  feature: row.feature,
  id: row._id,
});

/** Yields the entries of a feature and cycle that follow a position, in order. Rows are read lazily. */
async function* entriesAfter(
  ctx: QueryCtx,
  accountId: Id<"accounts">,
  feature: string,
  cycle: string,
  after: EntryPosition | null,
): AsyncGenerator<Doc<"entries">> {
  const from = (range: (q: CycleRange) => IndexRange) =>
    ctx.db
      .query("entries")
      .withIndex("by_account_feature_cycle", (q) =>
        range(q.eq("accountId", accountId).eq("feature", feature).eq("cycle", cycle)),
      );
  if (after === null) {
    yield* from((q) => q);
    return;
  }
  const { atMs, createdAtMs } = after;
  // First yield the entries with exactly the cursor's timestamps, of which there are only a few. Skip them if this
  // feature sorts before the cursor's feature, because they have already been listed.
  const ties = await from((q) => q.eq("atMs", atMs).eq("_creationTime", createdAtMs)).collect();
  const namedAt = ties.findIndex((row) => row._id === after.id);
  if (feature >= after.feature) yield* ties.slice(namedAt + 1);
  yield* from((q) => q.eq("atMs", atMs).gt("_creationTime", createdAtMs));
  yield* from((q) => q.gt("atMs", atMs));
}
