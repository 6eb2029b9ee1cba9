import { z } from "zod";
import { guessMapping, hasCodeColumn, mappingError } from "../../../rules/links/import/columns.ts";
import { ImportError } from "../../../rules/links/import/errors.ts";
import { fileWarnings, ignoredColumns, readRows } from "../../../rules/links/import/rows.ts";
import { type ImportedLink, type ImportRow, runImport } from "../../../rules/links/import/run.ts";
import { IMPORT_BYTES_MAX, IMPORT_ROWS_MAX, readSheet } from "../../../rules/links/import/sheet.ts";
import { EncodingError } from "../../../shared/decode-text.ts";
import { type Cell, csvRow } from "../../../shared/csv.ts";
import { convexApi } from "../../backend/convex-functions.ts";
import { BASE_HEAP_BYTES, heapBytesMax } from "../../rate-limit/body-budget.ts";
import type { link } from "./link-schemas.ts";
import { ApiProblem, jsonResponse, problemResponse } from "../responses.ts";
import { invalidBody, readBytes } from "../body.ts";
import { CSV_TYPE, downloadHeaders, streamPages, type TextPage } from "../download.ts";
import { entriesQuery } from "../request-schemas.ts";
import { type Route, route } from "../route.ts";

const { links } = convexApi;

const iso = (ms: number | null): Cell => (ms === null ? null : new Date(ms).toISOString());
/** Booleans are exported as yes and no, because spreadsheets translate true and false when they save a file. */
const yesNo = (value: boolean): Cell => (value ? "yes" : "no");

/** The names and order of the columns are part of the API. */
const EXPORTED: Readonly<Record<string, (row: z.output<typeof link>) => Cell>> = {
  code: (row) => row.code,
  shortUrl: (row) => row.url,
  target: (row) => row.target,
  title: (row) => row.title,
  tags: (row) => row.tags.join("|"),
  active: (row) => yesNo(row.isActive),
  forwardQuery: (row) => yesNo(row.forwardQuery),
  expiresAt: (row) => iso(row.expiresAtMs),
  expiredTarget: (row) => row.expiredTarget,
  capUnits: (row) => row.capUnits,
  overCapTarget: (row) => row.overCapTarget,
  createdAt: (row) => iso(row.createdAtMs),
  billedClicks: (row) => row.billedUnits,
};

const importResult = z.object({
  created: z.number().int(),
  skipped: z.number().int().describe("Links that already exist with the same code and target"),
  errors: z.array(
    z.object({
      row: z.number().int().describe("From 1, counting the header and empty rows"),
      cause: z.string(),
    }),
  ),
  warnings: z
    .array(
      z.object({
        row: z.number().int().nullable().describe("Null for the file as a whole"),
        message: z.string(),
      }),
    )
    .describe("Ignored columns, and values that were shortened or could not be read"),
});

const shares = z.array(z.object({ name: z.string(), clicks: z.number().int() }));
const breakdown = z.object({
  referrers: shares,
  devices: shares,
  browsers: shares,
  countries: shares.describe(
    "Upper-case ISO 3166-1 codes and (unknown). Empty until a click is recorded with HOLDFAST_COUNTRY_HEADER set",
  ),
  earlierClicks: z
    .number()
    .int()
    .describe("Billable clicks recorded before this installation kept breakdowns"),
});

