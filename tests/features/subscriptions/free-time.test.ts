import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { openCreditShop } from "./credit.ts";

const DAY = 86_400;

// The subscriptions start on 10 October.
test.each([
  ["eight months", 243, 8],
  ["eight months and ten days", 253, 8],
  ["14 days", 14, 1],
  ["35 days", 35, 1],
])(
  "a team that is migrated with a trial_end in %s has its seats, and each whole month's units",
  async (_, trialDays, months) => {
    const { acme, contract, days, served, entitlements, reviews } = await openCreditShop();
    await contract("team", { trialDays }, 25);
    expect([(await acme.get()).subscription.phase, await served()]).toEqual(["free_time", "included"]);
    expect((await entitlements()).quantities.members.limit).toBe(25);
    let total = 0;
    for (let day = 0; day < trialDays; day += 7) {
      const { freeUnits } = await acme.own("GET /usage");
      if (freeUnits > 0 && (await acme.use(freeUnits, { enforce: true })) === "recorded") total += freeUnits;
      await days(7);
    }
    expect([total, await reviews()]).toEqual([months * 2500, []]);
  },
);

test("a migrated team that 0.11.0 took for one long trial gets monthly cycles within a day", async () => {
  const { acme, backend, contract, days } = await openCreditShop();
  const subscription = await contract("team", { trialDays: 243, metadata: { holdfast_account: "any" } }, 25);
  await acme.use(1000);
  await days(45);
  expect(await acme.own("GET /usage")).toMatchObject({ freeUnits: 0 });
  subscription.metadata = {};
  const rows = await backend.readAll<Doc<"stripeReads">>("stripeReads");
  await backend.patchRow(rows.find(({ subject }) => subject === "debts")!._id, { subject: "balances" });
  for (const each of [1, 16]) await days(each);
  expect(await acme.own("GET /usage")).toMatchObject({ cycle: { name: "2026-12" }, freeUnits: 2500 });
});

test("a trial that the seller created can still be ended by a request", async () => {
  const { acme, ok, stripe, contract } = await openCreditShop();
  await contract("pro", { trialDays: 14 });
  await ok(acme.attach({ plan: "max", endTrial: true }));
  expect([(await acme.get()).plan, stripe.invoices.at(-1)?.total]).toEqual(["max", 8000]);
});

test("a paid year that gets a free month has a review, and its unused fee when it is ended", async () => {
  const { stripe, service, subscribe, days, kinds, reviews } = await openCreditShop();
  const subscription = await subscribe("year");
  await days(10);
  expect(await kinds()).toEqual([]);
  stripe.setTrialEnd(subscription, subscription.items.data[0]!.current_period_end + 30 * DAY);
  for (const each of [0, 30]) await days(each);
  expect(await kinds()).toEqual(["stripe_year_in_free_time"]);
  const { quote } = await service("POST /customers/acme/subscription/end", {
    subscriptionId: subscription.id,
  });
  expect(quote.unusedFee).toBe("213.70");
  expect(await reviews()).toMatchObject([
    { kind: "stripe_year_unused", detail: expect.stringContaining("$213.70") },
  ]);
});

test.each(["sold", "migrated"])("a %s yearly trial has no review and no unused fee", async (how) => {
  const { service, subscribe, contract, days, kinds } = await openCreditShop();
  const { id } = await (how === "sold" ? subscribe : contract)("year", { trialDays: 90 });
  await days(40);
  const { quote } = await service("POST /customers/acme/subscription/end", { subscriptionId: id });
  expect([quote.unusedFee, await kinds()]).toEqual(["0.00", []]);
});

async function openDeclinedEnd() {
  const shop = await openCreditShop();
  const subscription = await shop.subscribe("team", { seats: 5, trialDays: 14 });
  shop.stripe.declining.add(subscription.customer);
  expect(await shop.acme.edit({ seats: 2, endTrial: true })).toMatchObject({
    paymentUrl: expect.any(String),
  });
  await shop.deliver();
  return { ...shop, subscription, invoice: subscription.latest_invoice! };
}

test.each([
  ["is paid", true, 402],
  ["expires", false, 201],
])(
  "after a declined end of a trial with two seats, a third member waits until it %s",
  async (_, isPaid, status) => {
    const { stripe, invoice, days, invite, payments } = await openDeclinedEnd();
    expect([await invite("ann"), await invite("bob"), await invite("eve")]).toEqual([201, 201, 402]);
    expect([invoice.status, (await payments()).debt.invoices]).toEqual(["open", []]);
    if (isPaid) stripe.pay(invoice);
    await days(1);
    expect(await invite("eve")).toBe(status);
  },
);

test("a cancellation voids the invoice of a declined end of a trial", async () => {
  const { acme, ok, invoice, deliver, payments, served } = await openDeclinedEnd();
  await ok(acme.cancel());
  await deliver();
  expect(await payments()).toMatchObject({ debt: { invoices: [] }, otherOpenInvoices: [] });
  expect([invoice.status, await served(), (await acme.get()).nextPlan.plan]).toEqual([
    "void",
    "included",
    "free",
  ]);
});

test("a trial that pays by bank debit cannot be ended early, and continues", async () => {
  const { acme, ok, stripe, deliver } = await openCreditShop();
  const subscription = stripe.complete((await ok(acme.checkout({ plan: "pro", trialDays: 14 }))).id, "debit");
  await deliver();
  expect(await acme.edit({ endTrial: true })).toMatchObject({
    status: 409,
    detail: expect.stringContaining("bank debit"),
  });
  expect([subscription.status, stripe.invoices.length]).toEqual(["trialing", 1]);
});

test("a subscriber in free time that is moved to a dearer version gets its units at the renewal", async () => {
  const { acme, ok, operator, stripe, subscribe, days } = await openCreditShop();
  const subscription = await subscribe("pro");
  stripe.setTrialEnd(subscription, subscription.items.data[0]!.current_period_end + 30 * DAY);
  await days(0);
  await ok(operator("PATCH /plans/pro", { fee: { amount: "50" }, included: { tokens: 3000 } }));
  await ok(operator("POST /plans/pro/stripe-sync"));
  await ok(acme.change({ plan: "pro", prices: "current" }));
  const included = [];
  for (const each of [1, 35, 25.1])
    included.push((await days(each).then(() => acme.own("GET /usage"))).included.units);
  expect([included, stripe.invoices.at(-1)?.total]).toEqual([[1000, 1000, 3000], 5000]);
});
