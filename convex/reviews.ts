import { type Infer, v } from "convex/values";
import { checkUnits } from "../lib/shared/units";
import type { Doc } from "./_generated/dataModel";
import { type QueryCtx } from "./_generated/server";
import { pagedMutation } from "./lib/background";
import { externalIdOf } from "./model/accounts/accounts";
import { recheckOverrideReviews } from "./model/customers/overrideReviews";
import { removeReviewedOverrides } from "./model/customers/overrides";
import { applyInvoiceDecision } from "./model/providers/stripe/invoiceQueue";
import { operatorMutation, operatorQuery, refuse } from "./lib/functions";
import { nextCursor } from "./lib/lookups";
import { notFoundValidator, reviewStatusValidator } from "./tables/validators";
import { applyDecision, decisionArgs } from "./model/metering/reviewDecisions";
import { saveDecision } from "./model/reviews/findings";
import { findReview, reviewsWithStatus } from "./model/reviews/reads";
import { reviewValidator, viewReview } from "./model/reviews/views";

export const experimental_reuseContext = true;

/** What a person must look at, and what the person decides. */

const LIST_LIMIT_MAX = 100;
const NOTE_LENGTH_MAX = 2_000;

const apiReviewValidator = reviewValidator.extend({ externalId: v.union(v.string(), v.null()) });

async function viewForApi(
  ctx: Pick<QueryCtx, "db">,
  review: Doc<"reviews">,
): Promise<Infer<typeof apiReviewValidator>> {
  return { ...viewReview(review), externalId: await externalIdOf(ctx, review.accountId) };
}

/** Newest first. */
export const list = operatorQuery({
  allowReadOnly: true,
  args: {
    status: reviewStatusValidator,
    cursor: v.union(v.string(), v.null()),
    limit: v.number(),
  },
  returns: v.object({ reviews: v.array(apiReviewValidator), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { status, cursor, limit }) => {
    if (checkUnits("limit", limit, { minimum: 1, maximum: LIST_LIMIT_MAX }) !== null) {
      refuse("invalid", `limit must be a whole number from 1 to ${LIST_LIMIT_MAX}`);
    }
    const page = await reviewsWithStatus(ctx, status).order("desc").paginate({ numItems: limit, cursor });
    const reviews = await Promise.all(page.page.map((review) => viewForApi(ctx, review)));
    return { reviews, cursor: nextCursor(page) };
  },
});

/** Stores a decision, and in the same transaction corrects late usage or removes overrides. */
export const decide = operatorMutation({
  args: { reviewId: v.string(), ...decisionArgs },
  returns: v.union(
    v.object({ kind: v.literal("decided"), review: apiReviewValidator, entries: v.number() }),
    v.object({ kind: v.literal("refused"), code: v.string(), message: v.string() }),
    notFoundValidator,
  ),
  handler: async (ctx, args) => {
    const review = await findReview(ctx, args.reviewId);
    if (review === null) return { kind: "not_found" as const };
    if (review.status === "withdrawn") {
      const message = `The review was withdrawn: ${review.note}`;
      return { kind: "refused" as const, code: "withdrawn", message };
    }
    const note = args.note ?? null;
    if (note !== null && note.length > NOTE_LENGTH_MAX) {
      refuse("invalid", `note must have at most ${NOTE_LENGTH_MAX} characters`);
    }
    const nowMs = Date.now();
    const decided = await applyDecision(ctx, review, args, nowMs);
    if (decided.kind === "refused") return decided;
    const entries =
      decided.kind === "decided" ? decided.removed.length + Number(args.decision === "carry_over") : 0;
    if (decided.kind === "decided") {
      const { decision } = args;
      await saveDecision(
        ctx,
        review,
        { decision, note, actor: ctx.actor },
        { units: decided.lateUnits, entries },
        nowMs,
      );
      await applyInvoiceDecision(ctx, review, nowMs);
      if (decision === "remove_overrides" && review.accountId !== null)
        await removeReviewedOverrides(ctx, { ...review, accountId: review.accountId }, ctx.actor, nowMs);
    }
    return {
      kind: "decided" as const,
      review: await viewForApi(ctx, (await ctx.db.get(review._id))!),
      entries,
    };
  },
});

export const recheckOverrides = pagedMutation("reviews:recheckOverrides", {
  args: { cursor: v.union(v.string(), v.null()) },
  async page(ctx, args) {
    const cursor = await recheckOverrideReviews(ctx, args.cursor, Date.now());
    return cursor === null ? null : { cursor };
  },
});
