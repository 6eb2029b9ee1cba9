import { cycleAt } from "../../../lib/rules/billing/cycle";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import { withFinalTotal } from "../../../lib/rules/metering/report-outcome";
import { must } from "../../../lib/shared/assert";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { agreementsOf } from "../../lib/lookups";
import { meteredFeatures } from "../catalog/features";
import { inUnitOfWork, type UnitOfWork } from "../gate/unitOfWork";
import type { UnreadMeter } from "../ledger/agreements";
import { recordUsage } from "../ledger/ledger";
import { getOrCreateMeter } from "../ledger/meters";
import { findAgreement, reportStateOf, saveReportState } from "../ledger/meterState";
import { termsAt } from "../pricing/terms";
import { earlierTotalKey, importedUnitsOf } from "../usage/importedUsage";

/*
 * A seller may have reported usage to the provider before it switched to Holdfast, and Holdfast's first total would
 * replace that usage. So in a period that began before Holdfast knew the customer, each meter is read once before it is
 * written, and its total becomes an entry.
 */

type Reader = Pick<QueryCtx, "db">;
type MeterPlace = Pick<Doc<"meters">, "agreementId" | "feature" | "cycleStartMs">;

export const UNREAD_METER_ERROR =
  "the meter may have usage from before Holdfast knew the customer, and it could not be read. Check the scope " +
  "read:meter_usage, and that the plan meters this feature";

/** Whether a meter must still be read before its first write. */
export async function isMeterUnread(
  ctx: Reader,
  account: Doc<"accounts">,
  meter: MeterPlace,
): Promise<boolean> {
  return (
    hasExternalProvider(account) &&
    (await isUnreadAmong(ctx, account, await agreementsOf(ctx, account._id), meter))
  );
}

async function isUnreadAmong(
  ctx: Reader,
  account: Doc<"accounts">,
  agreements: readonly Doc<"agreements">[],
  { agreementId, feature, cycleStartMs }: MeterPlace,
): Promise<boolean> {
  const agreement = agreements.find((each) => each.agreementId === agreementId);
  if (agreement === undefined || getOwnProperty(agreement.earlierUsage, feature) !== undefined) return false;
  // An account can be older than Holdfast's knowledge of its billing, for example if a profile event created it.
  const knownSinceMs = Math.min(...agreements.map(({ _creationTime }) => _creationTime));
  const { fromMs, period } = agreement;
  const periodStartMs = period === undefined || period.endMs === null ? cycleStartMs : period.startMs;
  if (Math.max(fromMs, periodStartMs) > knownSinceMs) return false;
  // Earlier releases wrote meters without reading them, and those totals are Holdfast's own.
  const meters = ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", account._id).eq("feature", feature));
  for await (const meter of meters) {
    if (meter.agreementId !== agreementId) continue;
    const { confirmed, pending, unsure } = await reportStateOf(ctx, meter._id);
    if ((confirmed ?? pending ?? unsure) !== null) return false;
  }
  return true;
}

/** Lists the unread meters of the current cycle, including those that have no row yet. */
export async function listUnreadMeters(
  ctx: Reader,
  account: Doc<"accounts">,
  nowMs: number,
): Promise<UnreadMeter[]> {
  if (!hasExternalProvider(account)) return [];
  const agreements = await agreementsOf(ctx, account._id);
  const agreementId = agreementAt(agreements, nowMs);
  if (agreementId === null) return [];
  const { name: cycle, startMs: cycleStartMs, endMs: cycleEndMs } = cycleAt(account, nowMs);
  const unread: UnreadMeter[] = [];
  for (const feature of await meteredFeatures(ctx)) {
    const meter = { accountId: account._id, agreementId, feature, cycle, cycleStartMs, cycleEndMs };
    if (await isUnreadAmong(ctx, account, agreements, meter)) unread.push(meter);
  }
  return unread;
}

/** Records the total that was read from an unread meter. */
export async function recordEarlierTotal(
  ctx: MutationCtx,
  { meter, totalUnits, untilMs }: { meter: UnreadMeter; totalUnits: number; untilMs: number },
  nowMs: number,
): Promise<void> {
  const account = must(await ctx.db.get(meter.accountId), `account ${meter.accountId} is missing`);
  // Another read may have been recorded, or the cycle may have ended, while this one was in flight.
  if (cycleAt(account, nowMs).name === meter.cycle && (await isMeterUnread(ctx, account, meter)))
    await inUnitOfWork(ctx, account, nowMs, (unit) => adoptTotal(unit, meter, totalUnits, untilMs));
}

async function adoptTotal(
  unit: UnitOfWork,
  meter: UnreadMeter,
  totalUnits: number,
  untilMs: number,
): Promise<void> {
  const { ctx, account, nowMs } = unit;
  const { agreementId, feature, cycleStartMs } = meter;
  const agreement = must(await findAgreement(ctx, agreementId), `agreement ${agreementId} is missing`);
  const span = {
    cycleStartMs,
    fromMs: Math.min(cycleStartMs, agreement.period?.startMs ?? Infinity),
    untilMs,
  };
  const atMs = Math.max(cycleStartMs, agreement.fromMs);
  const units = totalUnits && Math.max(0, totalUnits - (await importedUnitsOf(unit, feature, atMs, span)));
  const earlierUsage = { ...agreement.earlierUsage, [feature]: { ...span, unmatchedUnits: units } };
  await ctx.db.patch(agreement._id, { earlierUsage });
  if (units > 0)
    await recordEarlierUsage(unit, feature, { key: earlierTotalKey(agreement, feature), atMs }, units);
  if (totalUnits === 0) return;
  // The provider has this total. If the meter closes before another write, only the rest is late usage.
  const { _id: meterId } = await getOrCreateMeter(ctx, account, meter);
  await saveReportState(ctx, meterId, withFinalTotal(await reportStateOf(ctx, meterId), totalUnits, nowMs));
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
