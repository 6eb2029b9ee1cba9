import { sumUnits } from "../../../lib/rules/gate/audit";
import type { LateUsage } from "../../../lib/rules/metering/report";
import { netLinesByPrice } from "../../../lib/rules/ledger/unreported";
import type { ReviewWithdrawal } from "../../../lib/rules/reviews/kind";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { meterReviewSubject, setReviewFinding, withdrawReview } from "../reviews/findings";
import { newestReview } from "../reviews/reads";
import type { AccountReader } from "../pricing/reader";
import { findAgreement } from "./meterState";
import { unacceptedLineDifferences } from "./unreported";

/** Opens reviews about a meter, and withdraws them when their cause is gone. */

export const REVIEW_WITHDRAWAL_REASONS = {
  totalsMatch: { actor: "reporter", note: "the ledger now matches the reported total" },
  reopened: { actor: "reporter", note: "the meter has reopened, and its total will be reported normally" },
  alreadyAccepted: { actor: "reporter", note: "the ledger is back at the previously accepted total" },
  reported: { actor: "reporter", note: "the meter's total has since been reported" },
  nothingToReport: { actor: "reporter", note: "the meter has no usage left to report" },
  noPlan: { actor: "reconciler", note: "the customer has no plan that could bill these clicks" },
  replaced: { actor: "reporter", note: "another review of this meter replaces it" },
  readingMatches: { actor: "reconciler", note: "a new reading of the closed meter matches the ledger" },
} as const satisfies Record<string, ReviewWithdrawal>;

/**
 * Opens, updates or withdraws a meter's late-usage review. The review covers the difference between the ledger and the
 * reported total that no operator has accepted yet.
 */
export async function reviewLateUsage(
  reader: AccountReader<MutationCtx>,
  meter: Doc<"meters">,
  {
    sentUnits,
    maybeSentUnits,
    refundKeys,
  }: Pick<LateUsage, "sentUnits" | "maybeSentUnits"> & { refundKeys?: string[] },
  ifMatching: ReviewWithdrawal = REVIEW_WITHDRAWAL_REASONS.totalsMatch,
): Promise<void> {
  const { ctx, nowMs } = reader;
  const lines = await unacceptedLineDifferences(reader, meter, sentUnits);
  const ledgerUnits = sumUnits(lines.map(({ of }) => of.parts));
  const lateUnits = sumUnits(lines);
  const acceptedUnits = ledgerUnits - sentUnits - lateUnits;
  const differences = netLinesByPrice(lines);
  if (differences.length === 0 && maybeSentUnits === null) {
    const withdrawal = acceptedUnits === 0 ? ifMatching : REVIEW_WITHDRAWAL_REASONS.alreadyAccepted;
    return await withdrawReview(ctx, "late_usage", meter._id, withdrawal, nowMs);
  }
  const late = {
    ledgerUnits,
    sentUnits,
    lateUnits,
    maybeSentUnits,
    ...(acceptedUnits !== 0 && { acceptedUnits }),
  };
  const overbilledUnits = 0 - sumUnits(differences.filter(({ units }) => units < 0));
  const facts = {
    meter: await describeMeter(ctx, meter),
    hasAgreement: meter.agreementId !== null,
    late,
    overbilledUnits,
    refundKeys: overbilledUnits > 0 ? refundKeys : undefined,
  };
  await setReviewFinding(ctx, "late_usage", meterReviewSubject(meter), facts, nowMs);
}

/**
 * Opens a review if a closed meter's total at the provider differs from the ledger. No review is opened if a late-usage
 * review already explains the provider's total. A resolved review is reopened only if `isNewFinding` is true.
 */
export async function reviewClosedDrift(
  reader: AccountReader<MutationCtx>,
  meter: Doc<"meters">,
  {
    ledgerUnits,
    sentUnits,
    providerUnits,
  }: Pick<Doc<"evidence">, "ledgerUnits" | "sentUnits" | "providerUnits">,
  isNewFinding: boolean,
): Promise<void> {
  const { ctx, nowMs } = reader;
  const open = (await newestReview(ctx, "late_usage", meter._id, "open"))?.late;
  if (open && [open.sentUnits, open.maybeSentUnits].includes(providerUnits)) return;
  const isAsReported = providerUnits === (sentUnits ?? 0);
  if (isAsReported && sumUnits(await unacceptedLineDifferences(reader, meter, providerUnits)) === 0) return;
  const facts = { meter: await describeMeter(ctx, meter), providerUnits, ledgerUnits };
  await setReviewFinding(
    ctx,
    "closed_cycle_drift",
    { ...meterReviewSubject(meter), isNew: isNewFinding },
    facts,
    nowMs,
  );
}

export const nameOfMeter = ({ feature, cycle }: Doc<"meters">): string => `${feature} ${cycle}`;

/**
 * Returns the name of a meter to show in a review. If a billing agreement ended within a cycle, the cycle has several
 * meters, so the name of that agreement's meter includes its plan and end time.
 */
async function describeMeter(
  ctx: MutationCtx,
  { feature, cycle, cycleEndMs, agreementId }: Doc<"meters">,
): Promise<string> {
  const agreement = agreementId === null ? null : await findAgreement(ctx, agreementId);
  const untilMs = agreement?.untilMs ?? cycleEndMs;
  if (untilMs >= cycleEndMs) return `${feature} ${cycle}`;
  const until = new Date(untilMs).toISOString().slice(0, 16).replace("T", " ");
  return `${feature} ${cycle}, of ${agreement?.planKey ?? agreementId} until ${until} UTC,`;
}
