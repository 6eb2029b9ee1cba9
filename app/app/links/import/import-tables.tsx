"use client";

import type { ReactNode } from "react";
import type { Mapping } from "../../../../lib/links/import/columns.ts";
import { readRows } from "../../../../lib/links/import/rows.ts";
import type { ImportResult, ImportRow, RowError } from "../../../../lib/links/import/run.ts";
import type { Sheet } from "../../../../lib/links/import/sheet.ts";
import { csvRow } from "../../../../lib/shared/csv.ts";
import { linkClass } from "../../../components/button.tsx";
import { countOf, formatUnits } from "../../../components/format.ts";
import { Notice } from "../../../components/notice.tsx";
import { type Column, Table } from "../../../components/table.tsx";
import { checkTarget } from "../../../../lib/links/target.ts";

const PREVIEW_ROWS = 5;
const ERRORS_SHOWN = 50;

const ROW: Column<ImportRow> = { name: "Row", cell: ({ row }) => `Row ${row}` };
const PREVIEW: readonly Column<ImportRow>[] = [
  ROW,
  { name: "Code", cell: (item) => "link" in item && (item.link.code ?? "generated") },
  {
    name: "Target",
    isWide: true,
    cell: (item) =>
      "link" in item ? (
        <span className="break-all">{asStored(item.link.target)}</span>
      ) : (
        <span className="text-bad">{item.cause}</span>
      ),
  },
  { name: "Title", cell: (item) => "link" in item && item.link.title },
  { name: "Tags", cell: (item) => "link" in item && item.link.tags?.join(", ") },
];
const ERRORS: readonly Column<RowError>[] = [
  ROW,
  { name: "Cause", isWide: true, cell: ({ cause }) => cause },
];

/** Shows a look-alike host in its xn-- form. */
function asStored(target: string): string {
  const checked = checkTarget(target, []);
  return checked.kind === "ok" ? checked.target.location : target;
}

export function Preview({ sheet, mapping }: { sheet: Sheet; mapping: Mapping }): ReactNode {
  const rows = [...readRows({ ...sheet, rows: sheet.rows.slice(0, PREVIEW_ROWS) }, mapping)];
  return (
    <Table label="First rows" columns={PREVIEW} rows={rows} keyOf={(row) => String(rows.indexOf(row))} />
  );
}

export function ImportReport({
  result: { created, skipped, errors },
  dryRun,
}: {
  result: ImportResult;
  dryRun: boolean;
}): ReactNode {
  const csv = `\uFEFF${csvRow(["row", "cause"])}${errors.map(({ row, cause }) => csvRow([row, cause])).join("")}`;
  return (
    <>
      <Notice
        isNews
        tone={errors.length === 0 ? "good" : "warn"}
        title={`${countOf(created, "link")} ${dryRun ? "would be created" : "created"}`}
      >
        {formatUnits(skipped)} already imported, {countOf(errors.length, "error")}.{" "}
        {errors.length > 0 && (
          <a
            download="import-errors.csv"
            href={`data:text/csv;charset=utf-8,${encodeURIComponent(csv)}`}
            className={linkClass}
          >
            Download all errors
          </a>
        )}
      </Notice>
      {errors.length > 0 && (
        <Table
          label="Errors"
          columns={ERRORS}
          rows={errors.slice(0, ERRORS_SHOWN)}
          keyOf={(error) => String(errors.indexOf(error))}
        />
      )}
    </>
  );
}
