import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findStripeReadState } from "../../lib/lookups";

/** The row in `stripeReads` of one Stripe object. */

/** The audit log's name for whatever a read changes. */
export const ACTOR = "Stripe";
const FULL_READS = "debts";
export const PORTAL = "customer portal";

export async function saveStripeReadState(
  ctx: MutationCtx,
  subject: string,
  fields: Partial<Omit<Doc<"stripeReads">, "_id" | "_creationTime">>,
): Promise<void> {
  const row = await findStripeReadState(ctx, subject);
  if (row === null) await ctx.db.insert("stripeReads", { subject, started: 0, applied: 0, ...fields });
  else await ctx.db.patch(row._id, fields);
}

/**
 * Returns the time since which reads store all that this version needs. The first call records it. Version 0.11.0 did not
 * store who began a trial or what an invoice charges, so each customer that was read earlier is read once more.
 */
export async function fullReadsSinceMs(ctx: MutationCtx, nowMs: number): Promise<number> {
  const sinceMs = (await findStripeReadState(ctx, FULL_READS))?.listedUntilMs;
  if (sinceMs === undefined) await saveStripeReadState(ctx, FULL_READS, { listedUntilMs: nowMs });
  return sinceMs ?? nowMs;
}