/** Import, export and breakdowns of short links. */
export const linkDataRoutes: readonly Route[] = [
  route({
    method: "POST",
    path: "/links/import",
    operationId: "importLinks",
    summary: "Import links from CSV",
    tag: "Links",
    auth: "account",
    scope: "links:write",
    fileType: "text/csv",
    bodyBytesMax: IMPORT_BYTES_MAX,
    query: z.strictObject({
      dryRun: z.enum(["true", "false"]).optional().describe("Validate the file without creating links"),
    }),
    responses: {
      200: {
        description:
          "Counts, warnings and the rows that were not imported. The text/csv body, which may declare a charset, can be " +
          "an export from Bitly, Dub, Shlink, YOURLS or Holdfast",
        schema: importResult,
      },
    },
    problems: ["too_large", "unsupported_encoding", "link_blocked"],
    repeatAdvice: "Send the file again: links that already exist are skipped.",
    async handle({ request, query, backend, deps }) {
      const send = (batch: ImportedLink[]) =>
        backend.mutation(links.importBatch, { links: batch, dryRun: query.dryRun === "true" });
      // Send an empty batch to verify the API key before the file is parsed.
      await send([]);
      // Reject JSON and form content types. `curl -d` sends a form type and strips line breaks, which would turn the
      // CSV into a header without rows.
      const type = request.headers.get("content-type") ?? "";
      if (/json|form/i.test(type)) {
        throw invalidBody("Send the file itself as the body, with Content-Type: text/csv.");
      }
      const charset = /;\s*charset\s*=\s*"?([^";\s]+)/i.exec(type)?.[1];
      const { rows, warnings } = readFile(await readBytes(request, IMPORT_BYTES_MAX), charset, deps.nowMs());
      return jsonResponse(await runImport(rows, warnings, send));
    },
  }),
  route({
    method: "GET",
    path: "/links/export",
    operationId: "exportLinks",
    summary: "Export links as CSV",
    tag: "Links",
    auth: "account",
    scope: "links:read",
    acceptsSession: true,
    query: entriesQuery.pick({ bom: true }),
    responses: {
      200: {
        description: "All links, oldest first, in a format that the import accepts",
        contentType: "text/csv",
      },
    },
    async handle({ query, backend, deps }) {
      const readPage = async (cursor: string | null, prefix = ""): Promise<TextPage> => {
        const page = await backend.query(links.list, { cursor, limit: 100, oldestFirst: true });
        const lines = page.links.map((row) => csvRow(Object.values(EXPORTED).map((cellOf) => cellOf(row))));
        return { text: prefix + lines.join(""), cursor: page.cursor };
      };
      const first = await readPage(
        null,
        (query.bom === true ? "\uFEFF" : "") + csvRow(Object.keys(EXPORTED)),
      );
      return new Response(streamPages(first, readPage, deps), {
        headers: downloadHeaders(CSV_TYPE, "links.csv"),
      });
    },
  }),
  route({
    method: "GET",
    path: "/links/{linkId}/breakdown",
    operationId: "getLinkBreakdown",
    summary: "Retrieve a link's click breakdown",
    tag: "Links",
    auth: "account",
    scope: "links:read",
    responses: {
      200: {
        description: "All-time billable clicks by referrer, device, browser and country, largest first",
        schema: breakdown,
      },
    },
    async handle({ params, backend }) {
      const found = await backend.query(links.breakdown, { linkId: params.linkId ?? "" });
      return found === null
        ? problemResponse("not_found", "Link not found in this account.")
        : jsonResponse(found);
    },
  }),
];

function readFile(
  bytes: Uint8Array,
  charset: string | undefined,
  nowMs: number,
): { rows: ImportRow[]; warnings: string[] } {
  try {
    const sheet = readSheet(bytes, charset);
    const mapping = guessMapping(sheet.header);
    const error = mappingError(mapping);
    if (error !== null) throw invalidBody(error);
    // Refuse a file that has no code column but has an unrecognized column. That column may hold the short codes, which
    // must not be silently replaced with generated ones.
    if (!hasCodeColumn(mapping) && ignoredColumns(sheet, mapping).length > 0) {
      throw invalidBody(
        'The code column is missing. Name it "Code" or "Short link", or ' +
          'add an empty "Code" column to generate codes.',
      );
    }
    return {
      rows: collectWithinHeap(readRows(sheet, mapping, nowMs)),
      warnings: fileWarnings(sheet, mapping),
    };
  } catch (error) {
    if (error instanceof EncodingError) {
      throw invalidBody(
        `The file ${error.message}. Save it as CSV in UTF-8, or declare its encoding, ` +
          "as in Content-Type: text/csv; charset=windows-1252.",
      );
    }
    throw error instanceof ImportError ? invalidBody(error.message) : error;
  }
}

/** The heap that an import needs for each short link or error. Measured at up to 800 bytes. */
const HEAP_BYTES_PER_LINK = 1024;

/** A row can have ten short links, so a file within the limits can still exhaust a small heap and end the process. */
function collectWithinHeap(rows: Iterable<ImportRow>): ImportRow[] {
  const fitCount = Math.floor((heapBytesMax() - BASE_HEAP_BYTES) / HEAP_BYTES_PER_LINK);
  const linksMax = Math.max(IMPORT_ROWS_MAX, fitCount);
  const collected: ImportRow[] = [];
  for (const row of rows) {
    if (collected.push(row) > linksMax)
      throw new ApiProblem(
        "too_large",
        `The file has more than ${linksMax} short links, which is all that this server's memory can hold. Split it. No link was imported.`,
      );
  }
  return collected;
}
