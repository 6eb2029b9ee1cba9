import { createElement } from "react";
import { renderToStaticMarkup } from "react-dom/server";
import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { InvoiceList } from "../../../app/components/billing/invoice-list.tsx";
import { paymentAmountsOf } from "../../../lib/providers/stripe/next-payment.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openStripeShop, PLANS, type StripeShop } from "../../helpers/stripe-shop.ts";
import { sampleIfQuick } from "../../helpers/slow.ts";
import { addStripePriceToPlan, openSubscriber, type Subscriber } from "../subscriptions/subscriber.ts";

const paymentsOf = ({ service }: Pick<StripeShop, "service">) => service("GET /customers/acme/payments");
const linesOf = ({ lines }: { lines: { kind: string; amount: string }[] }) =>
  lines.map(({ kind, amount }) => `${kind} ${amount}`);

async function openLink({ service, client }: Pick<StripeShop, "service" | "client">, fields = {}) {
  const { url } = await service("POST /customers/acme/portal-sessions", fields);
  return client(new URL(url).hash.slice(1));
}

async function addPlan({ ok, operator }: Pick<StripeShop, "ok" | "operator">, key: string, fields: object) {
  await ok(operator(`PUT /plans/${key}`, { ...PLANS.pro, ...fields }));
  await ok(operator(`POST /plans/${key}/stripe-sync`));
}

test.each([
  ["HUF", "300.80"],
  ["IDR", "300.80"],
  ["COP", "300.80"],
  ["ISK", "301"],
])("tiers of 100.40 and 200.40 in %s total %s, and match the invoice", async (currency, total) => {
  const tiers = [
    { upTo: 1, price: "100.40" },
    { upTo: null, price: "200.40" },
  ];
  const s = await openOn({ currency, fee: { amount: "0" }, included: {}, prices: { tokens: { tiers } } });
  await s.use(2);
  expect([await s.renew(), await s.kinds()]).toMatchObject([{ total, invoicing: { status: "matches" } }, []]);
});

test("a HUF adjustment and an invoice check that were stored without decimals still apply", async () => {
  const s = await openOn({ currency: "HUF", fee: { amount: "2000" }, prices: { tokens: "5" } });
  await s.use(1100);
  const { cycle } = await s.renew();
  const body = { amount: "-500", currency: "HUF", reason: "Support" };
  const credit = () => s.service(`PUT /accounts/${s.acme.accountId}/adjustments/credit`, body);
  await s.ok(credit());
  const [adjustment] = await s.backend.readAll<Doc<"adjustments">>("adjustments");
  await s.backend.patchRow(adjustment!._id, { amount: "-500" });
  const [check] = await s.backend.readAll<Doc<"invoiceChecks">>("invoiceChecks");
  await s.backend.patchRow(check!._id, { invoicing: { ...check!.invoicing, expectedAmount: "500" } });
  expect(await credit()).toMatchObject({ status: 200 });
  expect((await s.acme.statement(cycle.name)).invoicing.status).toBe("matches");
});

const YEARLY = { fee: { amount: "240", per: "year" } };

const openOn = (fields: object) =>
  openSubscriber(async (shop) => {
    await addPlan(shop, "other", fields);
    return await (await shop.signUp()).subscribe("other");
  });

async function adjust({ ok, service, acme, tick }: Subscriber, amount: string) {
  const body = { amount, currency: "USD", reason: "Support" };
  await ok(service(`PUT /accounts/${acme.accountId}/adjustments/a${amount.replace(".", "")}`, body));
  await tick(0);
}

type Row = [string, () => Promise<Subscriber>, (s: Subscriber) => Promise<unknown>, string[], string];
const pro = () => openSubscriber();
const team = () => openSubscriber("team", { seats: 5 });

