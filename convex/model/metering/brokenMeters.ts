import { v } from "convex/values";
import type { Doc } from "../../_generated/dataModel";
import { internalMutation, type MutationCtx } from "../../_generated/server";
import { newestReview } from "../ledger/meterReviews";
import { closingOf, ledgerSumOf } from "../ledger/meterState";
import { openReview } from "../records/reviews";

export const experimental_reuseContext = true;

/** Called after reporting or reconciling a meter has thrown. Without `detail`, only a negative total opens a review. */
export const review = internalMutation({
  args: { meterId: v.id("meters"), detail: v.optional(v.string()) },
  returns: v.null(),
  handler: async (ctx, { meterId, detail }) => {
    const nowMs = Date.now();
    const meter = await ctx.db.get(meterId);
    if (meter !== null && (await reviewNegativeTotal(ctx, meter, nowMs))) return null;
    const finding = {
      kind: "repeated_failure",
      subject: meterId,
      accountId: meter?.accountId ?? null,
    } as const;
    if (detail !== undefined)
      await openReview(ctx, { ...finding, detail: `not reconciled: ${detail}`, nowMs });
    return null;
  },
});

/** An open meter cannot be reported while its total is negative. Returns whether it is. */
async function reviewNegativeTotal(ctx: MutationCtx, meter: Doc<"meters">, nowMs: number): Promise<boolean> {
  const { _id: subject, accountId, feature, cycle } = meter;
  const units = await ledgerSumOf(ctx, subject);
  if (units >= 0n || (await closingOf(ctx, meter)) <= nowMs) return false;
  const kind = "repeated_failure";
  // Compared with stored text: rewording the detail would reopen resolved reviews.
  const detail = `${feature} ${cycle} comes to ${units} units: more was taken back than was booked, and nothing is sent`;
  if ((await newestReview(ctx, meter, kind, "decided"))?.detail !== detail)
    await openReview(ctx, { kind, subject, accountId, detail, nowMs });
  return true;
}
