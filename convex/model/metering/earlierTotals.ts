import { cycleAt } from "../../../lib/rules/billing/cycle";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import type { EarlierTotal } from "../../../lib/rules/billing/provider";
import { sumUnits } from "../../../lib/rules/gate/audit";
import { withFinalTotal } from "../../../lib/rules/metering/report-outcome";
import { must } from "../../../lib/shared/assert";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { inUnitOfWork, type UnitOfWork } from "../gate/unitOfWork";
import type { UnreadMeter } from "../ledger/agreements";
import { recordUsage } from "../ledger/ledger";
import { nameOfMeter } from "../ledger/meterReviews";
import { getOrCreateMeter } from "../ledger/meters";
import { findAgreement, reportStateOf, saveReportState } from "../ledger/meterState";
import { recordRefund } from "../ledger/reversals";
import { termsAt } from "../pricing/terms";
import { meterReviewSubject, setReviewFinding } from "../reviews/findings";
import { earlierEntriesOf, unitsInTotalOf } from "../usage/importedUsage";
import { reverseEntry } from "../usage/refunds";
import { isMeterUnread, needsMeterRead } from "./earlierUsage";

/* Records the usage that a seller reported to a meter itself. earlierUsage.ts decides when a meter is read. */

type Reading = EarlierTotal & { readonly meter: UnreadMeter };

/** Records the total that was read from a meter. Returns why the meter must not be written yet, or null. */
export async function recordEarlierTotal(
  ctx: MutationCtx,
  reading: Reading,
  nowMs: number,
): Promise<string | null> {
  const { meter } = reading;
  const account = must(await ctx.db.get(meter.accountId), `account ${meter.accountId} is missing`);
  if (cycleAt(account, nowMs).name !== meter.cycle) return "the cycle changed while the meter was being read";
  // Another read may have been recorded, or a write may have begun, while this one was in flight.
  if (!(await (meter.isDue ? needsMeterRead : isMeterUnread)(ctx, account, meter))) return null;
  return await inUnitOfWork(ctx, account, nowMs, (unit) => adoptTotal(unit, reading));
}

async function adoptTotal(unit: UnitOfWork, reading: Reading): Promise<string | null> {
  const { ctx, account, nowMs } = unit;
  const { meter, totalUnits, untilMs, replacedAtMs = 0 } = reading;
  const { agreementId, feature, cycleStartMs } = meter;
  const agreement = must(await findAgreement(ctx, agreementId), `agreement ${agreementId} is missing`);
  const fromMs = Math.min(cycleStartMs, agreement.period?.startMs ?? Infinity);
  const span = {
    cycleStartMs,
    fromMs,
    untilMs,
    ...(replacedAtMs >= account.createdAtMs && { replacedAtMs }),
  };
  const last = getOwnProperty(agreement.earlierUsage, feature);
  const saveSpan = (unmatchedUnits: number): Promise<void> =>
    ctx.db.patch(agreement._id, {
      earlierUsage: { ...agreement.earlierUsage, [feature]: { ...span, unmatchedUnits } },
    });
  if (last === undefined) await saveSpan(0);
  if (totalUnits === null || (totalUnits === 0 && !meter.isDue)) return null;

  const row = await getOrCreateMeter(ctx, account, meter);
  const state = await reportStateOf(ctx, row._id);
  const lastReadUnits = state.confirmed?.totalUnits;
  if (totalUnits === 0 && lastReadUnits === undefined) return null;
  const atMs = Math.max(cycleStartMs, agreement.fromMs);
  const { recorded, unrefunded, nextKey } = await earlierEntriesOf(unit, agreement, feature, fromMs);
  const { importedUnits, overlapUnits } = await unitsInTotalOf(unit, feature, atMs, span);
  const sellerUnits = Math.max(0, totalUnits - importedUnits);
  const isLowered = totalUnits < (lastReadUnits ?? 0) && sellerUnits < sumUnits(unrefunded);
  const facts = { meter: nameOfMeter(row), providerUnits: totalUnits };
  const subject = meterReviewSubject(row);
  const lowered = isLowered ? { ...facts, earlierUnits: sumUnits(unrefunded) } : null;
  if (await setReviewFinding(ctx, "earlier_total_lowered", subject, lowered, nowMs))
    return `the meter was lowered to ${totalUnits} before its first write. Resolve its earlier_total_lowered review`;

  let units = sellerUnits;
  // An operator has accepted the lower total, which replaces the entries.
  if (isLowered) for (const entry of unrefunded) await refundEarlierUsage(unit, entry);
  else {
    // Entries that a lower total has replaced sum to more than the last read.
    const addedUnits = Math.max(0, sellerUnits - Math.min(sumUnits(recorded), lastReadUnits ?? Infinity));
    const countedUnits = Math.min(addedUnits, overlapUnits);
    if (countedUnits > 0)
      await setReviewFinding(ctx, "earlier_total_overlap", subject, { ...facts, countedUnits }, nowMs);
    units = addedUnits - countedUnits;
  }
  if (units > 0) {
    await saveSpan(units + (recorded.length > 0 ? (last?.unmatchedUnits ?? 0) : 0));
    await recordEarlierUsage(unit, feature, { key: nextKey, atMs }, units);
  }
  // The provider has this total. If the meter closes before another write, only the rest is late usage.
  await saveReportState(ctx, row._id, { ...withFinalTotal(state, totalUnits, nowMs), notBeforeMs: 0 });
  return null;
}

async function refundEarlierUsage(unit: UnitOfWork, entry: Doc<"entries">): Promise<void> {
  // Clicks have no budget.
  if (entry.feature === FEATURE_CLICKS) await recordRefund(unit, entry);
  else await reverseEntry(unit, entry, "reporter");
}

async function recordEarlierUsage(
  unit: UnitOfWork,
  feature: string,
  { key, atMs }: { key: string; atMs: number },
  units: number,
): Promise<void> {
  const entry = { key, atMs, origin: { kind: "event", isEarlierTotal: true } } as const;
  // Clicks have no budget.
  if (feature === FEATURE_CLICKS) return await recordUsage(unit, feature, [{ ...entry, units }]);
  // The provider bills all of these units, so neither included units nor a grant may pay for them.
  const terms = { ...(await termsAt(unit, feature, atMs)), includedUnits: null, addOnUnits: 0 };
  const budget = await unit.budget(feature);
  await unit.spend({ terms, budget, budgetUnits: units, grants: [], windows: [] }, entry);
}
