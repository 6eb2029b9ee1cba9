import { usageError } from "../../support/cli.ts";

/** Parses a list such as "3,17..20". `between` is the separator of a range, here "..". */
export function parseNumberList(name: string, text: string, between: string): number[] {
  return text.split(",").flatMap((range) => numbersOfRange(name, range, between));
}

function numbersOfRange(name: string, text: string, between: string): number[] {
  const [first = Number.NaN, last = first, ...more] = text.split(between).map((part) => {
    if (/^1?\d{1,9}$/.test(part)) return Number(part);
    throw usageError(`${name} takes whole numbers, not "${part}"`);
  });
  // Reject an empty range, which would run nothing and report success.
  if (more.length > 0 || last < first) throw usageError(`${name} must be an ascending range, not "${text}"`);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

/** Parses the step numbers of --only, which must be between 1 and `count`. */
export function stepNumbers(only: string, count: number): ReadonlySet<number> {
  const numbers = parseNumberList("--only", only, "-");
  const missing = numbers.find((number) => number < 1 || number > count);
  if (missing !== undefined)
    throw usageError(`--only includes step ${missing}, but there are only ${count} steps`);
  return new Set(numbers);
}

/** Formats ascending numbers as ranges, such as "3,17-20,44". */
export function formatRanges(numbers: readonly number[]): string {
  const ranges: { first: number; last: number }[] = [];
  for (const number of numbers) {
    const range = ranges.at(-1);
    if (range?.last === number - 1) range.last = number;
    else ranges.push({ first: number, last: number });
  }
  return ranges.map(({ first, last }) => (first === last ? first : `${first}-${last}`)).join(",");
}
