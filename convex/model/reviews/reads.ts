import type { NamedTableInfo, Query } from "convex/server";
import type { ReviewKindName } from "../../../lib/rules/reviews/kinds";
import type { DataModel, Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";

/* Reads of the reviews table. Functions that return a query leave its order and its limit to the caller. */

export type Review = Doc<"reviews">;
type Reviews = Query<NamedTableInfo<DataModel, "reviews">>;
type Reader = Pick<QueryCtx, "db">;

export async function findReview({ db }: Reader, id: string): Promise<Review | null> {
  const reviewId = db.normalizeId("reviews", id);
  return reviewId === null ? null : await db.get(reviewId);
}

export function reviewsOfSubject(
  { db }: Reader,
  kind: ReviewKindName,
  subject: string,
  status: Review["status"],
): Reviews {
  return db
    .query("reviews")
    .withIndex("by_kind_subject_status", (q) =>
      q.eq("kind", kind).eq("subject", subject).eq("status", status),
    );
}

/** A query for the reviews of every kind and status that are about one subject. */
export function reviewsAbout({ db }: Reader, subject: string): Reviews {
  return db.query("reviews").withIndex("by_subject", (q) => q.eq("subject", subject));
}

export function newestReview(
  ctx: Reader,
  kind: ReviewKindName,
  subject: string,
  status: Review["status"],
): Promise<Review | null> {
  return reviewsOfSubject(ctx, kind, subject, status).order("desc").first();
}

/**
 * Whether there is a review of this kind in any status. `subject` restricts the search to reviews about that id or
 * name.
 */
export async function hasReview({ db }: Reader, kind: ReviewKindName, subject?: string): Promise<boolean> {
  const found = db
    .query("reviews")
    .withIndex("by_kind_subject_status", (q) =>
      subject === undefined ? q.eq("kind", kind) : q.eq("kind", kind).eq("subject", subject),
    );
  return (await found.first()) !== null;
}

export function reviewsWithStatus({ db }: Reader, status: Review["status"]): Reviews {
  return db.query("reviews").withIndex("by_status", (q) => q.eq("status", status));
}

export function openReviewsOfKind({ db }: Reader, kind: ReviewKindName): Reviews {
  return db.query("reviews").withIndex("by_kind_status", (q) => q.eq("kind", kind).eq("status", "open"));
}

export function reviewsOfAccount({ db }: Reader, accountId: Id<"accounts">, sinceMs: number = 0): Reviews {
  return db
    .query("reviews")
    .withIndex("by_account", (q) => q.eq("accountId", accountId).gte("_creationTime", sinceMs));
}

/** A query for the reviews that were resolved with `carry_over`, from `fromMs` up to but not including `untilMs`. */
export function carriedOverReviews(
  { db }: Reader,
  accountId: Id<"accounts">,
  fromMs: number,
  untilMs: number,
): Reviews {
  return db
    .query("reviews")
    .withIndex("by_account_decision", (q) =>
      q
        .eq("accountId", accountId)
        .eq("decision", "carry_over")
        .gte("decidedAtMs", fromMs)
        .lt("decidedAtMs", untilMs),
    );
}
