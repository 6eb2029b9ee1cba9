import { type Infer, v } from "convex/values";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { queueWebhook, raiseAlert } from "./webhooks/queue";
import { lateUsageValidator, reviewStatusValidator } from "../../tables/validators";

/**
 * Opens a review for an operator. While a review of the same kind and subject is open there is no second one; its
 * numbers are brought up to date, because a decision is taken on the numbers that were shown. A new one is sent to the
 * alert address.
 */
export async function openReview(
  ctx: MutationCtx,
  finding: Pick<Doc<"reviews">, "kind" | "subject" | "accountId" | "detail"> & {
    late?: Doc<"reviews">["late"];
    nowMs: number;
  },
): Promise<void> {
  const { nowMs, late = null, ...review } = finding;
  const open = await findOpenReview(ctx, review.kind, review.subject);
  if (open !== null) {
    const { detail, accountId } = review;
    if (open.detail !== detail || open.accountId !== accountId)
      await ctx.db.patch(open._id, { detail, accountId, late });
    return;
  }
  const undecided = { decision: null, decidedBy: null, decidedAtMs: null, note: null };
  const reviewId = await ctx.db.insert("reviews", {
    ...review,
    late,
    status: "open",
    openedAtMs: nowMs,
    ...undecided,
  });
  await raiseAlert(ctx, { ...review, nowMs });
  const account = review.accountId === null ? null : await ctx.db.get(review.accountId);
  await queueWebhook(ctx, { type: "review.opened", account, data: { reviewId, ...review }, nowMs });
}

export function findOpenReview(
  ctx: Pick<QueryCtx, "db">,
  kind: Doc<"reviews">["kind"],
  subject: string,
): Promise<Doc<"reviews"> | null> {
  return ctx.db
    .query("reviews")
    .withIndex("by_kind_subject_status", (q) =>
      q.eq("kind", kind).eq("subject", subject).eq("status", "open"),
    )
    .first();
}

/** For a finding that every later check would repeat. Resolving its review ends it. */
export async function openReviewOnce(
  ctx: MutationCtx,
  finding: Parameters<typeof openReview>[1],
): Promise<void> {
  if (!(await wasTold(ctx, finding.kind, finding.subject))) await openReview(ctx, finding);
}

/** Whether somebody was told that the provider does not have this customer any more, and has answered or not. */
export async function isToldGone(
  ctx: Pick<QueryCtx, "db">,
  accountId: Doc<"accounts">["_id"],
): Promise<boolean> {
  return await wasTold(ctx, "customer_gone", accountId);
}

/** Whether there ever was a review of this kind and subject, decided or not. */
export async function wasTold(
  ctx: Pick<QueryCtx, "db">,
  kind: Doc<"reviews">["kind"],
  subject: string,
): Promise<boolean> {
  const told = await ctx.db
    .query("reviews")
    .withIndex("by_kind_subject_status", (q) => q.eq("kind", kind).eq("subject", subject))
    .first();
  return told !== null;
}

export const reviewValidator = v.object({
  id: v.string(),
  kind: v.string(),
  subject: v.string(),
  accountId: v.union(v.string(), v.null()),
  detail: v.string(),
  late: v.union(lateUsageValidator, v.null()),
  status: reviewStatusValidator,
  openedAtMs: v.number(),
  decision: v.union(v.string(), v.null()),
  decidedBy: v.union(v.string(), v.null()),
  decidedAtMs: v.union(v.number(), v.null()),
  note: v.union(v.string(), v.null()),
});
type ReviewView = Infer<typeof reviewValidator>;

export function viewReview(review: Doc<"reviews">): ReviewView {
  const { _id: id, _creationTime, removed: _removed, ...fields } = review;
  return { id, ...fields };
}
