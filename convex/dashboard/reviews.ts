import { v } from "convex/values";

import { factOf, summaryOf, titleOf } from "../../lib/rules/reviews/stored";
import type { Doc } from "../_generated/dataModel";
import type { QueryCtx } from "../_generated/server";
import { operatorQuery } from "../lib/functions";
import { readUnits } from "../model/catalog/features";
import { carryOverObstaclesOf, carryOverObstaclesValidator } from "../model/operations/decisions";
import { reviewedDifferenceOf, differenceValidator } from "../model/metering/reviewAmounts";
import { createActorLookup, createAccountNameLookup, ownerValidator } from "../model/records/displayNames";
import schema from "../schema";
import { correctionOf, correctionValidator } from "../model/invoices/corrections";
import { reviewValidator, searchReviews, viewReview } from "../model/reviews/views";
import { reviewStatusValidator } from "../tables/validators";
import { cursorValidator, searchText } from "../model/dashboard/search";

export const experimental_reuseContext = true;

const reviewKindValidator = schema.tables.reviews.validator.fields.kind;

export const list = operatorQuery({
  allowReadOnly: true,
  args: {
    status: reviewStatusValidator,
    kind: v.optional(reviewKindValidator),
    text: searchText,
    cursor: cursorValidator,
  },
  returns: v.object({
    reviews: v.array(
      v.object({
        ...reviewValidator.fields,
        account: ownerValidator,
        decidedByAccount: ownerValidator,
        /**
         * The total last read from the provider's meter since this late-usage review opened, or null if it has not been
         * read.
         */
        read: v.union(v.object({ totalUnits: v.number(), atMs: v.number() }), v.null()),
        carryOverObstacles: carryOverObstaclesValidator,
        difference: v.union(differenceValidator, v.null()),
        /** The Stripe Dashboard URL at the end of `detail`, if there is one. */
        url: v.union(v.string(), v.null()),
        correction: v.union(correctionValidator, v.null()),
        summary: v.string(),
        /** The feature that the review is about, if there is one. */
        feature: v.optional(v.string()),
        name: v.string(),
        about: v.string(),
      }),
    ),
    cursor: cursorValidator,
  }),
  handler: async (ctx, search) => {
    const [ownerOf, actorOf] = [createAccountNameLookup(ctx), createActorLookup(ctx)];
    const { rows, cursor } = await searchReviews(ctx, search);
    const unitOf = await readUnits(ctx);
    const found = [];
    for (const row of rows) {
      const feature = await featureOf(ctx, row);
      found.push({
        feature,
        summary: summaryOf(row, feature === undefined ? undefined : unitOf(feature)),
        ...viewReview(row),
        account: await ownerOf(row.accountId),
        decidedByAccount: await actorOf(row.decidedBy),
        read: await readSince(ctx, row),
        carryOverObstacles: await carryOverObstaclesOf(ctx, row, Date.now()),
        difference: await reviewedDifferenceOf(ctx, row, Date.now()),
        url: factOf(row, "url"),
        correction: await correctionOf(ctx, row, Date.now()),
        ...titleOf(row),
      });
    }
    return { reviews: found, cursor };
  },
});

async function featureOf(
  ctx: Pick<QueryCtx, "db">,
  { facts, subject }: Doc<"reviews">,
): Promise<string | undefined> {
  const named: unknown = facts?.["feature"];
  if (typeof named === "string") return named;
  const meterId = ctx.db.normalizeId("meters", subject);
  return meterId === null ? undefined : (await ctx.db.get(meterId))?.feature;
}

async function readSince(
  ctx: Pick<QueryCtx, "db">,
  { late, subject, openedAtMs }: Doc<"reviews">,
): Promise<{ totalUnits: number; atMs: number } | null> {
  const meterId = late === null ? null : ctx.db.normalizeId("meters", subject);
  if (meterId === null) return null;
  const newest = await ctx.db
    .query("evidence")
    .withIndex("by_meter", (q) => q.eq("meterId", meterId))
    .order("desc")
    .first();
  if (newest === null || newest.providerUnits === null) return null;
  const atMs = newest.seenAtMs ?? newest.atMs;
  return atMs < openedAtMs ? null : { totalUnits: newest.providerUnits, atMs };
}
