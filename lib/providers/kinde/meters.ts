import { assertUnits } from "../../shared/units.ts";
import type { ManagementApi } from "./api.ts";
import type { Failure } from "./failure.ts";
import { PAGE_SIZE, PAGE_SIZE_MAX, readPages } from "./paging.ts";
import { meterResponseSchema } from "./schemas.ts";

const PATH = "/api/v1/billing/meter_usage";
/**
 * How many consecutive records must be dated before a closed cycle's end to show that paging has reached that cycle.
 * One record is not enough, because a few may be backdated.
 */
const CLOSED_RUN_RECORDS = 10;

export interface MeterAddress {
  readonly agreementId: string;
  readonly featureKey: string;
}

export interface MeterQuery extends MeterAddress {
  readonly sinceMs?: number;
  /** With `sinceMs`: the end of a closed cycle. Paging stops once the total at that time is known. */
  readonly closedAtMs?: number;
}

export interface MeterWrite extends MeterAddress {
  readonly totalUnits: number;
  /** When the usage occurred. Defaults to Kinde's current time. */
  readonly atMs?: number;
  /**
   * The deadline for sending the request. If the deadline passes first, for example while a token is being fetched, the
   * write is skipped.
   */
  readonly startBeforeMs?: number;
}

/** Kinde's record of one meter write. */
export interface MeterRecord {
  readonly id: string;
  /** The timestamp that the writer sent, or else the time of the write. Holdfast's writes send no timestamp. */
  readonly usedAtMs: number;
  /** The meter's total after this write, for the cycle that was current at Kinde at the time. Null if Kinde omits it. */
  readonly totalAfterUnits: number | null;
  /** Set if the write added to the total instead of replacing it. */
  readonly isDelta?: true;
}

export interface FetchedMeter {
  readonly kind: "read";
  readonly sentAtMs: number;
  /**
   * The total of Kinde's current cycle, an integer from 0 to 2^53 - 1. Null if the billing agreement no longer grants
   * the feature, for example because it has ended.
   */
  readonly totalUnits: number | null;
  readonly records: readonly MeterRecord[];
  /** There are more records than were read. */
  readonly truncated: boolean;
}

/**
 * Sets a meter's absolute total. Unlike a delta, a total is not counted twice if it is sent again after a lost
 * response. Even so, this function does not retry: after `committed: "unknown"`, an older total could still arrive
 * after a newer one, so the caller decides when to retry and reads the meter back. Throws `AssertionError` if the total
 * is not a valid number of units.
 */
export function writeMeter(
  api: ManagementApi,
  write: MeterWrite,
): Promise<{ readonly kind: "written" | "already_there" } | Failure> {
  const body = {
    customer_agreement_id: write.agreementId,
    billing_feature_code: write.featureKey,
    // The API specification asks for a string.
    meter_value: String(assertUnits("totalUnits", write.totalUnits)),
    meter_type_code: "absolute",
    ...(write.atMs === undefined ? {} : { meter_usage_timestamp: new Date(write.atMs).toISOString() }),
  };
  return api.write(PATH, body, write.startBeforeMs ?? null);
}

/**
 * Reads a meter's total and the newest records of the current cycle. With `sinceMs`, it also pages back through closed
 * cycles until it finds a record older than that time. This endpoint's parameter is `feature_code`, while the write
 * endpoint uses `billing_feature_code`.
 */
export async function readMeter(api: ManagementApi, read: MeterQuery): Promise<FetchedMeter | Failure> {
  const { sinceMs, closedAtMs } = read;
  const result = await readPages(api, api.startBudget(), {
    path: PATH,
    query: {
      customer_agreement_id: read.agreementId,
      feature_code: read.featureKey,
      ...(sinceMs === undefined ? {} : { all_cycles: "true" }),
    },
    // Use the largest pages for history, because a meter that is written every minute has over 1,000 records a day.
    pageSize: sinceMs === undefined ? PAGE_SIZE : PAGE_SIZE_MAX,
    schema: meterResponseSchema,
    split: (page) => ({
      ids: page.records.map(({ id }) => id),
      hasMore: page.hasMore,
      page,
    }),
    isEnough: ({ records }) =>
      sinceMs === undefined ||
      reachesBack(records, sinceMs) ||
      (closedAtMs !== undefined && hasClosingTotal(records, closedAtMs)),
  });
  if (result.kind === "failed") return result;
  const { pages, truncated } = result.value;
  const records = new Map(pages.flatMap((page) => page.records).map((row) => [row.id, row]));
  return {
    kind: "read",
    sentAtMs: result.sentAtMs,
    totalUnits: pages[0]!.totalUnits,
    records: [...records.values()],
    truncated,
  };
}

/**
 * Whether a page is sorted newest first and ends with a record older than `sinceMs`. For any other order it returns
 * false, so the caller reads the list to its end.
 */
function reachesBack(records: readonly MeterRecord[], sinceMs: number): boolean {
  const oldest = records.at(-1);
  return oldest !== undefined && oldest.usedAtMs < sinceMs && records[0]!.usedAtMs > oldest.usedAtMs;
}

function hasClosingTotal(records: readonly MeterRecord[], closedAtMs: number): boolean {
  const oldest = records.slice(-CLOSED_RUN_RECORDS);
  return (
    reachesBack(records, closedAtMs) &&
    oldest.every(({ usedAtMs }) => usedAtMs < closedAtMs) &&
    oldest.some(({ totalAfterUnits }) => totalAfterUnits !== null)
  );
}
