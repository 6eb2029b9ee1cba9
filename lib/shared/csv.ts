export type Cell = string | number | { readonly decimal: string } | null;

/** What spreadsheets take for the start of a formula. Matching apostrophes too makes the escape reversible. */
const FORMULA = /^'*\s*[=+\-@\t\r\uFF1D\uFF0B\uFF0D\uFF20]/;
/** The same inside a text, where a spreadsheet that separates by semicolons or tabs begins a cell. */
const INNER_FORMULA = /([;\t\r\n][\s"]*)(?='*[=+\-@\uFF1D\uFF0B\uFF0D\uFF20])/g;
const INNER_ESCAPE = /(;[\s"]*)'(?='*[=+\-@\uFF1D\uFF0B\uFF0D\uFF20])/g;

/** One line of RFC 4180. Numbers are ours and may be negative; text may be anybody's. */
export function csvRow(cells: readonly Cell[]): string {
  return `${cells.map(cellText).join(",")}\r\n`;
}

function cellText(cell: Cell): string {
  if (typeof cell === "string") return quoted(escapeFormulas(cell));
  return typeof cell === "number" ? String(cell) : (cell?.decimal ?? "");
}

function escapeFormulas(text: string): string {
  const inside = text.replaceAll(INNER_FORMULA, "$1'");
  return FORMULA.test(text) ? `'${inside}` : inside;
}

/** Reverses the escape for a single line. Many exporters add the leading apostrophe; only we add the inner ones. */
export function unescapeFormulas(text: string, isOwnExport: boolean): string {
  const rest = text.startsWith("'") && FORMULA.test(text) ? text.slice(1) : text;
  return isOwnExport ? rest.replaceAll(INNER_ESCAPE, "$1") : rest;
}

/** Also quotes semicolons and tabs, which a spreadsheet may guess to be the separator. */
function quoted(text: string): string {
  return /[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}
