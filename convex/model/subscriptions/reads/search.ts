import { type Infer, v } from "convex/values";
import { HOUR_MS } from "../../../../lib/shared/durations";
import { msUntilDailyRun, WORKER_BY_NAME } from "../../../../lib/shared/periodic-workers";
import { connectStripe, failureOf } from "../../../../lib/providers/stripe/client";
import { listEvents, listSubscriptions } from "../../../../lib/providers/stripe/reads";
import { usesStripeSubscriptions } from "../../../../lib/providers/stripe/settings";
import { internal } from "../../../_generated/api";
import type { ActionCtx } from "../../../_generated/server";
import { beginRun, finishRun } from "../../../lib/runs";
import { refreshPortalSetting } from "./refresh";
import { type EventDeliveryCounts, eventDeliveryCountsValidator } from "./searchSteps";

/*
 * The daily search for Stripe events that were never delivered. It has three stages: Stripe's list of events, Stripe's
 * list of subscriptions, and the accounts that are linked to Stripe.
 */

const NAME = "stripeSearch";
const RETRY_MS = HOUR_MS;

export const eventPageValidator = v.object({
  fromMs: v.number(),
  startedAtMs: v.number(),
  after: v.string(),
  tally: v.optional(eventDeliveryCountsValidator),
});
type EventPage = Infer<typeof eventPageValidator>;

/**
 * Runs one page of the daily search for missed Stripe changes. If the page fails, the run is recorded as failed, and
 * the search starts again within an hour.
 */
export async function runStripeSearchPage<Next>(
  ctx: ActionCtx,
  step: () => Promise<Next | null>,
): Promise<Next | null> {
  if (!usesStripeSubscriptions(process.env)) {
    await finishRun(ctx, NAME, "good", {});
    return null;
  }
  try {
    return await step();
  } catch (thrown) {
    await finishRun(ctx, NAME, "failed", {});
    // Do not schedule a retry if the next daily run starts first.
    if (msUntilDailyRun(WORKER_BY_NAME[NAME], Date.now()) > RETRY_MS)
      await ctx.scheduler.runAfter(RETRY_MS, internal.billing.stripeEvents.catchUp, {});
    // oxlint-disable-next-line preserve-caught-error -- The error is logged, and Stripe quotes part of an invalid key.
    throw new Error(failureOf(thrown).error);
  }
}

export async function searchEvents(ctx: ActionCtx, page?: EventPage): Promise<{ page: EventPage } | null> {
  if (page === undefined) await beginRun(ctx, NAME);
  const { eventsFromMs, storeEvents } = internal.model.subscriptions.reads.searchSteps;
  const startedAtMs = page?.startedAtMs ?? Date.now();
  const fromMs: number = page?.fromMs ?? (await ctx.runQuery(eventsFromMs, { nowMs: startedAtMs }));
  const { payloads, after } = await listEvents(connectStripe(process.env), fromMs, page?.after);
  const tally: EventDeliveryCounts = await ctx.runMutation(storeEvents, {
    payloads,
    tally: page?.tally,
    listedUntilMs: after === undefined ? startedAtMs : undefined,
  });
  if (after !== undefined) return { page: { fromMs, startedAtMs, after, tally } };
  await ctx.scheduler.runAfter(0, internal.billing.stripeEvents.compareSubscriptions, {});
  return null;
}

export async function searchSubscriptions(
  ctx: ActionCtx,
  after?: string,
): Promise<{ after?: string } | null> {
  const stripe = connectStripe(process.env);
  const { subscriptions: listed, hasMore } = await listSubscriptions(
    stripe,
    { starting_after: after },
    Date.now(),
  );
  await ctx.runMutation(internal.model.subscriptions.reads.searchSteps.compareSubscriptions, { listed });
  if (hasMore) return { after: listed.at(-1)?.subscription.id };
  await ctx.scheduler.runAfter(0, internal.billing.stripeEvents.compareLinks, { cursor: null });
  await refreshPortalSetting(ctx, stripe);
  return null;
}

export async function checkStripeLinksPage(
  ctx: ActionCtx,
  from: string | null,
): Promise<{ cursor: string } | null> {
  const cursor: string | null = await ctx.runMutation(
    internal.model.subscriptions.reads.searchSteps.compareLinks,
    {
      cursor: from,
    },
  );
  if (cursor !== null) return { cursor };
  await finishRun(ctx, NAME, "good", {});
  return null;
}
