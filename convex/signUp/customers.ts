import { serviceMutation } from "../lib/functions";
import { findAccountByExternalId } from "../lib/lookups";
import { customerArgs, saveCustomer, savedCustomerValidator } from "../model/customers/customers";
import { viewCustomer } from "../model/customers/view";

export const experimental_reuseContext = true;

/**
 * Returns the customer, or creates it if it does not exist. This is one transaction, so a repeated sign-up cannot
 * overwrite a plan that was bought in between.
 */
export const getOrCreate = serviceMutation({
  args: customerArgs,
  returns: savedCustomerValidator,
  handler: async (ctx, fields) => {
    const account = await findAccountByExternalId(ctx, fields.externalId);
    return account === null
      ? await saveCustomer(ctx, fields, null, ctx.actor, Date.now())
      : { customer: await viewCustomer(ctx, account, Date.now()), created: false };
  },
});