test.each(
  sampleIfQuick<Row>(5, [
    ["a monthly fee", pro, (s) => s.use(3500), ["fee 20.00", "usage 25.00"], "45.00"],
    ["a yearly fee", () => openOn(YEARLY), (s) => s.use(3500), ["usage 25.00"], "25.00"],
    ["a yearly fee without usage", () => openOn(YEARLY), async () => {}, ["usage 0.00"], "0.00"],
    [
      "a year's last month",
      () => openOn(YEARLY),
      async (s) => {
        for (let month = 0; month < 11; month++) await s.renew();
      },
      ["fee 240.00", "usage 0.00"],
      "240.00",
    ],
    ["a trial", () => openSubscriber("pro", { trialDays: 14 }), (s) => s.use(900), ["fee 20.00"], "20.00"],
    [
      "fewer seats",
      team,
      (s) => s.acme.change({ plan: "team", seats: 2 }),
      ["fee 20.00", "usage 0.00"],
      "20.00",
    ],
    [
      "a downgrade",
      () => openSubscriber("max"),
      async (s) => [await s.use(51_000), await s.acme.change({ plan: "pro" })],
      ["fee 20.00", "usage 5.00"],
      "25.00",
    ],
    [
      "a change to a yearly fee",
      pro,
      async (s) => [await addPlan(s, "other", YEARLY), await s.acme.change({ plan: "other" })],
      ["fee 240.00", "usage 0.00"],
      "240.00",
    ],
    [
      "a new list price",
      pro,
      (s) => s.edit("pro", { fee: { amount: "30" } }),
      ["fee 20.00", "usage 0.00"],
      "20.00",
    ],
    [
      "a price move",
      pro,
      async (s) => [
        await s.edit("pro", { fee: { amount: "30" } }),
        await s.operator("POST /plans/pro/move-subscribers"),
      ],
      ["fee 30.00", "usage 0.00"],
      "30.00",
    ],
    [
      "a cancellation",
      pro,
      async (s) => [await s.use(3500), await s.acme.cancel()],
      ["usage 25.00"],
      "25.00",
    ],
    ["an adjustment", pro, (s) => adjust(s, "-5"), ["fee 20.00", "usage 0.00", "adjustment -5.00"], "15.00"],
    [
      "a credit balance",
      pro,
      async (s) => [await adjust(s, "-32"), await s.renew()],
      ["fee 20.00", "usage 0.00"],
      "8.00",
    ],
    [
      "a plan that an unpaid year has ended",
      () => openOn(YEARLY),
      async (s) => {
        s.decline();
        for (let month = 0; month < 12; month++) await s.renew();
        await s.use(3500);
        await adjust(s, "3");
        await s.acme.cancel();
        expect((await s.acme.get()).plan).toBe("free");
      },
      ["usage 25.00", "adjustment 3.00"],
      "28.00",
    ],
    ["too little to charge", () => openOn(YEARLY), (s) => s.use(1020), ["usage 0.20"], "0.00"],
    [
      "an amount that Stripe carried",
      () => openOn(YEARLY),
      async (s) => [await s.use(1020), await s.renew(), await s.use(1100)],
      ["usage 1.00"],
      "1.20",
    ],
    [
      "usage on a voided upgrade",
      pro,
      async (s) => {
        s.stripe.readings.feeUpdateBillsUsage = true;
        await s.use(3500);
        await s.days(0.1);
        s.decline();
        await s.acme.change({ plan: "max" });
        await s.days(1);
      },
      ["fee 20.00", "usage 0.00"],
      "20.00",
    ],
    [
      "usage that no item bills",
      () => openOn({ prices: undefined, included: undefined, maxOverage: { tokens: 0 } }),
      async (s) => {
        await s.edit("other", { prices: { tokens: "0.01" } });
        await s.use(1000);
        const { quote } = await s.service("POST /customers/acme/subscription/end", { dryRun: true });
        expect([(await s.acme.statement()).invoicing.expectedAmount, quote.unbilledUsage]).toEqual([
          "10.00",
          "0.00",
        ]);
      },
      ["fee 20.00"],
      "20.00",
    ],
    [
      "yen",
      () => openOn({ currency: "JPY", fee: { amount: "3000" }, prices: { tokens: "0.5" } }),
      (s) => s.use(1101),
      ["fee 3000", "usage 51"],
      "3051",
    ],
    [
      "a second licensed item",
      () =>
        openSubscriber(async (shop, customer) => {
          const recurring = { interval: "month" } as const;
          const price = await addStripePriceToPlan(shop, "pro", { unit_amount: 2000, recurring });
          const extra = shop.stripe.addPrice({ currency: "usd", unit_amount: 300, recurring });
          return shop.stripe.subscribe(customer, [{ price }, { price: extra.id, quantity: 2 }]);
        }),
      async () => {},
      ["fee 20.00", "fee 6.00"],
      "26.00",
    ],
  ]),
)("with %s, the next payment is what Stripe then charges", async (_title, open, act, lines, amountDue) => {
  const s = await open();
  await act(s);
  await s.deliver();
  const { nextPayment } = await paymentsOf(s);
  expect([linesOf(nextPayment), nextPayment.amountDue]).toEqual([lines, amountDue]);
  await s.days((nextPayment.atMs + 2 * HOUR_MS - s.backend.nowMs()) / DAY_MS);
  expect(s.stripe.invoices.at(-1)).toMatchObject({
    created: nextPayment.atMs / 1000,
    amount_due: Number(amountDue.replace(".", "")),
  });
});

