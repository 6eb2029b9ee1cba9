import { type ObjectType, v } from "convex/values";
import { isZeroPrice, priceRuleValidator } from "../../../lib/rules/billing/prices";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import { priceOfLine } from "../pricing/prices";
import type { AccountReader } from "../pricing/reader";
import { termsAt } from "../pricing/terms";

export const usagePriceFields = {
  /** Whether usage beyond the included and prepaid units costs money. */
  isPriced: v.boolean(),
  /** Absent if the usage is free, or only the provider knows its price. */
  price: v.optional(v.object({ rule: priceRuleValidator, currency: v.string() })),
};

/** Returns the price that the customer's statement would give to a billable unit that is used now. */
export async function usagePriceOf(
  reader: AccountReader,
  feature: string,
): Promise<ObjectType<typeof usagePriceFields>> {
  const terms = await termsAt(reader, feature);
  if (!(await terms.isPriced())) return { isPriced: false };
  const { name: cycle, startMs: cycleStartMs, endMs: cycleEndMs } = reader.cycle;
  const agreementId = agreementAt(await reader.agreements(), reader.nowMs);
  const meter = { feature, agreementId, cycle, cycleStartMs, cycleEndMs };
  const { price } = await priceOfLine(reader, meter, terms);
  if (price === null) return { isPriced: true };
  return isZeroPrice(price.rule) ? { isPriced: false } : { isPriced: true, price };
}
