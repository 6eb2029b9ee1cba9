import { v } from "convex/values";
import { internalMutation } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { requireOpenAccount } from "../customers/openAccount";
import { saveGrant } from "../gate/grants";
import { inUnitOfWork } from "../gate/unitOfWork";
import { AccountReader } from "../pricing/reader";
import { withRefundWindow } from "../records/archiveCut";
import { isRefundable } from "../statements/entryCharge";
import { closedUnitsOf } from "../statements/refundable";
import { refundResultValidator } from "../usage/refundResult";
import { reverseEntry } from "../usage/refunds";

export const experimental_reuseContext = true;

/**
 * Refunds a ledger entry for an operator. This is a separate module so that the customer page's queries do not have to
 * load the gate's write code.
 */
export const refund = internalMutation({
  args: {
    accountId: v.string(),
    entryId: v.string(),
    actor: v.string(),
    grantsClosedUnits: v.optional(v.boolean()),
  },
  returns: refundResultValidator,
  handler: async (ctx, { accountId, entryId, actor, grantsClosedUnits }) => {
    const account = await requireOpenAccount(ctx, accountId);
    const id = ctx.db.normalizeId("entries", entryId);
    const entry = id === null ? null : await ctx.db.get(id);
    if (entry?.accountId !== account._id || !isRefundable(entry))
      return refuse("not_found", await withRefundWindow(ctx, "This customer has no such job or event"));
    const nowMs = Date.now();
    const units = grantsClosedUnits ? await closedUnitsOf(new AccountReader(ctx, account, nowMs), entry) : 0;
    const result = await inUnitOfWork(ctx, account, nowMs, (unit) => reverseEntry(unit, entry, actor));
    const grant = { key: `refund_${entryId}`, feature: entry.feature, units };
    // The refund may have changed the account.
    if (units > 0) await saveGrant(ctx, await requireOpenAccount(ctx, accountId), grant, actor, nowMs);
    return result;
  },
});
