import { restoredAtMs } from "../../../../lib/rules/billing/restore-time";
import { must } from "../../../../lib/shared/assert";
import { type Destination, newOutbox } from "../../../../lib/providers/stripe/outbox";
import type { Outbox } from "../../../../lib/providers/stripe/validators";
import type { Doc, Id } from "../../../_generated/dataModel";
import type { QueryCtx } from "../../../_generated/server";
import { findFeature } from "../../catalog/features";
import { findAgreement } from "../../ledger/meterState";

type Reader = Pick<QueryCtx, "db">;

/**
 * Returns the Stripe customer and event name that a meter is reported to. Returns null unless the meter's billing
 * agreement is with Stripe, and its feature had a Stripe event name before the meter closed.
 */
export async function destinationOf(ctx: Reader, meter: Doc<"meters">): Promise<Destination | null> {
  const target = await stripeTargetOf(ctx, meter);
  return target && { meterId: meter._id, ...target };
}

/** A meter, which has no id before its first entry. */
export type MeterPlace = Pick<Doc<"meters">, "agreementId" | "feature" | "cycleStartMs" | "cycleEndMs"> & {
  readonly _id?: Id<"meters">;
};

/** Like `destinationOf`, but also for a meter that is not stored yet. */
export async function stripeTargetOf(
  ctx: Reader,
  meter: MeterPlace,
): Promise<Omit<Destination, "meterId"> | null> {
  const { _id: meterId, agreementId, cycleStartMs, cycleEndMs } = meter;
  // Check the id's prefix first, which saves reading the billing agreement of a meter that is not Stripe's.
  const agreement = agreementId?.startsWith("stripe:") ? await findAgreement(ctx, agreementId) : null;
  if (agreement?.stripeCustomerId === undefined) return null;
  const startMs = Math.max(cycleStartMs, agreement.fromMs);
  const endMs = Math.min(cycleEndMs, agreement.untilMs ?? Infinity);
  const stripe = (await findFeature(ctx, meter.feature))?.stripe;
  // If the feature's event name was removed, a meter that has already reported usage keeps its stored name until the
  // cycle ends.
  const eventName =
    stripe !== undefined && stripe.sinceMs <= Math.min(endMs, cycleEndMs - 1)
      ? stripe.eventName
      : meterId && (await findOutbox(ctx, meterId))?.state.eventName;
  if (eventName === undefined) return null;
  return {
    customerId: agreement.stripeCustomerId,
    eventName,
    span: { startMs, endMs, cycleEndMs },
    restoredAtMs: restoredAtMs(process.env),
  };
}

export function findOutbox(ctx: Reader, meterId: Id<"meters">): Promise<Doc<"stripeOutboxes"> | null> {
  return ctx.db
    .query("stripeOutboxes")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .unique();
}

export interface StripeMeter {
  readonly meter: Doc<"meters">;
  readonly to: Destination;
  readonly outbox: Outbox;
}

/** Null for a meter that is not sent to Stripe. */
export async function findStripeMeter(ctx: Reader, meter: Doc<"meters">): Promise<StripeMeter | null> {
  const to = await destinationOf(ctx, meter);
  return to === null
    ? null
    : { meter, to, outbox: (await findOutbox(ctx, meter._id))?.state ?? newOutbox(to) };
}

export async function loadStripeMeter(ctx: Reader, meterId: Id<"meters">): Promise<StripeMeter> {
  const meter = must(await ctx.db.get(meterId), `meter ${meterId} is missing`);
  return must(await findStripeMeter(ctx, meter), `meter ${meterId} is not sent to Stripe`);
}
