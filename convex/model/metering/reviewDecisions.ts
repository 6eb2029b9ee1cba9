import { literals } from "convex-helpers/validators";
import { type ObjectType, v } from "convex/values";
import {
  carryOverEntryKey,
  decideCarryOver,
  closingEntryKey,
  decideLateUsage,
  type LateUsageDecision,
  type LateUsageOutcome,
  type LateUsageState,
} from "../../../lib/rules/metering/late-usage";
import type { LineKey } from "../../../lib/rules/ledger/lines";
import type { ReportState } from "../../../lib/rules/metering/report-state";
import { REVIEW_DECISIONS } from "../../../lib/rules/reviews/kind";
import { cycleByName } from "../../../lib/rules/billing/cycle";
import type { Meter } from "../../../lib/rules/ledger/meter";
import { isInTrial } from "../../../lib/rules/metering/provider-period";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { uncountReviewedOverage } from "../gate/overagePhases";
import { recordCorrectionEntry } from "../ledger/ledger";
import { meterFinderOf, getOrCreateMeter } from "../ledger/meters";
import {
  findMeter,
  meterClosesAtMs,
  ledgerUnitsOf,
  meterAndAccount,
  reportStateOf,
  saveReportState,
} from "../ledger/meterState";
import {
  acceptedBeforeMs,
  reportedBeforeMs,
  saveAcceptedDifference,
  unacceptedLineDifferences,
} from "../ledger/unreported";
import { decideProviderReview, isMeterAtProvider } from "../providers/meters";
import { saveRemovedUsage } from "../reviews/findings";
import { priceOfLine } from "../pricing/prices";
import { AccountReader } from "../pricing/reader";
import { termsAt } from "../pricing/terms";

/** Applies an operator's decision about a review. The rules for late usage are in lib/rules/metering/late-usage.ts. */

export const decisionArgs = {
  decision: literals(...REVIEW_DECISIONS),
  /** The provider's total. Late usage needs it only if the last report had no response. */
  billedUnits: v.optional(v.number()),
  /** For late usage: the ledger total that the operator saw. The decision is refused if that total has changed. */
  ledgerUnits: v.optional(v.number()),
  note: v.optional(v.string()),
};
type DecisionArgs = ObjectType<typeof decisionArgs>;

export async function applyDecision(
  ctx: MutationCtx,
  review: Doc<"reviews">,
  args: DecisionArgs,
  nowMs: number,
): Promise<LateUsageOutcome> {
  const { decision } = args;
  if (review.kind === "own_limits" || decision === "remove_overrides")
    return decideOwnLimits(review, decision);
  if (review.late !== null) return await decideLate(ctx, review, review.late, { ...args, decision }, nowMs);
  if (review.status === "decided") return { kind: "already_decided" };
  if (decision !== "accept") {
    const message = `A ${review.kind} review has no usage to adjust and can only be accepted`;
    return { kind: "refused", code: "not_late", message };
  }
  if ((args.note ?? "").trim() === "") refuse("invalid", "note must describe how the review was resolved");
  const outcome = await decideProviderReview(ctx, review, args.billedUnits, nowMs);
  return outcome ?? { kind: "decided", lateUnits: 0, removed: [] };
}

/**
 * Validates a decision about an `own_limits` review. The caller stores the decision before removing the overrides,
 * because removing the overrides would withdraw a review that is still open.
 */
function decideOwnLimits(review: Doc<"reviews">, decision: DecisionArgs["decision"]): LateUsageOutcome {
  if (review.kind !== "own_limits")
    refuse("invalid", "decision can be remove_overrides only for an own_limits review");
  if (decision !== "accept" && decision !== "remove_overrides")
    refuse("invalid", "decision must be accept or remove_overrides for an own_limits review");
  if (review.status === "open") return { kind: "decided", lateUnits: 0, removed: [] };
  if (review.decision === decision) return { kind: "already_decided" };
  return {
    kind: "refused",
    code: "decided_otherwise",
    message: `The review was already resolved with ${review.decision}`,
  };
}

