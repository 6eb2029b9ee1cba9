import type { ReactNode } from "react";

export interface Column<Row> {
  readonly name: string;
  /** Right-aligns the column, with digits of equal width. */
  readonly isNumber?: boolean;
  /** For a column of buttons. Only screen readers get its header, and a phone shows no label for the cell. */
  readonly isActions?: boolean;
  /** For a column of sentences. On a phone, the cell takes the full width. */
  readonly isWide?: boolean;
  /** Hides the column on a phone if the table is compact. */
  readonly isDetail?: boolean;
  readonly cell: (row: Row) => ReactNode;
}

/**
 * A responsive table. In a narrow container, each row becomes a block, to avoid horizontal scrolling. The block shows
 * the first cell, and then the other cells with their labels, two or four per line. The layout depends on the
 * container's width and not the viewport's, because the sidebar takes part of the viewport. The table uses ARIA roles,
 * because screen readers do not treat a <table> with block layout as a table.
 */
export function Table<Row>(props: {
  label: string;
  columns: readonly Column<Row>[];
  rows: readonly Row[];
  keyOf: (row: Row) => string;
  /** For long lists. On a phone, of the three columns without `isDetail`, the first two are stacked beside the third. */
  isCompact?: boolean;
}) {
  const { columns, isCompact = false } = props;
  const grid = isCompact
    ? "grid-cols-[1fr_auto] items-center gap-x-2 py-1.5"
    : "grid-cols-2 gap-x-4 py-3 @lg:grid-cols-4";
  return (
    <div className="@container" data-compact={isCompact || undefined}>
      <div role="table" aria-label={props.label} className="block w-full text-sm @3xl:table">
        <div role="rowgroup" className="hidden @3xl:table-header-group">
          <div role="row" className="table-row">
            {columns.map(({ name, isNumber, isActions }) => (
              <div
                key={name}
                role="columnheader"
                className={`table-cell border-b border-line px-3 pb-2 text-xs font-medium whitespace-nowrap text-muted first:pl-0 last:pr-0 ${isNumber === true ? "text-right" : "text-left"}`}
              >
                {isActions === true ? <span className="sr-only">{name}</span> : name}
              </div>
            ))}
          </div>
        </div>
        <div role="rowgroup" className="block @3xl:table-row-group">
          {props.rows.map((row) => (
            <div
              key={props.keyOf(row)}
              role="row"
              className={`grid ${grid} border-b border-line first:pt-0 last:border-0 last:pb-0 @3xl:table-row @3xl:py-0`}
            >
              {columns.map((column, index) => (
                <Cell
                  key={column.name}
                  column={column}
                  row={row}
                  isFirst={index === 0}
                  isCompact={isCompact}
                />
              ))}
            </div>
          ))}
        </div>
      </div>
    </div>
  );
}

function Cell<Row>(props: { column: Column<Row>; row: Row; isFirst: boolean; isCompact: boolean }) {
  const { column, row, isFirst, isCompact } = props;
  const { name, isNumber = false, isActions = false, isWide = false, isDetail = false, cell } = column;
  const isWholeLine = isFirst || isActions;
  const block = `${isWholeLine || isWide ? "col-span-full" : ""} ${isWholeLine ? "" : "flex flex-col"}`;
  const compact = isDetail
    ? "hidden"
    : "col-start-1 last:col-start-2 last:row-span-2 last:row-start-1 @max-3xl:py-0";
  return (
    <div
      role="cell"
      className={`min-w-0 py-1 @3xl:table-cell @3xl:border-b @3xl:border-line @3xl:px-3 @3xl:py-2.5 @3xl:align-middle @3xl:first:pl-0 @3xl:last:pr-0 @3xl:[[role=row]:last-child>&]:border-0 ${isCompact ? compact : block} ${isNumber ? "tabular-nums @3xl:text-right" : ""}`}
    >
      {!isWholeLine && !isCompact && <span className="shrink-0 text-xs text-muted @3xl:hidden">{name}</span>}
      <div className={`min-w-0 break-words ${isActions ? "flex flex-wrap gap-2 @3xl:justify-end" : ""}`}>
        {cell(row)}
      </div>
    </div>
  );
}
