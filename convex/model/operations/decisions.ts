import { type Infer, type ObjectType, v } from "convex/values";
import { formatMoney, toScaled } from "../../../lib/rules/billing/money";
import { decisionsOf } from "../../../lib/rules/reviews/kinds";
import { must } from "../../../lib/shared/assert";
import { CORRECTION_OBSTACLE_TEXTS } from "../../../lib/providers/stripe/invoice-comparison";
import { internalMutation, internalQuery, type MutationCtx, type QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { notFoundValidator } from "../../tables/validators";
import { externalIdOf } from "../accounts/accounts";
import { removeReviewedOverrides } from "../customers/overrides";
import {
  applyCorrection,
  invoiceCheckOfReview,
  correctionOf,
  correctionValidator,
} from "../invoices/corrections";
import { dismissEvent, findEventByKey } from "../inbox/storedEvents";
import { applyDecision, carryOverObstacleOf, type decisionArgs } from "../metering/reviewDecisions";
import { recentItems } from "../providers/stripe/invoiceItems";
import { applyInvoiceDecision } from "../providers/stripe/invoiceQueue";
import { saveDecision } from "../reviews/findings";
import { findReview, type Review } from "../reviews/reads";
import { reviewValidator, viewReview } from "../reviews/views";
import { readAccount } from "../pricing/reader";

export const experimental_reuseContext = true;

/* Resolves a review. The decision and its effects are stored in one transaction. */

const NOTE_LENGTH_MAX = 2_000;

export const apiReviewValidator = reviewValidator.extend({
  externalId: v.union(v.string(), v.null()),
  correction: v.optional(correctionValidator),
});

export async function viewApiReview(
  ctx: Pick<QueryCtx, "db">,
  review: Review,
  nowMs: number,
): Promise<Infer<typeof apiReviewValidator>> {
  return {
    ...viewReview(review),
    externalId: await externalIdOf(ctx, review.accountId),
    correction: (await correctionOf(ctx, review, nowMs)) ?? undefined,
  };
}

export const outcomeValidator = v.union(
  v.object({ kind: v.literal("decided"), review: apiReviewValidator, entries: v.number() }),
  v.object({ kind: v.literal("refused"), code: v.string(), message: v.string() }),
  notFoundValidator,
);
export type Outcome = Infer<typeof outcomeValidator>;
type Refusal = Extract<Outcome, { kind: "refused" }>;

const refused = (code: string, message: string): Refusal => ({ kind: "refused", code, message });

/** Loads a review and applies a decision to it. `apply` returns how many ledger entries it created, or a refusal. */
async function withReview(
  ctx: MutationCtx,
  { reviewId, note }: { readonly reviewId: string; readonly note?: string },
  nowMs: number,
  apply: (review: Review) => Promise<number | Refusal>,
): Promise<Outcome> {
  const review = await findReview(ctx, reviewId);
  if (review === null) return { kind: "not_found" };
  if (review.status === "withdrawn") return refused("withdrawn", `The review was withdrawn: ${review.note}`);
  if ((note?.length ?? 0) > NOTE_LENGTH_MAX)
    refuse("invalid", `note must have at most ${NOTE_LENGTH_MAX} characters`);
  const entries = await apply(review);
  if (typeof entries !== "number") return entries;
  const after = must(await findReview(ctx, reviewId), `review ${reviewId} is missing`);
  return { kind: "decided", review: await viewApiReview(ctx, after, nowMs), entries };
}

export function decideReview(
  ctx: MutationCtx,
  args: ObjectType<typeof decisionArgs> & { readonly reviewId: string },
  actor: string,
  nowMs: number,
): Promise<Outcome> {
  const { decision, note = null } = args;
  return withReview(ctx, args, nowMs, async (review) => {
    if (review.decision === "correct")
      return refused("decided_otherwise", "The review was already resolved with correct");
    if (review.status === "open" && decision === "carry_over" && (await hasPendingItem(ctx, review)))
      return refused("not_correctable", CORRECTION_OBSTACLE_TEXTS.pending_item);
    const decided = await applyDecision(ctx, review, args, nowMs);
    if (decided.kind !== "decided") return decided.kind === "refused" ? decided : 0;
    const entries = decided.removed.length + Number(decision === "carry_over");
    await saveDecision(ctx, review, { decision, note, actor }, { units: decided.lateUnits, entries }, nowMs);
    await applyInvoiceDecision(ctx, review, nowMs);
    const event = review.kind === "dead_event" ? await findEventByKey(ctx, review.subject) : null;
    if (event?.status === "dead") await dismissEvent(ctx, event, actor, nowMs);
    if (decision === "remove_overrides" && review.accountId !== null)
      await removeReviewedOverrides(ctx, { ...review, accountId: review.accountId }, actor, nowMs);
    return entries;
  });
}

async function hasPendingItem(ctx: Pick<QueryCtx, "db">, review: Review): Promise<boolean> {
  return (await invoiceCheckOfReview(ctx, review))?.open?.obstacle === "pending_item";
}

export const carryOverObstaclesValidator = v.array(v.object({ billedUnits: v.number(), reason: v.string() }));

/** Lists the totals that the provider may have billed for which `carry_over` would be refused, with the reasons. */
export async function carryOverObstaclesOf(
  ctx: Pick<QueryCtx, "db">,
  review: Review,
  nowMs: number,
): Promise<Infer<typeof carryOverObstaclesValidator>> {
  const { status, late } = review;
  if (status !== "open" || late === null) return [];
  const pending = (await hasPendingItem(ctx, review)) ? CORRECTION_OBSTACLE_TEXTS.pending_item : null;
  const obstacles = [];
  for (const billedUnits of [late.sentUnits, late.maybeSentUnits].filter((units) => units !== null)) {
    const reason = pending ?? (await carryOverObstacleOf(ctx, review, billedUnits, nowMs));
    if (reason !== null) obstacles.push({ billedUnits, reason });
  }
  return obstacles;
}

export const reviewCorrectionArgs = {
  reviewId: v.string(),
  amount: v.string(),
  note: v.optional(v.string()),
};

/**
 * Returns the account whose invoices must be read from Stripe before the review is corrected. Null if the `correct`
 * decision can respond without a read.
 */
export const accountToRead = internalQuery({
  args: { reviewId: v.string(), nowMs: v.number() },
  returns: v.union(v.id("accounts"), v.null()),
  handler: async (ctx, { reviewId, nowMs }) => {
    const review = await findReview(ctx, reviewId);
    return review === null || (await correctionOf(ctx, review, nowMs)) === null ? null : review.accountId;
  },
});

/**
 * Applies the review decision `correct`. `readSinceMs` is when this request began to read invoices from Stripe. An
 * invoice comparison from before that time is not trusted.
 */
export const correct = internalMutation({
  args: { ...reviewCorrectionArgs, actor: v.string(), readSinceMs: v.number() },
  returns: outcomeValidator,
  handler: (ctx, { amount, actor, readSinceMs, ...args }): Promise<Outcome> => {
    if (!/^-?\d{1,12}(?:\.\d{1,14})?$/.test(amount))
      refuse("invalid", 'amount must be a decimal such as "-10.00"');
    const nowMs = Date.now();
    return withReview(ctx, args, nowMs, async (review) => {
      const { _id, kind, accountId, decision, note } = review;
      if (accountId === null || !decisionsOf(kind).includes("correct"))
        refuse("invalid", `A ${kind} review cannot be resolved with correct`);
      if (review.status === "decided") {
        const sent = (await recentItems(ctx, accountId)).find(
          ({ key, source }) => key === _id && source === "correction",
        );
        if (sent !== undefined && toScaled(sent.amount) === toScaled(amount)) return 0;
        const how = sent ? ` and the amount ${sent.amount}` : note === null ? "" : `: ${note}`;
        return refused("decided_otherwise", `The review was already resolved with ${decision}${how}`);
      }
      const correction = (await correctionOf(ctx, review, nowMs)) ?? {
        obstacle: "No Stripe subscription bills this usage, so there is no invoice to correct",
      };
      if ("obstacle" in correction) return refused("not_correctable", correction.obstacle);
      if (((await invoiceCheckOfReview(ctx, review))?.invoicing.checkedAtMs ?? 0) < readSinceMs)
        refuse("unavailable", "Another read of this customer's invoices is running. Try again");
      if (toScaled(correction.amount) !== toScaled(amount))
        return refused(
          "numbers_changed",
          `The difference is ${formatMoney(correction.amount, correction.currency)}, so amount must be "${correction.amount}"`,
        );
      await applyCorrection(await readAccount(ctx, accountId, nowMs), review, correction);
      const effect = { units: review.late?.lateUnits ?? 0, entries: 0, ...correction };
      await saveDecision(ctx, review, { decision: "correct", note: args.note ?? null, actor }, effect, nowMs);
      return 0;
    });
  },
});
