import { unescapeFormulas } from "../../../shared/csv.ts";
import { DAY_MS } from "../../../shared/durations.ts";
import { hasRepeatedScheme, trimInvisible, withScheme } from "../typed-target.ts";
import { checkCustomCode } from "../code.ts";
import { isValidExpiry, splitTags, TAG_CHARS_MAX, TAGS_MAX, TITLE_CHARS_MAX } from "../link-fields.ts";
import { checkTarget } from "../target.ts";
import { columnName, type Field, forwardsQueries, type ColumnMapping } from "./columns.ts";
import { ImportError } from "./errors.ts";
import type { ImportedLink, ImportRow } from "./run.ts";
import { isFilled, SEPARATORS, type Sheet } from "./sheet.ts";
import {
  type DateOrder,
  dateOrderOf,
  EMPTY_VALUE_PATTERN,
  isDateOnly,
  parseCap,
  type ParsedValue,
  parseFlag,
  parseTime,
} from "./values.ts";

/** Cells are truncated to this length to limit the work. It is longer than any field allows. */
const CELL_CHARS_MAX = 2_500;
const QUOTED_CHARS_MAX = 80;
const ADDRESSES_MAX = 10;

/** Names the columns that are not imported. A trailing separator gives one with no name and no values, which is left out. */
export function ignoredColumns({ header, rows }: Sheet, mapping: ColumnMapping): string[] {
  return header.flatMap((name, index) =>
    mapping[index] === null && (name !== "" || rows.some(({ cells }) => isFilled(cells[index] ?? "")))
      ? [columnName(header, index)]
      : [],
  );
}

export function fileWarnings(sheet: Sheet, mapping: ColumnMapping): string[] {
  return ignoredColumns(sheet, mapping).map((column) => `The ${column} is ignored.`);
}

/** The links in a sheet, read lazily. A row with two short links gives two. */
export function* readRows(
  { header, rows, delimiter }: Sheet,
  mapping: ColumnMapping,
  nowMs: number,
): Generator<ImportRow> {
  // Some programs end every row with a separator.
  const width = Math.max(
    header.length,
    rows.reduce((least, { cells }) => Math.min(least, cells.length), Infinity),
  );
  const forwardsByDefault = forwardsQueries(header) || undefined;
  const orderOf = (field: Field): DateOrder | undefined =>
    dateOrderOf(rows.map(({ cells }) => cells[mapping.indexOf(field)] ?? ""));
  const orders = { createdAt: orderOf("createdAt"), expiresAt: orderOf("expiresAt") };
  for (const { row, cells } of rows) {
    try {
      const counts = `the header has ${header.length} cells but the row has ${cells.length}`;
      if (cells.length > width || cells.slice(header.length).some(isFilled))
        throw new ImportError(`${counts}; put quotes around a cell that contains the separator`);
      const isShort = cells.length <= header.findLastIndex(isFilled);
      // The file's own separator was quoted, as in `"https://maps.test/@48.1,11.5"`.
      const isJoined = SEPARATORS.some((other) => other !== delimiter && cells[0]!.includes(other));
      if (isShort && cells.length === 1 && isJoined)
        throw new ImportError(`${counts}; it may use another separator`);
      const reader = new RowReader(header, cells, mapping, orders);
      const link = reader.link(nowMs, forwardsByDefault);
      const { warnings } = reader;
      if (isShort) warnings.push(`${counts}, so the others count as empty; check that it is not cut off`);
      const codes = readCodes(reader.text("code"), reader.text("shortLink"), reader.text("customLink"));
      if (codes.length === 0) yield { row, link, warnings };
      for (const code of codes) {
        const checked = checkCustomCode(code);
        yield checked.kind === "ok"
          ? { row, link: { ...link, code }, warnings }
          : { row, cause: `the code ${quote(code)} ${checked.message}` };
      }
    } catch (error) {
      if (!(error instanceof ImportError)) throw error;
      yield { row, cause: error.message };
    }
  }
}

/**
 * Parses one row. An invalid value that affects the redirect fails the row. An invalid label or creation date is only a
 * warning.
 */
class RowReader {
  readonly warnings: string[] = [];
  private readonly header: readonly string[];
  private readonly cells: readonly string[];
  private readonly mapping: ColumnMapping;
  private readonly orders: Partial<Record<Field, DateOrder>>;

  constructor(
    header: readonly string[],
    cells: readonly string[],
    mapping: ColumnMapping,
    orders: Partial<Record<Field, DateOrder>>,
  ) {
    this.header = header;
    this.cells = cells;
    this.mapping = mapping;
    this.orders = orders;
  }

  link(nowMs: number, forwardsByDefault: true | undefined): ImportedLink {
    const target = this.optional("target", parseTarget);
    if (target === undefined) throw new ImportError(`the ${this.column("target")} is empty`);
    return {
      target,
      title: this.shortened("the title", this.raw("title").replaceAll(/\p{Cc}+/gu, " "), TITLE_CHARS_MAX),
      tags: this.tags(),
      createdAtMs: this.createdAtMs(nowMs),
      isActive: this.optional("active", parseFlag),
      forwardQuery: this.optional("forwardQuery", parseFlag) ?? forwardsByDefault,
      ...this.optional("expiresAt", (text) => parseExpiry(text, this.orders.expiresAt)),
      expiredTarget: this.optional("expiredTarget", parseTarget),
      capUnits: this.optional("cap", parseCap),
      overCapTarget: this.optional("overCapTarget", parseTarget),
    };
  }

  text(field: Field): string {
    return trimInvisible(this.raw(field));
  }

