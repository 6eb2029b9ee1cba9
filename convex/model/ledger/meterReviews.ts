import { sumUnits } from "../../../lib/gate/audit";
import type { LateUsage } from "../../../lib/ledger/report";
import { netByPrice } from "../../../lib/ledger/unreported";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { recordAct } from "../records/auditLog";
import { openReview } from "../records/reviews";
import type { AccountReader } from "../terms/reader";
import { findAgreement } from "./meterState";
import { undecidedLinesOf } from "./unreported";

/** Opens reviews about a meter, and withdraws them when their cause is gone. */

export interface Withdrawal {
  readonly actor: "reporter" | "reconciler" | "Stripe" | "Holdfast";
  readonly note: string;
}

export const WITHDRAWALS = {
  totalsMatch: { actor: "reporter", note: "the ledger now matches the reported total" },
  reopened: { actor: "reporter", note: "the meter has reopened, and its total will be reported normally" },
  alreadyAccepted: { actor: "reporter", note: "the ledger is back at the previously accepted total" },
  reported: { actor: "reporter", note: "the meter's total has since been reported" },
  nothingToReport: { actor: "reporter", note: "the meter has no usage left to report" },
  replaced: { actor: "reporter", note: "another review of this meter replaces it" },
  readingMatches: { actor: "reconciler", note: "a new reading of the closed meter matches the ledger" },
} as const satisfies Record<string, Withdrawal>;

/** Opens, updates or withdraws the review of what differs from the reported total and has not been accepted. */
export async function reviewLateUsage(
  reader: AccountReader<MutationCtx>,
  meter: Doc<"meters">,
  { sentUnits, maybeSentUnits }: Pick<LateUsage, "sentUnits" | "maybeSentUnits">,
  ifMatching: Withdrawal = WITHDRAWALS.totalsMatch,
): Promise<void> {
  const { ctx, nowMs } = reader;
  const lines = await undecidedLinesOf(reader, meter, sentUnits);
  const ledgerUnits = sumUnits(lines.map(({ of }) => of.parts));
  const lateUnits = sumUnits(lines);
  const acceptedUnits = ledgerUnits - sentUnits - lateUnits;
  const differences = netByPrice(lines);
  if (differences.length === 0 && maybeSentUnits === null) {
    const withdrawal = acceptedUnits === 0 ? ifMatching : WITHDRAWALS.alreadyAccepted;
    return await withdrawReview(ctx, meter, "late_usage", withdrawal, nowMs);
  }
  const late = {
    ledgerUnits,
    sentUnits,
    lateUnits,
    maybeSentUnits,
    ...(acceptedUnits !== 0 && { acceptedUnits }),
  };
  const unconfirmed =
    maybeSentUnits === null ? "" : ` (or ${maybeSentUnits}, which was sent but not confirmed)`;
  const totals =
    meter.agreementId === null
      ? `${meter.feature} ${meter.cycle} has ${ledgerUnits} unbilled units under no known agreement`
      : `${await describeMeter(ctx, meter)} closed with ${sentUnits} sent${unconfirmed}; the ledger has ${ledgerUnits}`;
  const moved = ledgerUnits < 0 ? ": previously settled usage now belongs to another meter" : "";
  const earlier = acceptedUnits === 0 ? "" : `. A difference of ${acceptedUnits} was accepted earlier`;
  const overbilledUnits = -sumUnits(differences.filter(({ units }) => units < 0));
  const mixed =
    overbilledUnits > 0 && overbilledUnits !== -lateUnits
      ? `. ${lateUnits + overbilledUnits} units are late, and ${overbilledUnits} at another price were refunded`
      : "";
  const detail = totals + moved + earlier + mixed;
  await openReview(ctx, {
    kind: "late_usage",
    subject: meter._id,
    accountId: meter.accountId,
    detail,
    late,
    nowMs,
  });
}

/**
 * Opens a review of a closed meter whose total at the provider differs from the ledger. There is none if a late-usage
 * review covers that total. A resolved one is opened again only for a new finding.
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
  const open = (await newestReview(ctx, meter, "late_usage", "open"))?.late;
  if (open && [open.sentUnits, open.maybeSentUnits].includes(providerUnits)) return;
  const isAsReported = providerUnits === (sentUnits ?? 0);
  if (isAsReported && sumUnits(await undecidedLinesOf(reader, meter, providerUnits)) === 0) return;
  const kind = "closed_cycle_drift";
  const detail = `${await describeMeter(ctx, meter)} has closed: the meter shows ${providerUnits}, the ledger ${ledgerUnits}`;
  // Compared with stored text: rewording the detail would reopen resolved reviews.
  if (!isNewFinding && (await newestReview(ctx, meter, kind, "decided"))?.detail === detail) return;
  await openReview(ctx, { kind, subject: meter._id, accountId: meter.accountId, detail, nowMs });
}

/** A decision on outdated totals would record usage that nobody owes. The review is kept, with the reason. */
export async function withdrawReview(
  ctx: MutationCtx,
  subject: { readonly _id: string; readonly accountId: Id<"accounts"> },
  kind: Doc<"reviews">["kind"],
  { actor, note }: Withdrawal,
  nowMs: number,
): Promise<void> {
  const open = await newestReview(ctx, subject, kind, "open");
  if (open === null) return;
  await ctx.db.patch(open._id, { status: "withdrawn", decidedBy: actor, decidedAtMs: nowMs, note });
  const details = { reviewId: open._id, kind, note };
  await recordAct(ctx, { actor, action: "review_withdrawn", accountId: subject.accountId, details, nowMs });
}

export function newestReview(
  ctx: MutationCtx,
  { _id: subject }: { readonly _id: string },
  kind: Doc<"reviews">["kind"],
  status: Doc<"reviews">["status"],
): Promise<Doc<"reviews"> | null> {
  return ctx.db
    .query("reviews")
    .withIndex("by_kind_subject_status", (q) =>
      q.eq("kind", kind).eq("subject", subject).eq("status", status),
    )
    .order("desc")
    .first();
}

/** A cycle has several meters if an agreement ended within it. Those are distinguished by plan and end. */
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
