import { type Infer, v } from "convex/values";
import { cycleAt } from "../../../lib/rules/billing/cycle";
import { storedFieldValidators } from "../../../lib/rules/pricing/fields";
import { isSameValue } from "../../../lib/shared/same-value";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { isFeeCollectedByStripe } from "../../lib/subscribers";
import { planSubject } from "./history";
import { customersOf, CUSTOMERS_READ_MAX, CYCLE_MS_MAX } from "./pendingEdits";

/** The maximum number of price edits read. An operator can still correct an older mistaken fee through the API. */
const EDITS_READ_MAX = 100;

export const feeTermsValidator = v.object({
  ...storedFieldValidators(["currency", "fee"]),
  /** Whether the plan's latest price edit stored this fee. */
  isLatest: v.boolean(),
});
type FeeTerms = Infer<typeof feeTermsValidator>;

/**
 * Returns the plan's fees that a customer may still owe for an open cycle, newest first. These are the fees in force
 * during the last month, going back no further than the last fee correction. A rise that has only waited, for every
 * customer, is left out.
 */
export async function recentFeesOf(
  ctx: Pick<QueryCtx, "db">,
  plan: Doc<"plans">,
  nowMs: number,
): Promise<FeeTerms[]> {
  const rows = await ctx.db
    .query("priceTerms")
    .withIndex("by_subject", (q) => q.eq("subject", planSubject(plan.key)))
    .order("desc")
    .take(EDITS_READ_MAX);
  const fees: FeeTerms[] = [];
  // The rows since the fee last changed.
  let waiting: FeeTerms[] = [];
  let [replacedRevision, untilMs] = [Infinity, Infinity];
  let starts: number[] | null | undefined;
  const live = rows.filter(({ revision = 0, replaces }) => {
    if (revision >= replacedRevision) return false;
    replacedRevision = replaces?.revision ?? Infinity;
    return true;
  });
  for (const [index, { currency, fee, correctsFee, fromMs, isDeferred }] of live.entries()) {
    waiting.push({ currency, fee, isLatest: index === 0 });
    const isLast = correctsFee ?? (fromMs < nowMs - CYCLE_MS_MAX || index === live.length - 1);
    if (!isLast && isSameValue(fee, live[index + 1]?.fee)) continue;
    if (isDeferred && !isLast) starts ??= await startsOfCustomers(ctx, plan, nowMs);
    const wasReached = starts?.some((atMs) => atMs >= fromMs && atMs <= untilMs) ?? true;
    if (!isDeferred || isLast || wasReached) fees.push(...waiting);
    if (isLast) break;
    [waiting, untilMs] = [[], fromMs];
  }
  return fees;
}

/** When each customer on statements last took the plan's newest terms. Null if some were not read. */
async function startsOfCustomers(
  ctx: Pick<QueryCtx, "db">,
  plan: Doc<"plans">,
  nowMs: number,
): Promise<number[] | null> {
  const { customers, hasMore } = await customersOf(ctx, plan, CUSTOMERS_READ_MAX);
  return hasMore || plan.isAddOn
    ? null
    : customers
        .filter((account) => !isFeeCollectedByStripe(account))
        .map((account) => Math.max(cycleAt(account, nowMs).startMs, account.planChangedAtMs ?? 0));
}
