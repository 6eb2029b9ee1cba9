import { explainEntry, type ExplanationFacts } from "../../../rules/statements/explanation.ts";
import { dayName } from "../../../shared/instant.ts";
import type { CallResult } from "../../backend/convex-functions.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { ApiProblem, jsonResponse, problemResponse } from "../responses.ts";
import { exportResponse, wantedFormat } from "./entry-export.ts";
import { route, type Route } from "../route.ts";
import * as responses from "./entry-schemas.ts";
import { linkOwner } from "../links/link-schemas.ts";
import * as requests from "../request-schemas.ts";

const TAG = "Usage";
const { entries } = convexApi;

/** Routes that list, export and explain ledger entries. */
export const entryRoutes: readonly Route[] = [
  route({
    method: "GET",
    path: "/usage/entries",
    operationId: "listEntries",
    summary: "List or export ledger entries",
    tag: TAG,
    auth: "account",
    acceptsSession: true,
    scope: "usage:read",
    query: requests.entriesQuery,
    responses: {
      200: {
        description:
          "JSON returns a page of the cycle's billed entries in chronological order. CSV and " +
          "NDJSON stream all entries of the cycle that existed when the export started. If an " +
          "export fails, the connection closes before the end of the body.",
        schema: responses.entryPage,
        texts: {
          "text/csv":
            "RFC 4180, with a header row. Values that look like formulas are prefixed with an apostrophe.",
          "application/x-ndjson": "One entry per line, in the same format as the JSON page",
        },
      },
    },
    async handle({ query, headers, backend, deps }) {
      const { format: requested, bom, partial, limit, cursor = null, ...filter } = query;
      const format = requested ?? wantedFormat(headers.get("accept"));
      if (format === "json") {
        const { cycle, ...page } = await backend.query(entries.list, {
          ...filter,
          afterMs: deps.nowMs(),
          cursor,
          limit: limit ?? requests.PAGE_LIMIT_DEFAULT,
        });
        return jsonResponse({ cycle, ...page });
      }
      if (limit !== undefined || cursor !== null) {
        const path = cursor === null ? "limit" : "cursor";
        const message = "Only JSON supports pagination. An export contains the whole cycle.";
        throw new ApiProblem("invalid", `${path}: ${message}`, { errors: [{ path, message }] });
      }
      // Later pages request the first page's cycle by name, because the current cycle may end during the export.
      let cycle = filter.cycle;
      const readPage = async (after: string | null) => {
        const page = await backend.query(entries.exportPage, {
          ...filter,
          cycle,
          cursor: after,
          afterMs: deps.nowMs(),
        });
        if (page.archivedBeforeMs !== undefined && partial !== true) {
          const message = `Entries recorded before ${dayName(page.archivedBeforeMs)} (UTC) are archived. Send partial=true to export the rest of this cycle.`;
          throw new ApiProblem("invalid", message, { errors: [{ path: "partial", message }] });
        }
        cycle = page.cycle.name;
        return page;
      };
      return await exportResponse(format, readPage, deps, { bom });
    },
  }),
  route({
    method: "GET",
    path: "/usage/entries/{entryId}",
    operationId: "getEntry",
    summary: "Retrieve a ledger entry",
    tag: TAG,
    auth: "account",
    acceptsSession: true,
    scope: "usage:read",
    responses: {
      200: { description: "The entry, and why it was or was not billed", schema: responses.entryResponse },
    },
    problems: ["not_found"],
    async handle({ params, backend }) {
      const found = await backend.query(entries.why, { entryId: params.entryId ?? "" });
      if (found === null) return problemResponse("not_found", "Entry not found in this account.");
      return jsonResponse(explained(found));
    },
  }),
  route({
    method: "GET",
    path: "/ops/links",
    operationId: "findLink",
    summary: "Look up a link's account by code",
    tag: "Operations",
    auth: "operator",
    query: requests.findLinkQuery,
    responses: { 200: { description: "The account that owns the link", schema: linkOwner } },
    problems: ["not_found"],
    async handle({ query, backend }) {
      const owner = await backend.query(entries.ownerOfCode, query);
      return owner === null ? problemResponse("not_found", "No link has this code.") : jsonResponse(owner);
    },
  }),
];

function explained({ entry, facts }: NonNullable<CallResult<typeof entries.why>>) {
  const { agreementId, feature, cycle } = entry;
  // The explanation does not mention the account's id, so it is left empty.
  const meter: ExplanationFacts["meter"] = { accountId: "", agreementId, feature, cycle };
  const { localPlanName: _name, ...documented } = facts;
  return {
    entry,
    ...documented,
    why: explainEntry({ ...facts, entry, meter }, timeText, (planKey) => planKey),
  };
}

/** Formats an instant in UTC, such as 2026-11-19 15:29:00 UTC, because the API does not know the reader's time zone. */
function timeText(instantMs: number): string {
  return new Date(instantMs)
    .toISOString()
    .replace("T", " ")
    .replace(/\.\d+Z$/, " UTC");
}
