import { v } from "convex/values";
import { NEVER_REPORTED, REVIEW_AFTER_ATTEMPTS, type ReportState } from "../../../../lib/ledger/report-state";
import { must } from "../../../../lib/shared/assert";
import { WAIT_MS_MAX } from "../../../../lib/shared/due";
import { afterDelivery, type Destination, newOutbox, nextDelta } from "../../../../lib/stripe/outbox";
import { deliveryValidator, type MeterEvent, type Outbox } from "../../../../lib/stripe/validators";
import type { Doc, Id } from "../../../_generated/dataModel";
import { internalMutation, type MutationCtx, type QueryCtx } from "../../../_generated/server";
import { reviewLate, withdraw } from "../../ledger/meterReviews";
import { ledgerUnitsOf, saveReportState, setMark } from "../../ledger/meterState";
import { openReview } from "../../records/reviews";
import { destinationOf, findOutbox } from "./destination";

/* The reporter's transactions for a Stripe meter. The rules are in lib/stripe/outbox.ts. */

export interface StripeMeter {
  readonly meter: Doc<"meters">;
  readonly to: Destination;
  readonly outbox: Outbox;
}

/** Null for a meter that is not sent to Stripe. */
export async function findStripeMeter(
  ctx: Pick<QueryCtx, "db">,
  meter: Doc<"meters">,
): Promise<StripeMeter | null> {
  const to = await destinationOf(ctx, meter);
  return to === null
    ? null
    : { meter, to, outbox: (await findOutbox(ctx, meter._id))?.state ?? newOutbox(to) };
}

export async function loadStripeMeter(
  ctx: Pick<QueryCtx, "db">,
  meterId: Id<"meters">,
): Promise<StripeMeter> {
  const meter = must(await ctx.db.get(meterId), `meter ${meterId} is missing`);
  return must(await findStripeMeter(ctx, meter), `meter ${meterId} is not sent to Stripe`);
}

type ClaimedDelta =
  | { kind: "send_delta"; meterId: Id<"meters">; event: MeterEvent }
  | { kind: "wait" }
  | { kind: "done" }
  | { kind: "review" };

/** Stores the next delta. Its mark stays until Stripe confirms it, so a crash only delays it. */
export async function claimDelta(
  ctx: MutationCtx,
  stripe: StripeMeter,
  nowMs: number,
): Promise<ClaimedDelta> {
  const { meter, to } = stripe;
  const meterId = meter._id;
  const ledgerUnits = await ledgerUnitsOf(ctx, meterId);
  const step = nextDelta(stripe.outbox, to, ledgerUnits, nowMs);
  await saveOutbox(ctx, stripe, step.outbox, nowMs);
  if (step.kind === "send") {
    await setMark(ctx, meterId, step.outbox.notBeforeMs);
    return { kind: "send_delta", meterId, event: step.event };
  }
  if (step.kind === "wait") {
    await setMark(ctx, meterId, Math.min(step.untilMs, nowMs + WAIT_MS_MAX));
    return { kind: "wait" };
  }
  await setMark(ctx, meterId, null);
  if (step.kind === "done") {
    await withdraw(ctx, meter, "late_usage", "matches", nowMs);
    return { kind: "done" };
  }
  if (step.kind === "late") {
    const sentUnits = step.outbox.acceptedUnits;
    const late = { ledgerUnits, sentUnits, lateUnits: ledgerUnits - sentUnits, maybeSentUnits: null };
    await reviewLate(ctx, meter, late, nowMs);
    await withdraw(ctx, meter, "repeated_failure", "replaced", nowMs);
  }
  return { kind: "review" };
}

export const settle = internalMutation({
  args: { meterId: v.id("meters"), identifier: v.string(), delivery: deliveryValidator },
  returns: v.null(),
  handler: async (ctx, { meterId, identifier, delivery }): Promise<null> => {
    const nowMs = Date.now();
    const stripe = await loadStripeMeter(ctx, meterId);
    const outbox = afterDelivery(stripe.outbox, stripe.to.span, identifier, delivery, nowMs);
    if (outbox === stripe.outbox) return null;
    await saveOutbox(ctx, stripe, outbox, nowMs);
    const isDone = outbox.pending === null && (await ledgerUnitsOf(ctx, meterId)) === outbox.acceptedUnits;
    await setMark(ctx, meterId, isDone ? null : Math.max(nowMs, outbox.notBeforeMs));
    if (outbox.failures >= REVIEW_AFTER_ATTEMPTS) {
      const { feature, cycle, accountId } = stripe.meter;
      const detail = `Reporting ${feature} ${cycle} to Stripe failed ${outbox.failures} times: ${outbox.error}`;
      await openReview(ctx, { kind: "repeated_failure", subject: meterId, accountId, detail, nowMs });
    }
    return null;
  },
});

/** Stores the outbox, its summary for screens and statements, and the review of a pause. */
export async function saveOutbox(
  ctx: MutationCtx,
  { meter, outbox: before }: StripeMeter,
  state: Outbox,
  nowMs: number,
): Promise<void> {
  const { _id: meterId, accountId } = meter;
  const row = await findOutbox(ctx, meterId);
  if (row === null) await ctx.db.insert("stripeOutboxes", { meterId, state });
  else if (state === before) return;
  else {
    const stripeMeterId = state.eventName === before.eventName ? row.stripeMeterId : undefined;
    await ctx.db.patch(row._id, { state, stripeMeterId });
  }
  await saveReportState(ctx, meterId, reportStateFor(state));
  if (state.failures === 0 && before.failures >= REVIEW_AFTER_ATTEMPTS)
    await withdraw(ctx, meter, "repeated_failure", "sent", nowMs);
  if (state.pause === null) return;
  // Their amounts rest on an accepted total that is now in doubt.
  for (const kind of ["late_usage", "stripe_mismatch"] as const)
    await withdraw(ctx, meter, kind, "replaced", nowMs);
  await openReview(ctx, {
    kind: "stripe_paused",
    subject: meterId,
    accountId,
    detail: pauseDetail(meter, state),
    nowMs,
  });
}

function reportStateFor({ acceptedUnits, acceptedAtMs, pause, error, failures }: Outbox): ReportState {
  const confirmed = acceptedAtMs === 0 ? null : { totalUnits: acceptedUnits, atMs: acceptedAtMs };
  const problem = pause === null ? error : "Reporting to Stripe is paused until its review is resolved";
  const lastOutcome = problem !== null ? "failed" : confirmed === null ? "none" : "confirmed";
  const lastTotalUnits = confirmed?.totalUnits ?? null;
  return { ...NEVER_REPORTED, confirmed, lastTotalUnits, lastOutcome, attempts: failures, error: problem };
}

function pauseDetail({ feature, cycle }: Doc<"meters">, outbox: Outbox): string {
  const { pause, pending, reading, acceptedUnits, customerId } = outbox;
  const cause =
    pause?.reason === "restored"
      ? "the database was restored"
      : `Stripe did not confirm ${pending?.event.units} units (event ${pending?.event.identifier})`;
  const summary = reading?.isSettled
    ? `Stripe's summary shows ${reading.totalUnits}.`
    : "Reconcile after an hour to read Stripe's summary.";
  return `${feature} ${cycle} of ${customerId} is paused because ${cause}. The last confirmed total is ${acceptedUnits}. ${summary}`;
}
