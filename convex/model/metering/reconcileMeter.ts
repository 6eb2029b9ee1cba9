import { type Infer, v } from "convex/values";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { SEND_LEASE_MS } from "../../../lib/rules/metering/report-state";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import type { Run } from "../../lib/accountRunner";
import { evidenceStatusValidator, verdictValidator } from "../../tables/validators";
import { readTotal } from "../providers/providers";
import type { MeterReportingContext } from "../providers/meterTarget";
import type { Result } from "./evidence";
import type { ComparisonResult } from "./reconcile";
import { attemptWrite } from "./reportRun";
import { readBeforeWrite } from "../providers/syncAgreements";
import type { ProviderRead } from "../ledger/agreements";

/** A meter with a report in flight is polled at this interval until the report's lease would have expired. */
const POLL_MS = 250;

export const meterResultValidator = v.object({
  meterId: v.id("meters"),
  accountName: v.string(),
  feature: v.string(),
  cycle: v.string(),
  agreementId: v.union(v.string(), v.null()),
  /** False if the meter is reported to no provider and its total is only stored in Holdfast. */
  isAtProvider: v.boolean(),
  ledgerUnits: v.number(),
  /** The last confirmed total, the meter's total before a repair, and its total after one. */
  sentUnits: v.union(v.number(), v.null()),
  meterUnits: v.union(v.number(), v.null()),
  readBackUnits: v.union(v.number(), v.null()),
  verdict: verdictValidator,
  status: evidenceStatusValidator,
  cause: v.union(v.string(), v.null()),
  error: v.union(v.string(), v.null()),
  isAccepted: v.optional(v.literal(true)),
});
export type MeterResult = Infer<typeof meterResultValidator>;

/** Counts reads at the provider, so that a run can detect an outage. */
export interface ProviderHealth {
  responses: number;
  timeouts: number;
}

/** Compares a meter's ledger total with the provider's, and repairs a difference. */
export async function reconcileMeter(
  run: Run<MeterResult>,
  meterId: Id<"meters">,
  rebuiltUnits: number,
  health: ProviderHealth,
): Promise<void> {
  const { ctx } = run;
  const { inspect, compare } = internal.model.metering.reconcile;
  let read: ProviderRead | undefined;
  for (let waitedMs = 0; waitedMs < SEND_LEASE_MS; waitedMs += POLL_MS) {
    const snapshot = await ctx.runQuery(inspect, { nowMs: Date.now(), meterId, read });
    const { target, version, isClosed, obstacle } = snapshot;
    if (target.agreementId === null) {
      await ctx.runMutation(internal.model.metering.unbilledUsage.review, { meterId });
      return run.count("unmetered");
    }
    if (snapshot.isLeftToSeller && rebuiltUnits === 0) return;
    // In a run over all accounts, skip a closed meter that is already verified. Reading a closed meter from the
    // provider takes more pages every day, so only a single-account run reads it again.
    if (snapshot.isVerified && run.scope === "all" && rebuiltUnits === 0) {
      run.count("meters");
      return run.count("match");
    }
    if (obstacle !== null && read === undefined) {
      read = await readBeforeWrite(
        ctx,
        target.accountId,
        obstacle.kind === "unread_meter" ? meterId : undefined,
      );
      // Inspect the meter again, because a restart of the cycle closes it.
      continue;
    }
    if (obstacle?.kind === "awaited_period") return run.count("deferred");
    if (!snapshot.isBusy) {
      const { reading, fault } = await readTotal(ctx, target, isClosed);
      if (fault === "deferred") return run.count("deferred");
      const compared: ComparisonResult = await ctx.runMutation(compare, {
        meterId,
        version,
        wasClosed: isClosed,
        rebuiltUnits,
        reading,
        read,
      });
      if (compared.kind !== "changed") {
        // A retry cannot help with a deleted customer or a closed meter without a total, so these do not fail the run.
        const isFinal =
          fault === null || fault === "no_total" || (fault === "rejected" && snapshot.isCustomerDeleted);
        if (!isFinal) run.count("unread");
        if (fault === "no_response") health.timeouts += 1;
        else if (hasExternalProvider(target)) health.responses += 1;
        const result =
          compared.kind === "recorded"
            ? compared.result
            : await repair(ctx, target, compared, obstacle?.error);
        return record(run, target, snapshot.accountName, result);
      }
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  throw new Error("another worker kept reporting to this meter");
}

/** Writes the total, reads it back and stores the result, all under one claim so that no report can run in between. */
async function repair(
  ctx: ActionCtx,
  target: MeterReportingContext,
  { comparison, totalUnits, version, startBeforeMs }: Extract<ComparisonResult, { kind: "repair" }>,
  obstacleError: string | undefined,
): Promise<Result> {
  // Without the period, a trial's total could go to the first paid one.
  const outcome =
    obstacleError !== undefined
      ? ({ kind: "failed", retryAfterMs: null, error: obstacleError } as const)
      : (await attemptWrite(ctx, target, totalUnits, startBeforeMs)).outcome;
  const mayBeApplied = outcome.kind === "confirmed" || outcome.kind === "unknown";
  const readSentAtMs = Date.now();
  const reading = mayBeApplied ? (await readTotal(ctx, target, false)).reading : null;
  const args = { meterId: target.meterId, version, totalUnits, comparison, outcome, readSentAtMs, reading };
  return await ctx.runMutation(internal.model.metering.reconcile.settleRepair, args);
}

function record(
  run: Run<MeterResult>,
  target: MeterReportingContext,
  accountName: string,
  result: Result,
): void {
  const {
    ledgerUnits,
    sentUnits,
    providerUnits: meterUnits,
    readBackUnits,
    verdict,
    status,
    cause,
    error,
    isAccepted,
  } = result;
  run.count("meters");
  // For a meter without a provider, only a total that Holdfast itself stores was compared. That verifies nothing, so
  // count it separately.
  run.count(status === "kept_here" ? status : verdict);
  if (status === "repaired_and_confirmed") run.count("repaired");
  // A run never repairs Stripe's meters, so their differences are counted as remaining.
  if (
    (verdict === "under_billed" || verdict === "over_billed") &&
    (status === "waiting" || status === "needs_review")
  )
    run.count(`still_${verdict}`);
  if (isAccepted) run.count(`accepted_${verdict}`);
  if (status === "error") run.count("errors");
  if (result.isNew) run.count("evidence");
  const { meterId, feature, cycle, agreementId } = target;
  const meter = {
    meterId,
    accountName,
    feature,
    cycle,
    agreementId,
    isAtProvider: hasExternalProvider(target),
  };
  const totals = { ledgerUnits, sentUnits, meterUnits, readBackUnits };
  run.report(
    { ...meter, ...totals, verdict, status, cause, error, isAccepted },
    status === "proven" || status === "kept_here",
  );
}