test.each([
  // Lines, balance; then the total, the applied balance, what is carried forward and what is due.
  [["20.00"], "-50", ["20.00", "-20.00", "0.00", "0.00"]],
  [["20.00"], "-19.80", ["20.00", "-19.80", "0.20", "0.00"]],
  [["20.00", "-32.00"], "-5", ["-12.00", "0.00", "-12.00", "0.00"]],
  [["0.20"], "0.30", ["0.20", "0.30", "0.00", "0.50"]],
  [["20.00", null], "0", [null, null, null, null]],
])("the lines %j and a balance of %s give %j", (amounts, balance, expected) => {
  const lines = amounts.map((amount) => ({ amount }));
  expect(Object.values(paymentAmountsOf(lines, balance, "USD"))).toEqual(expected);
});

test("a yearly subscriber sees when the year renews, until it cancels", async () => {
  const s = await openOn(YEARLY);
  const atMs = new Date(s.subscription.billing_cycle_anchor * 1000).setUTCFullYear(2027);
  expect(await paymentsOf(s)).toMatchObject({
    renewal: { atMs, amount: "240.00", currency: "USD" },
    nextPayment: { isFinal: false, excludes: ["tax", "discounts", "future_usage"] },
  });
  await s.acme.cancel();
  expect(await paymentsOf(s)).toMatchObject({ renewal: null, nextPayment: { isFinal: false } });
});

test("a draft is the next payment until it is final, also after the subscription has ended", async () => {
  const s = await openSubscriber();
  await s.use(3500);
  await s.acme.cancel();
  const { atMs, isFinal } = (await paymentsOf(s)).nextPayment;
  await s.days((atMs + MINUTE_MS - s.backend.nowMs()) / DAY_MS);
  expect([isFinal, (await paymentsOf(s)).nextPayment]).toMatchObject([
    true,
    { atMs: atMs + HOUR_MS, amountDue: "25.00", isFinal: true, lines: [{ kind: "draft_invoice" }] },
  ]);
  await s.days(0.1);
  expect(await paymentsOf(s)).toMatchObject({ nextPayment: null, renewal: null });
});

test(
  "the credit balance follows the invoices that use it, and a former subscriber keeps the rest",
  { tags: ["slow"] },
  async () => {
    const s = await openSubscriber();
    await adjust(s, "-72");
    const balances = [];
    for (let month = 0; month < 4; month++) {
      await s.renew();
      balances.push((await paymentsOf(s)).creditBalance?.amount);
    }
    expect(balances).toEqual(["52.00", "32.00", "12.00", undefined]);
    const { invoices } = await s.service("GET /customers/acme/invoices");
    expect(
      invoices.map((each: Record<string, string>) => [
        each["total"],
        each["amountPaid"],
        each["creditApplied"],
      ]),
    ).toEqual([
      ["20.00", "8.00", "12.00"],
      ["20.00", "0.00", "20.00"],
      ["20.00", "0.00", "20.00"],
      ["-52.00", undefined, undefined],
      ["20.00", undefined, undefined],
    ]);

    s.stripe.addToBalance(s.subscription.customer, -700);
    s.stripe.cancel(s.subscription);
    await s.deliver();
    expect(await paymentsOf(s)).toMatchObject({ nextPayment: null, creditBalance: { amount: "7.00" } });
    // The seller pays part of it out, long after the last invoice.
    await s.days(200);
    await s.checkAgain();
    s.stripe.addToBalance(s.subscription.customer, 500);
    await s.checkAgain();
    expect((await paymentsOf(s)).creditBalance).toEqual({ amount: "2.00", currency: "USD" });
    await s.ok(s.acme.put({ stripeCustomerId: null }));
    expect((await paymentsOf(s)).creditBalance).toBeNull();
  },
);

