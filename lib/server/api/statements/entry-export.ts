import type { z } from "zod";
import { preferredType } from "../../http/accept.ts";
import type { ServerDeps } from "../../deps.ts";
import type { entry as entrySchema } from "./entry-schemas.ts";
import { entryCsv } from "./entry-csv.ts";
import { CSV_TYPE, downloadHeaders, streamPages } from "../download.ts";

export type ExportFormat = "csv" | "ndjson";
type Entry = z.output<typeof entrySchema>;

interface Page {
  readonly cycle: { readonly name: string };
  readonly entries: readonly Entry[];
  readonly cursor: string | null;
  readonly hasCostColumn?: true;
}

const NDJSON = {
  type: "application/x-ndjson",
  head: "",
  line: (entry: Entry) => `${JSON.stringify(entry)}\n`,
};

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
  const first = await readPage(null);
  const { type, head, line } =
    format === "csv" ? { type: CSV_TYPE, ...entryCsv(first.hasCostColumn ?? false) } : NDJSON;
  const asText = ({ entries, cursor }: Page, prefix = "") => ({
    text: prefix + entries.map(line).join(""),
    cursor,
  });
  const start = asText(first, (bom && format === "csv" ? "\uFEFF" : "") + head);
  const body = streamPages(start, async (cursor) => asText(await readPage(cursor)), deps);
  return new Response(body, { headers: downloadHeaders(type, `usage-${first.cycle.name}.${format}`) });
}
