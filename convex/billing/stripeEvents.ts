import { v } from "convex/values";
import { followsStripe } from "../../lib/stripe/settings";
import { connectStripe, failureOf } from "../../lib/stripe/client";
import { listEvents, listSubscriptions } from "../../lib/stripe/reads";
import { internal } from "../_generated/api";
import { internalMutation } from "../_generated/server";
import { internalAction } from "../lib/conflictRetry";
import { queueStripeCheck } from "../model/inbox/stripeIntake";
import { claimedValidator } from "../model/inbox/worker";
import { refresh } from "../model/subscriptions/refresh";

export const experimental_reuseContext = true;

/** One attempt at the events about one object. Returns the error, if it failed. */
export const apply = internalAction({
  args: { subject: v.string(), claimed: v.array(claimedValidator) },
  returns: v.union(v.string(), v.null()),
  handler: async (ctx, { subject, claimed }): Promise<string | null> => {
    try {
      await refresh(ctx, connectStripe(process.env), subject, claimed);
      return null;
    } catch (thrown) {
      return failureOf(thrown).error;
    }
  },
});

export const check = internalMutation({
  args: { stripeCustomerId: v.string() },
  returns: v.null(),
  handler: async (ctx, { stripeCustomerId }) => {
    if (followsStripe(process.env)) await queueStripeCheck(ctx, stripeCustomerId, Date.now());
    return null;
  },
});

/* The daily search for lost deliveries. Each action takes one page and schedules the next. A failure waits for the next day. */

export const catchUp = internalAction({
  args: { page: v.optional(v.object({ fromMs: v.number(), startedAtMs: v.number(), after: v.string() })) },
  returns: v.null(),
  handler: async (ctx, { page }): Promise<null> => {
    if (!followsStripe(process.env)) return null;
    if (page === undefined) await ctx.scheduler.runAfter(0, internal.billing.invoiceReader.run, {});
    const { eventsFromMs, storeEvents } = internal.model.subscriptions.catchUp;
    const { catchUp: next, compareSubscriptions: afterwards } = internal.billing.stripeEvents;
    const startedAtMs = page?.startedAtMs ?? Date.now();
    const fromMs: number = page?.fromMs ?? (await ctx.runQuery(eventsFromMs, { nowMs: startedAtMs }));
    const { payloads, after } = await safely(listEvents(connectStripe(process.env), fromMs, page?.after));
    await ctx.runMutation(storeEvents, {
      payloads,
      listedUntilMs: after === undefined ? startedAtMs : undefined,
    });
    if (after === undefined) await ctx.scheduler.runAfter(0, afterwards, {});
    else await ctx.scheduler.runAfter(0, next, { page: { fromMs, startedAtMs, after } });
    return null;
  },
});

export const compareSubscriptions = internalAction({
  args: { after: v.optional(v.string()) },
  returns: v.null(),
  handler: async (ctx, { after }): Promise<null> => {
    const { compareSubscriptions: next, compareLinks: afterwards } = internal.billing.stripeEvents;
    const { subscriptions: listed, hasMore } = await safely(
      listSubscriptions(connectStripe(process.env), { starting_after: after }),
    );
    await ctx.runMutation(internal.model.subscriptions.catchUp.compareSubscriptions, { listed });
    if (hasMore) await ctx.scheduler.runAfter(0, next, { after: listed.at(-1)?.subscription.id });
    else await ctx.scheduler.runAfter(0, afterwards, { cursor: null });
    return null;
  },
});

export const compareLinks = internalAction({
  args: { cursor: v.union(v.string(), v.null()) },
  returns: v.null(),
  handler: async (ctx, args): Promise<null> => {
    const cursor: string | null = await ctx.runMutation(
      internal.model.subscriptions.catchUp.compareLinks,
      args,
    );
    if (cursor !== null)
      await ctx.scheduler.runAfter(0, internal.billing.stripeEvents.compareLinks, { cursor });
    return null;
  },
});

/** The error goes to the function log, and Stripe quotes part of an invalid key. */
function safely<Result>(request: Promise<Result>): Promise<Result> {
  return request.catch((thrown: unknown) => {
    throw new Error(failureOf(thrown).error);
  });
}
