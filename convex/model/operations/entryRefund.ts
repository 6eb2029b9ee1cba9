import { v } from "convex/values";
import { internalMutation } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { requireOpenAccount } from "../customers/openAccount";
import { inUnitOfWork } from "../gate/unitOfWork";
import { withRefundWindow } from "../records/archiveCut";
import { isRefundable } from "../statements/refundable";
import { refundResultValidator } from "../usage/refundResult";
import { reverseEntry } from "../usage/refunds";

export const experimental_reuseContext = true;

/**
 * Refunds a ledger entry for an operator. This is a separate module so that the customer page's queries do not have to
 * load the gate's write code.
 */
export const refund = internalMutation({
  args: { accountId: v.string(), entryId: v.string(), actor: v.string() },
  returns: refundResultValidator,
  handler: async (ctx, { accountId, entryId, actor }) => {
    const account = await requireOpenAccount(ctx, accountId);
    const id = ctx.db.normalizeId("entries", entryId);
    const entry = id === null ? null : await ctx.db.get(id);
    if (entry?.accountId !== account._id || !isRefundable(entry))
      return refuse("not_found", await withRefundWindow(ctx, "This customer has no such job or event"));
    return await inUnitOfWork(ctx, account, Date.now(), (unit) => reverseEntry(unit, entry, actor));
  },
});
