import type { Stripe } from "stripe";
import { chargesNothing } from "../../../../lib/providers/stripe/phase";
import type { Item } from "../../../../lib/rules/subscriptions/renewal";
import { addMeteredItems } from "../../../../lib/providers/stripe/changes";
import { listActiveMeters } from "../../../../lib/providers/stripe/client";
import { priceIntervalMonths } from "../../../../lib/providers/stripe/price-reads";
import { internal } from "../../../_generated/api";
import type { Buyer } from "../sales/buyer";
import { type Ctx, refreshBuyer } from "../sales/checkout";
import { type CurrentSubscription, readCurrentSubscription } from "./current";

/**
 * Adds a subscription item for each feature that the customer's plan already charges for, but the subscription lacks.
 * Without the item, Stripe would never invoice that feature's usage. It is added even if the prices cannot move.
 */
export async function addMissingItems(
  ctx: Ctx,
  stripe: Stripe,
  buyer: Buyer,
  items: readonly Item[],
  isDryRun: boolean,
): Promise<{ current: CurrentSubscription; added: Item[] }> {
  const current = await readCurrentSubscription(stripe, buyer);
  const { subscription } = current;
  const missing = items.filter(
    ({ meterId }) =>
      meterId !== undefined &&
      !subscription.items.data.some(({ price }) => price.recurring?.meter === meterId),
  );
  const isChanging = subscription.pending_update !== null || buyer.subscriber?.isBeforeSwap;
  const isOtherCurrency = current.plan.currency?.toLowerCase() !== subscription.currency;
  if (
    missing.length === 0 ||
    isChanging ||
    isOtherCurrency ||
    subscription.items.data.some(({ price }) => price.recurring?.meter && priceIntervalMonths(price) !== 1)
  )
    return { current, added: [] };
  const { accountId, customer } = buyer;
  const eventNames: string[] = await ctx.runQuery(
    internal.model.subscriptions.changes.usage.chargedEventNames,
    {
      accountId,
      nowMs: Date.now(),
    },
  );
  const meterIds = (await listActiveMeters(stripe)).flatMap(({ id, event_name: name }) =>
    eventNames.includes(name) ? id : [],
  );
  // During a trial, add every missing item, even if its price is deferred. Trial usage is free, and a deferred price is
  // in force by the time the trial ends.
  const added = missing.filter(
    ({ meterId = "" }) => chargesNothing(subscription) || meterIds.includes(meterId),
  );
  if (added.length === 0 || isDryRun) return { current, added };
  await addMeteredItems(stripe, subscription.id, added);
  const after = await refreshBuyer(ctx, stripe, buyer, { externalId: customer.externalId });
  return { current: await readCurrentSubscription(stripe, after), added };
}
