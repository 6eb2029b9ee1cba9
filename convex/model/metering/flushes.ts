import { FLUSH_SPAN_MS, nextFlushMs } from "../../../lib/rules/metering/report-state";
import { SECOND_MS } from "../../../lib/shared/durations";
import { internal } from "../../_generated/api";
import type { MutationCtx, QueryCtx } from "../../_generated/server";

/** When meters close, and the runs that send their last minute before they do. */

/** How far ahead a run looks for meters that close: until the next run, and a little more. */
const PLAN_AHEAD_MS = 90_000;
/** Instants at which meters close that one run plans for. Anchors of accounts are rarely closer than a second. */
const CLOSINGS_MAX = 100;

type Reader = Pick<QueryCtx, "db">;

/**
 * Schedules the flushes until the next run for meters that close soon. Planned anew by each run, so nothing has to be
 * kept; two flushes at one instant are harmless, since a claim gives each meter to one of them, to send or to read back. On whole
 * seconds, so that many meters share them: one transaction schedules no more than 1,000 functions.
 */
export async function planFlushes(ctx: MutationCtx, nowMs: number): Promise<void> {
  const dueAtMs = new Set<number>();
  for (const closesAtMs of await closingsAfter(ctx, nowMs)) {
    let atMs = nextFlushMs(closesAtMs, nowMs);
    while (atMs !== null && atMs < nowMs + PLAN_AHEAD_MS) {
      const secondMs = Math.floor(atMs / SECOND_MS) * SECOND_MS;
      if (secondMs > nowMs) dueAtMs.add(secondMs);
      atMs = nextFlushMs(closesAtMs, atMs);
    }
  }
  for (const atMs of dueAtMs) await ctx.scheduler.runAt(atMs, internal.reporter.flush, {});
}

/** Whether a run has flushes to plan: usage of the last minute is sent by them alone. */
export async function isClosingSoon(ctx: Reader, nowMs: number): Promise<boolean> {
  return (await closingsAfter(ctx, nowMs)).length > 0;
}

/** The instants at which meters close within the flush span and the time until the next run, soonest first. */
async function closingsAfter(ctx: Reader, nowMs: number): Promise<number[]> {
  const closings: number[] = [];
  let afterMs = nowMs;
  // One read for each instant, however many meters close at it.
  while (closings.length < CLOSINGS_MAX) {
    const closesAtMs = await nextClosing(ctx, afterMs);
    if (closesAtMs === null || closesAtMs - FLUSH_SPAN_MS > nowMs + PLAN_AHEAD_MS) break;
    closings.push(closesAtMs);
    afterMs = closesAtMs;
  }
  return closings;
}

async function nextClosing(ctx: Reader, afterMs: number): Promise<number | null> {
  const meter = await ctx.db
    .query("meters")
    .withIndex("by_cycle_end", (q) => q.gt("cycleEndMs", afterMs))
    .first();
  const agreement = await ctx.db
    .query("agreements")
    .withIndex("by_until", (q) => q.gt("untilMs", afterMs))
    .first();
  const ends = [meter?.cycleEndMs, agreement?.untilMs].filter((endMs) => typeof endMs === "number");
  return ends.length === 0 ? null : Math.min(...ends);
}
