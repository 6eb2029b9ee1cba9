import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openStripeShop, PLANS, type StripeShop } from "../../helpers/stripe-shop.ts";
import { matchingInvoiceFields, openSubscriber, type Subscriber } from "./subscriber.ts";

const end = ({ service }: Pick<StripeShop, "service">, body: object) =>
  service("POST /customers/acme/subscription/end", body);
const confirm = (s: Subscriber) => end(s, { subscriptionId: s.subscription.id });
const paid = ({ stripe, subscription }: Subscriber) =>
  stripe.invoicesOf(subscription.customer).map(({ amount_paid: amount }) => amount / 100);
const adjust = (s: Subscriber, amount: string) =>
  s.ok(
    s.service(`PUT /accounts/${s.acme.accountId}/adjustments/a`, {
      amount,
      currency: "USD",
      reason: "Outage",
    }),
  );

test.each([true, false])(
  "the final invoice is what the preview showed, if it sees late usage or not (%s)",
  async (seesLateUsage) => {
    const s = await openSubscriber();
    s.stripe.readings.finalInvoiceSeesLateUsage = seesLateUsage;
    await s.use(1250);
    await adjust(s, "-1");
    await s.days(0.1);
    await s.acme.use(250);
    const { writes } = s.stripe.counts;
    const { quote, customer } = await end(s, { dryRun: true });
    expect([quote, customer.plan, s.stripe.counts.writes]).toEqual([
      {
        subscriptionId: s.subscription.id,
        plan: "free",
        currency: "USD",
        unbilledUsage: "5.00",
        pendingItems: "-1.00",
        unusedFee: "19.29",
        isOverdue: false,
        runningJobIds: [],
      },
      "pro",
      writes,
    ]);
    expect(await confirm(s)).toMatchObject({ quote, customer: { plan: "free", nextPlan: null } });
    await s.days(0.1);
    const { cycle } = await s.renew();
    await s.days(4);
    expect(await s.acme.statement(cycle.name)).toMatchObject(matchingInvoiceFields("5.00"));
    expect([paid(s), await s.kinds()]).toEqual([[20, 4], []]);
  },
);

test.each(["lost", "503", "restore"] as const)("usage is billed once after the fault %s", async (fault) => {
  const s = await openSubscriber();
  await s.acme.use(1500);
  const backup = await s.backUp();
  s.stripe.fault = (_customer, method) => (method === "DELETE" && fault !== "restore" ? fault : null);
  expect((await confirm(s)).status).toBe(fault === "restore" ? 200 : 503);
  s.stripe.fault = () => null;
  const env = { HOLDFAST_RESTORED_AT: new Date(s.backend.nowMs()).toISOString() };
  const shop = fault === "restore" ? await openStripeShop(env, await s.stopFor(backup)) : s;
  expect(await end(shop, { subscriptionId: s.subscription.id })).toMatchObject({
    status: 200,
    customer: { plan: "free" },
  });
  for (const step of [0.1, 1, 31]) await shop.days(step);
  expect(paid(s)).toEqual([20, 5]);
});

test("a late repeat keeps the customer's next subscription, which does not bill the usage again", async () => {
  const s = await openSubscriber();
  await s.acme.use(1500);
  await s.ok(confirm(s));
  await s.days(0.1);
  await s.acme.subscribe("pro");
  await s.deliver();
  expect(await confirm(s)).toMatchObject({ status: 200, quote: null, customer: { plan: "pro" } });
  await s.renew();
  expect(paid(s)).toEqual([20, 5, 20, 20]);
});

test.each<[string, (s: Subscriber) => Promise<unknown>, object, number[]]>([
  ["a scheduled cancellation", (s) => s.acme.cancel(), {}, [20, 5]],
  ["a scheduled downgrade", (s) => s.ok(s.acme.change({ plan: "team" })), {}, [20, 5]],
  ["an upgrade", (s) => s.ok(s.acme.change({ plan: "max" })), { unusedFee: "193.55" }, [20, 174.2, 5]],
  [
    "no default plan",
    (s) => s.ok(s.operator("PATCH /plans/free", { isDefault: false })),
    { plan: null },
    [20, 5],
  ],
])("a subscription ends after %s", async (_, prepare, quote, amounts) => {
  const s = await openSubscriber();
  await s.use(1500);
  await prepare(s);
  expect(await confirm(s)).toMatchObject({ quote: { unbilledUsage: "5.00", ...quote } });
  for (const step of [0.1, 32]) await s.days(step);
  expect([s.subscription.status, paid(s)]).toEqual(["canceled", amounts]);
});

test("a trial ends without a charge or an unused fee", { tags: ["slow"] }, async () => {
  const s = await openSubscriber("pro", { trialDays: 7 });
  await s.use(500);
  expect((await confirm(s)).quote).toMatchObject({ unbilledUsage: "0.00", unusedFee: "0.00" });
  await s.days(8);
  expect([paid(s), await s.kinds()]).toEqual([[0], []]);
});

