import { type Infer, v } from "convex/values";

import { SECOND_MS } from "../lib/shared/durations";
import { internal } from "./_generated/api";
import { internalQuery } from "./_generated/server";
import { runOne } from "./lib/accountRunner";
import { accountAction } from "./lib/functions";
import { reconciler } from "./model/metering/reconcileRun";
import { reportOne } from "./model/metering/reportRun";

export const experimental_reuseContext = true;

/** For customers who want to see for themselves that the meters they are billed by are right. */

/** What was read so short a while ago says the same still, and nobody can drive the provider by asking again. */
const READ_AGAIN_AFTER_MS = 15 * SECOND_MS;

const checkedValidator = v.union(
  v.object({
    kind: v.literal("checked"),
    /** Those that the provider has, and of them: written over because they differed, and not read. */
    meters: v.number(),
    repaired: v.number(),
    unread: v.number(),
    /** Written over without being seen to be right afterwards. */
    errors: v.number(),
  }),
  v.object({ kind: v.literal("too_soon"), readAtMs: v.number() }),
);
type Checked = Infer<typeof checkedValidator>;

/** Sends what is due and reads the account's meters, as the nightly run does: one that differs is put right and read back. */
export const check = accountAction({
  scope: null,
  args: {},
  returns: checkedValidator,
  handler: async ({ accountId, ...ctx }): Promise<Checked> => {
    const readAtMs: number | null = await ctx.runQuery(internal.ownMeters.lastReadAtMs, { accountId });
    if (readAtMs !== null && Date.now() - readAtMs < READ_AGAIN_AFTER_MS)
      return { kind: "too_soon", readAtMs };
    // Calls that come at the same moment all find the same last reading.
    const asking = { who: accountId, act: "check_meters" as const };
    const mayAsk: boolean = await ctx.runMutation(internal.model.providers.throttle.take, asking);
    if (!mayAsk) return { kind: "too_soon", readAtMs: readAtMs ?? Date.now() };
    // What is due anyway is no difference that somebody has to hear of.
    await reportOne(ctx, accountId);
    const { counts, findings: meters } = await runOne(ctx, reconciler, accountId);
    const { repaired = 0, unread = 0, errors = 0 } = counts;
    const atProvider = meters.filter(({ isAtProvider }) => isAtProvider);
    return { kind: "checked", meters: atProvider.length, repaired, unread, errors };
  },
});

/** When one of the account's meters was read last, whatever came of it. */
export const lastReadAtMs = internalQuery({
  args: { accountId: v.id("accounts") },
  returns: v.union(v.number(), v.null()),
  handler: async (ctx, { accountId }) => {
    const newest = await ctx.db
      .query("evidence")
      .withIndex("by_account", (q) => q.eq("accountId", accountId))
      .order("desc")
      .first();
    return newest === null ? null : (newest.seenAtMs ?? newest.atMs);
  },
});
