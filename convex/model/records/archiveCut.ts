import { v } from "convex/values";
import { dayName, endOf, KEEP_DAYS_MIN } from "../../../lib/rules/archive/rules";
import { DAY_MS, HOUR_MS } from "../../../lib/shared/durations";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

/** What readers of entries and jobs need to know about the archive. */

type Reader = Pick<QueryCtx, "db">;

export const cutFields = { archivedBeforeMs: v.optional(v.number()) };

export function lastArchivedDay(ctx: Reader): Promise<Doc<"archives"> | null> {
  return ctx.db.query("archives").withIndex("by_day").order("desc").first();
}

/** Entries and jobs created before this time may be gone. Undefined if that affects none since `sinceMs`. */
export async function archivedBeforeMs(ctx: Reader, sinceMs: number = 0): Promise<number | undefined> {
  const cutMs = endOf(await lastArchivedDay(ctx));
  return cutMs > Math.max(0, sinceMs) ? cutMs : undefined;
}

/** Whether an event that the service recorded for this account may be gone. */
export async function mayHaveArchivedEvent(ctx: Reader, account: Doc<"accounts">): Promise<boolean> {
  if (account.hasArchivedEvent) return true;
  // Days that marked no accounts precede all others.
  const first = await ctx.db
    .query("archives")
    .withIndex("by_day", (q) => q.gt("dayMs", account.createdAtMs - DAY_MS))
    .first();
  return first !== null && !first.marksAccounts;
}

/** Whether the key of usage at this time may be gone. For recent usage it reads nothing. */
export async function mayBeArchived(ctx: Reader, atMs: number, nowMs: number): Promise<boolean> {
  // The sender's clock can be ahead of the database's.
  const earliestMs = atMs - HOUR_MS;
  return (
    earliestMs < nowMs - KEEP_DAYS_MIN * DAY_MS && (await archivedBeforeMs(ctx, earliestMs)) !== undefined
  );
}

/** Adds the refund window to the message for a job or event that was not found. */
export async function withRefundWindow(ctx: Reader, message: string): Promise<string> {
  const cutMs = await archivedBeforeMs(ctx);
  if (cutMs === undefined) return message;
  return `${message}. Usage recorded before ${dayName(cutMs)} (UTC) is archived and cannot be refunded`;
}
