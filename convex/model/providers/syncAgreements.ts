import { v } from "convex/values";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import type { ActionCtx } from "../../_generated/server";
import { internalAction } from "../../lib/conflictRetry";
import type { AccountProvider } from "../ledger/agreements";
import { ADAPTERS } from "./providers";

/** The ids of the listed agreements, or undefined if the read failed. */
export type AgreementSyncResult = string[] | undefined;

/**
 * Reads an account's billing agreements (subscriptions) from its provider and stores any changes. Callers continue even
 * if it fails. Until it succeeds, usage is recorded under the last known agreement, or under none.
 */
export async function syncAgreements(
  ctx: ActionCtx,
  accountId: Id<"accounts">,
): Promise<AgreementSyncResult> {
  const account: AccountProvider = await ctx.runQuery(internal.agreements.providerOf, { accountId });
  try {
    const read = account.isLab
      ? { sentAtMs: Date.now(), listed: [], anchorMs: null }
      : await ADAPTERS[account.provider].readAgreements(ctx, accountId, account.isAnchorOpen);
    if (read === null) return undefined;
    await ctx.runMutation(internal.agreements.learn, { accountId, ...read });
    return read.listed.map(({ agreementId }) => agreementId);
  } catch (error) {
    // oxlint-disable-next-line no-console -- The console is the function log on Convex.
    console.error(`Could not update the agreements of account ${accountId}: ${String(error)}`);
    return undefined;
  }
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
