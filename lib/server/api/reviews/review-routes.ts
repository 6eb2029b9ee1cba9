import { z } from "zod";
import { convexApi } from "../../backend/convex-functions.ts";
import { REVIEW_DECISIONS } from "../../../rules/reviews/kind.ts";
import { UNITS_MAX } from "../../../shared/units.ts";
import { pageQuery } from "../request-schemas.ts";
import { accountExternalId } from "../accounts/account-schemas.ts";
import { jsonResponse, problemResponse } from "../responses.ts";
import { route, type Route } from "../route.ts";

const { reviews } = convexApi;

const NOTE_LENGTH_MAX = 2_000;
const reviewStatus = z
  .enum(["open", "decided", "withdrawn"])
  .describe("withdrawn: the cause cleared before the review was resolved. The note has the reason");
const reviewsQuery = pageQuery.extend({ status: reviewStatus.default("open") });
const reviewDecisionBody = z.strictObject({
  decision: z
    .enum([...REVIEW_DECISIONS, "correct"])
    .describe(
      "correct puts a subscriber's difference on its next Stripe invoice. remove_overrides resolves an own_limits review by removing the settings that it lists",
    ),
  amount: z
    .string()
    .max(30)
    .optional()
    .describe(
      "Required for correct: the review's `correction.amount`. The request fails if that has changed",
    ),
  billedUnits: z
    .number()
    .int()
    .min(0)
    .max(UNITS_MAX)
    .optional()
    .describe(
      "The total billed for the closed meter. Required if the last report was not confirmed. In a Stripe review, the total at Stripe",
    ),
  ledgerUnits: z
    .number()
    .int()
    .min(-UNITS_MAX)
    .max(UNITS_MAX)
    .optional()
    .describe("The review's `late.ledgerUnits` as you last read it. The request fails if it has changed"),
  note: z
    .string()
    .max(NOTE_LENGTH_MAX)
    .optional()
    .describe("Required if the decision creates no ledger entries, except for an own_limits review"),
});
const lateUsage = z.object({
  ledgerUnits: z.number().int(),
  sentUnits: z.number().int(),
  lateUnits: z.number().int(),
  maybeSentUnits: z.number().int().nullable(),
  acceptedUnits: z.number().int().optional(),
});
const review = z
  .object({
    id: z.string(),
    kind: z.string(),
    subject: z.string(),
    accountId: z.string().nullable(),
    externalId: accountExternalId,
    detail: z.string(),
    late: lateUsage.nullable(),
    correction: z
      .object({
        amount: z
          .string()
          .optional()
          .describe("What the decision correct would put on the next invoice. A credit is negative"),
        currency: z.string().optional(),
        obstacle: z.string().optional().describe("Set instead of amount: why correct would be refused"),
      })
      .optional()
      .describe("Set on an open review about a Stripe subscriber's invoice, as of the last read of Stripe"),
    status: reviewStatus,
    openedAtMs: z.number(),
    decision: z.string().nullable(),
    decidedBy: z.string().nullable(),
    decidedAtMs: z.number().nullable(),
    note: z.string().nullable(),
  })
  .describe("A case that an operator must resolve");
const reviewPage = z.object({ reviews: z.array(review), cursor: z.string().nullable() });
const reviewDecisionResponse = z.object({
  review,
  entries: z.number().int().describe("Ledger entries created by the decision"),
});

export const reviewRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/ops/reviews",
    operationId: "listReviews",
    summary: "List reviews",
    tag: "Operations",
    auth: "operator",
    query: reviewsQuery,
    responses: { 200: { description: "A page of reviews, newest first", schema: reviewPage } },
    async handle({ query, backend }) {
      return jsonResponse(await backend.query(reviews.list, { ...query, cursor: query.cursor ?? null }));
    },
  }),
  route({
    method: "POST",
    path: "/ops/reviews/{reviewId}/decide",
    operationId: "decideReview",
    summary: "Resolve a review",
    tag: "Operations",
    auth: "operator",
    body: reviewDecisionBody,
    responses: {
      200: {
        description: "The resolved review",
        schema: reviewDecisionResponse,
      },
    },
    problems: ["out_of_range", "not_found", "review_conflict"],
    async handle({ params: { reviewId = "" }, body: { decision, amount, note, ...totals }, backend }) {
      if ((decision === "correct") !== (amount !== undefined))
        return problemResponse("invalid", "Send amount with the decision correct, and only with it");
      const result =
        decision === "correct"
          ? await backend.action(convexApi.billing.invoiceReader.correct, {
              reviewId,
              amount: amount ?? "",
              note,
            })
          : await backend.mutation(reviews.decide, { reviewId, decision, note, ...totals });
      if (result.kind === "not_found") return problemResponse("not_found", "Review not found.");
      if (result.kind === "refused") {
        return problemResponse("review_conflict", result.message, { extra: { reason: result.code } });
      }
      return jsonResponse({ review: result.review, entries: result.entries });
    },
  }),
];
