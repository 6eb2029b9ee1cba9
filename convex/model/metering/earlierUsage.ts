import { cycleAt } from "../../../lib/rules/billing/cycle";
import { hasExternalProvider, isFixedAgreement } from "../../../lib/rules/billing/provider";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { agreementsOf } from "../../lib/lookups";
import { meteredFeatures } from "../catalog/features";
import type { UnreadMeter } from "../ledger/agreements";
import { findAgreement, ledgerUnitsOf, reportStateOf } from "../ledger/meterState";

/*
 * A seller may report usage to the provider itself, and Holdfast's first total would replace that usage. So a meter is
 * read at two moments, and earlierTotals.ts records what it has:
 * 1. When Holdfast meets the customer, so that the usage counts toward the limit.
 * 2. Just before the first write of its feature, which can be months later. Until then, the meter is left alone.
 *
 * There is no other read, because after a write, the seller's usage cannot be told from Holdfast's.
 */

type Reader = Pick<QueryCtx, "db">;
type MeterPlace = Pick<Doc<"meters">, "agreementId" | "feature" | "cycleStartMs">;

/** Whether the read at meeting the customer has not succeeded yet. */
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
  if (!isFirstPeriod(agreements, agreement, cycleStartMs)) return false;
  // Earlier releases wrote meters without reading them, and those totals are Holdfast's own.
  for await (const meter of queryMeters(ctx, account, feature)) {
    if (meter.agreementId !== agreementId) continue;
    const { confirmed, pending, unsure } = await reportStateOf(ctx, meter._id);
    if ((confirmed ?? pending ?? unsure) !== null) return false;
  }
  return true;
}

/** Whether the agreement's period began before Holdfast knew the customer. */
function isFirstPeriod(
  agreements: readonly Doc<"agreements">[],
  { fromMs, period }: Doc<"agreements">,
  cycleStartMs: number,
): boolean {
  // An account can be older than Holdfast's knowledge of its billing, for example if a profile event created it.
  const knownSinceMs = Math.min(...agreements.map(({ _creationTime }) => _creationTime));
  const periodStartMs = period === undefined || period.endMs === null ? cycleStartMs : period.startMs;
  return Math.max(fromMs, periodStartMs) <= knownSinceMs;
}

function queryMeters(ctx: Reader, { _id }: Doc<"accounts">, feature: string): AsyncIterable<Doc<"meters">> {
  return ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", _id).eq("feature", feature))
    .order("desc");
}

/** Whether Holdfast has never tried to write this feature of the customer, apart from unconfirmed writes to other agreements. */
async function isFeatureUnwritten(
  ctx: Reader,
  account: Doc<"accounts">,
  { agreementId, feature }: MeterPlace,
): Promise<boolean> {
  if (agreementId === null || !hasExternalProvider(account)) return false;
  for await (const meter of queryMeters(ctx, account, feature)) {
    if (isFixedAgreement(meter.agreementId)) continue;
    const { version, confirmed } = await reportStateOf(ctx, meter._id);
    if (version === 0) continue;
    if (meter.agreementId === agreementId) return false;
    // After an unnoticed plan change, the first write goes to the ended agreement, and is rejected or gets no response.
    // The new one's meter may then have 266 from the seller, which an unread write would replace.
    if (confirmed === null) continue;
    // A total that was only read counts as confirmed too.
    const other = meter.agreementId === null ? null : await findAgreement(ctx, meter.agreementId);
    if (confirmed.totalUnits !== getOwnProperty(other?.earlierUsage, feature)?.unmatchedUnits) return false;
  }
  return true;
}

/** Whether a write must follow a read of the meter, because the meter may have usage that the ledger lacks. */
export async function needsMeterRead(
  ctx: Reader,
  account: Doc<"accounts">,
  meter: MeterPlace,
): Promise<boolean> {
  return (await isFeatureUnwritten(ctx, account, meter)) || (await isMeterUnread(ctx, account, meter));
}

/** Whether the meter is still the seller's, because Holdfast has nothing to add to the total that it read. */
export async function isLeftToSeller(
  ctx: Reader,
  account: Doc<"accounts">,
  meter: Doc<"meters">,
): Promise<boolean> {
  const { version, confirmed } = await reportStateOf(ctx, meter._id);
  if (version > 0 || !hasExternalProvider(account)) return false;
  if ((await ledgerUnitsOf(ctx, meter._id)) !== (confirmed?.totalUnits ?? 0)) return false;
  // A meter that was read stays the seller's, even if a later cycle has the feature's first write.
  return (confirmed?.totalUnits ?? 0) > 0 || (await isFeatureUnwritten(ctx, account, meter));
}

/**
 * Lists the meters of the current cycle to read: the unread ones, including those that have no row yet, and
 * `dueMeterId`, whose first write is due.
 */
export async function listUnreadMeters(
  ctx: Reader,
  account: Doc<"accounts">,
  nowMs: number,
  dueMeterId?: Id<"meters">,
): Promise<UnreadMeter[]> {
  if (!hasExternalProvider(account)) return [];
  const agreements = await agreementsOf(ctx, account._id);
  const agreementId = agreementAt(agreements, nowMs);
  const agreement = agreements.find((each) => each.agreementId === agreementId);
  if (agreementId === null || agreement === undefined) return [];
  const { name: cycle, startMs: cycleStartMs, endMs: cycleEndMs } = cycleAt(account, nowMs);
  const due = dueMeterId && (await ctx.db.get(dueMeterId));
  const hasBegun = isFirstPeriod(agreements, agreement, cycleStartMs);
  const unread: UnreadMeter[] = [];
  for (const feature of await meteredFeatures(ctx)) {
    const meter = { accountId: account._id, agreementId, feature, cycle, cycleStartMs, cycleEndMs, hasBegun };
    const isDue = due?.feature === feature && due.agreementId === agreementId && due.cycle === cycle;
    if (isDue || (await isUnreadAmong(ctx, account, agreements, meter))) unread.push({ ...meter, isDue });
  }
  return unread;
}
