import { v } from "convex/values";

import { allowances } from "../model/accounts/allowances";
import { accountQuery } from "../lib/functions";
import { AccountReader } from "../model/pricing/reader";
import { limitOverrideUnits } from "../model/pricing/limits";
import { readSettings } from "../model/records/settings";
import { clickUsage } from "../model/usage/clickUsage";
import { featureUsageValidator, usageOfAllFeatures } from "../model/usage/featureUsage";
import { balanceFactsOf, balanceFields } from "../model/usage/usagePrice";

export const experimental_reuseContext = true;

/** Queries for the screen that offers the plans. */

/** Returns the monthly reminder credits of each plan, by plan key. */
export const reminderCredits = accountQuery({
  scope: "usage:read",
  args: {},
  returns: v.record(v.string(), v.number()),
  // oxlint-disable-next-line require-await -- the builder takes promises
  handler: async () => ({ ...allowances().unitsByPlan }),
});

/** Returns the balance of every feature. `afterMs` works as in `dashboard.usage.meters`. */
export const limits = accountQuery({
  scope: "usage:read",
  args: { afterMs: v.optional(v.number()) },
  returns: v.object({
    features: v.array(featureUsageValidator.extend(balanceFields)),
    /** The features for which the customer's own limit replaces every plan's. */
    ownLimits: v.array(v.string()),
    spendingCaps: v.record(v.string(), v.number()),
    enforcesClickLimits: v.boolean(),
  }),
  handler: async (ctx) => {
    const [{ account }, nowMs] = [ctx.principal, Date.now()];
    const reader = new AccountReader(ctx, account, nowMs);
    const all = [...(await usageOfAllFeatures(ctx, account, nowMs)), await clickUsage(ctx, account, nowMs)];
    return {
      features: await Promise.all(
        all.map(async (usage) => ({
          ...usage,
          ...(await balanceFactsOf(reader, usage.feature)),
        })),
      ),
      ownLimits: Object.keys(await limitOverrideUnits(ctx, account._id)),
      spendingCaps: account.maxOverage ?? {},
      enforcesClickLimits: (await readSettings(ctx)).enforceKindeClickLimits,
    };
  },
});
