import { convexApi } from "../../backend/convex-functions.ts";
import { jsonResponse, problemResponse } from "../responses.ts";
import * as schemas from "./inbox-ops-schemas.ts";
import { route, type Route } from "../route.ts";

const { alerts, driftRows, overdue } = convexApi;

/** The operator's routes for drift checks, alerts and overdue invoices. Each needs the operator key. */
export const inboxOpsRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/ops/drift",
    operationId: "listDrift",
    summary: "List drift check results",
    tag: "Operations",
    auth: "operator",
    query: schemas.driftQuery,
    responses: { 200: { description: "A page of results, newest first", schema: schemas.driftPage } },
    async handle({ query, backend }) {
      return jsonResponse(await backend.query(driftRows.list, { ...query, cursor: query.cursor ?? null }));
    },
  }),
  route({
    method: "GET",
    path: "/ops/alerts",
    operationId: "listAlerts",
    summary: "List alerts",
    tag: "Operations",
    auth: "operator",
    query: schemas.alertsQuery,
    responses: { 200: { description: "A page of alerts, newest first", schema: schemas.alertPage } },
    async handle({ query, backend }) {
      return jsonResponse(await backend.query(alerts.list, { ...query, cursor: query.cursor ?? null }));
    },
  }),
  route({
    method: "POST",
    path: "/accounts/{accountId}/overdue/settle",
    operationId: "settleOverdue",
    summary: "Clear an account's overdue status",
    tag: "Accounts",
    auth: "operator",
    body: schemas.settleOverdueBody,
    responses: {
      200: {
        description:
          "The status was cleared. Use this when no payment is expected, such as for a voided invoice",
        schema: schemas.settleOverdueResponse,
      },
    },
    problems: ["not_found"],
    async handle({ params, body, backend }) {
      const accountId = params.accountId ?? "";
      const result = await backend.mutation(overdue.settle, { accountId, ...body });
      if (result.kind === "not_found") return problemResponse("not_found", "Account not found.");
      return jsonResponse({ accountId, wasOverdueSinceMs: result.wasOverdueSinceMs });
    },
  }),
];
