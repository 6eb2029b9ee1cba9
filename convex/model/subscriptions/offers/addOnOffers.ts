import { type Infer, v } from "convex/values";
import { formatMoney } from "../../../../lib/rules/billing/money";
import { addedTexts } from "../../../../lib/rules/dashboard/price-sentence";
import { asSeatTerms, isBilledAlike } from "../../../../lib/rules/pricing/add-ons";
import { must } from "../../../../lib/shared/assert";
import { sortPlansForDisplay } from "../../../../lib/providers/stripe/offers";
import { unitLookup } from "../../../../lib/rules/billing/features";
import { allFeatures } from "../../catalog/features";
import type { LocalPlan } from "../../catalog/plans";
import { currentAddOnsAsPaid } from "../../pricing/addOns";
import type { AccountReader } from "../../pricing/reader";

export const addOnOfferValidator = v.object({
  key: v.string(),
  name: v.string(),
  description: v.union(v.string(), v.null()),
  flags: v.record(v.string(), v.boolean()),
  price: v.string(),
  terms: v.string(),
  count: v.number(),
  currency: v.string(),
  amount: v.string(),
  per: v.union(v.literal("month"), v.literal("year")),
});

/** Lists the add-ons that fit the customer's plan. One that it has is shown in the customer's version. */
export async function listAddOnOffers(
  reader: AccountReader,
  addOns: readonly LocalPlan[],
): Promise<Infer<typeof addOnOfferValidator>[]> {
  const { ctx, account } = reader;
  const plan = await reader.plan();
  if (!plan?.fee || account.isTrial) return [];
  const versions = [plan, await reader.storedPlan(plan.key)];
  const fitting = addOns.filter((each) => versions.every((own) => isBilledAlike(own, each)));
  if (fitting.length === 0) return [];
  const [held, features] = [await currentAddOnsAsPaid(reader), await allFeatures(ctx)];
  const unitOf = unitLookup(features);
  return sortPlansForDisplay(fitting, 1).map((listed) => {
    const { key, name, description = null } = listed;
    const own = held.find(({ planKey }) => planKey === key);
    const terms = own?.terms ?? asSeatTerms(listed);
    const { amount, per = "month" } = must(terms.fee, `the add-on ${key} has no fee`);
    const currency = must(terms.currency, `the add-on ${key} has no currency`);
    const added = addedTexts({ included: terms.includedPerSeat, limits: terms.limits }, unitOf);
    return {
      key,
      name,
      description,
      flags: terms.flags ?? {},
      price: `${formatMoney(amount, currency)} a ${per}`,
      // Flags have no names for buyers, so the name of the add-on stands for them.
      terms: added.length === 0 ? `Adds ${name} to the plan.` : `Each adds ${added.join(" and ")}.`,
      count: own?.seats ?? 0,
      currency,
      amount,
      per,
    };
  });
}
