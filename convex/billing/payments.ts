import { v } from "convex/values";
import { dashboardUrl } from "../../lib/providers/stripe/settings";
import { operatorOrServiceQuery, operatorQuery, serverQuery } from "../lib/functions";
import { requireCustomer } from "../lib/principal";
import { requireAccount } from "../model/customers/openAccount";
import { requireUndeletedAccount } from "../model/subscriptions/offers/offers";
import { paymentsValidator, readPayments } from "../model/subscriptions/payments/view";
import { cacheBustingArgs } from "../tables/validators";

export const experimental_reuseContext = true;

export const get = operatorOrServiceQuery({
  allowReadOnly: true,
  args: { externalId: v.string(), ...cacheBustingArgs },
  returns: paymentsValidator,
  handler: async (ctx, { externalId }) =>
    await readPayments(ctx, await requireCustomer(ctx, externalId), Date.now()),
});

/** For the dashboard, whose invoices open in Stripe's dashboard. */
export const ofAccount = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...cacheBustingArgs },
  returns: paymentsValidator,
  handler: async (ctx, { accountId }) =>
    await readPayments(ctx, await requireAccount(ctx, accountId), Date.now(), ({ id }) =>
      dashboardUrl(process.env, `invoices/${id}`),
    ),
});

/**
 * For the hosted page, whose link the web server has verified. An invoice's page shows the customer's address, so only
 * a link that allows billing gets its URL.
 */
export const hosted = serverQuery({
  args: { accountId: v.string(), allowBilling: v.boolean(), ...cacheBustingArgs },
  returns: paymentsValidator,
  handler: async (ctx, { accountId, allowBilling }) => {
    const payments = await readPayments(
      ctx,
      await requireUndeletedAccount(ctx, accountId),
      Date.now(),
      ({ url }) => (allowBilling ? url : null),
    );
    if (!allowBilling) for (const purchase of payments.purchases.newest) delete purchase.invoiceId;
    return payments;
  },
});
