import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { NEW_DELTAS_MS } from "../../../lib/providers/stripe/span";
import { cycleAt } from "../../../lib/rules/billing/cycle";
import { FLUSH_SPAN_MS, REPORTER_RUN_MS } from "../../../lib/rules/metering/report-state";
import { isDue } from "../../../lib/shared/due";
import { SECOND_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import { type ActionCtx, internalQuery, type QueryCtx } from "../../_generated/server";
import { nextCursor } from "../../lib/lookups";
import { meteredFeatures } from "../catalog/features";
import { findReportQueueRow } from "../ledger/marks";
import { findMeter } from "../ledger/meterState";

export const experimental_reuseContext = true;

/*
 * Finds the due meters whose cycle or billing agreement is ending or has just ended, so that a backlog cannot make them
 * miss their deadline. The search starts from the meters that close, so its cost does not grow with the backlog. It
 * uses only queries, which cannot conflict with new usage.
 */

/** How far ahead a meter counts as closing: its flushes must not begin during a run that has left it in the backlog. */
const AHEAD_MS = FLUSH_SPAN_MS + REPORTER_RUN_MS;
/**
 * Page sizes that stay below Convex's 4,096 index ranges and 1,000 concurrent reads. A meter takes one range. An agreement takes
 * up to two for each of 32 features.
 */
const METERS_PAGE = 500;
const AGREEMENTS_PAGE = 50;
/**
 * How long each source is searched. All calendar cycles end at the same instant, and reading their meters must not use
 * up the run. Meters that are not reached keep their place in the queue.
 */
const SEARCH_MS_MAX = 5 * SECOND_MS;

const SOURCES = ["cycles", "agreements"] as const;

const closingValidator = v.object({ meterId: v.id("meters"), deadlineMs: v.number(), dueAtMs: v.number() });
type Closing = Infer<typeof closingValidator>;

interface Span {
  readonly fromMs: number;
  readonly untilMs: number;
}

interface Page {
  readonly meters: readonly { readonly meter: Doc<"meters">; readonly closesAtMs: number }[];
  readonly cursor: string | null;
}

/**
 * Lists the due meters that are closing, earliest deadline first. Meters with the same deadline go by their due time,
 * so that they take turns if one run cannot report them all. Meters that have missed their deadline come last.
 */
export async function listClosingMeters(ctx: ActionCtx, nowMs: number): Promise<Id<"meters">[]> {
  const found: Closing[] = [];
  for (const source of SOURCES) {
    let cursor: string | null = null;
    const untilMs = performance.now() + SEARCH_MS_MAX;
    do {
      const read: { due: Closing[]; cursor: string | null } = await ctx.runQuery(
        internal.model.metering.closingMeters.page,
        { source, nowMs, cursor },
      );
      found.push(...read.due);
      cursor = read.cursor;
    } while (cursor !== null && performance.now() < untilMs);
  }
  const rankOf = ({ deadlineMs }: Closing): number =>
    deadlineMs > nowMs ? deadlineMs : Number.MAX_SAFE_INTEGER;
  found.sort((one, other) => rankOf(one) - rankOf(other) || one.dueAtMs - other.dueAtMs);
  return [...new Set(found.map(({ meterId }) => meterId))];
}

export const page = internalQuery({
  args: { source: literals(...SOURCES), nowMs: v.number(), cursor: v.union(v.string(), v.null()) },
  returns: v.object({ due: v.array(closingValidator), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { source, nowMs, cursor }) => {
    const span = { fromMs: nowMs - NEW_DELTAS_MS, untilMs: nowMs + AHEAD_MS };
    const read = await (source === "cycles" ? ofEndingCycles : ofEndingAgreements)(ctx, span, cursor);
    const due: Closing[] = [];
    const marks = await Promise.all(read.meters.map(({ meter }) => findReportQueueRow(ctx, meter._id)));
    for (const [index, { meter, closesAtMs }] of read.meters.entries()) {
      const mark = marks[index];
      if (!mark || mark.isOwnCopy || !isDue(mark.dueAtMs, nowMs)) continue;
      // Only Stripe accepts usage after its meter has closed.
      const graceMs = meter.agreementId?.startsWith("stripe:") ? NEW_DELTAS_MS : 0;
      due.push({ meterId: meter._id, deadlineMs: closesAtMs + graceMs, dueAtMs: mark.dueAtMs });
    }
    return { due, cursor: read.cursor };
  },
});

async function ofEndingCycles(ctx: QueryCtx, span: Span, cursor: string | null): Promise<Page> {
  const ending = await ctx.db
    .query("meters")
    .withIndex("by_cycle_end", (q) => q.gt("cycleEndMs", span.fromMs).lte("cycleEndMs", span.untilMs))
    .paginate({ numItems: METERS_PAGE, cursor });
  const meters = ending.page.map((meter) => ({ meter, closesAtMs: meter.cycleEndMs }));
  return { meters, cursor: nextCursor(ending) };
}

async function ofEndingAgreements(ctx: QueryCtx, span: Span, cursor: string | null): Promise<Page> {
  const ending = await ctx.db
    .query("agreements")
    .withIndex("by_until", (q) => q.gt("untilMs", span.fromMs).lte("untilMs", span.untilMs))
    .paginate({ numItems: AGREEMENTS_PAGE, cursor });
  const features = ending.page.length === 0 ? [] : await meteredFeatures(ctx);
  const meters: Page["meters"][number][] = [];
  for (const { accountId, agreementId, untilMs } of ending.page) {
    const account = await ctx.db.get(accountId);
    if (account === null || untilMs === null) continue;
    const cycle = cycleAt(account, untilMs - 1).name;
    for (const feature of features) {
      const meter = await findMeter(ctx, accountId, { agreementId, feature, cycle });
      if (meter !== null) meters.push({ meter, closesAtMs: untilMs });
    }
  }
  return { meters, cursor: nextCursor(ending) };
}
