import { stripeMode } from "../../../lib/providers/stripe/settings";
import { sha256Hex } from "../../../lib/shared/sha256";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";

/** Remembers a deleted customer's trial by a hash of its id, so that signing up again brings no second one. */

type Account = Doc<"accounts">;

/** A trial in test mode does not count in live mode. */
const hashOf = (externalId: string): Promise<string> => sha256Hex(`${stripeMode(process.env)} ${externalId}`);

export async function hasHadTrial(
  ctx: Pick<QueryCtx, "db">,
  { hadTrial, externalId }: Pick<Account, "hadTrial" | "externalId">,
): Promise<boolean> {
  if (hadTrial || externalId === undefined) return hadTrial ?? false;
  const idHash = await hashOf(externalId);
  const past = ctx.db.query("pastTrials").withIndex("by_hash", (q) => q.eq("idHash", idHash));
  return (await past.first()) !== null;
}

export async function rememberTrial(ctx: MutationCtx, { hadTrial, externalId }: Account): Promise<void> {
  if (hadTrial && externalId !== undefined)
    await ctx.db.insert("pastTrials", { idHash: await hashOf(externalId) });
}
