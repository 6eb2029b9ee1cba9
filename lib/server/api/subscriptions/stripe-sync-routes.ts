import { z } from "zod";
import { convexApi } from "../../backend/convex-functions.ts";
import { jsonResponse } from "../responses.ts";
import { pageQuery } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";
import { warningSummary } from "../catalog/pricing-schemas.ts";

const { stripeSync } = convexApi.billing;
const TAG = "Stripe";

const syncResult = z.object({
  meters: z.array(z.string()).describe("The event names of the meters that it creates"),
  prices: z.array(
    z.object({
      feature: z.string().nullable().describe("null for the fee"),
      priceId: z.string().nullable().describe("null if a dry run would create it"),
      action: z
        .enum(["none", "link", "create"])
        .describe("link: the price existed, but the plan did not list it"),
      renamedTo: z.string().optional().describe("The new name of its product, if that had another"),
      replaces: z
        .object({ priceId: z.string(), subscribers: z.number().describe("Counted up to 1,000") })
        .optional()
        .describe("The previous price, which its subscribers keep"),
    }),
  ),
  warnings: z
    .array(z.object({ code: z.string(), feature: z.string(), message: z.string(), summary: warningSummary }))
    .describe("`proration_unset`: the plan has a fee and units, but neither rollover nor prorateIncluded"),
});
export type SyncResult = z.output<typeof syncResult>;

const movedPage = z.object({
  subscribers: z.array(
    z.object({
      externalId: z.string(),
      status: z
        .enum(["scheduled", "current", "skipped"])
        .describe("current: it already has the plan's prices"),
      reason: z.string().optional().describe("Why it was skipped"),
      isOnTrial: z.literal(true).optional().describe("Present if a skipped subscriber is on a trial"),
      isLeaving: z
        .literal(true)
        .optional()
        .describe(
          "It has canceled, or scheduled another plan. It gets this plan's prices if it takes that back",
        ),
      replacesMove: z
        .literal(true)
        .optional()
        .describe("It had a move to other prices scheduled. With `current`, that move is canceled"),
      changes: z
        .string()
        .optional()
        .describe("Its present and its new fee, prices and units, such as `fee: $20 -> $30`"),
      addedPriceIds: z
        .array(z.string())
        .optional()
        .describe("Usage prices that the subscription lacked and gets at once, even if it was skipped"),
    }),
  ),
  cursor: z.string().nullable().describe("Send it to continue. null after the last page"),
  previewId: z.string().describe("Names the fee, prices and units that the plan lists now"),
  note: z.string().optional().describe("Present if a move is scheduled: what that means for canceling"),
});
export type PriceMoveResultPage = z.output<typeof movedPage>;

/** Routes that create a plan's prices in Stripe, and move its subscribers to them. */
export const stripeSyncRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/plans/{key}/stripe-sync",
    operationId: "syncPlanToStripe",
    summary: "Create a plan's products, meters and prices in Stripe",
    tag: TAG,
    auth: "operator",
    body: z.strictObject({
      dryRun: z.boolean().default(false).describe("Return the differences, but change nothing"),
    }),
    responses: {
      200: { description: "The plan's prices, which are added to its stripePriceIds", schema: syncResult },
    },
    problems: ["not_found"],
    repeatAdvice: "It is safe to retry.",
    handle: async ({ params: { key = "" }, body, backend }) =>
      jsonResponse(await backend.action(stripeSync.run, { ...body, key })),
  }),
  route({
    method: "POST",
    path: "/plans/{key}/move-subscribers",
    operationId: "moveSubscribers",
    summary: "Move a page of a plan's subscribers to its current prices",
    tag: TAG,
    auth: "operator",
    body: z.strictObject({
      dryRun: z.boolean().default(false).describe("Return the result, but change nothing"),
      version: z.int().min(1).optional().describe("Moves only the subscribers of this version of the plan"),
      cursor: pageQuery.shape.cursor,
      previewId: z
        .string()
        .max(64)
        .optional()
        .describe(
          "From the dry run. Send it with every page, so that nobody is moved to terms that it did not show",
        ),
    }),
    responses: {
      200: { description: "Up to five subscribers. Each moves at the end of its period", schema: movedPage },
    },
    problems: ["not_found", "plan_changed"],
    repeatAdvice: "It is safe to retry.",
    handle: async ({ params: { key = "" }, body: { cursor = null, ...body }, backend }) =>
      jsonResponse(await backend.action(stripeSync.movePage, { ...body, key, cursor })),
  }),
];
