import { expect, test } from "vitest";
import type { ChangedPlan } from "../../../../convex/model/planEdits/planChange.ts";
import { HOUR_MS } from "../../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../../helpers/dashboard.ts";
import { openPricedProduct } from "../../../helpers/pricing.ts";

const termsOf = (amount: string, tokens: number) => ({
  currency: "USD",
  fee: { amount },
  limits: { tokens: null },
  included: { tokens },
  prices: { tokens: "0.01" },
});
const RIGHT = termsOf("20", 800);

/** The fee rises from $20 to $30 by mistake, the included units fall, and then a second customer joins. */
async function openMistake() {
  const product = await openPricedProduct(termsOf("20", 1_000));
  const { backend, acme, customer, operator } = product;
  const later = () => backend.clock.setMs(backend.nowMs() + HOUR_MS);
  const put = (fields: object) => {
    later();
    return backend.mutation<ChangedPlan>("catalog:putPlan", {
      ...dashboardHelpers(backend).keys,
      key: "pro",
      name: "Pro",
      ...fields,
    });
  };
  await put(termsOf("30", 1_000));
  await put(termsOf("30", 800));
  later();
  const joined = await customer("joined", { plan: "pro" });
  const cycleOf = async (own: typeof acme) => [
    (await own("GET /usage/statement")).total,
    (await own("GET /usage")).included.units,
  ];
  const cycles = () => Promise.all([acme, joined].map(cycleOf));
  return { ...product, put, cycles, fee: async () => (await operator("GET /plans/pro")).plan.fee.amount };
}

test("one save corrects a waiting fee as an edit and then a correction do", async () => {
  const [once, twice] = [await openMistake(), await openMistake()];
  const correction = { ...RIGHT, correctFee: true };
  await expect(once.put(correction)).rejects.toMatchObject({
    data: { code: "invalid", field: "correctFee" },
  });
  expect(await once.put({ ...correction, editFirst: true, dryRun: true })).toMatchObject({
    warnings: [],
    feeReduction: { customers: 1, totals: { USD: "10.00" } },
    effects: expect.not.arrayContaining([expect.objectContaining({ code: "customers" })]),
  });
  expect(await once.fee()).toBe("30");

  await once.put({ ...correction, editFirst: true });
  await twice.put(RIGHT);
  await twice.put({ ...correction, effective: "now" });
  expect(await once.cycles()).toEqual([
    ["20.00", 1_000],
    ["20.00", 800],
  ]);
  expect(await twice.cycles()).toEqual(await once.cycles());
  for (const each of [once, twice]) await each.jumpTo("2026-11-12T00:00Z");
  expect(await twice.cycles()).toEqual(await once.cycles());
});

test("a correction in one save warns of another fee that it lowers", async () => {
  const { put, customer } = await openMistake();
  await put(termsOf("40", 800));
  await put(termsOf("40", 700));
  await customer("late", { plan: "pro" });
  const { warnings } = await put({ ...termsOf("20", 700), correctFee: true, editFirst: true, dryRun: true });
  expect(warnings).toMatchObject([{ code: "earlier_fee_lowered", message: expect.stringContaining("$30") }]);
  expect(warnings[0]?.message).not.toContain("$40");
});

test("a correction in one save keeps the warnings about its other changes", async () => {
  const { put } = await openMistake();
  const edit = {
    ...RIGHT,
    limits: { tokens: 5_000 },
    prices: {},
    included: {},
    effective: "now",
    dryRun: true,
  };
  const { warnings } = await put({ ...edit, correctFee: true, editFirst: true });
  expect(warnings).toMatchObject([{ code: "price_removed" }]);
});
