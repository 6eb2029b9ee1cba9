/**
 * The cycles before the one called `name`, the newest first, back to the first in which anything was counted. A cycle has
 * the name of the month it starts in, such as 2026-03.
 */
export function cyclesBefore(name: string, first: string | null): string[] {
  if (first === null) return [];
  // A restart adds cycles to a month, such as 2026-03.2.
  const [month = name, number = "1"] = name.split(".");
  const cycles = Array.from({ length: Number(number) - 1 }, (_, index) =>
    index === 0 ? month : `${month}.${index + 1}`,
  ).toReversed();
  for (let cycle = monthBefore(month); cycle >= first; cycle = monthBefore(cycle)) cycles.push(cycle);
  return cycles;
}

function monthBefore(name: string): string {
  const [year = 0, month = 1] = name.split("-").map(Number);
  return new Date(Date.UTC(year, month - 2)).toISOString().slice(0, 7);
}
