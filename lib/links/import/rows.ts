import { parseAnchor } from "../../billing/cycle.ts";
import { unescapeFormulas } from "../../shared/csv.ts";
import { splitTags } from "../link-fields.ts";
import { COLUMNS, type Field, type Mapping } from "./columns.ts";
import type { ImportedLink, ImportRow } from "./run.ts";
import { ImportError, isFilled, type Sheet } from "./sheet.ts";

/** Keeps a batch small. The rules for links, which the backend applies, are stricter. */
const CELL_CHARS_MAX = 2_500;
const ADDRESSES_MAX = 10;
/** Archived and hidden links still redirect at other shorteners. */
const YES = /^(?:yes|true|1|active|enabled|archived|hidden)$/i;
const NO = /^(?:no|false|0|inactive|disabled|deactivated|deleted|expired)$/i;

/** The links in a sheet, read lazily. A row with two short links gives two. */
export function* readRows({ header, rows }: Sheet, mapping: Mapping): Generator<ImportRow> {
  // Some programs end every row with a separator.
  const width = Math.max(
    header.length,
    rows.reduce((least, { cells }) => Math.min(least, cells.length), Infinity),
  );
  for (const { row, cells } of rows) {
    try {
      if (
        cells.length < header.findLastIndex(isFilled) + 1 ||
        cells.length > width ||
        cells.slice(header.length).some(isFilled)
      ) {
        throw new ImportError(
          `the row has ${cells.length} cells but the header has ${header.length}; check its separators and quotes`,
        );
      }
      for (const link of readLinks(cells, mapping)) yield { row, link };
    } catch (error) {
      if (!(error instanceof ImportError)) throw error;
      yield { row, cause: error.message };
    }
  }
}

function readLinks(cells: readonly string[], mapping: Mapping): ImportedLink[] {
  const raw = (field: Field): string => {
    const cell = cells[mapping.indexOf(field)] ?? "";
    if (cell.length > CELL_CHARS_MAX) throw invalid(field, "is too long");
    return unescapeFormulas(cell, mapping.includes("overCapTarget"));
  };
  const text = (field: Field): string => raw(field).trim();
  const optional = <T>(
    field: Field,
    read: (value: string) => T | undefined,
    expected: string,
  ): T | undefined => {
    if (text(field) === "") return undefined;
    const value = read(text(field));
    if (value === undefined) throw invalid(field, `must be ${expected}`);
    return value;
  };
  const link = {
    target: text("target"),
    title: raw("title").replaceAll(/[\t\n]+/g, " "),
    tags: splitTags(text("tags")),
    // Only informative, so an unreadable date does not fail the row.
    createdAtMs: readTime(text("createdAt")),
    isActive: optional("active", readFlag, "yes or no"),
    forwardQuery: optional("forwardQuery", readFlag, "yes or no"),
    expiresAtMs: optional("expiresAt", readTime, "an ISO 8601 time, such as 2027-01-31T12:00Z"),
    expiredTarget: text("expiredTarget") || undefined,
    capUnits: optional(
      "cap",
      (value) => (/^\d{1,16}$/.test(value) ? Number(value) : undefined),
      "digits only",
    ),
    overCapTarget: text("overCapTarget") || undefined,
  };
  const codes = readCodes(text("code"), text("shortLink"), text("customLink"));
  return codes.length === 0 ? [link] : codes.map((code) => ({ ...link, code }));
}

function readCodes(code: string, shortLink: string, customLinks: string): string[] {
  // Spreadsheets turn the code 007 into 7, but leave the short link intact.
  if (code !== "" && shortLink !== "" && !`/${pathOf(shortLink)}`.endsWith(`/${pathOf(code)}`)) {
    throw new ImportError(`the code ${code} does not match the short link ${shortLink}`);
  }
  const addresses = [code || shortLink, ...customLinks.split(/[\s,;|]+(?=\S*\/)/)].filter(isFilled);
  if (addresses.length > ADDRESSES_MAX)
    throw new ImportError(`a row can have at most ${ADDRESSES_MAX} short links`);
  return [...new Set(addresses.map(pathOf))];
}

/** "abc" from "https://sho.rt/abc", "sho.rt/abc", "/abc/" or "abc". */
function pathOf(address: string): string {
  return address
    .replace(/^(?:https?:\/\/[^/]*|[^/]+\.[a-z]{2,}(?::\d+)?(?=\/))/i, "")
    .replaceAll(/^\/|\/$/g, "");
}

function readFlag(text: string): boolean | undefined {
  if (YES.test(text)) return true;
  return NO.test(text) ? false : undefined;
}

/** ISO 8601 only, because 01/02/2026 is ambiguous. A time without a zone is UTC. */
function readTime(text: string): number | undefined {
  const iso = text
    .replace(" ", "T")
    .replace(/ ?([+-]\d\d)(\d\d)$/, "$1:$2")
    .replace(/T[\d:.]+$/, "$&Z");
  const parsed = parseAnchor(iso);
  return parsed.ok ? parsed.anchorMs : undefined;
}

function invalid(field: Field, problem: string): ImportError {
  return new ImportError(`the column "${COLUMNS[field].label}" ${problem}`);
}