  private raw(field: Field): string {
    const cell = this.cells[this.mapping.indexOf(field)] ?? "";
    if (cell.length > CELL_CHARS_MAX && !["title", "tags", "createdAt"].includes(field))
      throw new ImportError(`the ${this.column(field)} is too long: it has ${cell.length} characters`);
    const isOwnExport = this.mapping.includes("overCapTarget");
    // Database dumps write \N or NULL for an empty cell. NULL is kept in the code column and in Holdfast's own export,
    // where it can be a real value.
    if (cell === "\\N" || (cell === "NULL" && field !== "code" && !isOwnExport)) return "";
    const text = unescapeFormulas(cell.slice(0, CELL_CHARS_MAX), isOwnExport);
    // Holdfast's own export preserves a title's spaces. In other files, spaces around a cell are only padding.
    return isOwnExport ? text : text.trim();
  }

  private column(field: Field): string {
    return columnName(this.header, this.mapping.indexOf(field));
  }

  private describeProblem(field: Field, problem: string): string {
    return `${quote(this.text(field))} in the ${this.column(field)} ${problem}`;
  }

  private optional<T>(field: Field, parse: (text: string) => ParsedValue<T>): T | undefined {
    const text = this.text(field);
    if (EMPTY_VALUE_PATTERN.test(text)) return undefined;
    const parsed = parse(text);
    if ("problem" in parsed) throw new ImportError(this.describeProblem(field, parsed.problem));
    return parsed.value;
  }

  private createdAtMs(nowMs: number): number | undefined {
    const text = this.text("createdAt");
    if (EMPTY_VALUE_PATTERN.test(text)) return undefined;
    const parsed = parseTime(text, this.orders.createdAt);
    if ("value" in parsed && parsed.value >= 0 && parsed.value <= nowMs) return parsed.value;
    const problem = "problem" in parsed ? parsed.problem : "is in the future or before 1970";
    this.warnings.push(`the link is dated today because ${this.describeProblem("createdAt", problem)}`);
    // The backend replaces such a date. It is still sent, so that the row is recognized once the date has passed.
    return "value" in parsed ? parsed.value : undefined;
  }

  private tags(): string[] {
    const tags = splitTags(this.text("tags").replaceAll(/\p{Cc}+/gu, ","));
    if (tags.length > TAGS_MAX) this.warnings.push(`only the first ${TAGS_MAX} tags are kept`);
    return tags.slice(0, TAGS_MAX).map((tag) => this.shortened("a tag", tag, TAG_CHARS_MAX));
  }

  private shortened(what: string, text: string, charsMax: number): string {
    if (text.length <= charsMax) return text;
    this.warnings.push(`${what} is shortened to ${charsMax} characters`);
    return cut(text, charsMax);
  }
}

/** Truncates text with an ellipsis, without splitting a surrogate pair. */
function cut(text: string, charsMax: number): string {
  return text.length <= charsMax ? text : `${text.slice(0, charsMax - 1).replace(/\p{Surrogate}$/u, "")}…`;
}

const quote = (text: string): string => `"${cut(text, QUOTED_CHARS_MAX)}"`;

/**
 * Validates a target without the check for the site's own hosts. The backend adds that check when it validates the
 * target again.
 */
function parseTarget(typed: string): ParsedValue<string> {
  if (hasRepeatedScheme(typed)) return { problem: "starts with http:// or https:// twice" };
  const text = withScheme(typed);
  const checked = checkTarget(text, []);
  return checked.kind === "ok" ? { value: text } : { problem: checked.message };
}

/** A link whose expiry is only a date works through that day. */
function parseExpiry(
  text: string,
  order: DateOrder | undefined,
): ParsedValue<Pick<ImportedLink, "expiresAtMs" | "lastDayMs">> {
  const parsed = parseTime(text, order);
  if ("problem" in parsed) return parsed;
  const value = isDateOnly(text)
    ? { expiresAtMs: parsed.value + DAY_MS, lastDayMs: parsed.value }
    : { expiresAtMs: parsed.value };
  return isValidExpiry(value.expiresAtMs)
    ? { value }
    : { problem: "is before 2000 or too far in the future" };
}

function readCodes(code: string, shortLink: string, customLinks: string): string[] {
  // Compare the code with the short link, because spreadsheets turn the code 007 into 7 but leave the link intact. A
  // code with invalid characters is not compared: it is rejected later for those characters, however the link encodes
  // them.
  const isComparable = shortLink !== "" && /^[\w/-]+$/.test(pathOf(code));
  if (isComparable && !`/${pathOf(shortLink)}`.endsWith(`/${pathOf(code)}`)) {
    throw new ImportError(`the code ${quote(code)} does not match the short link ${quote(shortLink)}`);
  }
  const addresses = [code || shortLink, ...customLinks.split(/[\s,;|]+(?=\S*\/)/)]
    .map(trimInvisible)
    .filter(isFilled);
  if (addresses.length > ADDRESSES_MAX)
    throw new ImportError(`a row can have at most ${ADDRESSES_MAX} short links`);
  const bare = addresses.find((address) => pathOf(address) === "");
  if (bare !== undefined) throw new ImportError(`the short link ${quote(bare)} has no code after its host`);
  return [...new Set(addresses.map(pathOf))];
}

/** "abc" from "https://sho.rt/abc?a=1", "sho.rt/abc", "/abc/" or "abc". */
function pathOf(address: string): string {
  return address
    .replace(/^(?:https?:\/\/[^/]*|[^/]+\.[a-z]{2,}(?::\d+)?(?=\/))([^?#]*).*/is, "$1")
    .replaceAll(/^\/|\/$/g, "");
}
