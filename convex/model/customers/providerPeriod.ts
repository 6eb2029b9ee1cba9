import { cycleAt } from "../../../lib/rules/billing/cycle";
import { hasExternalProvider, type ProviderPeriod } from "../../../lib/rules/billing/provider";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import { alignmentFor, sequenceOf, trialShownBy } from "../../../lib/rules/metering/provider-period";
import { CYCLE_MISMATCH_MS_MAX, newUnconfirmedWrite } from "../../../lib/rules/metering/report-state";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { agreementsOf } from "../../lib/lookups";
import { canFollowPeriod, needsPeriodRead } from "../ledger/cycleAnchor";
import { findAgreement, metersOfAccount, reportStateOf, saveReportState } from "../ledger/meterState";
import { queueCustomerRollup } from "../records/customerIndex";
import { setReviewFinding } from "../reviews/findings";
import { moveAnchorAtCycleStart, saveRestartedCycle, withRestartedCycle } from "./planChanges";

/**
 * Aligns the account's cycles with a period that the provider has started, for example at a plan change or for a trial.
 * Otherwise a total would wait for the next period, which never comes if the plan changes again. Returns whether the
 * cycles changed. The caller must then reassign the entries since the period's start.
 */
export async function followProviderPeriod(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  period: ProviderPeriod,
  nowMs: number,
): Promise<boolean> {
  const { _id: accountId, cycleAnchorSource } = account;
  const { agreementId, startMs } = period;
  const agreements = await agreementsOf(ctx, accountId);
  const agreement = agreements.find((each) => each.agreementId === agreementId);
  // A stale list can show the period of an agreement that has been replaced.
  if (agreement === undefined || agreementAt(agreements, Math.max(nowMs, agreement.fromMs)) !== agreementId)
    return false;
  const sequence = sequenceOf(agreement.period, period);
  await savePeriod(ctx, agreement, period, nowMs);
  const alignment = alignmentFor(account, period, nowMs, sequence);
  if (alignment === null || cycleAnchorSource === "operator") return false;
  const open = cycleAt(account, nowMs);
  // In these two cases, no usage from before the period's start is meant to be billed in it.
  const isOwnPeriod = sequence === "early" || open.startMs === startMs;
  if (!isOwnPeriod && !(await canFollowPeriod(ctx, account, agreementId, startMs))) return false;
  if (alignment.kind === "restart") {
    await flagLateWrites(ctx, account, period, nowMs);
    const restarted = withRestartedCycle(account, alignment.anchorMs, startMs);
    await saveRestartedCycle(ctx, account, { ...restarted, cycleAnchorSource }, startMs);
  } else await moveAnchorAtCycleStart(ctx, account, alignment.anchorMs, open, nowMs);
  const trial = trialShownBy(agreement.period, period);
  if (trial !== undefined) await ctx.db.patch(agreement._id, { trial });
  await setReviewFinding(ctx, "cycle_differs", { subject: accountId, accountId }, null, nowMs);
  await queueCustomerRollup(ctx, accountId, [open.name]);
  return true;
}

/**
 * Whether a known period was read only because a meter's first write is due. Such a read moves no cycles, so a
 * difference that they already have keeps its `cycle_differs` review.
 */
export async function isReadForMeterOnly(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { agreementId, startMs, endMs }: ProviderPeriod,
  dueMeterId: Id<"meters"> | undefined,
  nowMs: number,
): Promise<boolean> {
  const meter = dueMeterId && (await ctx.db.get(dueMeterId));
  if (!meter || (await needsPeriodRead(ctx, account, meter, nowMs))) return false;
  const known = (await findAgreement(ctx, agreementId))?.period;
  return known?.startMs === startMs && known.endMs === endMs;
}

/** Records that the provider listed these agreements without a period, so that the start of one will be noticed. */
export async function saveMissingPeriod(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  listed: readonly { agreementId: string }[],
  sentAtMs: number,
): Promise<void> {
  if (!hasExternalProvider(account)) return;
  for (const row of await agreementsOf(ctx, account._id)) {
    const isActive =
      row.untilMs === null && listed.some(({ agreementId }) => agreementId === row.agreementId);
    if (isActive && row.period === undefined)
      await ctx.db.patch(row._id, { period: { startMs: sentAtMs, endMs: null } });
  }
}

async function savePeriod(
  ctx: MutationCtx,
  { _id, period: known }: Doc<"agreements">,
  { startMs, endMs }: ProviderPeriod,
  nowMs: number,
): Promise<void> {
  // Skip the period of a stale list. A future period cannot be followed yet, so it must still be new at the next read.
  const isCurrent = endMs > nowMs && startMs <= nowMs + CYCLE_MISMATCH_MS_MAX;
  if (isCurrent && (known?.startMs !== startMs || known.endMs !== endMs))
    await ctx.db.patch(_id, { period: { startMs, endMs } });
}

/**
 * A total that was written after the period began is on that period's meter. Flagging it as unconfirmed makes the
 * reporter overwrite it, even if the new cycle has no usage.
 */
async function flagLateWrites(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { agreementId, startMs }: ProviderPeriod,
  nowMs: number,
): Promise<void> {
  for (const meter of await metersOfAccount(ctx, account._id)) {
    if (meter.agreementId !== agreementId || meter.cycleEndMs <= startMs) continue;
    const state = await reportStateOf(ctx, meter._id);
    if ((state.confirmed?.atMs ?? 0) > startMs - CYCLE_MISMATCH_MS_MAX)
      await saveReportState(ctx, meter._id, { ...state, unsure: newUnconfirmedWrite(nowMs) });
  }
}
