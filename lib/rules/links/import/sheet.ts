import Papa from "papaparse";
import { decodeText } from "../../../shared/decode-text.ts";
import { guessMapping } from "./columns.ts";
import { ImportError } from "./errors.ts";

export const IMPORT_BYTES_MAX = 16 * 1024 * 1024;
export const IMPORT_ROWS_MAX = 100_000;
export const SEPARATORS = [",", ";", "\t", "|"];
const COLUMNS_MAX = 100;
/**
 * The maximum number of cells in a file. This bounds the parser's time and memory for a file that consists mostly of
 * separators.
 */
const CELLS_MAX = 3_000_000;
const HEADER_WITHIN_ROWS = 50;
const HEADER_WITHIN_CHARS = 64 * 1024;
/** The first bytes of a ZIP archive, which .xlsx, .ods and .numbers files are, and of an .xls file. */
const WORKBOOK_SIGNATURES = [
  [0x50, 0x4b, 0x03, 0x04],
  [0xd0, 0xcf, 0x11, 0xe0],
];

export interface SheetRow {
  /** The row number as a spreadsheet shows it: 1-based, and counting the header and empty rows. */
  readonly row: number;
  readonly cells: readonly string[];
}

export interface Sheet {
  readonly delimiter: string;
  readonly header: readonly string[];
  readonly rows: readonly SheetRow[];
}

/** Reads a CSV file, detecting its separator and its header row. Throws `EncodingError` or `ImportError`. */
export function readSheet(bytes: Uint8Array, charset?: string): Sheet {
  if (WORKBOOK_SIGNATURES.some((signature) => signature.every((byte, index) => bytes[index] === byte)))
    throw new ImportError("The file is a workbook, such as .xlsx, or a ZIP archive. Save its sheet as CSV.");
  const text = decodeText(bytes, charset).replaceAll(/\r\n?/g, "\n");
  const { delimiter, cells: header, row: headerRow } = findHeader(text);
  checkCellCount(text, delimiter);
  // Database clients write tab-separated files without quoting, so a cell can start with a quotation mark. Papa's fast
  // mode reads quotation marks as text.
  const isUnquoted = delimiter === "\t" && hasBrokenQuotes(text, delimiter);
  const rows: SheetRow[] = [];
  let row = 0;
  Papa.parse<string[]>(text, {
    delimiter,
    newline: "\n",
    fastMode: isUnquoted || undefined,
    step({ data: cells, errors }) {
      row += 1;
      // After a broken quote, the boundaries of all later rows are unreliable.
      if (errors.length > 0) throw new ImportError(`Row ${row} has a misplaced or unclosed quotation mark.`);
      if (row > headerRow && cells.some(isFilled)) rows.push({ row, cells });
      if (rows.length > IMPORT_ROWS_MAX)
        throw new ImportError(`The file has more than ${IMPORT_ROWS_MAX} rows. Split it.`);
    },
  });
  return { delimiter, header: header.map((name) => name.trim()), rows };
}

export const isFilled = (cell: string): boolean => cell.trim() !== "";

/**
 * Finds the header row and separator that give the most known headers, or else the most cells. A row with a URL counts
 * as data.
 */
function findHeader(text: string): SheetRow & { delimiter: string } {
  const candidates = SEPARATORS.flatMap((delimiter) => {
    const { data } = Papa.parse<string[]>(text.slice(0, HEADER_WITHIN_CHARS), {
      delimiter,
      newline: "\n",
      preview: HEADER_WITHIN_ROWS,
    });
    return data.flatMap((cells, index) => {
      if (!cells.some(isFilled) || cells.some((cell) => cell.includes("://"))) return [];
      const known = guessMapping(cells).filter((field) => field !== null).length;
      return [{ delimiter, cells, row: index + 1, known, width: cells.filter(isFilled).length }];
    });
  });
  const [best] = candidates.toSorted((a, b) => b.known - a.known || b.width - a.width || a.row - b.row);
  if (best === undefined)
    throw new ImportError('The file has no header row. Add one, such as "code,target".');
  if (best.cells.length > COLUMNS_MAX)
    throw new ImportError(`The file has more than ${COLUMNS_MAX} columns.`);
  return best;
}

/** Two stray quotation marks can also pair up, such as `"Open` and a later `27"`, and enclose the rows between them. */
function hasBrokenQuotes(text: string, delimiter: string): boolean {
  if (!text.includes('"')) return false;
  const { data, errors } = Papa.parse<string[]>(text, { delimiter, newline: "\n" });
  const enclosesRows = (cell: string): boolean => cell.includes("\n") && cell.includes(delimiter);
  return errors.length > 0 || data.some((cells) => cells.some(enclosesRows));
}

function checkCellCount(text: string, delimiter: string): void {
  let cells = 0;
  for (const end of [delimiter, "\n"]) {
    for (let at = text.indexOf(end); at !== -1; at = text.indexOf(end, at + 1)) {
      if (++cells > CELLS_MAX) throw new ImportError(`The file has more than ${CELLS_MAX} cells. Split it.`);
    }
  }
}
