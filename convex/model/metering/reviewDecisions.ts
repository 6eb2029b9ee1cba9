import { type Infer, v } from "convex/values";
import { decideLateUsage, type LateOutcome } from "../../../lib/ledger/late-usage";
import { meterAt, meterKey } from "../../../lib/ledger/meter";
import type { ReportState } from "../../../lib/ledger/report-state";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { settleLateShares } from "../ledger/planPeriods";
import { meteredAccount, openMeter, recordInMeter } from "../ledger/ledger";
import { closingOf, ledgerUnitsOf, reportStateOf, saveReportState } from "../ledger/meterState";
import { destinationOf } from "../providers/stripe/destination";

export const decisionValidator = v.union(
  v.literal("carry_over"),
  v.literal("write_off"),
  v.literal("accept"),
);

export function decideOther(review: Doc<"reviews">, decision: string, note: string | null): LateOutcome {
  if (review.status === "decided") return { kind: "already_decided" };
  if (decision !== "accept") {
    const message = `A ${review.kind} review has no usage to adjust and can only be accepted`;
    return { kind: "refused", code: "not_late", message };
  }
  if (note === null || note.trim() === "")
    refuse("invalid", "note must describe how the review was resolved");
  return { kind: "decided", lateUnits: 0, entries: [] };
}

export async function decideLate(
  ctx: MutationCtx,
  review: Doc<"reviews">,
  late: NonNullable<Doc<"reviews">["late"]>,
  args: { decision: Infer<typeof decisionValidator>; billedUnits?: number; ledgerUnits?: number },
  nowMs: number,
): Promise<LateOutcome> {
  const meterId = must(ctx.db.normalizeId("meters", review.subject), `${review.subject} is not a meter id`);
  const meter = must(await ctx.db.get(meterId), `meter ${meterId} is gone`);
  const account = must(await ctx.db.get(meter.accountId), `account ${meter.accountId} is gone`);
  // Two numbers are possible only where the last write had no answer; then the person has to say which.
  if (args.billedUnits === undefined && late.maybeSentUnits !== null && review.status === "open") {
    refuse("invalid", `billedUnits must be ${late.sentUnits} or ${late.maybeSentUnits}`);
  }
  const billedUnits = args.billedUnits ?? late.sentUnits;
  const current = meterAt(await meteredAccount(ctx, account), meter.feature, nowMs);
  const isCarried = args.decision === "carry_over" && current.agreementId !== null;
  const currentRow = isCarried ? await openMeter(ctx, account, current) : null;
  const leavesStripe =
    currentRow !== null &&
    (await destinationOf(ctx, meter)) !== null &&
    (await destinationOf(ctx, currentRow)) === null;
  if (leavesStripe && review.status === "open")
    refuse(
      "invalid",
      "This usage is no longer sent to Stripe, so it cannot be carried over. Write it off or accept the review",
    );
  const currentUnits = currentRow === null ? 0 : await ledgerUnitsOf(ctx, currentRow._id);
  const outcome = decideLateUsage(
    {
      reviewId: review._id,
      meter,
      // A meter without an agreement is never sent, so its review need not wait for the cycle to end.
      closedAtMs:
        meter.agreementId === null ? Math.min(nowMs, meter.cycleEndMs) : await closingOf(ctx, meter),
      late: { ...late, ledgerUnits: args.ledgerUnits ?? late.ledgerUnits },
      decision: review.decision as Infer<typeof decisionValidator> | null,
    },
    { decision: args.decision, billedUnits },
    {
      ledgerUnits: await ledgerUnitsOf(ctx, meterId),
      current: { meter: current, ledgerUnits: currentUnits },
      nowMs,
    },
  );
  if (outcome.kind !== "decided") return outcome;
  for (const entry of outcome.entries) {
    const origin = { kind: entry.reason, reviewId: review._id };
    const { key, units, atMs } = entry;
    const place = meterKey(entry.meter) === meterKey(meter) ? meter : currentRow;
    await recordInMeter(
      ctx,
      must(place, "carried over without a current meter"),
      { key, units, atMs, origin },
      nowMs,
    );
  }
  await settleLateShares(ctx, meter, outcome.entries.length > 0);
  await saveReportState(ctx, meterId, billedAs(await reportStateOf(ctx, meterId), billedUnits, nowMs));
  return outcome;
}

/** From now on the closed meter counts as billed with what the person said, and no attempt is open any more. */
function billedAs(state: ReportState, totalUnits: number, nowMs: number): ReportState {
  const isUnsent = state.confirmed === null && totalUnits === 0;
  const confirmed =
    isUnsent || state.confirmed?.totalUnits === totalUnits ? state.confirmed : { totalUnits, atMs: nowMs };
  return {
    ...state,
    pending: null,
    confirmed,
    lastTotalUnits: isUnsent ? null : totalUnits,
    lastOutcome: isUnsent ? "none" : "confirmed",
    unsure: null,
    resend: false,
    attempts: 0,
    notBeforeMs: 0,
    error: null,
  };
}
