import { convexApi } from "../backend/convex-functions.ts";
import { jsonResponse, problemResponse } from "./answers.ts";
import * as schemas from "./ledger-ops-schemas.ts";
import { route, type Route } from "./route.ts";

const { evidence, reviews } = convexApi;

const NO_REVIEW = "There is no such review.";

/** Reviews and reconciliation evidence. Each route needs the operator key. */
export const ledgerOpsRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/ops/reviews",
    operationId: "listReviews",
    summary: "List what a person has to look at, newest first",
    tag: "Operations",
    auth: "operator",
    query: schemas.reviewsQuery,
    answers: { 200: { description: "A page of reviews", schema: schemas.reviewPage } },
    async handle({ query, backend }) {
      return jsonResponse(await backend.query(reviews.list, { ...query, cursor: query.cursor ?? null }));
    },
  }),
  route({
    method: "POST",
    path: "/ops/reviews/{reviewId}/decide",
    operationId: "decideReview",
    summary: "Decide a review: carry late usage over, write it off, or accept",
    tag: "Operations",
    auth: "operator",
    body: schemas.decideBody,
    answers: { 200: { description: "The decided review", schema: schemas.decidedAnswer } },
    problems: ["out_of_range", "not_found", "review_conflict"],
    async handle({ params, body, backend }) {
      const answer = await backend.mutation(reviews.decide, { reviewId: params.reviewId ?? "", ...body });
      if (answer.kind === "not_found") return problemResponse("not_found", NO_REVIEW);
      if (answer.kind === "refused") {
        return problemResponse("review_conflict", answer.message, { extra: { reason: answer.code } });
      }
      return jsonResponse({ review: answer.review, entries: answer.entries });
    },
  }),
  route({
    method: "GET",
    path: "/ops/evidence",
    operationId: "listEvidence",
    summary: "List what the reconciler found on an account, newest first",
    tag: "Operations",
    auth: "operator",
    query: schemas.evidenceQuery,
    answers: { 200: { description: "A page of evidence", schema: schemas.evidencePage } },
    async handle({ query, backend }) {
      return jsonResponse(await backend.query(evidence.list, { ...query, cursor: query.cursor ?? null }));
    },
  }),
];
