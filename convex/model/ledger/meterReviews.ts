import type { LateUsage } from "../../../lib/ledger/report";
import { MINUTE_MS } from "../../../lib/shared/durations";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { recordAct } from "../records/auditLog";
import { findAgreement } from "./meterState";
import { openReview } from "../records/reviews";

/** What a person is asked about a meter that has closed, and when there is nothing to ask any more. */

/** Why nobody has to decide any more. */
export const WITHDRAWN = {
  matches: "the ledger now matches the reported total",
  reopened: "the meter has reopened, and its total will be reported normally",
  accepted: "the ledger is back at the previously accepted total",
  agrees: "a new reading of the closed meter matches the ledger",
  sent: "the meter's total has since been reported",
  over: "the meter has no usage left to report",
  replaced: "another review of this meter replaces it",
  delivered: "Stripe's summary includes the unconfirmed usage",
  summary: "Stripe's summary no longer shows this difference",
} as const;

export async function reviewLate(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  late: LateUsage,
  nowMs: number,
): Promise<void> {
  const decided = await newestReview(ctx, meter, "late_usage", "decided");
  // Accepted with this very total: it stays different, which somebody has signed.
  if (decided?.decision === "accept" && decided.late?.ledgerUnits === late.ledgerUnits) {
    await withdraw(ctx, meter, "late_usage", "accepted", nowMs);
    return;
  }
  const maybe =
    late.maybeSentUnits === null ? "" : ` (or ${late.maybeSentUnits}, which was sent but not confirmed)`;
  const owed = late.ledgerUnits < 0 ? ": previously settled usage now belongs to another meter" : "";
  await openReview(ctx, {
    kind: "late_usage",
    subject: meter._id,
    accountId: meter.accountId,
    detail:
      meter.agreementId === null
        ? `${meter.feature} ${meter.cycle} has ${late.ledgerUnits} unbilled units under no known agreement${owed}`
        : `${await nameOf(ctx, meter)} closed with ${late.sentUnits} sent${maybe}; ` +
          `the ledger has ${late.ledgerUnits}${owed}`,
    late,
    nowMs,
  });
}

/** A decision on numbers that are gone would book what nobody owes. The review stays, with the reason. */
export async function withdraw(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  kind: Doc<"reviews">["kind"],
  why: keyof typeof WITHDRAWN,
  nowMs: number,
): Promise<void> {
  const open = await newestReview(ctx, meter, kind, "open");
  if (open === null) return;
  const isReconciled = kind === "closed_cycle_drift" || ["agrees", "delivered", "summary"].includes(why);
  const actor = isReconciled ? "reconciler" : "reporter";
  const note = WITHDRAWN[why];
  await ctx.db.patch(open._id, { status: "withdrawn", decidedBy: actor, decidedAtMs: nowMs, note });
  const details = { reviewId: open._id, kind, note };
  await recordAct(ctx, { actor, action: "review_withdrawn", accountId: meter.accountId, details, nowMs });
}

/**
 * A closed meter is never written, so a person is told what it shows, unless late usage has told that number or somebody
 * has signed it. What was decided is asked again only when it is news.
 */
export async function reviewDrift(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  found: Pick<Doc<"evidence">, "ledgerUnits" | "sentUnits" | "providerUnits">,
  isNews: boolean,
  nowMs: number,
): Promise<void> {
  const { ledgerUnits, sentUnits, providerUnits } = found;
  const late = (await newestReview(ctx, meter, "late_usage", "open"))?.late ?? null;
  if (late !== null && [late.sentUnits, late.maybeSentUnits].includes(providerUnits)) return;
  // With the signature the closed meter counts as sent what the person said that it was billed as.
  const signed = (await newestReview(ctx, meter, "late_usage", "decided"))?.late ?? null;
  if (signed?.ledgerUnits === ledgerUnits && providerUnits === (sentUnits ?? 0)) return;
  const kind = "closed_cycle_drift";
  const detail = `${await nameOf(ctx, meter)} has closed: the meter shows ${providerUnits}, the ledger ${ledgerUnits}`;
  // Compared with stored text: rewording the detail would reopen resolved reviews.
  if (!isNews && (await newestReview(ctx, meter, kind, "decided"))?.detail === detail) return;
  await openReview(ctx, { kind, subject: meter._id, accountId: meter.accountId, detail, nowMs });
}

/** Of several meters of one cycle, as a change of the plan makes them, the one that is meant. */
async function nameOf(ctx: MutationCtx, meter: Doc<"meters">): Promise<string> {
  const { feature, cycle, cycleEndMs, agreementId } = meter;
  const agreement = agreementId === null ? null : await findAgreement(ctx, agreementId);
  const untilMs = agreement?.untilMs ?? null;
  if (agreement === null || untilMs === null || untilMs >= cycleEndMs) return `${feature} ${cycle}`;
  const until = new Date(Math.floor(untilMs / MINUTE_MS) * MINUTE_MS).toISOString().slice(0, 16);
  const plan = agreement.planKey ?? agreement.agreementId;
  return `${feature} ${cycle}, of ${plan} until ${until.replace("T", " ")} UTC,`;
}

export function newestReview(
  ctx: MutationCtx,
  { _id: subject }: Doc<"meters">,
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
