import { v } from "convex/values";
import type { AgreementsReadResult } from "../../../lib/rules/billing/provider";
import { forEachConcurrently } from "../../../lib/shared/concurrently";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import { internalAction } from "../../lib/conflictRetry";
import type { AccountProvider, UnreadMeter } from "../ledger/agreements";
import { ADAPTERS } from "./providers";

/** Kinde limits concurrent requests, and a customer's first job waits for the reads of its meters. */
const METER_READ_CONCURRENCY = 5;

/**
 * Reads an account's billing agreements (subscriptions) from its provider and stores any changes. For a new customer, it
 * also records the usage that is already on their meters. Returns false if it fails. Until it succeeds, usage is
 * recorded under the last known agreement, or under none.
 */
export async function syncAgreements(ctx: ActionCtx, accountId: Id<"accounts">): Promise<boolean> {
  const account: AccountProvider = await ctx.runQuery(internal.agreements.providerOf, { accountId });
  try {
    const read: AgreementsReadResult | null = account.isLab
      ? { sentAtMs: Date.now(), listed: [], anchorMs: null }
      : await ADAPTERS[account.provider].readAgreements(ctx, accountId, account.isAnchorOpen);
    if (read === null) return false;
    const { readEarlierTotal, ...list } = read;
    const unread: UnreadMeter[] = await ctx.runMutation(internal.agreements.learn, { accountId, ...list });
    if (readEarlierTotal !== undefined) await adoptEarlierTotals(ctx, unread, readEarlierTotal);
    return true;
  } catch (error) {
    // oxlint-disable-next-line no-console -- The console is the function log on Convex.
    console.error(`Could not update the agreements of account ${accountId}: ${String(error)}`);
    return false;
  }
}

/** Records each meter's total. A meter that cannot be read is tried again by the drift check, and before its first write. */
async function adoptEarlierTotals(
  ctx: ActionCtx,
  meters: readonly UnreadMeter[],
  readEarlierTotal: NonNullable<AgreementsReadResult["readEarlierTotal"]>,
): Promise<void> {
  await forEachConcurrently(meters, METER_READ_CONCURRENCY, async (meter) => {
    const read = await readEarlierTotal({ ...meter, hasBegun: false });
    if (read.kind === "read")
      await ctx.runMutation(internal.agreements.adoptTotal, {
        meter,
        totalUnits: read.totalUnits,
        untilMs: read.untilMs,
      });
  });
}

/** Reads the agreements after a billing event has added one, because the event does not say when its period began. */
export const run = internalAction({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }): Promise<null> => {
    await syncAgreements(ctx, accountId);
    return null;
  },
});
