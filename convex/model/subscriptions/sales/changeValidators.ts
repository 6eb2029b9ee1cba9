import { literals } from "convex-helpers/validators";
import { type Infer, v } from "convex/values";
import { addOnsValidator } from "../../../../lib/rules/pricing/add-ons";
import { textFields } from "../../../../lib/shared/warning";
import { customerValidator } from "../../customers/view";

/** The request to change a subscription, and its result. */

export const changeArgs = {
  externalId: v.string(),
  /** The request changes only what it names. Otherwise it needs `plan`, and replaces what is scheduled. */
  isPartial: v.optional(v.boolean()),
  plan: v.optional(v.string()),
  seats: v.optional(v.number()),
  resume: v.optional(v.boolean()),
  endTrial: v.optional(v.boolean()),
  addOns: v.optional(addOnsValidator),
  dryRun: v.optional(v.boolean()),
  correctFee: v.optional(v.boolean()),
  maxCharge: v.optional(v.string()),
  prices: v.optional(v.union(v.literal("current"), v.literal("keep"))),
  /** Names the terms that the dashboard showed for `prices: "current"`. */
  previewId: v.optional(v.string()),
};

/** Null if only Stripe knows the amount. */
const amount = v.union(v.string(), v.null());

const quoteValidator = v.object({
  collector: v.literal("stripe"),
  plan: v.string(),
  seats: v.number(),
  addOns: v.optional(addOnsValidator),
  currency: v.string(),
  previousMonthlyAmount: amount,
  monthlyAmount: amount,
  previousYearlyAmount: v.optional(v.string()),
  yearlyAmount: v.optional(v.string()),
  estimatedCharge: amount,
  estimatedCredit: amount,
  unbilledUsage: amount,
  pendingItems: v.string(),
  /** Null if the subscription ends. */
  renewal: v.union(
    v.object({
      plan: v.string(),
      seats: v.number(),
      addOns: v.optional(addOnsValidator),
      monthlyAmount: amount,
      yearlyAmount: v.optional(v.string()),
    }),
    v.null(),
  ),
  /** Null if the change applies at once. */
  startsAt: v.union(v.string(), v.null()),
  removesNextPlan: v.boolean(),
});

export const changeWarningValidator = v.object({
  code: literals(
    "cancellation_undone",
    "scheduled_change_undone",
    "trial_enlarged",
    "next_plan_not_restored",
    "add_on_overridden",
    "fee_still_owed",
    "used_units_kept",
  ),
  ...textFields,
});

export const subscriptionChangeResultValidator = v.object({
  quote: v.optional(quoteValidator),
  customer: customerValidator,
  /** The payment page's URL, if an increase takes effect only once it is paid. */
  paymentUrl: v.union(v.string(), v.null()),
  warnings: v.array(changeWarningValidator),
});
export type SubscriptionChangeResult = Infer<typeof subscriptionChangeResultValidator>;
