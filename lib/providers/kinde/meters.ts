import { assertUnits } from "../../shared/units.ts";
import type { ManagementApi } from "./api.ts";
import type { Failure } from "./failure.ts";
import { PAGE_SIZE, PAGE_SIZE_MAX, readPages } from "./paging.ts";
import { meterAnswer } from "./schemas.ts";

const PATH = "/api/v1/billing/meter_usage";
/** A few records may be backdated. This many in a row show that the list has reached the closed cycle. */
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
  /** When the usage was; Kinde's now when left out. */
  readonly atMs?: number;
  /** The write is not made when it cannot start before this instant, however long the token took. */
  readonly startBeforeMs?: number;
}

/** One write as the provider keeps it. */
export interface MeterRecord {
  readonly id: string;
  /** As its writer said, else Kinde's now. Ours never say, so for them it is when the write was made. */
  readonly usedAtMs: number;
  /** The total of the cycle that the provider was in, after this write; null when it does not say. */
  readonly totalAfterUnits: number | null;
}

export interface MeterRead {
  readonly kind: "read";
  readonly sentAtMs: number;
  /**
   * The total of the cycle that the provider is in, a whole number from 0 to 2^53 - 1. Null under an agreement that grants
   * the feature no more, as one that has ended.
   */
  readonly totalUnits: number | null;
  readonly records: readonly MeterRecord[];
  /** There are more records than were read. */
  readonly truncated: boolean;
}

/**
 * Sets the total of a meter, as an absolute value, which is safe to send again; a delta would count twice when the
 * first answer was lost. It is sent once all the same: after `committed: "unknown"` an older total of ours may still
 * land after a newer one, so the caller decides when to send again and reads back. Throws `AssertionError` when the total is no amount of units.
 */
export function writeMeter(
  api: ManagementApi,
  write: MeterWrite,
): Promise<{ readonly kind: "written" | "already_there" } | Failure> {
  const body = {
    customer_agreement_id: write.agreementId,
    billing_feature_code: write.featureKey,
    // The specification wants a string, and strict servers refuse a number.
    meter_value: String(assertUnits("totalUnits", write.totalUnits)),
    meter_type_code: "absolute",
    ...(write.atMs === undefined ? {} : { meter_usage_timestamp: new Date(write.atMs).toISOString() }),
  };
  return api.write(PATH, body, write.startBeforeMs ?? null);
}

/**
 * Reads a meter: its total and the newest records of the cycle under way. With `sinceMs` the records of closed cycles too,
 * page after page until one is older than that. The feature has another name in this query than in the write.
 */
export async function readMeter(api: ManagementApi, read: MeterQuery): Promise<MeterRead | Failure> {
  const { sinceMs, closedAtMs } = read;
  const answer = await readPages(api, api.startBudget(), {
    path: PATH,
    query: {
      customer_agreement_id: read.agreementId,
      feature_code: read.featureKey,
      ...(sinceMs === undefined ? {} : { all_cycles: "true" }),
    },
    // A meter that is written to every minute has more than a thousand records a day.
    pageSize: sinceMs === undefined ? PAGE_SIZE : PAGE_SIZE_MAX,
    schema: meterAnswer,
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
  if (answer.kind === "failed") return answer;
  const { pages, truncated } = answer.value;
  const records = new Map(pages.flatMap((page) => page.records).map((row) => [row.id, row]));
  return {
    kind: "read",
    sentAtMs: answer.sentAtMs,
    totalUnits: pages[0]!.totalUnits,
    records: [...records.values()],
    truncated,
  };
}

/** Whether a list that is newest first has come to an instant. One in another order is read to its end. */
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
