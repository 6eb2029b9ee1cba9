import { convexApi } from "../../backend/convex-functions.ts";
import { jsonResponse } from "../responses.ts";
import * as schemas from "./ledger-ops-schemas.ts";
import { route, type Route } from "../route.ts";

const { evidence, ops } = convexApi;

/** Reconciliation evidence and the audit log. Each route needs the operator key. */
export const ledgerOpsRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/ops/evidence",
    operationId: "listEvidence",
    summary: "List an account's reconciliation results",
    tag: "Operations",
    auth: "operator",
    query: schemas.evidenceQuery,
    responses: { 200: { description: "A page of results, newest first", schema: schemas.evidencePage } },
    async handle({ query, backend }) {
      return jsonResponse(await backend.query(evidence.list, { ...query, cursor: query.cursor ?? null }));
    },
  }),
  route({
    method: "GET",
    path: "/ops/audit-log",
    operationId: "listAuditLog",
    summary: "List the audit log",
    tag: "Operations",
    auth: "operator",
    query: schemas.auditLogQuery,
    responses: { 200: { description: "A page of entries, newest first", schema: schemas.auditLogPage } },
    problems: ["not_found"],
    async handle({ query: { since, cursor = null, ...query }, backend }) {
      const sinceMs = since === undefined ? undefined : Date.parse(since);
      return jsonResponse(await backend.query(ops.auditLog, { ...query, cursor, sinceMs }));
    },
  }),
];
