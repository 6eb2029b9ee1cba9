import { formatTable } from "../../support/progress.ts";
import { saveRun, createRunStamp } from "../../support/results.ts";

export const ROUNDS_OPTION = {
  type: "integer",
  minimum: 1,
  maximum: 100,
  help: "number of rounds; results are medians",
} as const;

/** Prints the figures as a table, then applies --save and --json. */
export function reportBench(
  bench: string,
  figures: object,
  options: { readonly json: boolean; readonly save: boolean },
): void {
  const result = { bench, ...createRunStamp(), figures };
  console.log(formatTable(flattenFigures(figures)));
  if (options.save) saveRun(`bench-${bench}`, result);
  if (options.json) console.log(JSON.stringify(result));
}

/** Flattens nested figures into table rows of [path, formatted value]. */
export function flattenFigures(figures: object, path: readonly string[] = []): [string, string][] {
  return Object.entries(figures).flatMap(([name, value]): [string, string][] => {
    const here = [...path, name];
    if (typeof value === "object" && value !== null) return flattenFigures(value, here);
    const text =
      typeof value === "number" ? value.toLocaleString("en-US", { maximumFractionDigits: 2 }) : String(value);
    return [[here.join(" · "), text]];
  });
}