test("a debtor sees each overdue invoice, and only a link that allows billing can open them", async () => {
  const s = await openSubscriber();
  s.decline();
  await s.use(3500);
  for (let month = 0; month < 2; month++) await s.renew();
  const debtOf = async (fields: object) => (await (await openLink(s, fields))("GET /portal/payments")).debt;
  const debt = (url: unknown) => ({
    totals: { USD: "65.00" },
    invoices: ["45.00", "20.00"].map((amountRemaining) => ({ amountRemaining, url })),
  });
  expect([await debtOf({ allowBilling: true }), await debtOf({ allowPurchases: true })]).toMatchObject([
    debt(expect.any(String)),
    debt(null),
  ]);
});

test("a declined upgrade is open, but is no debt", async () => {
  const s = await openSubscriber();
  s.decline();
  await s.acme.change({ plan: "max" });
  await s.deliver();
  const { debt, otherOpenInvoices } = await paymentsOf(s);
  expect([debt, otherOpenInvoices]).toMatchObject([{ invoices: [] }, [{ status: "open" }]]);
});

test("a pack buyer sees each purchase, and their sum after refunds", async () => {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  const session = await acme.agree();
  await shop.deliver();
  await acme.use(550);
  await shop.tick(0);
  await shop.deliver();
  await shop.ok(shop.service("PUT /customers/acme/grants/cs_gift", { units: 5 }));
  shop.stripe.refund(session, 250);
  await shop.deliver();
  const pack = { description: "500 tokens", amount: "10.00" };
  expect(await paymentsOf(shop)).toMatchObject({
    collector: "seller",
    nextPayment: null,
    purchases: {
      count: 2,
      totals: { USD: "17.50" },
      newest: [
        { ...pack, source: "auto_top_up", returnedAmount: "0.00" },
        { ...pack, source: "checkout", returnedAmount: "2.50" },
      ],
    },
  });
  shop.switchMode();
  await shop.days(2);
  expect((await paymentsOf(shop)).purchases.count).toBe(0);
});

test("a customer that the seller invoices has no next payment", async () => {
  const shop = await openStripeShop();
  await shop.ok((await shop.signUp()).put({ plan: "pro" }));
  expect(await paymentsOf(shop)).toMatchObject({ collector: "seller", nextPayment: null, renewal: null });
  expect(await shop.service("GET /customers/nobody/payments")).toMatchObject({ status: 404 });
});

test("the hosted page makes no request to Stripe, and shows the following renewal while Stripe is down", async () => {
  const s = await openSubscriber();
  await s.use(3500);
  let requests = 0;
  s.stripe.fault = () => (requests++, "unreachable");
  const load = async () => {
    const [page, before] = [await openLink(s, { allowBilling: true, allowPurchases: true }), requests];
    for (const path of ["usage", "statement", "invoices", "offers", "history", "payments"])
      expect([path, (await page(`GET /portal/${path}`)).status]).toEqual([path, 200]);
    await s.backend.engine.settled();
    expect(requests).toBe(before);
    return (await page("GET /portal/payments")).nextPayment;
  };
  const first = await load();
  expect([first.amountDue, await load()]).toEqual(["45.00", first]);
  await s.tick(first.atMs + DAY_MS - s.backend.nowMs());
  expect(await load()).toMatchObject({ amountDue: "20.00", atMs: first.atMs + 30 * DAY_MS });
});

