import { type ObjectType, v } from "convex/values";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { isZeroPrice, priceRuleValidator } from "../../../lib/rules/billing/prices";
import { leaseHasEnded } from "../../../lib/rules/gate/lease";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import { runningJobs } from "../../lib/lookups";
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

/** What a balance on a screen needs beside the feature's usage. */
export const balanceFields = {
  ...usagePriceFields,
  /** What each running job has spent of its hold. Absent for clicks. */
  running: v.optional(v.array(v.object({ cycle: v.string(), usedUnits: v.number() }))),
};

export async function balanceFactsOf(
  reader: AccountReader,
  feature: string,
): Promise<ObjectType<typeof balanceFields>> {
  const { ctx, account, nowMs } = reader;
  const price = await usagePriceOf(reader, feature);
  if (feature === FEATURE_CLICKS) return price;
  const jobs = await reader.once("listed jobs", () => runningJobs(ctx, account._id));
  const running = jobs.filter((job) => job.feature === feature && !leaseHasEnded(job, nowMs));
  return { ...price, running: running.map(({ cycle, usedUnits }) => ({ cycle, usedUnits })) };
}
