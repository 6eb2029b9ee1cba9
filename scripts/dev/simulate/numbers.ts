import { usageError } from "../../support/cli.mjs";

/** The numbers of a list such as "3,17..20", in which `between` separates the ends of a range. */
export function numbersOf(name: string, text: string, between: string): number[] {
  return text.split(",").flatMap((range) => numbersOfRange(name, range, between));
}

function numbersOfRange(name: string, text: string, between: string): number[] {
  const [first = Number.NaN, last = first, ...more] = text.split(between).map((part) => {
    if (/^\d{1,9}$/.test(part)) return Number(part);
    throw usageError(`${name} takes whole numbers, not "${part}"`);
  });
  // Of nothing there is nothing that fails, and it would be called clean.
  if (more.length > 0 || last < first) throw usageError(`${name} must be an ascending range, not "${text}"`);
  return Array.from({ length: last - first + 1 }, (_, index) => first + index);
}

/** The steps of --only. A seed has those from 1 to `count`. */
export function stepNumbers(only: string, count: number): ReadonlySet<number> {
  const numbers = numbersOf("--only", only, "-");
  const missing = numbers.find((number) => number < 1 || number > count);
  if (missing !== undefined)
    throw usageError(`--only includes step ${missing}, but there are only ${count} steps`);
  return new Set(numbers);
}

/** "3,17-20,44" */
export function rangesOf(numbers: readonly number[]): string {
  const ranges: { first: number; last: number }[] = [];
  for (const number of numbers) {
    const range = ranges.at(-1);
    if (range?.last === number - 1) range.last = number;
    else ranges.push({ first: number, last: number });
  }
  return ranges.map(({ first, last }) => (first === last ? first : `${first}-${last}`)).join(",");
}
