import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { RUN_ALL_WORKERS_OPTIONS } from "../../helpers/stripe.ts";
import { listenToStatements } from "./announcements.ts";
import { openShop, type Shop } from "./shop.ts";

const fee = { amount: "20" };

/** Reassigns Acme's rows in `table` to a customer without a plan, so that a worker no longer finds Acme through them. */
async function loseRows(shop: Shop, table: string): Promise<void> {
  const rows = await shop.backend().readAll(table);
  const { accountId } = (await shop.service("PUT /customers/other", {})).customer;
  for (const { _id } of rows) await shop.backend().patchRow(_id, { accountId });
}

test.each([
  ["now", ["2026-10", "2026-11"]],
  ["next_cycle", ["2026-11"]],
])("a fee that an edit adds from %s is announced without usage or a rollup", async (effective, cycles) => {
  const shop = await openShop({ plan: "metered" }, RUN_ALL_WORKERS_OPTIONS);
  const announced = await listenToStatements(shop);
  await loseRows(shop, "customerRollups");
  await shop.patch("metered", { fee, effective });
  expect(await announced()).toEqual([]);
  await shop.pass(62 * DAY_MS);
  expect(await announced()).toMatchObject(cycles.map((cycle) => ({ cycle, total: "20.00", revision: 1 })));
});

test("a fee that was deferred under version 0.3 is announced after the upgrade", async () => {
  const shop = await openShop({ plan: "metered" }, RUN_ALL_WORKERS_OPTIONS);
  const backend = shop.backend();
  const announced = await listenToStatements(shop);
  await shop.patch("metered", { fee, effective: "next_cycle" });
  await announced();
  await loseRows(shop, "feeStatements");
  for (const { _id } of await backend.readAll("rollupState"))
    await backend.patchRow(_id, { rulesVersion: undefined });
  await shop.pass(62 * DAY_MS);
  expect(await announced()).toMatchObject([{ cycle: "2026-11", total: "20.00" }]);
});

test("an added fee reaches more customers than fit on one page", { tags: ["slow"] }, async () => {
  const shop = await openShop({ plan: "metered" });
  for (let index = 0; index < 100; index += 1)
    await shop.service(`PUT /customers/c${index}`, { plan: "metered" });
  await shop.patch("metered", { fee });
  await shop.pass(1);
  expect(await shop.backend().readAll("feeStatements")).toHaveLength(101);
});