async function decideLate(
  ctx: MutationCtx,
  review: Doc<"reviews">,
  late: NonNullable<Doc<"reviews">["late"]>,
  args: DecisionArgs & { readonly decision: LateUsageDecision },
  nowMs: number,
): Promise<LateUsageOutcome> {
  const meterId = must(ctx.db.normalizeId("meters", review.subject), `${review.subject} is not a meter id`);
  const { meter, account } = await meterAndAccount(ctx, meterId);
  const isOpen = review.status === "open";
  // If the last report got no response, the operator must say which total was billed. A wrong guess would bill the
  // units twice or not at all.
  if (isOpen && args.billedUnits === undefined && late.maybeSentUnits !== null)
    refuse("invalid", `billedUnits must be ${late.sentUnits} or ${late.maybeSentUnits}`);
  const { decision, billedUnits = late.sentUnits, ledgerUnits = late.ledgerUnits } = args;
  const reader = new AccountReader(ctx, account, nowMs);
  const current = isOpen && decision === "carry_over" ? await findCurrentLine(reader, meter) : null;
  if (typeof current === "string") refuse("invalid", current);
  const unreported = await unacceptedLineDifferences(reader, meter, billedUnits);
  const hasAgreement = meter.agreementId !== null;
  // A meter without a billing agreement is never reported, so its review need not wait for the cycle to end.
  const closedAtMs = hasAgreement ? await meterClosesAtMs(ctx, meter) : Math.min(nowMs, meter.cycleEndMs);
  const outcome = decideLateUsage(
    { closedAtMs, late: { ...late, ledgerUnits }, decision: review.decision as LateUsageDecision | null },
    { decision, billedUnits },
    { nowMs, ledgerUnits: await ledgerUnitsOf(ctx, meterId), unreported, hasAgreement, current },
  );
  if (outcome.kind !== "decided") return outcome;
  await saveReportState(ctx, meterId, billedAs(await reportStateOf(ctx, meterId), billedUnits, nowMs));
  if (decision === "accept") {
    await saveAcceptedDifference(reader, meter, billedUnits);
    return outcome;
  }

  const origin = { kind: decision, reviewId: review._id };
  for (const [position, { line, units }] of outcome.removed.entries()) {
    const key = closingEntryKey(review._id) + (position === 0 ? "" : `:${line}`);
    // Date the entry at the last instant before the meter closed, so that it stays in the meter's cycle.
    const entry = { key, units: -units, atMs: closedAtMs - 1, origin };
    const { of } = must(unreported[line], `meter ${meterId} has no line ${line}`);
    await recordCorrectionEntry(ctx, meterId, { entry, line: of, isCorrection: true }, nowMs);
    await uncountReviewedOverage(ctx, meter, of, units);
  }
  if (current !== null) {
    const entry = { key: carryOverEntryKey(review._id), units: outcome.lateUnits, atMs: nowMs, origin };
    await recordCorrectionEntry(
      ctx,
      (await getOrCreateMeter(ctx, account, current.meter))._id,
      { entry, line: current.line, isCorrection: true },
      nowMs,
    );
  }
  const lines = outcome.removed.map(({ line, units }) => ({ line, units }));
  const beforeMs = (await acceptedBeforeMs(ctx, meterId)) ?? (await reportedBeforeMs(ctx, meter));
  await saveRemovedUsage(ctx, review._id, { reportedBeforeMs: beforeMs, lines });
  return outcome;
}

/** Returns why a late-usage review cannot be carried over if `billedUnits` were billed, or null if it can. */
export async function carryOverObstacleOf(
  ctx: Pick<QueryCtx, "db">,
  review: Doc<"reviews">,
  billedUnits: number,
  nowMs: number,
): Promise<string | null> {
  const meterId = must(ctx.db.normalizeId("meters", review.subject), `${review.subject} is not a meter id`);
  const { meter, account } = await meterAndAccount(ctx, meterId);
  const reader = new AccountReader(ctx, account, nowMs);
  const current = await findCurrentLine(reader, meter);
  if (typeof current === "string") return current;
  const unreported = await unacceptedLineDifferences(reader, meter, billedUnits);
  const outcome = decideCarryOver({ unreported, hasAgreement: meter.agreementId !== null, current });
  return outcome.kind === "refused" ? outcome.message : null;
}

interface CurrentLine extends NonNullable<LateUsageState["current"]> {
  readonly meter: Meter;
  readonly line: LineKey;
}

/**
 * Finds the meter and meter line (plan and price revision) that new usage of the closed meter's feature goes to.
 * Returns null if there is no billing agreement, or the reason that the closed meter's usage cannot go there.
 */
async function findCurrentLine(
  reader: AccountReader,
  closed: Doc<"meters">,
): Promise<CurrentLine | string | null> {
  const { ctx, account, nowMs } = reader;
  const agreement = (await reader.agreements()).find(({ agreementId }) => agreementId === closed.agreementId);
  if (isInTrial(agreement?.trial, closed.cycleEndMs))
    return "This usage is from a free trial, so it cannot be carried over. Write it off";
  const terms = await termsAt(reader, closed.feature);
  const { meter: wanted } = (await meterFinderOf(reader, account, closed.feature))(terms, nowMs);
  if (wanted.agreementId === null) return null;
  const stored = await findMeter(ctx, account._id, wanted);
  const cycle = must(cycleByName(account, wanted.cycle), `${wanted.cycle} is not a cycle of ${account._id}`);
  const meter = stored ?? { ...wanted, cycleStartMs: cycle.startMs, cycleEndMs: cycle.endMs };
  if ((await isMeterAtProvider(ctx, closed, account)) && !(await isMeterAtProvider(ctx, meter, account)))
    return "This usage is no longer sent to its provider, so it cannot be carried over. Write it off or accept the review";
  const { planKey, priceRevision, baseRevision, isWaived, subscriberRevision } = terms;
  const line = {
    planKey,
    priceRevision,
    baseRevision,
    isWaived,
    subscriberRevision,
    isPriceFixed: planKey !== null,
  };
  const { price } = await priceOfLine(reader, meter, line);
  return {
    meter: wanted,
    line,
    price,
    ledgerUnits: stored === null ? 0 : await ledgerUnitsOf(ctx, stored._id),
  };
}

/** Returns a report state in which the total that the operator confirmed counts as reported, and no attempt is pending. */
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
