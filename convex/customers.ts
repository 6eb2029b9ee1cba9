import { v } from "convex/values";
import { internal } from "./_generated/api";
import type { Doc } from "./_generated/dataModel";
import { serviceAction, serviceMutation, serviceQuery } from "./lib/functions";
import { requireCustomer } from "./lib/principal";
import { findStripeAccount, nextCursor } from "./lib/lookups";
import {
  changeCustomer,
  type ChangedCustomer,
  changedCustomerValidator,
} from "./model/customers/changeEffects";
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
import {
  customerPageValidator,
  customerRowValidator,
  filteredCustomers,
  listArgs,
  listCustomers,
  listedIfMatch,
  standingOf,
  TERMS_READ_MAX,
} from "./model/dashboard/customerList";
import { findRollup } from "./model/records/customerIndex";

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

const { only, plan, version } = listArgs;
const pageArgs = {
  cursor: v.nullable(v.string()),
  limit: v.number(),
  query: v.optional(v.string()),
  only,
  plan,
  version,
  ...cacheBustingArgs,
};

/** Lists customers, sorted by external id. With `query`, they are sorted by the text that matched, and with a filter newest first. */
export const list = serviceQuery({
  args: pageArgs,
  returns: v.object({
    customers: v.array(
      customerValidator.extend(customerRowValidator.pick("status", "stage", "planVersion").fields),
    ),
    cursor: v.union(v.string(), v.null()),
  }),
  handler: async (ctx, { cursor, limit, query = "", ...filter }) => {
    const view = async (account: Doc<"accounts">, row?: Doc<"customerRollups"> | null) => ({
      ...(await viewCustomer(ctx, account, Date.now())),
      ...standingOf(row ?? (await findRollup(ctx, account._id))),
    });
    const text = query.trim();
    const isFiltered = (filter.only ?? filter.plan ?? filter.version) !== undefined;
    const linked = text.startsWith("cus_") ? await findStripeAccount(ctx, text) : null;
    if (linked !== null && (await listedIfMatch(ctx, linked, filter)))
      return { customers: [await view(linked)], cursor: null };
    if (text !== "" || isFiltered) {
      const listed = await filteredCustomers(ctx, { ...filter, text });
      if (listed === null) return { customers: [], cursor: null };
      const matches = listed.map(async ({ account, row }) =>
        account.externalId === undefined ? null : await view(account, row),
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
    return { customers: await Promise.all(page.page.map((each) => view(each))), cursor: nextCursor(page) };
  },
});

/** Lists the rows of the dashboard's customer list, for the CSV. */
export const listRows = serviceQuery({
  args: pageArgs,
  returns: customerPageValidator,
  handler: (ctx, { limit, query, ...filter }) => listCustomers(ctx, { ...filter, text: query }, limit),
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
