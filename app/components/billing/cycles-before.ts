/**
 * Lists the cycles before the cycle `name`, newest first. The list ends with `first`, the first cycle that has usage. A
 * cycle is named after the month in which it starts, such as 2026-03. Restarting the billing cycle can add a second
 * cycle in the same month, such as 2026-03.2. `extraCycles` lists those added cycles.
 */
export function listEarlierCycles(
  name: string,
  first: string | null,
  extraCycles: readonly string[] = [],
): string[] {
  if (first === null) return [];
  const [current = name, number = "1"] = name.split(".");
  const cycles = new Set(extraCycles);
  for (let count = 2; count < Number(number); count += 1) cycles.add(`${current}.${count}`);
  for (let month = current; month >= first; month = monthBefore(month)) cycles.add(month);
  return [...cycles]
    .filter((cycle) => cycle >= first && cycle < name)
    .toSorted()
    .toReversed();
}

function monthBefore(name: string): string {
  const [year = 0, month = 1] = name.split("-").map(Number);
  return new Date(Date.UTC(year, month - 2)).toISOString().slice(0, 7);
}
