import { mergedStream, type QueryStream, stream } from "convex-helpers/server/stream";
import { type Infer, v } from "convex/values";
import { jobStatusValidator } from "../../../lib/rules/gate/validators";
import { sumParts } from "../../../lib/rules/ledger/parts";
import { must } from "../../../lib/shared/assert";
import { eventEntryKey, lateEventKey } from "../../../lib/rules/usage/event";
import { MODEL_JOB_KIND, modelUseValidator, viewModelUse } from "../../../lib/rules/usage/model-use";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { readBoundedPage } from "../../lib/pagination";
import schema from "../../schema";
import { findEntryByKey } from "../ledger/entries";
import { accountName } from "../records/displayNames";
import { AccountReader } from "../pricing/reader";
import { chargeOf, chargeValidator } from "./entryCharge";

/**
 * The operator's log of model calls. It scans the jobs and filters out the others, because an index of model calls
 * would slow every admission.
 */

type Reader = Pick<QueryCtx, "db">;

const PAGE = 25;
/** The maximum number of jobs scanned per page. If few are model calls, a page can be short and still have a next page. */
const JOBS_READ_MAX = 1_000;

export const callValidator = v.object({
  id: v.string(),
  account: v.object({ id: v.string(), name: v.string() }),
  member: v.union(v.string(), v.null()),
  modelName: v.union(v.string(), v.null()),
  use: v.optional(modelUseValidator),
  status: jobStatusValidator,
  isEstimated: v.boolean(),
  startedAtMs: v.number(),
  feature: v.string(),
  units: v.number(),
  charge: chargeValidator,
  parentJobId: v.optional(v.string()),
});
export type Call = Infer<typeof callValidator>;

export const isModelJob = ({ kind, model }: Doc<"jobs">): boolean =>
  kind === MODEL_JOB_KIND || model !== undefined;

/** Returns a page of the newest calls of the given accounts, or of all accounts if `accountIds` is null. */
export async function pageOfCalls(
  ctx: Reader,
  accountIds: readonly Id<"accounts">[] | null,
  cursor: string | null,
): Promise<{ rows: Doc<"jobs">[]; cursor: string | null }> {
  if (accountIds?.length === 0) return { rows: [], cursor: null };
  const jobs = () => stream(ctx.db, schema).query("jobs");
  const newest: QueryStream<Doc<"jobs">> =
    accountIds === null
      ? jobs().withIndex("by_creation_time").order("desc")
      : mergedStream(
          accountIds.map((id) =>
            jobs()
              .withIndex("by_account", (q) => q.eq("accountId", id))
              .order("desc"),
          ),
          ["_creationTime", "_id"],
        );
  const calls = newest.filterWith(async (job) => isModelJob(job));
  return await readBoundedPage(calls, { cursor, numItems: PAGE, maximumRowsRead: JOBS_READ_MAX });
}

/** Returns a page of a run's children, newest first. It includes those that are not model calls, which also spend its budget. */
export function pageOfChildren(
  ctx: Reader,
  parentJobId: Id<"jobs">,
  cursor: string | null,
): Promise<{ rows: Doc<"jobs">[]; cursor: string | null }> {
  const children = stream(ctx.db, schema)
    .query("jobs")
    .withIndex("by_parent", (q) => q.eq("parentJobId", parentJobId))
    .order("desc");
  return readBoundedPage(children, { cursor, numItems: PAGE, maximumRowsRead: JOBS_READ_MAX });
}

export async function viewCalls(ctx: Reader, jobs: readonly Doc<"jobs">[], nowMs: number): Promise<Call[]> {
  const readers = new Map<Id<"accounts">, AccountReader>();
  const calls: Call[] = [];
  for (const job of jobs) {
    const { _id: id, accountId, metadata, status, startedAtMs, feature } = job;
    const reader =
      readers.get(accountId) ??
      new AccountReader(ctx, must(await ctx.db.get(accountId), `account ${accountId} is missing`), nowMs);
    readers.set(accountId, reader);
    // Look for a usage event too, because the gateway records usage that way if the job ended before it could be
    // settled.
    const keys = [id, eventEntryKey(accountId, true, lateEventKey(id))];
    const entries = (await Promise.all(keys.map((key) => findEntryByKey(ctx, key)))).filter(
      (each) => each !== null,
    );
    const { units, includedUnits, prepaidUnits } = sumParts(entries);
    calls.push({
      id,
      account: { id: accountId, name: accountName(reader.account) },
      member: reader.account.deletedAtMs === null ? (metadata?.["member"] ?? null) : null,
      modelName: job.model?.name ?? metadata?.["model"] ?? null,
      use: viewModelUse(job, { seesCosts: true }),
      status,
      isEstimated: job.estimated ?? false,
      startedAtMs,
      feature,
      parentJobId: job.parentJobId,
      units: units + includedUnits + prepaidUnits,
      charge: status === "running" ? { kind: "pending" } : await chargeOf(reader, entries),
    });
  }
  return calls;
}