test("a projection is marked as early for three days", async () => {
  const s = await openSubscriber();
  await s.use(3500);
  const marks = [];
  for (const days of [0, 1.9, 0.2]) {
    await s.days(days);
    marks.push((await s.acme.statement()).isProjectionEarly);
  }
  expect(marks).toEqual([true, true, undefined]);
});

test.each([
  ["the same prices", "pro", ["draft_invoice 25.00", "usage 7.00"], ["tax", "discounts"]],
  ["an upgrade", "max", ["draft_invoice 205.00"], ["late_usage"]],
])("after %s, a draft accounts for usage that is recorded late", async (_title, plan, lines, excludes) => {
  const s = await openSubscriber();
  await s.use(1500);
  await s.days(0.1);
  await s.ok(s.acme.change({ plan }));
  const before = (await paymentsOf(s)).nextPayment;
  expect(before.excludes.includes("late_usage")).toBe(plan === "max");
  await s.days((before.atMs + MINUTE_MS - s.backend.nowMs()) / DAY_MS);
  await s.use(700, { atMs: before.atMs - MINUTE_MS });
  const { nextPayment } = await paymentsOf(s);
  expect([linesOf(nextPayment), nextPayment.excludes]).toEqual([lines, excludes]);
  await s.days(0.1);
  expect(s.stripe.invoices.at(-1)?.amount_paid).toBe(nextPayment.amountDue * 100);
});

test.each([
  ["void", null, false],
  ["keep_as_draft", null, false],
  ["mark_uncollectible", 40, false],
  ["void", 10, true],
] as const)(
  "if collection is paused with %s for %s days, a payment is announced: %s",
  async (behavior, days, isAnnounced) => {
    const s = await openSubscriber();
    const { atMs } = (await paymentsOf(s)).nextPayment;
    const resumesAt = days && s.stripe.now() + (days * DAY_MS) / 1000;
    await s.deliver([
      s.stripe.update(s.subscription, { pause_collection: { behavior, resumes_at: resumesAt } }),
    ]);
    const { nextPayment, renewal } = await paymentsOf(s);
    await s.days((atMs + MINUTE_MS - s.backend.nowMs()) / DAY_MS);
    const draft = (await paymentsOf(s)).nextPayment?.lines.find(
      ({ kind }: { kind: string }) => kind === "draft_invoice",
    );
    expect([nextPayment, renewal, draft].map(Boolean)).toEqual([isAnnounced, isAnnounced, isAnnounced]);
  },
);

test("a top-up is listed before a pack that was bought earlier in the same second", () => {
  const paid = { status: "paid", total: "10.00", amount: "10.00", returnedAmount: "0", currency: "USD" };
  const newest = [
    { ...paid, grantKey: "in_1", source: "auto_top_up", createdAtMs: 5_900 },
    { ...paid, grantKey: "cs_1", source: "checkout", createdAtMs: 5_100 },
  ];
  const props = { invoices: [{ ...paid, id: "in_1", url: null, createdAtMs: 5_000 }], purchases: { newest } };
  expect(renderToStaticMarkup(createElement(InvoiceList, props as never))).toMatch(/top-up.*Prepaid pack/);
});

test.each([true, false])("a pack is listed once with invoicePacks: %s", async (invoicePacks) => {
  const shop = await openStripeShop();
  await shop.ok(shop.operator("PUT /ops/settings", { checkout: { invoicePacks } }));
  const acme = await shop.signUp();
  await acme.buy();
  await acme.buy();
  await shop.deliver();
  await shop.days(1 / 24);
  const page = await openLink(shop, { allowBilling: true });
  const [{ invoices }, { purchases }] = [
    await page("GET /portal/invoices"),
    await page("GET /portal/payments"),
  ];
  expect(invoices).toHaveLength(invoicePacks ? 2 : 0);
  const list = renderToStaticMarkup(createElement(InvoiceList, { invoices, purchases }));
  expect([list.match(/<li/g)?.length, list.match(/500 tokens/g)?.length]).toEqual([2, 2]);
  const readOnly = await (await openLink(shop))("GET /portal/payments");
  expect(JSON.stringify(readOnly.purchases)).not.toContain("invoiceId");
});
