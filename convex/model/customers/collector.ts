import { literals } from "convex-helpers/validators";
import type { Infer } from "convex/values";
import { isAtProvider } from "../../../lib/billing/provider";
import { stripeSettings } from "../../../lib/stripe/settings";
import type { Doc } from "../../_generated/dataModel";

/** Who collects a customer's fees and usage charges. */

export const collectorValidator = literals("seller", "stripe", "kinde");
export type Collector = Infer<typeof collectorValidator>;

/** A link alone is not enough: a customer that has only bought a pack has no subscription that could invoice it. */
export function collectorOf(account: Doc<"accounts">): Collector {
  if (isAtProvider(account)) return "kinde";
  const { stripeCustomerId, stripeSubscription, isStripeIdle } = account;
  const isLinked = stripeCustomerId !== undefined && stripeSettings(process.env) !== null;
  return isLinked && (stripeSubscription !== undefined || !isStripeIdle) ? "stripe" : "seller";
}
