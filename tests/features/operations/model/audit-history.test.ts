import { expect, test, vi } from "vitest";
import { openPricedProduct } from "../../../helpers/pricing.ts";

async function openHistory(count: number) {
  const product = await openPricedProduct({ limits: { tokens: null } });
  product.allowRepairs();
  await product.grant("pack", count);
  const events = Array.from({ length: count }, (_, index) => ({ key: `old ${index}`, units: 2 }));
  await product.acme("POST /usage/events", { events });
  return product;
}

test.each([
  ["audit", "open", "2026-10-10T12:05:00Z"],
  ["audit", "closed", "2026-11-12T12:00:00Z"],
  ["reconcile", "closed", "2026-11-12T12:00:00Z"],
])(
  "a second %s does not reread a cycle that is %s, and still repairs its totals",
  { tags: ["slow"] },
  async (operation, _state, instant) => {
    const { backend, operator, jumpTo } = await openHistory(400);
    await jumpTo(instant);
    await operator(`POST /ops/${operation}`);
    const { storage, catalog } = backend.engine.runtime;
    const scan = vi.spyOn(storage, "scanIndex");
    await operator(`POST /ops/${operation}`);
    const indexes = ["entries", "draws"].flatMap((table) => catalog.find(table)!.indexes.map(({ id }) => id));
    const rows = scan.mock.calls.flatMap(([index], call) =>
      indexes.includes(index) ? scan.mock.results[call]!.value : [],
    );
    expect(rows.length).toBeLessThan(10);

    const totals =
      operation === "audit" ? { budgets: "usedUnits", grants: "usedUnits" } : { shards: "units" };
    for (const [table, field] of Object.entries(totals)) {
      const before = await backend.readAll(table);
      await backend.patchRow(before[0]!._id, { [field]: 7 });
      await operator(`POST /ops/${operation}`);
      expect(await backend.readAll(table)).toEqual(before);
    }
  },
);

test("the hourly audit checks a closed cycle once a day", async () => {
  const { backend, jumpTo } = await openHistory(2);
  await jumpTo("2026-11-12T12:00:00Z");
  const [budget] = await backend.readAll("budgets");
  await backend.patchRow(budget!._id, { usedUnits: 77 });
  await jumpTo("2026-11-13T10:00:00Z");
  expect(await backend.readAll("budgets")).toMatchObject([{ usedUnits: 77 }]);
  await jumpTo("2026-11-13T12:00:00Z");
  expect(await backend.readAll("budgets")).toEqual([budget]);
});