test.each<[string, string, (s: Subscriber) => Promise<object | void>]>([
  ["the request names none", "invalid", async () => ({})],
  ["Stripe has no such subscription", "not_found", async () => ({ subscriptionId: "sub_typo" })],
  [
    "the request names that of another customer",
    "customer_conflict",
    async (s) => ({ subscriptionId: (await (await s.signUp("other")).subscribe("pro")).id }),
  ],
  [
    "usage cannot be reported",
    "unavailable",
    async (s) => {
      await s.acme.use(1500);
      s.stripe.fault = (_customer, _method, path) => (path.endsWith("meter_events") ? "503" : null);
    },
  ],
  [
    "an adjustment has not been sent",
    "unavailable",
    async (s) => {
      s.stripe.fault = (_customer, _method, path) => (path.endsWith("invoiceitems") ? "429" : null);
      await adjust(s, "-1");
    },
  ],
  [
    "an upgrade is unfinished",
    "customer_conflict",
    async (s) => {
      s.stripe.fault = (_customer, method) =>
        method === "POST" && s.subscription.metadata["holdfast_plan"] ? "503" : null;
      await s.ok(s.acme.change({ plan: "max" }));
    },
  ],
  [
    "an upgrade's bank debit is in progress",
    "customer_conflict",
    async (s) => {
      s.stripe.debiting.add(s.subscription.customer);
      await s.ok(s.acme.change({ plan: "max" }));
      expect(await s.acme.change({ plan: "pro" })).toMatchObject({ code: "customer_conflict" });
    },
  ],
  [
    "the renewal is a draft",
    "customer_conflict",
    (s) => s.days((Date.parse("2026-11-10T12:30Z") - s.backend.nowMs()) / DAY_MS),
  ],
])("no subscription ends if %s", async (_, code, prepare) => {
  const s = await openSubscriber();
  expect(await end(s, (await prepare(s)) ?? { subscriptionId: s.subscription.id })).toMatchObject({ code });
  expect(s.stripe.subscriptions.filter(({ status }) => status !== "active")).toEqual([]);
});

test("an operator ends a subscription, and is linked to Stripe's dashboard in the key's mode", async () => {
  const s = await openSubscriber();
  const { keys, query } = dashboardHelpers(s.backend);
  const request = { ...keys, externalId: "acme", subscriptionId: s.subscription.id };
  await s.backend.action("dashboard/customer:endSubscription", request);
  const details = () => query("dashboard/customer:details", { accountId: s.acme.accountId });
  expect(await details()).toMatchObject({
    customer: { plan: "free" },
    stripeUrl: "https://dashboard.stripe.com/test/",
  });
  s.switchMode();
  await s.ok(s.acme.put({ name: "Acme" }));
  expect((await details()).stripeUrl).toBe("https://dashboard.stripe.com/");
});

test("a running job is named, and is billed once support has paused the customer and settled it", async () => {
  const s = await openSubscriber();
  const { job } = await s.acme.own("POST /jobs", { key: "j", units: 9000 });
  await s.ok(s.acme.own(`POST /jobs/${job.id}/charge`, { step: 1, units: 8000, fence: job.fence }));
  expect([await end(s, { dryRun: true }), await confirm(s)]).toMatchObject([
    { quote: { runningJobIds: [job.id] } },
    { code: "customer_conflict" },
  ]);
  await s.ok(s.acme.put({ jobsPerMinute: 0 }));
  const { fence } = (await s.acme.own(`GET /jobs/${job.id}`)).job;
  await s.ok(s.acme.own(`POST /jobs/${job.id}/settle`, { outcome: "cancelled", fence }));
  await s.ok(confirm(s));
  await s.days(0.1);
  expect(paid(s)).toEqual([20, 70]);
});

test("a running job does not keep a trial from ending", async () => {
  const s = await openSubscriber("pro", { trialDays: 7 });
  await s.ok(s.acme.own("POST /jobs", { key: "j", units: 10 }));
  expect(await confirm(s)).toMatchObject({ quote: { runningJobIds: [] } });
});

const feeInvoice = ({ stripe, subscription }: Subscriber) => stripe.invoicesOf(subscription.customer)[0]!;

// The fee is $1 a day, and 364 days are left.
test.each<[string, string, (s: Subscriber) => unknown, number?]>([
  ["a payment", "364.00", () => {}],
  ["a discount", "182.00", () => {}, 50],
  ["a refund", "0.00", (s) => s.stripe.refund(feeInvoice(s).id, 36_500)],
  ["a partial refund", "264.00", (s) => s.stripe.refund(feeInvoice(s).id, 10_000)],
  ["a dispute", "0.00", (s) => s.stripe.disputeInvoice(feeInvoice(s))],
  ["a credit note", "64.00", (s) => s.stripe.addCreditNote(feeInvoice(s), { amount: 30_000 })],
  [
    "a credit note that was refunded",
    "264.00",
    (s) => {
      s.stripe.refund(feeInvoice(s).id, 10_000);
      s.stripe.addCreditNote(feeInvoice(s), { amount: 10_000 }).refunds.push({ amount_refunded: 10_000 });
    },
  ],
  ["an unpaid renewal", "0.00", (s) => (s.decline(), s.days(365))],
])(
  "after %s, the quote and the review have an unused fee of %s",
  { tags: ["slow"] },
  async (_, unusedFee, act, percentOff) => {
    const s = await openSubscriber(async ({ ok, operator, service, stripe }) => {
      await ok(operator("PUT /plans/year", { ...PLANS.pro, fee: { amount: "365", per: "year" } }));
      await ok(operator("POST /plans/year/stripe-sync"));
      await ok(operator("PUT /ops/settings", { checkout: { allowPromotionCodes: true } }));
      const body = { plan: "year", successUrl: "https://example.com" };
      const { url } = await service("POST /customers/acme/checkout-sessions", body);
      return stripe.complete(url.split("/").at(-1), "card", { percentOff });
    });
    await act(s);
    const { quote } = await confirm(s);
    const reviews = (await s.reviews()).filter(({ kind }: { kind: string }) => kind === "stripe_year_unused");
    const review = { detail: expect.stringContaining(`$${unusedFee}`) };
    expect([quote.unusedFee, reviews]).toMatchObject([unusedFee, unusedFee === "0.00" ? [] : [review]]);
  },
);
