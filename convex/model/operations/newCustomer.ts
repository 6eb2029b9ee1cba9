import { v } from "convex/values";
import { internalMutation } from "../../_generated/server";
import { changeCustomer } from "../customers/changeEffects";
import { warningValidator } from "../customers/changeWarnings";

export const experimental_reuseContext = true;

const nullableString = v.union(v.string(), v.null());

/**
 * Creates a customer for an operator. This is a separate module so that the customer page's queries do not have to load
 * the checks of earlier statements.
 */
export const create = internalMutation({
  args: {
    externalId: v.string(),
    name: v.string(),
    email: nullableString,
    plan: nullableString,
    actor: v.string(),
  },
  returns: v.object({ accountId: v.string(), warnings: v.array(warningValidator) }),
  handler: async (ctx, { actor, ...change }) => {
    const { customer, warnings } = await changeCustomer(ctx, change, actor, Date.now());
    return { accountId: customer.accountId, warnings };
  },
});
