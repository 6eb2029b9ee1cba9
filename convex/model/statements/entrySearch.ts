import { refundKey } from "../../../lib/rules/ledger/corrections";
import { hasNoUnits } from "../../../lib/rules/ledger/parts";
import { mergedStream, stream } from "convex-helpers/server/stream";
import { type ObjectType, v } from "convex/values";
import { type Cycle, cycleAt, cycleByName } from "../../../lib/rules/billing/cycle";
import { cyclesBetween } from "../../../lib/rules/dashboard/months";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { requireCycle } from "../ledger/cycles";
import { findEntryByKey } from "../ledger/entries";
import { meteredFeatures } from "../catalog/features";
import { findPlanOf } from "../catalog/plans";
import { createEntryViewBuilder, type EntryView } from "./entryViews";
import { isRefundable } from "./entryCharge";
import { readBoundedPage } from "../../lib/pagination";
import { anyContainsText } from "../../lib/lookups";
import schema from "../../schema";
import { archivedBeforeMs } from "../records/archiveCut";

const PAGE = 25;
/** The maximum number of rows scanned per page. A filtered page can be short and still have a next page. */
const ROWS_READ_MAX = 1_000;
/** The shortest text that is matched against job ids. Ids share a prefix, so a shorter text would match every job. */
const ID_CHARS_MIN = 8;

export async function firstCycleOf(ctx: QueryCtx, accountId: Id<"accounts">): Promise<string | null> {
  const names: string[] = [];
  const account = await ctx.db.get(accountId);
  // If the account has had a fee or an adjustment, start at the cycle in which the account was created. A cycle that
  // has only fees or adjustments has no meter.
  if (account !== null && (account.hadFee ?? (await findPlanOf(ctx, account))?.hadFee))
    names.push(cycleAt(account, account.createdAtMs).name);
  for (const feature of await meteredFeatures(ctx)) {
    const meter = await ctx.db
      .query("meters")
      .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId).eq("feature", feature))
      .first();
    if (meter !== null) names.push(meter.cycle);
  }
  return names.toSorted()[0] ?? null;
}

export const filterArgs = {
  /** The name of a cycle. Defaults to the current cycle. */
  cycle: v.optional(v.string()),
  feature: v.optional(v.string()),
  /** Also includes entries with no units. */
  all: v.boolean(),
  linkId: v.optional(v.string()),
  /** Matches part of a link's code or a job's key, ignoring case, or the start of a job's id. */
  text: v.optional(v.string()),
  cursor: v.union(v.string(), v.null()),
};

export async function readPage(
  ctx: QueryCtx,
  account: Doc<"accounts">,
  { cycle: named, feature, all, linkId, text, cursor }: ObjectType<typeof filterArgs>,
  numItems: number = PAGE,
) {
  const cycle = requireCycle(account, named, Date.now());
  const view = createEntryViewBuilder(ctx);
  const features = await meteredFeatures(ctx, feature);
  const rows = mergedStream(
    features.map((one) =>
      stream(ctx.db, schema)
        .query("entries")
        .withIndex("by_account_feature_cycle", (q) =>
          q.eq("accountId", account._id).eq("feature", one).eq("cycle", cycle.name),
        )
        .order("desc"),
    ),
    ["atMs", "_creationTime"],
  ).filterWith(async (row) => {
    if (!(all || !hasNoUnits(row)) || !isOfLink(row, linkId)) return false;
    return text === undefined || startsJobId(row, text) || anyContainsText([nameOf(await view(row))], text);
  });
  const page = await readBoundedPage(rows, { cursor, numItems, maximumRowsRead: ROWS_READ_MAX });
  const entries = [];
  for (const row of page.rows) {
    const isRefunded =
      ((row.origin.kind === "click" && row.units > 0) || isRefundable(row)) &&
      (await findEntryByKey(ctx, refundKey(row._id))) !== null;
    entries.push({ ...(await view(row)), isRefunded: isRefunded || undefined });
  }
  const { name, startMs, endMs } = cycle;
  return {
    cycle: { name, startMs, endMs },
    entries,
    cursor: page.cursor,
    archivedBeforeMs: await archivedBeforeMs(ctx, startMs),
  };
}

function isOfLink({ origin }: Doc<"entries">, linkId: string | undefined): boolean {
  return linkId === undefined || (origin.kind === "click" && origin.linkId === linkId);
}

function startsJobId({ origin }: Doc<"entries">, text: string): boolean {
  return origin.kind === "job" && text.length >= ID_CHARS_MIN && origin.jobId.startsWith(text);
}

/** Returns the name that a search matches: a click's `/code`, the key of a job or event, or else the entry's own key. */
function nameOf({ key, origin }: EntryView): string {
  if (origin.kind === "event") return origin.eventKey;
  return origin.kind === "click" ? `/${origin.code}` : origin.kind === "job" ? origin.jobKey : key;
}

/** Lists the cycles from the open one back to `first`. A trial can span a whole month, so not every month has one. */
export function cyclesBackTo(account: Doc<"accounts">, first: string | null, nowMs: number): Cycle[] {
  const { name: open } = cycleAt(account, nowMs);
  return cyclesBetween(account, first ?? open, open)
    .flatMap((name) => (name <= open && cycleByName(account, name)) || [])
    .toReversed();
}
