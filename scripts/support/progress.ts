// Terminal output: a progress bar and aligned tables.

const BAR_WIDTH = 30;
const REDRAW_EVERY_MS = 100;

/**
 * Creates a progress bar on stderr, so that it never mixes with results. It prints nothing unless stderr is a terminal.
 */
export function progressBar(
  total: number,
  stream: NodeJS.WriteStream = process.stderr,
): { show(done: number, note: string): void; clear(): void } {
  let drawnAtMs = 0;
  return {
    show(done: number, note: string) {
      const nowMs = performance.now();
      if (!stream.isTTY || (done < total && nowMs - drawnAtMs < REDRAW_EVERY_MS)) return;
      drawnAtMs = nowMs;
      stream.write(`\r${formatProgressBar(done, total)}  ${note}\u001B[K`);
    },
    /** Removes the bar. */
    clear() {
      if (stream.isTTY) stream.write("\r\u001B[K");
    },
  };
}

export function formatProgressBar(done: number, total: number): string {
  const filled = total === 0 ? BAR_WIDTH : Math.floor((done / total) * BAR_WIDTH);
  return `[${"#".repeat(filled)}${"-".repeat(BAR_WIDTH - filled)}] ${done}/${total}`;
}

/** An indented table. Columns after the first `leftColumns` are right-aligned. */
export function formatTable(
  rows: readonly (readonly (string | number)[])[],
  leftColumns: number = 1,
): string {
  const widths = (rows[0] ?? []).map((_, at) => Math.max(...rows.map((row) => String(row[at]).length)));
  const pad = (cell: string | number, at: number) =>
    String(cell)[at < leftColumns ? "padEnd" : "padStart"](widths[at] ?? 0);
  return rows.map((row) => `  ${row.map(pad).join("  ")}`.trimEnd()).join("\n");
}
