import { expect, test } from "vitest";
import { marginOf, withModelCalls } from "../../../lib/rules/dashboard/margin.ts";
import { periodFeeOf } from "../../../lib/rules/dashboard/period-fee.ts";
import { revenueByPlan, revenueOf } from "../../../lib/rules/dashboard/revenue.ts";
import { NO_TOTALS } from "../../../lib/rules/dashboard/totals.ts";
import { packRevenueOf } from "../../../lib/providers/stripe/purchases.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openStripeShop } from "../../helpers/stripe-shop.ts";

test("packs count in the cycle of their purchase, less refunds and disputes at any later time", async () => {
  const { signUp, deliver, days, stripe, backend } = await openStripeShop();
  const { overview, query } = dashboardHelpers(backend);
  const acme = await signUp();
  const [first, second] = [
    await acme.buy(),
    await acme.buy(),
    await acme.buy(),
    await acme.buy(),
    await acme.buy("debit"),
  ];
  const packs = async () => {
    await deliver();
    return [(await overview()).packs?.USD, (await query("dashboard/statements:months")).at(-1).packs.USD];
  };
  expect(await packs()).toEqual(["40", "40"]);
  await days(32);
  expect(await packs()).toEqual([undefined, "40"]);
  stripe.refund(first, 250);
  stripe.dispute(second, "needs_response");
  expect(await packs()).toEqual([undefined, "27.5"]);
  stripe.dispute(second, "won");
  expect(await packs()).toEqual([undefined, "37.5"]);
});

test(
  "recurring revenue has each customer's own fee, and none for a trial or an ended subscription",
  { tags: ["slow"] },
  async () => {
    const { signUp, deliver, days, operator, ok, service, backend } = await openStripeShop();
    const { overview } = dashboardHelpers(backend);
    const acme = await signUp();
    await acme.subscribe("pro");
    await (await signUp("trial")).subscribe("team", { seats: 3, trialDays: 7 });
    await deliver();
    await ok(operator("PATCH /plans/pro", { fee: { amount: "30" } }));
    await ok(service("PUT /customers/local", { plan: "pro" }));
    await acme.use(1500);
    const plans = async () =>
      revenueByPlan(await overview()).map(({ planKey, customers, trials, monthly }) => [
        planKey,
        customers,
        trials,
        monthly["USD"],
      ]);
    expect(revenueOf(await overview())).toMatchObject({
      fees: { USD: "50" },
      usage: { USD: "5" },
      total: { USD: "55" },
    });
    expect(await plans()).toEqual([
      ["pro", 2, 0, "50"],
      ["team", 1, 1, undefined],
    ]);
    await ok(acme.cancel());
    await service("DELETE /customers/local");
    await days(32);
    expect(await plans()).toEqual([
      ["free", 1, 0, undefined],
      ["team", 1, 0, "30"],
    ]);
  },
);

test.each([
  ["tax", "USD", 1100, 100, 0, "10", "10"],
  ["half of a taxed payment refunded", "USD", 1100, 100, 550, "10", "5"],
  ["a refund and a dispute of the same money", "USD", 1000, 0, 1500, "10", "0"],
  ["a free pack", "USD", 0, 0, 0, "0", "0"],
  ["yen", "JPY", 1000, 0, 1, "1000", "999"],
])("a pack's revenue: %s", (_name, currency, paidMinor, taxMinor, returnedMinor, amount, netAmount) => {
  const pack = { accountId: "a", feature: "tokens", units: 5, isPaid: true };
  expect(packRevenueOf({ ...pack, currency, paidMinor, taxMinor, returnedMinor })).toEqual({
    currency,
    amount,
    netAmount,
  });
});

test.each([
  ["USD", { amount: "28", charges: "40" }],
  ["EUR", null],
])("the margin on packs in %s", (currency, margin) => {
  const totals = withModelCalls(
    { ...NO_TOTALS, packs: { [currency]: "40" } },
    { calls: 1, uncostedCalls: 0, cost: "12" },
    { isCounting: false, isPricedElsewhere: false },
  );
  expect(marginOf(totals).margin).toEqual(margin);
});

test("a yearly fee is restored from its twelfth", () => {
  const fee = { amount: "16.66666666666666", perSeat: true };
  expect(periodFeeOf({ currency: "USD", fee, feeMonths: 12, prices: {} }, 3)?.amount).toBe("600.00");
});
