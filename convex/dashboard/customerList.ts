import { v } from "convex/values";
import { operatorMutation, operatorQuery } from "../lib/functions";
import { findAccountByExternalId } from "../lib/lookups";
import { changeCustomer } from "../model/customers/changeEffects";
import { warningValidator } from "../model/customers/changeWarnings";
import { newCustomerErrors } from "../../lib/rules/dashboard/new-customer";
import { customerPageValidator, listArgs, listCustomers } from "../model/dashboard/customerList";

export const experimental_reuseContext = true;

const PAGE = 20;
const EXPORT_PAGE = 500;

export const list = operatorQuery({
  allowReadOnly: true,
  args: { ...listArgs, isExport: v.optional(v.boolean()) },
  returns: customerPageValidator,
  handler: (ctx, { isExport, ...args }) => listCustomers(ctx, args, isExport ? EXPORT_PAGE : PAGE),
});

/** Creates a customer. Unlike the API's upsert, it never changes an existing one. `errors` has a message per field. */
export const add = operatorMutation({
  args: { externalId: v.string(), name: v.string(), email: v.string(), plan: v.nullable(v.string()) },
  returns: v.union(
    v.object({ kind: v.literal("created"), accountId: v.string(), warnings: v.array(warningValidator) }),
    v.object({ kind: v.literal("invalid"), errors: v.record(v.string(), v.string()) }),
  ),
  handler: async (ctx, fields) => {
    const { externalId, name, email, plan } = fields;
    const errors = newCustomerErrors(fields, (await findAccountByExternalId(ctx, externalId)) !== null);
    if (Object.keys(errors).length > 0) return { kind: "invalid" as const, errors };
    const change = { externalId, name: name || externalId, email: email || null, plan };
    const { customer, warnings } = await changeCustomer(ctx, change, ctx.actor, Date.now());
    return { kind: "created" as const, accountId: customer.accountId, warnings };
  },
});
