import { expect, test } from "vitest";
import { listEarlierCycles } from "../../app/components/billing/cycles-before.ts";

test("every cycle back to the first can be selected, however old it is", () => {
  expect(listEarlierCycles("2026-02", "2025-11")).toEqual(["2026-01", "2025-12", "2025-11"]);
  const years = listEarlierCycles("2026-12", "2023-12");
  expect(years).toHaveLength(36);
  expect(years.at(-1)).toBe("2023-12");
});

test("an account without entries, or in its first cycle, has no earlier cycles", () => {
  expect(listEarlierCycles("2026-12", null)).toEqual([]);
  expect(listEarlierCycles("2026-12", "2026-12")).toEqual([]);
});
