import { type Infer, v } from "convex/values";
import { usageOf } from "../../../lib/rules/ledger/parts";
import { eventEntryKey, eventKeyOf } from "../../../lib/rules/usage/event";
import { kindUseFields } from "../../../lib/rules/usage/kinds";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findBudget, queryJobsByKey } from "../../lib/lookups";
import { gatedFeatures } from "../catalog/features";
import { findEntryByKey } from "../ledger/entries";
import { previewRefund } from "../ledger/reversals";
import type { AccountReader } from "../pricing/reader";
import { chargeOf, chargeValidator, isRefundable } from "./entryCharge";

/** The jobs and events that an operator can choose from for a refund. */

type Reader = Pick<QueryCtx, "db">;

const SHOWN = 8;
/**
 * Entries read per feature. This is more than are shown, because refunds and entries that move usage between meters are
 * skipped.
 */
const READ_PER_FEATURE = 4 * SHOWN;

export const refundableValidator = v.object({
  entryId: v.string(),
  /** The key that the caller gave the job or event. */
  key: v.string(),
  /** Null for an event. */
  jobId: v.union(v.string(), v.null()),
  ...kindUseFields,
  feature: v.string(),
  units: v.number(),
  atMs: v.number(),
  isRefunded: v.boolean(),
  closedUnits: v.number(),
  /** Whether the customer's plan rolls the feature's units over, so that `closedUnits` may still reach it. */
  rollsOver: v.boolean(),
  modelName: v.union(v.string(), v.null()),
  charge: chargeValidator,
});
export type Refundable = Infer<typeof refundableValidator>;

/**
 * Returns the units that a refund would return to a closed cycle without returning money. Included units pay for that
 * cycle's overage first, and a plan without a price has no included units, only a limit.
 */
export async function closedUnitsOf(reader: AccountReader, entry: Doc<"entries">): Promise<number> {
  const { accountId, feature, budgetCycle } = entry;
  if (budgetCycle === null || budgetCycle === reader.cycle.name) return 0;
  const { kind } = await chargeOf(reader, [entry]);
  if (kind === "refunded") return 0;
  const budget = await findBudget(reader.ctx, accountId, feature, budgetCycle);
  const { units, includedUnits = 0 } = await previewRefund(reader, entry, budget ?? undefined);
  return includedUnits + (kind === "none" ? units : 0);
}

/** Lists the jobs and events with exactly this key in any cycle. If `key` is empty, lists the newest ones in `cycle`. */
export async function listRefundable(
  reader: AccountReader,
  { cycle, key }: { cycle: string; key: string },
): Promise<Refundable[]> {
  const { ctx } = reader;
  const accountId = reader.account._id;
  const found = key === "" ? await newestOf(ctx, accountId, cycle) : await withKey(ctx, accountId, key);
  const entries = found.filter(isRefundable).toSorted((a, b) => b.atMs - a.atMs);
  return await Promise.all(
    entries.slice(0, SHOWN).map(async (entry) => {
      const { _id: entryId, origin, feature, atMs } = entry;
      const job = origin.kind === "job" ? await ctx.db.get(origin.jobId) : null;
      const charge = await chargeOf(reader, [entry]);
      return {
        entryId,
        key: job?.key ?? eventKeyOf(entry.key),
        jobId: job?._id ?? null,
        kind: (job ?? entry).kind,
        count: entry.count,
        feature,
        units: usageOf(entry),
        atMs,
        isRefunded: charge.kind === "refunded",
        closedUnits: await closedUnitsOf(reader, entry),
        rollsOver: getOwnProperty((await reader.plan())?.rollover, feature) !== undefined,
        modelName: entry.model?.name ?? job?.metadata?.["model"] ?? null,
        charge,
      };
    }),
  );
}

async function newestOf(ctx: Reader, accountId: Id<"accounts">, cycle: string): Promise<Doc<"entries">[]> {
  const byFeature = (await gatedFeatures(ctx)).map((feature) =>
    ctx.db
      .query("entries")
      .withIndex("by_account_feature_cycle", (q) =>
        q.eq("accountId", accountId).eq("feature", feature).eq("cycle", cycle),
      )
      .order("desc")
      .take(READ_PER_FEATURE),
  );
  return (await Promise.all(byFeature)).flat();
}

/** An earlier attempt of a key can have billed its steps too. */
const ATTEMPTS_READ_MAX = 20;

async function withKey(ctx: Reader, accountId: Id<"accounts">, key: string): Promise<Doc<"entries">[]> {
  // A job's entry has the job's id as its key.
  const keys = [key];
  for (const isService of [true, false]) {
    const jobs = await queryJobsByKey(ctx, accountId, key, isService).take(ATTEMPTS_READ_MAX);
    keys.push(eventEntryKey(accountId, isService, key), ...jobs.map(({ _id }) => _id));
  }
  const entries = await Promise.all(keys.map((each) => findEntryByKey(ctx, each)));
  return entries.flatMap((entry) => (entry?.accountId === accountId ? [entry] : []));
}
