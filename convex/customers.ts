import { v } from "convex/values";
import { internal } from "./_generated/api";
import { serviceAction, serviceMutation, serviceQuery } from "./lib/functions";
import { requireCustomer } from "./lib/principal";
import { findStripeAccount, nextCursor } from "./lib/lookups";
import {
  changeCustomer,
  type ChangedCustomer,
  changedCustomerValidator,
} from "./model/customers/changeEffects";
import { accountsWithoutSubscription } from "./model/customers/withoutSubscription";
import {
  customerArgs,
  deleteCustomer,
  type SavedCustomer,
  savedCustomerValidator,
} from "./model/customers/customers";
import { customerValidator, viewCustomer } from "./model/customers/view";
import { reportArgs } from "./model/statements/misstated";
import { clickUsage } from "./model/usage/clickUsage";
import { featureUsageValidator, usageOfAllFeatures } from "./model/usage/featureUsage";
import { cacheBustingArgs } from "./tables/validators";
import { readBoundedPage } from "./lib/pagination";
import { matchingAccounts, TERMS_READ_MAX } from "./model/dashboard/customerList";

export const experimental_reuseContext = true;

/** Manages customers by their external ids. Only our server calls these functions, after it has validated the fields. */

export const put = serviceMutation({
  args: { ...customerArgs, dryRun: v.optional(v.boolean()), ...reportArgs },
  returns: changedCustomerValidator,
  handler: (ctx, change): Promise<ChangedCustomer> => changeCustomer(ctx, change, ctx.actor, Date.now()),
});

/** Creates or updates a customer, and links it to `ownerId`, which is a Kinde user id or organization code. */
export const putLinked = serviceAction({
  args: { ...customerArgs, ownerId: v.string() },
  returns: savedCustomerValidator,
  handler: (ctx, { ownerId, ...change }): Promise<SavedCustomer> =>
    ctx.runAction(internal.model.customers.customerLink.put, { change, ownerId, actor: ctx.actor }),
});

export const get = serviceQuery({
  args: { externalId: v.string(), ...cacheBustingArgs },
  returns: v.object({ customer: customerValidator, usage: v.array(featureUsageValidator) }),
  handler: async (ctx, { externalId }) => {
    const account = await requireCustomer(ctx, externalId);
    const nowMs = Date.now();
    return {
      customer: await viewCustomer(ctx, account, nowMs),
      usage: [...(await usageOfAllFeatures(ctx, account, nowMs)), await clickUsage(ctx, account, nowMs)],
    };
  },
});

/** Lists customers, sorted by external id. With `query`, they are sorted by the text that matched. */
export const list = serviceQuery({
  args: {
    cursor: v.union(v.string(), v.null()),
    limit: v.number(),
    query: v.optional(v.string()),
    only: v.optional(v.union(v.literal("no_subscription"), v.literal("uninvoiced"))),
    ...cacheBustingArgs,
  },
  returns: v.object({ customers: v.array(customerValidator), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { cursor, limit, query = "", only }) => {
    const linked = query.trim().startsWith("cus_") ? await findStripeAccount(ctx, query.trim()) : null;
    if (linked !== null) return { customers: [await viewCustomer(ctx, linked, Date.now())], cursor: null };
    if (query.trim() !== "" || only !== undefined) {
      const accounts =
        only === undefined ? matchingAccounts(ctx, query) : await accountsWithoutSubscription(ctx, only);
      if (accounts === null) return { customers: [], cursor: null };
      const matches = accounts.map(async (account) =>
        account.externalId === undefined ? null : await viewCustomer(ctx, account, Date.now()),
      );
      const found = await readBoundedPage(matches, {
        cursor,
        numItems: limit,
        maximumRowsRead: TERMS_READ_MAX,
      });
      return { customers: found.rows, cursor: found.cursor };
    }
    const page = await ctx.db
      .query("accounts")
      .withIndex("by_external_id", (q) => q.gt("externalId", ""))
      .paginate({ numItems: limit, cursor });
    const customers = await Promise.all(page.page.map((account) => viewCustomer(ctx, account, Date.now())));
    return { customers, cursor: nextCursor(page) };
  },
});

export const remove = serviceMutation({
  args: { externalId: v.string() },
  returns: v.object({ accountId: v.string() }),
  handler: async (ctx, { externalId }) => {
    const account = await requireCustomer(ctx, externalId);
    await deleteCustomer(ctx, account, ctx.actor, Date.now());
    return { accountId: account._id };
  },
});
