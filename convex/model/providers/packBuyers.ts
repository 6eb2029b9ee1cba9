import { isFreePlan } from "../../../lib/rules/billing/prices";
import type { AccountReader } from "../pricing/reader";
import { collectorOf } from "./collector";

/** The prefixes of the keys of purchased grants: the id of a Checkout Session, or of an automatic top-up's invoice. */
export const SOLD_GRANT_PREFIXES = ["cs_", "in_"] as const;

/** Whether the customer pays only for packs. It then gets no invoice that an adjustment could go on. */
export async function buysOnlyPacks(reader: AccountReader): Promise<boolean> {
  const { ctx, account } = reader;
  if (account.stripeCustomerId === undefined || collectorOf(account) !== "seller") return false;
  const plan = await reader.plan();
  if (plan !== null && !isFreePlan(plan)) return false;
  for (const prefix of SOLD_GRANT_PREFIXES) {
    const grant = await ctx.db
      .query("grants")
      .withIndex("by_account_key", (q) =>
        q.eq("accountId", account._id).gt("key", prefix).lt("key", `${prefix}~`),
      )
      .first();
    if (grant !== null) return true;
  }
  return false;
}
