import { type Infer, v } from "convex/values";
import { storedFields } from "../../../lib/pricing/fields";
import type { QueryCtx } from "../../_generated/server";
import { planSubject } from "../catalog/history";
import { CYCLE_MS_MAX } from "../catalog/pendingEdits";

/** A mistake that more price edits have followed can still be corrected through the API. */
const EDITS_READ_MAX = 100;

export const feeTermsValidator = v.object(storedFields(["currency", "fee"]));
type FeeTerms = Infer<typeof feeTermsValidator>;

/** The fees of a plan that an open cycle can still owe, newest first: those of the last month, since its last correction. */
export async function recentFeesOf(
  ctx: Pick<QueryCtx, "db">,
  planKey: string,
  nowMs: number,
): Promise<FeeTerms[]> {
  const rows = await ctx.db
    .query("priceTerms")
    .withIndex("by_subject", (q) => q.eq("subject", planSubject(planKey)))
    .order("desc")
    .take(EDITS_READ_MAX);
  const fees: FeeTerms[] = [];
  for (const { currency, fee, correctsFee, fromMs } of rows) {
    fees.push({ currency, fee });
    if (correctsFee || fromMs < nowMs - CYCLE_MS_MAX) break;
  }
  return fees;
}
