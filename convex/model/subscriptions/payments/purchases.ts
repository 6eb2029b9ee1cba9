import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { unitLookup } from "../../../../lib/rules/billing/features";
import { multiplyPrice, roundAmount, sum } from "../../../../lib/rules/billing/money";
import { amountsValidator, type Amounts, sumByCurrency } from "../../../../lib/rules/dashboard/totals";
import { formatNamedAmount } from "../../../../lib/shared/unit-text";
import type { Doc } from "../../../_generated/dataModel";
import { listFeatures } from "../../catalog/features";
import type { AccountReader } from "../../pricing/reader";
import { SOLD_GRANT_PREFIXES } from "../../providers/packBuyers";

/** The packs that a customer has bought, in Checkout or by automatic top-up. */

/** The maximum number of purchases listed. The count and the totals cover all of them. */
const LISTED_MAX = 100;

export const purchasesValidator = v.object({
  count: v.number(),
  totals: amountsValidator,
  newest: v.array(
    v.object({
      grantKey: v.string(),
      invoiceId: v.optional(v.string()),
      source: literals("checkout", "auto_top_up"),
      description: v.string(),
      feature: v.string(),
      units: v.number(),
      currency: v.string(),
      amount: v.string(),
      returnedAmount: v.string(),
      createdAtMs: v.number(),
    }),
  ),
});
type Purchases = Infer<typeof purchasesValidator>;

/**
 * Finds the grants that the customer bought, by the prefix of their keys. Grants have no index by date, because
 * every job that spends a grant would have to update that index.
 */
export async function soldGrants(reader: AccountReader): Promise<Doc<"grants">[]> {
  const { ctx, account } = reader;
  if (account.grantCounts === undefined) return [];
  const withPrefix = (prefix: string): Promise<Doc<"grants">[]> =>
    ctx.db
      .query("grants")
      .withIndex("by_account_key", (q) =>
        q.eq("accountId", account._id).gt("key", prefix).lt("key", `${prefix}~`),
      )
      .collect();
  return await reader.once("sold grants", async () =>
    (await Promise.all(SOLD_GRANT_PREFIXES.map(withPrefix))).flat(),
  );
}

/** Writes each sum with all digits of its currency's minor unit. */
export const totalsByCurrency = (lines: Parameters<typeof sumByCurrency>[0]): Amounts =>
  Object.fromEntries(
    Object.entries(sumByCurrency(lines)).map(([currency, amount]) => [
      currency,
      roundAmount(amount, currency),
    ]),
  );

export async function readPurchases(reader: AccountReader): Promise<Purchases> {
  const { stripeTestUntilMs = 0 } = reader.account;
  // Leave out what was bought with a test card before the seller went live.
  const sold = (await soldGrants(reader))
    .filter(({ key, createdAtMs }) => createdAtMs > stripeTestUntilMs || key.startsWith("cs_live_"))
    .flatMap((grant) => (grant.sale === undefined ? [] : { ...grant, sale: grant.sale }))
    .toSorted((a, b) => b._creationTime - a._creationTime);
  const unitOf = unitLookup(await listFeatures(reader.ctx));
  return {
    count: sold.length,
    totals: totalsByCurrency(sold.map(({ sale }) => ({ ...sale, amount: sale.netAmount }))),
    newest: sold.slice(0, LISTED_MAX).map(({ key, feature, sale, createdAtMs, ...grant }) => {
      const [units, { currency, amount, netAmount }] = [grant.originalUnits ?? grant.units, sale];
      return {
        grantKey: key,
        invoiceId: grant.invoiceId,
        source: key.startsWith("in_") ? "auto_top_up" : "checkout",
        description: formatNamedAmount(units, unitOf(feature)),
        feature,
        units,
        currency,
        amount: roundAmount(amount, currency),
        returnedAmount: roundAmount(sum([amount, multiplyPrice(netAmount, -1)]), currency),
        createdAtMs,
      };
    }),
  };
}
