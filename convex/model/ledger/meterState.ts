import { type UsageParts, sumParts } from "../../../lib/rules/ledger/parts";
import { meterCloseTimeMs } from "../../../lib/rules/metering/report";
import { INITIAL_REPORT_STATE, type ReportState } from "../../../lib/rules/metering/report-state";
import { SHARD_COUNT, sumOfShards, totalOfShards } from "../../../lib/rules/ledger/shard";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";

/** Reads a meter's counters, closing time and report state. The reporter and the reconciler both use this module. */

type Reader = Pick<QueryCtx, "db">;

/** Returns a meter's total, which can be negative. All of its counters are read through one index range. */
export async function ledgerUnitsOf(ctx: Reader, meterId: Id<"meters">): Promise<number> {
  return totalOfShards((await countersOf(ctx, meterId)).map(({ units }) => units));
}

/** Like `ledgerUnitsOf`, but returns a bigint and does not throw if damaged counters give an invalid total. */
export async function ledgerSumOf(ctx: Reader, meterId: Id<"meters">): Promise<bigint> {
  return sumOfShards((await countersOf(ctx, meterId)).map(({ units }) => units));
}

/** Returns a meter's billable total, and the included and prepaid units that its entries also recorded. */
export async function ledgerPartsOf(ctx: Reader, meterId: Id<"meters">): Promise<Required<UsageParts>> {
  const counters = await countersOf(ctx, meterId);
  return { ...sumParts(counters), units: totalOfShards(counters.map(({ units }) => units)) };
}

function countersOf(ctx: Reader, meterId: Id<"meters">): Promise<Doc<"shards">[]> {
  return ctx.db
    .query("shards")
    .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId))
    .take(SHARD_COUNT + 1);
}

/** The maximum number of meters to read for one account. This covers twenty years of monthly meters for every feature. */
const METERS_MAX = 8_000;

export function metersOfAccount(ctx: Reader, accountId: Id<"accounts">): Promise<Doc<"meters">[]> {
  return ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId))
    .take(METERS_MAX);
}

/** Returns the meters of a feature and cycle. There is one per billing agreement (subscription). */
export function metersOfCycle(
  ctx: Reader,
  accountId: Id<"accounts">,
  feature: string,
  cycle: string,
): Promise<Doc<"meters">[]> {
  return ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) =>
      q.eq("accountId", accountId).eq("feature", feature).eq("cycle", cycle),
    )
    .collect();
}

export function findMeter(
  ctx: Reader,
  accountId: Id<"accounts">,
  { agreementId, feature, cycle }: Pick<Doc<"meters">, "agreementId" | "feature" | "cycle">,
): Promise<Doc<"meters"> | null> {
  return ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) =>
      q.eq("accountId", accountId).eq("feature", feature).eq("cycle", cycle).eq("agreementId", agreementId),
    )
    .unique();
}

/** Returns when a meter closes, after which no total can be reported for it. */
export async function meterClosesAtMs(ctx: Reader, meter: Doc<"meters">): Promise<number> {
  const { agreementId } = meter;
  const agreement = agreementId === null ? null : await findAgreement(ctx, agreementId);
  return meterCloseTimeMs(meter.cycleEndMs, agreement?.untilMs ?? null);
}

/**
 * Finds a billing agreement (subscription) by the provider's id. Those ids are unique, so an agreement belongs to one
 * account.
 */
export function findAgreement(ctx: Reader, agreementId: string): Promise<Doc<"agreements"> | null> {
  return ctx.db
    .query("agreements")
    .withIndex("by_agreement", (q) => q.eq("agreementId", agreementId))
    .unique();
}

export async function reportStateOf(ctx: Reader, meterId: Id<"meters">): Promise<ReportState> {
  return (await findReport(ctx, meterId))?.state ?? INITIAL_REPORT_STATE;
}

/**
 * Stores a meter's report state and returns the previous one. The lease's end is also stored in an indexed field, so
 * that the reporter can find meters whose sender died.
 */
export async function saveReportState(
  ctx: MutationCtx,
  meterId: Id<"meters">,
  state: ReportState,
): Promise<ReportState> {
  const leaseExpiresAtMs = state.pending?.leaseExpiresAtMs ?? null;
  const row = await findReport(ctx, meterId);
  if (row === null) await ctx.db.insert("reports", { meterId, state, leaseExpiresAtMs });
  else await ctx.db.patch(row._id, { state, leaseExpiresAtMs });
  return row?.state ?? INITIAL_REPORT_STATE;
}

export function findReport(ctx: Reader, meterId: Id<"meters">): Promise<Doc<"reports"> | null> {
  return ctx.db
    .query("reports")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .unique();
}

export async function meterAndAccount(
  ctx: Reader,
  meterId: Id<"meters">,
): Promise<{ meter: Doc<"meters">; account: Doc<"accounts"> }> {
  const meter = must(await ctx.db.get(meterId), `meter ${meterId} is missing`);
  const account = must(await ctx.db.get(meter.accountId), `account ${meter.accountId} is missing`);
  return { meter, account };
}
