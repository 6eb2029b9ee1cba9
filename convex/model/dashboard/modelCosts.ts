import type { Infer } from "convex/values";
import type { Cycle } from "../../../lib/rules/billing/cycle";
import { addCalls, type CallCount, NO_CALLS, withModelCalls } from "../../../lib/rules/dashboard/margin";
import type { Totals } from "../../../lib/rules/dashboard/totals";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { MODEL_JOB_KIND } from "../../../lib/rules/usage/model-use";
import type { Doc } from "../../_generated/dataModel";
import type { callTallyValidator } from "../../tables/business";
import type { Statement } from "../statements/statement";
import { gatedFeatures } from "../catalog/features";
import { COMMITTED_AGE_MS } from "../ledger/entrySums";
import type { AccountReader } from "../pricing/reader";

/**
 * Counts a customer's model calls in a cycle. The count so far is stored as a tally, so later runs read only
 * newer entries.
 */

export type CallTally = Infer<typeof callTallyValidator>;

/**
 * The maximum number of entries older than a minute that are counted per customer in one pass. Each may need a read for
 * its job, and a batch of ten customers must stay within 4,096 reads.
 */
const SETTLED_MAX = 200;
const RECENT_MAX = 100;

export interface Counted {
  /**
   * The tally to store. It excludes the last minute, because a transaction in progress can still add an entry with a
   * time in that minute.
   */
  readonly tally: CallTally;
  /** The count including the last minute's entries, up to `RECENT_MAX` of them. */
  readonly count: CallCount;
  /** True if there were too many older entries to read in one pass, so the count is incomplete. */
  readonly isCounting: boolean;
}

/** Adds a customer's model calls to its totals. */
export function totalsWithCalls(
  { lines }: Statement,
  totals: Totals,
  { count, isCounting }: Counted,
): Totals {
  // Usage without a local price is not free if it is reported to a provider, because Stripe bills it at Stripe's own
  // price.
  const isPricedElsewhere = lines.some(
    ({ units, amount, agreementId, reconciliation }) =>
      units > 0 && amount === null && agreementId !== null && reconciliation !== "kept_here",
  );
  return withModelCalls(totals, count, { isCounting, isPricedElsewhere });
}

export async function countCalls(
  reader: AccountReader,
  stored: CallTally | undefined,
  cycle: Cycle = reader.cycle,
): Promise<Counted> {
  const { ctx, account, nowMs } = reader;
  const start = stored?.cycle === cycle.name ? stored : { cycle: cycle.name, until: {}, count: NO_CALLS };
  const until: CallTally["until"] = { ...start.until };
  // An entry is final once no older entry can appear. That includes entries dated in the future after the clock is set
  // back, because creation times never decrease.
  const isSettled = (entry: Doc<"entries">): boolean =>
    Math.abs(nowMs - entry._creationTime) > COMMITTED_AGE_MS;
  // Limit recent and older entries separately, so that one feature's recent entries cannot use up the reads that
  // another feature's tally needs.
  const left = { settled: SETTLED_MAX, recent: RECENT_MAX };
  let [settled, recent, isCounting] = [start.count, NO_CALLS, false];
  for (const feature of await gatedFeatures(ctx)) {
    const entries = ctx.db.query("entries").withIndex("by_account_feature_budgetCycle", (q) =>
      q
        .eq("accountId", account._id)
        .eq("feature", feature)
        .eq("budgetCycle", cycle.name)
        .gt("_creationTime", getOwnProperty(until, feature) ?? 0),
    );
    let isRecent = false;
    for await (const entry of entries) {
      isRecent ||= !isSettled(entry);
      const age = isRecent ? "recent" : "settled";
      // Stop at the limit, but never between entries with the same creation time, because the tally resumes after that
      // time.
      if (left[age] <= 0 && entry._creationTime !== until[feature]) {
        isCounting ||= !isRecent;
        break;
      }
      left[age] -= 1;
      const count = await callOf(reader, entry);
      if (isRecent) recent = addCalls(recent, count);
      else [settled, until[feature]] = [addCalls(settled, count), entry._creationTime];
    }
  }
  return {
    tally: { cycle: cycle.name, until, count: settled },
    count: addCalls(settled, recent),
    isCounting,
  };
}

/**
 * Returns the model call and cost that one entry represents. A model job that ended without token counts is a call of
 * unknown cost, until a second entry reports the counts.
 */
async function callOf({ ctx }: AccountReader, entry: Doc<"entries">): Promise<CallCount> {
  const { origin, key, model, modelCost } = entry;
  const needsJob = origin.kind === "job" && (model === undefined || key !== origin.jobId);
  const job = needsJob ? await ctx.db.get(origin.jobId) : null;
  const isCall = job?.kind === MODEL_JOB_KIND;
  if (model === undefined) return isCall ? { calls: 1, uncostedCalls: 1, cost: "0" } : NO_CALLS;
  const counted = Number(isCall);
  return {
    calls: 1 - counted,
    uncostedCalls: Number(modelCost === undefined) - counted,
    cost: modelCost ?? "0",
  };
}
