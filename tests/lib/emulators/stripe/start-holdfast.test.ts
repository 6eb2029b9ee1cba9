import { expect, onTestFinished, test, vi } from "vitest";
import { Holdfast } from "../../../../lib/sdk/index.ts";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { startHoldfast } from "../../../../lib/testing/start-holdfast.ts";
import { PLANS } from "../../../helpers/stripe-shop.ts";

async function start() {
  const holdfast = await startHoldfast({ stripe: true, startMs: Date.UTC(2031, 3, 1, 9, 30, 20, 500) });
  onTestFinished(holdfast.close);
  const client = new Holdfast(holdfast);
  const operator = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey: holdfast.operatorKey });
  await operator.call("pushPriceList", { plans: { ...PLANS, pro: { ...PLANS.pro, name: "<b>Pro" } } });
  for (const key of ["pro", "max"]) await operator.call("syncPlanToStripe", { key });
  await client.customers.getOrCreate("acme", { plan: "free" });
  const session = await client.billing.checkout("acme", {
    plan: "pro",
    successUrl: `${holdfast.baseUrl}/thanks`,
  });
  return {
    ...holdfast,
    client,
    operator,
    session,
    get: async () => (await client.customers.get("acme")).customer,
  };
}

const press = (url: string, button: string, headers = {}) =>
  fetch(url, { method: "POST", headers, body: new URLSearchParams({ button }), redirect: "manual" });

test(
  "one long clock advance bills the usage and each renewal, and declined invoices can be paid",
  { timeout: 90_000 },
  async () => {
    const { stripe, session, client, operator, advanceMs, nowMs, get } = await start();
    await stripe.completeCheckout(session.id);
    await client.run({ customer: "acme", units: 1500 }, (job) => job.charge(1500));
    await stripe.failPayments("acme");
    const targetMs = nowMs() + 62 * DAY_MS;
    await advanceMs(62 * DAY_MS);
    expect([nowMs(), (await get()).subscription?.status]).toEqual([targetMs, "past_due"]);
    await stripe.payInvoices("acme");
    expect(await stripe.listInvoices("acme")).toMatchObject(
      [2000, 2500, 2000].map((total) => ({ total, status: "paid" })),
    );
    expect((await get()).subscription?.status).toBe("active");
    // The next rollup withdraws the review of the long debt.
    await advanceMs(5 * 60_000);
    expect((await operator.call("listReviews", { status: "open" })).reviews).toEqual([]);
  },
);

test("the pages sell a plan, decline and pay an upgrade, and cancel", async () => {
  const { session, client, baseUrl, get } = await start();
  expect(await (await fetch(session.url)).text()).toContain("&#60;b&#62;Pro");
  expect((await press(session.url, "Pay $20.00")).headers.get("location")).toBe(`${baseUrl}/thanks`);
  const portal = await client.billing.portal("acme", { returnUrl: baseUrl });
  await press(portal.url, "Use a card that is declined");
  const { paymentUrl, customer } = await client.billing.changePlan("acme", { plan: "max" });
  expect(customer.plan).toBe("pro");
  await press(paymentUrl!, "Pay $60.00");
  await press(portal.url, "Cancel subscription");
  expect(await get()).toMatchObject({ plan: "max", nextPlan: { plan: "free" } });
});

test("invalid requests fail with a specific error, and buy nothing", async () => {
  const { stripe, session, client, baseUrl, advanceMs, get } = await start();
  const responses = [
    await press(session.url, "Pay $20.00", { origin: baseUrl }),
    await press(session.url, "Pay $1.00"),
    await press(`${session.url}0`, "Pay $20.00"),
  ];
  expect(responses.map(({ status }) => status)).toEqual([403, 409, 404]);
  await client.customers.getOrCreate("other", { plan: "free" });
  await expect(stripe.failPayments("other")).rejects.toThrow(/"other" is not in Stripe/);
  await expect(stripe.completeCheckout("cs_typo")).rejects.toThrow(/cs_typo/);
  await advanceMs(DAY_MS);
  await expect(stripe.completeCheckout(session.url)).rejects.toThrow(/expired/);
  expect((await get()).plan).toBe("free");
});

test("the emulator does not start if a Stripe key is set", async () => {
  await expect(startHoldfast({ stripe: true, env: { HOLDFAST_STRIPE_KEY: "sk_test_own" } })).rejects.toThrow(
    /Unset env.HOLDFAST_STRIPE_KEY$/,
  );
  vi.stubEnv("HOLDFAST_STRIPE_KEY", "sk_test_own");
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(startHoldfast({ stripe: true })).rejects.toThrow(/Unset process.env.HOLDFAST_STRIPE_KEY$/);
});

test("a test can use a promotion code, move a trial's end, and refund or dispute a payment", async () => {
  const { stripe, client, operator, baseUrl: successUrl, nowMs, advanceMs, get } = await start();
  await expect(stripe.createPromotionCode("BAD", { percentOff: 101 })).rejects.toThrow("percentOff");
  await stripe.createPromotionCode("LAUNCH", { percentOff: 25, maxRedemptions: 1 });
  const sale = { promotionCode: "LAUNCH", successUrl };
  await stripe.completeCheckout(
    (await client.billing.checkout("acme", { ...sale, plan: "pro", trialDays: 7 })).url,
  );
  await operator.call("pushPriceList", {
    plans: PLANS,
    packs: { small: { units: 500, amount: "10", currency: "USD" } },
  });
  await expect(client.billing.checkout("acme", { ...sale, pack: "small" })).rejects.toThrow("promotion code");

  const endMs = Math.floor(nowMs() / 1000) * 1000 + 21 * DAY_MS;
  await stripe.setTrialEnd("acme", endMs);
  expect((await get()).subscription).toMatchObject({ status: "trialing", periodEndMs: endMs });
  await stripe.setTrialEnd("acme", "now");
  await advanceMs(DAY_MS / 12);
  const invoice = (await stripe.listInvoices("acme")).at(-1)!;
  expect(invoice).toMatchObject({ total: 1500, status: "paid" });
  await stripe.refund(invoice.id);
  expect((await operator.call("listReviews", { status: "open" })).reviews).toMatchObject([
    { kind: "stripe_fee_refunded" },
  ]);

  const { url } = await client.billing.checkout("acme", { pack: "small", successUrl });
  await expect(stripe.refund(url)).rejects.toThrow("with a payment");
  await stripe.completeCheckout(url);
  await expect(stripe.refund(url, 1001)).rejects.toThrow("1000 left");
  const units = [];
  for (const step of [
    () => stripe.refund(url, 200),
    () => stripe.dispute(url),
    () => stripe.dispute(url, "won"),
  ]) {
    await step();
    units.push((await client.call("listGrants", { externalId: "acme" })).grants[0]?.units);
  }
  expect(units).toEqual([400, 0, 400]);
});
