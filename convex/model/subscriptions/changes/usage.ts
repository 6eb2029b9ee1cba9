import { v } from "convex/values";
import { getOwnProperty } from "../../../../lib/shared/own-value";
import { isSameValue } from "../../../../lib/shared/same-value";
import { meterEventTimestampMs } from "../../../../lib/providers/stripe/span";
import { internalQuery } from "../../../_generated/server";
import { listPlans } from "../../catalog/plans";
import { metersOfAccount } from "../../ledger/meterState";
import { readAccount } from "../../pricing/reader";
import { findStripeMeter } from "../../providers/stripe/destination";
import { listFeaturesSentToStripe } from "../../stripe/eventNames";

export const experimental_reuseContext = true;

/** The queries about usage that precede a change of a subscription's metered items. */

/**
 * Returns the reason that some of the customer's usage may not have reached Stripe yet, or null if all of it has.
 * Replacing the prices now would bill that usage at the new price.
 */
export const reportError = internalQuery({
  args: { accountId: v.id("accounts"), nowMs: v.number() },
  returns: v.union(v.string(), v.null()),
  handler: async (ctx, { accountId, nowMs }): Promise<string | null> => {
    for (const meter of await metersOfAccount(ctx, accountId)) {
      const stripe = meter.cycleEndMs > nowMs ? await findStripeMeter(ctx, meter) : null;
      if (stripe === null) continue;
      const { outbox, to } = stripe;
      if (outbox.pause) return "reporting is paused until its review is resolved";
      if (outbox.error) return outbox.error;
      if (outbox.pending) return "Stripe has not confirmed an earlier report yet";
      if (outbox.acceptedUnits > 0 && meterEventTimestampMs(to.span, nowMs) > nowMs)
        return "usage from the first minute of a cycle is dated at the end of that minute";
    }
    return null;
  },
});

/** The event names of the features whose listed price applies to the customer now. A deferred price does not apply yet. */
export const chargedEventNames = internalQuery({
  args: { accountId: v.id("accounts"), nowMs: v.number() },
  returns: v.array(v.string()),
  handler: async (ctx, { accountId, nowMs }): Promise<string[]> => {
    const reader = await readAccount(ctx, accountId, nowMs);
    const own = await reader.plan();
    const listed = (await listPlans(ctx)).find(({ key }) => key === own?.key);
    return (await listFeaturesSentToStripe(ctx)).flatMap(({ key, stripeEventName }) => {
      const price = getOwnProperty(own?.prices, key);
      return price !== undefined && isSameValue(price, getOwnProperty(listed?.prices, key))
        ? stripeEventName
        : [];
    });
  },
});
