import type { z } from "zod";
import { preferredType } from "../http/accept.ts";
import type { ServerDeps } from "../deps.ts";
import type { entry as entrySchema } from "./entry-schemas.ts";
import { CSV_HEADER, csvLine } from "./entry-csv.ts";
import { CSV_TYPE, downloadHeaders, streamPages } from "./download.ts";

export type ExportFormat = "csv" | "ndjson";
type Entry = z.output<typeof entrySchema>;

interface Page {
  readonly cycle: { readonly name: string };
  readonly entries: readonly Entry[];
  readonly cursor: string | null;
}

const FORMATS = {
  csv: { type: CSV_TYPE, extension: "csv", head: CSV_HEADER, line: csvLine },
  ndjson: {
    type: "application/x-ndjson",
    extension: "ndjson",
    head: "",
    line: (entry: Entry) => `${JSON.stringify(entry)}\n`,
  },
} as const;

export function wantedFormat(accept: string | null): ExportFormat | "json" {
  const type = preferredType(accept, [
    "application/json",
    "text/csv",
    "application/x-ndjson",
    "application/ndjson",
  ]);
  if (type === "application/json") return "json";
  return type === "text/csv" ? "csv" : "ndjson";
}

export async function exportResponse(
  format: ExportFormat,
  readPage: (cursor: string | null) => Promise<Page>,
  deps: Pick<ServerDeps, "log" | "newId">,
  { bom = false }: { readonly bom?: boolean } = {},
): Promise<Response> {
  const { type, extension, head, line } = FORMATS[format];
  const asText = ({ entries, cursor }: Page, prefix = "") => ({
    text: prefix + entries.map(line).join(""),
    cursor,
  });
  const first = await readPage(null);
  const start = asText(first, (bom && format === "csv" ? "\uFEFF" : "") + head);
  const body = streamPages(start, async (cursor) => asText(await readPage(cursor)), deps);
  return new Response(body, { headers: downloadHeaders(type, `usage-${first.cycle.name}.${extension}`) });
}
