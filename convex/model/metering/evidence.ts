import { type Infer, v } from "convex/values";
import { type Evidence, isRepeatedEvidence, staysVerified } from "../../../lib/rules/metering/reconcile";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findLastReconciliation } from "../../lib/lookups";
import { evidenceStatusValidator, verdictValidator } from "../../tables/validators";
import { reviewClosedDrift } from "../ledger/meterReviews";
import { AccountReader } from "../pricing/reader";
import { type ReconciliationFinding, isMeterAtProvider } from "../providers/meters";
import { isDifferenceDecided } from "./meterStatus";

/** Stores what reconciliation found. A finding that repeats the last one only updates its time and its error. */

const nullableNumber = v.union(v.number(), v.null());
const nullableString = v.union(v.string(), v.null());

/** The totals that were compared, before any repair. */
export const comparisonValidator = v.object({
  ledgerUnits: v.number(),
  counterUnits: v.number(),
  sentUnits: nullableNumber,
  providerUnits: nullableNumber,
  verdict: verdictValidator,
  cause: nullableString,
});
export type Comparison = Infer<typeof comparisonValidator>;

export const resultValidator = comparisonValidator.extend({
  status: evidenceStatusValidator,
  readBackUnits: nullableNumber,
  error: nullableString,
  isNew: v.boolean(),
  /** Set if the difference needed a review, which is resolved. */
  isAccepted: v.optional(v.literal(true)),
});
export type Result = Infer<typeof resultValidator>;

/** Stores a reconciliation finding as evidence. Pass `closedAtMs` if the meter had closed when its total was read. */
export async function saveReconciliationFinding(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  account: Doc<"accounts">,
  finding: ReconciliationFinding,
  closedAtMs: number = Infinity,
): Promise<Result> {
  const { atMs, ...result } = finding;
  const stored = await findLastReconciliation(ctx, meter._id);
  const isAtProvider = await isMeterAtProvider(ctx, meter, account);
  const next: Evidence = { ...result, isAtProvider };
  const last = stored && { ...stored, isAtProvider };
  if (last !== null && (last.seenAtMs ?? last.atMs) >= closedAtMs && staysVerified(last, next))
    return { ...result, isNew: false };
  const isNew = !isRepeatedEvidence(last, next);
  if (isNew) {
    if (stored?.verdict === "match") await ctx.db.patch(stored._id, { supersededAtMs: atMs });
    await ctx.db.insert("evidence", { accountId: meter.accountId, meterId: meter._id, ...finding });
  } else if (stored !== null) await ctx.db.patch(stored._id, { seenAtMs: atMs, error: result.error });
  if (result.verdict === "closed_cycle_drift")
    await reviewClosedDrift(new AccountReader(ctx, account, atMs), meter, result, isNew);
  const isAccepted = result.status === "needs_review" && (await isDifferenceDecided(ctx, meter));
  return { ...result, isNew, ...(isAccepted && { isAccepted }) };
}
