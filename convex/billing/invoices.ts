import { v } from "convex/values";
import { invoiceViewValidator } from "../../lib/stripe/invoices";
import { operatorOrServiceQuery, requireCustomer } from "../lib/functions";
import { listInvoices } from "../model/invoices/store";

export const experimental_reuseContext = true;

export const list = operatorOrServiceQuery({
  allowReadOnly: true,
  args: { externalId: v.string() },
  returns: v.object({ invoices: v.array(invoiceViewValidator) }),
  handler: async (ctx, { externalId }) => ({
    invoices: await listInvoices(ctx, await requireCustomer(ctx, externalId)),
  }),
});
