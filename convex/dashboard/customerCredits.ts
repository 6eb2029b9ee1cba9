import { stream } from "convex-helpers/server/stream";
import { v } from "convex/values";
import { packRevenueValidator } from "../../lib/providers/stripe/purchases";
import { operatorMutation, operatorQuery } from "../lib/functions";
import { refuse } from "../lib/refuse";
import { readBoundedPage } from "../lib/pagination";
import { requireAccount, requireOpenAccount } from "../model/customers/openAccount";
import { internal } from "../_generated/api";
import { exemptGrantsFromCaps } from "../model/customers/overrides";
import { listRefundable, refundableValidator } from "../model/statements/refundable";
import { AccountReader } from "../model/pricing/reader";
import {
  grantArgs,
  grantValidator,
  revokeGrant,
  savedGrantValidator,
  saveGrant,
  viewGrant,
} from "../model/gate/grants";
import { type RefundResult, refundResultValidator } from "../model/usage/refundResult";
import schema from "../schema";
import { cacheBustingArgs } from "../tables/validators";

export const experimental_reuseContext = true;

/** A customer's grants and refunds. Repeating any of the mutations changes nothing further. */

const GRANTS_PAGE = 10;
const GRANT_KEY_LENGTH_MAX = 200;

const nullableString = v.union(v.string(), v.null());
const accountArg = { accountId: v.string() };

export const grants = operatorQuery({
  allowReadOnly: true,
  args: { ...accountArg, cursor: nullableString, ...cacheBustingArgs },
  returns: v.object({
    grants: v.array(grantValidator.extend({ sale: v.optional(packRevenueValidator) })),
    cursor: nullableString,
  }),
  handler: async (ctx, { accountId, cursor }) => {
    const { _id } = await requireAccount(ctx, accountId);
    const all = stream(ctx.db, schema)
      .query("grants")
      .withIndex("by_account", (q) => q.eq("accountId", _id))
      .order("desc");
    const page = await readBoundedPage(all, { cursor, numItems: GRANTS_PAGE });
    return {
      grants: page.rows.map((row) => ({ ...viewGrant(row, Date.now()), sale: row.sale })),
      cursor: page.cursor,
    };
  },
});

/** Creates a grant. `pastCaps` lists the keys of the feature's caps that should stop counting prepaid units. */
export const grant = operatorMutation({
  args: { ...accountArg, ...grantArgs, pastCaps: v.optional(v.array(v.string())) },
  returns: savedGrantValidator,
  handler: async (ctx, { accountId, pastCaps = [], ...input }) => {
    if (input.key === "" || input.key.length > GRANT_KEY_LENGTH_MAX)
      refuse("invalid", `key must have 1 to ${GRANT_KEY_LENGTH_MAX} characters`);
    const account = await requireOpenAccount(ctx, accountId);
    const saved = await saveGrant(ctx, account, input, ctx.actor, Date.now());
    if (pastCaps.length > 0)
      await exemptGrantsFromCaps(ctx, account, saved.grant.feature, pastCaps, ctx.actor, Date.now());
    return saved;
  },
});

export const revoke = operatorMutation({
  args: { ...accountArg, key: v.string() },
  returns: grantValidator,
  handler: async (ctx, { accountId, key }) =>
    await revokeGrant(ctx, await requireOpenAccount(ctx, accountId), key, ctx.actor, Date.now()),
});

export const refundable = operatorQuery({
  allowReadOnly: true,
  args: { ...accountArg, cycle: v.string(), key: v.string() },
  returns: v.array(refundableValidator),
  handler: async (ctx, { accountId, ...filter }) =>
    await listRefundable(new AccountReader(ctx, await requireAccount(ctx, accountId), Date.now()), filter),
});

/** With `grantsClosedUnits`, the units that would lapse in a closed cycle also become a grant. */
export const refund = operatorMutation({
  args: { ...accountArg, entryId: v.string(), grantsClosedUnits: v.optional(v.boolean()) },
  returns: refundResultValidator,
  handler: (ctx, entry): Promise<RefundResult> =>
    ctx.runMutation(internal.model.operations.entryRefund.refund, { ...entry, actor: ctx.actor }),
});
