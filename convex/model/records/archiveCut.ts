import { v } from "convex/values";
import { dayEndMs, KEEP_DAYS_MIN } from "../../../lib/rules/archive/rules";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations";
import { dayName } from "../../../lib/shared/instant";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

/** Tells queries of entries and jobs which rows may have been archived. */

type Reader = Pick<QueryCtx, "db">;

export const archiveCutoffFields = { archivedBeforeMs: v.optional(v.number()) };

export function lastArchivedDay(ctx: Reader): Promise<Doc<"archives"> | null> {
  return ctx.db.query("archives").withIndex("by_day").order("desc").first();
}

/**
 * Returns the time before which entries and jobs may have been archived. Returns undefined if nothing since `sinceMs`
 * has been archived.
 */
export async function archivedBeforeMs(ctx: Reader, sinceMs: number = 0): Promise<number | undefined> {
  const cutMs = dayEndMs(await lastArchivedDay(ctx));
  return cutMs > Math.max(0, sinceMs) ? cutMs : undefined;
}

/** Whether a usage event that the service recorded for this account may have been archived. */
export async function mayHaveArchivedEvent(ctx: Reader, account: Doc<"accounts">): Promise<boolean> {
  if (account.hasArchivedEvent) return true;
  // Days archived by earlier releases did not set `hasArchivedEvent`, so any of them may contain the account's events.
  // They come before all other archived days, so it is enough to check the first day since the account was created.
  const first = await ctx.db
    .query("archives")
    .withIndex("by_day", (q) => q.gt("dayMs", account.createdAtMs - DAY_MS))
    .first();
  return first !== null && !first.marksAccounts;
}

/**
 * Whether usage at this time may have been archived, so that its key can no longer be found. Recent usage needs no
 * database read.
 */
export async function mayBeArchived(ctx: Reader, atMs: number, nowMs: number): Promise<boolean> {
  // Allow an hour's margin, because the sender's clock can be ahead of the database's.
  const earliestMs = atMs - HOUR_MS;
  return (
    earliestMs < nowMs - KEEP_DAYS_MIN * DAY_MS && (await archivedBeforeMs(ctx, earliestMs)) !== undefined
  );
}

/**
 * Adds the archive's cutoff date to a "not found" message for a job or event. Usage before that date is archived and
 * cannot be refunded.
 */
export async function withRefundWindow(ctx: Reader, message: string): Promise<string> {
  const cutMs = await archivedBeforeMs(ctx);
  if (cutMs === undefined) return message;
  return `${message}. Usage recorded before ${dayName(cutMs)} (UTC) is archived and cannot be refunded`;
}
