import { type Infer, v } from "convex/values";
import { amountsValidator, sumByKey } from "../../../lib/rules/dashboard/totals";
import { blockedFromMs } from "../../../lib/rules/gate/overdue";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { debtsOf } from "../records/openInvoices";
import { chosenBlockDays } from "../records/settings";

/** What a customer owes, and from when it is refused. The gate and every screen take that from here. */

export const overdueValidator = v.object({
  sinceMs: v.number(),
  blocksAtMs: v.union(v.number(), v.null()),
  isBlocked: v.boolean(),
  /** By currency. Empty for Kinde, and until Stripe's invoice has been read. */
  debt: amountsValidator,
});
export type Overdue = Infer<typeof overdueValidator>;

/** Settings are read only for overdue customers, so other admissions never conflict with a change of the settings. */
export async function readOverdue(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
  nowMs: number,
): Promise<Overdue | null> {
  const { overdueSinceMs, hasNeverPaid, stripeCustomerId } = account;
  if (overdueSinceMs === null) return null;
  const debtor = { overdueSinceMs, hasNeverPaid, isUnverified: stripeCustomerId === undefined };
  const blocksAtMs = blockedFromMs(debtor, await chosenBlockDays(ctx));
  const debt = sumByKey((await debtsOf(ctx, account)).map((each) => [each.currency, each.amountRemaining]));
  return { sinceMs: overdueSinceMs, blocksAtMs, isBlocked: nowMs >= (blocksAtMs ?? Infinity), debt };
}
