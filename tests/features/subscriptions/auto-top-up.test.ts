import { describe, expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { OPEN_GRANTS_MAX } from "../../../lib/rules/gate/grants.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import type { StripeFault } from "../../../lib/emulators/stripe/api.ts";
import type { Invoice } from "../../../lib/emulators/stripe/objects.ts";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { openStripe } from "../../helpers/stripe.ts";
import { openPreparedShop, openStripeShop, type StripeShop } from "../../helpers/stripe-shop.ts";
import { matchingInvoiceFields, openSubscriber, type Subscriber } from "./subscriber.ts";

const SMALL = { units: 500, amount: "10", currency: "USD" };

/** Returns helpers for a shop's customer `acme` that wait for the scheduled top-up runs. */
async function withAcme(shop: StripeShop) {
  const { stripe, backend } = shop;
  const acme = await shop.signUp();
  let jobs = 0;
  const invoices = () => stripe.invoices.filter(({ metadata }) => metadata["holdfast_top_up"]);
  return {
    ...shop,
    acme,
    invoices,
    customer: stripe.customers.at(-1)?.id ?? "",
    statuses: () => invoices().map(({ status }) => status),
    rule: async () => (await acme.get()).autoTopUp,
    /** Returns what blocks a top-up, as reported to the dashboard and to the hosted page. */
    async obstacles() {
      const { url } = await shop.service("POST /customers/acme/portal-sessions", {});
      const page = await shop.client(new URL(url).hash.slice(1))("GET /portal/usage");
      const details = await dashboardHelpers(backend).query("dashboard/customer:details", {
        accountId: acme.accountId,
      });
      return [details.autoTopUpObstacle, page.autoTopUpObstacle];
    },
    balance: async () => (await acme.own("GET /usage")).prepaidUnits,
    async use(this: void, units: number, more = {}) {
      await acme.use(units, more);
      await shop.tick(0);
    },
    async request(this: void, units: number, more = {}) {
      const { code } = await acme.own("POST /jobs", { key: `j${jobs++}`, units, ...more });
      await shop.tick(0);
      return code ?? "admitted";
    },
    editPack: async (change: object) => {
      await shop.ok(shop.operator("PUT /packs/small", { ...SMALL, ...change }));
      await shop.tick(0);
    },
    /** Returns the status and reason of each `auto_top_up.paused` webhook. */
    webhooks: async () =>
      (await backend.readAll<Doc<"alerts">>("alerts"))
        .filter(({ kind }) => kind === "auto_top_up.paused")
        .map(({ detail }) => JSON.parse(detail).data)
        .map(({ status, reason }) => `${status} ${reason}`),
  };
}

/**
 * Opens a shop in which Acme has only prepaid units. Acme has bought 500 for $10, and agreed to up to two more packs a
 * month when its balance falls below 100.
 */
async function open({ customer = {}, pack = {}, checkout = {}, agrees = true } = {}) {
  const shop = await openPreparedShop(
    ["top-up", customer, pack, checkout, agrees],
    async ({ operator, ok, signUp, deliver }) => {
      await ok(operator("PUT /packs/small", { ...SMALL, ...pack }));
      await ok(operator("PUT /ops/settings", { checkout }));
      const endpoint = { url: "http://127.0.0.1:9/hook", events: ["auto_top_up.paused"] };
      await ok(operator("POST /webhook-endpoints", endpoint));
      const acme = await signUp();
      await ok(acme.put({ limits: { tokens: 0 }, ...customer }));
      if (agrees) await acme.agree();
      await deliver();
    },
  );
  return { ...(await withAcme(shop)), session: shop.stripe.sessions[0]?.id ?? "" };
}
type World = Awaited<ReturnType<typeof withAcme>>;

const restore = async (s: World, backup: string) =>
  withAcme(await openStripeShop({}, await s.stopFor(backup)));

/** Records the requests to pay an invoice. */
function watchPayments({ stripe }: World) {
  const paths: string[] = [];
  stripe.fault = (_customer, _method, path) => (path.endsWith("/pay") && paths.push(path), null);
  return paths;
}

describe("consent", () => {
  test("Checkout states the terms, saves a card and takes no promotion code", async () => {
    const s = await open({ checkout: { allowPromotionCodes: true }, pack: { expiresAfterDays: 30 } });
    const params = s.stripe.sessionParams.get(s.session)!;
    expect(params).toMatchObject({
      payment_intent_data: { setup_future_usage: "off_session" },
      allowed_payment_method_types: ["card"],
    });
    expect(params.allow_promotion_codes).toBeUndefined();
    for (const term of ["500 tokens", "$10.00", "100 tokens", "2 times", "30 days", "stop"])
      expect(params.custom_text?.submit.message).toContain(term);
    expect(await s.rule()).toEqual({
      ...SMALL,
      status: "active",
      reason: null,
      paymentUrl: null,
      pack: "small",
      feature: "tokens",
      belowUnits: 100,
      maxPerMonth: 2,
      boughtThisMonth: 0,
      agreedAtMs: expect.any(Number),
    });
  });

  test("only a paid session with the terms turns it on or raises it", async () => {
    const s = await open({ agrees: false });
    const autoTopUp = { belowUnits: 100, maxPerMonth: 9 };
    await s.ok(s.acme.attach({ pack: "small", autoTopUp }));
    await s.acme.buy();
    await s.deliver();
    await s.use(450);
    expect([await s.rule(), s.statuses(), await s.backend.readAll("autoTopUps")]).toEqual([
      undefined,
      [],
      [],
    ]);
    await s.acme.agree();
    await s.ok(s.acme.attach({ pack: "small", autoTopUp }));
    await s.deliver();
    expect(await s.acme.put({ autoTopUp })).toMatchObject({ status: 400 });
    expect(await s.rule()).toMatchObject({ maxPerMonth: 2 });
  });

  test.each([
    [{ plan: "pro" }, { belowUnits: 1, maxPerMonth: 1 }, "autoTopUp needs a pack"],
    [{ pack: "small" }, { belowUnits: 501, maxPerMonth: 1 }, "autoTopUp.belowUnits"],
    [{ pack: "small" }, { belowUnits: 0, maxPerMonth: 1 }, "belowUnits"],
    [{ pack: "small" }, { belowUnits: 1 }, "maxPerMonth"],
    [{ pack: "small" }, { belowUnits: 1, maxPerMonth: 101 }, "maxPerMonth"],
  ])("%j with %j is refused, and writes nothing", async (choice, autoTopUp, named) => {
    const s = await open({ agrees: false });
    const writes = s.stripe.counts.writes;
    for (const call of [s.acme.attach, s.acme.checkout]) {
      const response = await call({ ...choice, autoTopUp });
      expect([response.status, JSON.stringify(response)]).toEqual([400, expect.stringContaining(named)]);
    }
    expect([s.stripe.counts.writes, await s.backend.readAll("hostedPurchases")]).toEqual([writes, []]);
  });

  test("of two open sessions, the one that is paid last applies, also after a stop", async () => {
    const s = await open({ agrees: false });
    for (const maxPerMonth of [1, 9])
      await s.ok(s.acme.attach({ pack: "small", autoTopUp: { belowUnits: 100, maxPerMonth } }));
    const rules = [];
    for (const { id } of s.stripe.sessions.toReversed()) {
      s.stripe.complete(id);
      await s.deliver();
      rules.push(await s.rule());
      await s.ok(s.acme.stopTopUp());
      await s.tick(SECOND_MS);
    }
    expect(rules).toMatchObject([9, 1].map((maxPerMonth) => ({ status: "active", maxPerMonth })));
  });

  test("new terms apply from their payment, even if its event is lost", async () => {
    const s = await open();
    await s.use(450);
    await s.acme.agree(100, 1);
    await s.use(500);
    expect([s.statuses(), await s.balance(), await s.rule()]).toMatchObject([
      ["paid"],
      550,
      { maxPerMonth: 1 },
    ]);
  });

  test("the newest consent applies in any order of events, and does not reset the month's count", async () => {
    const s = await open();
    await s.use(450);
    await s.acme.agree(200, 5);
    await s.tick(SECOND_MS);
    await s.acme.agree(300, 1);
    await s.deliver(s.take().toReversed().slice(0, 1));
    await s.deliver(s.stripe.emitted);
    await s.use(1500);
    expect(await s.rule()).toMatchObject({ belowUnits: 300, boughtThisMonth: 1, reason: "maximum_reached" });
    expect(s.statuses()).toEqual(["paid"]);
  });
});

describe("the trigger", () => {
  test("using 450 units buys one pack, 500 more buys the second, and 500 more buys none until the next month", async () => {
    const s = await open();
    const balances = [];
    for (const units of [450, 500, 500]) {
      await s.use(units);
      balances.push(await s.balance());
    }
    expect(balances).toEqual([550, 550, 50]);
    await s.deliver();
    expect(s.invoices().map(({ amount_paid: cents }) => cents)).toEqual([1000, 1000]);
    expect(await s.rule()).toMatchObject({ status: "paused", reason: "maximum_reached", boughtThisMonth: 2 });

    // Starting a new cycle does not reset the monthly maximum.
    await s.ok(s.acme.put({ cycleAnchor: new Date(s.backend.nowMs()).toISOString(), restartCycle: true }));
    const { reads } = s.stripe.counts;
    await s.use(1);
    expect([s.stripe.counts.reads, await s.webhooks()]).toEqual([reads, ["paused maximum_reached"]]);
    await s.tick(Date.UTC(2026, 10, 1) - s.backend.nowMs());
    expect([await s.rule(), await s.balance()]).toMatchObject([{ status: "active", boughtThisMonth: 0 }, 49]);
    await s.use(1);
    expect(await s.balance()).toBe(548);
  });

  const cap = (counts: string, units: number) => ({ caps: [{ key: "day", per: "day", units, counts }] });
  test.each<[string, object, (s: World) => Promise<unknown>, number]>([
    ["usage down to the threshold", {}, (s) => s.use(400), 0],
    ["usage below the threshold", {}, (s) => s.use(401), 1],
    ["a hold", {}, (s) => s.request(450), 0],
    ["usage of another feature", {}, (s) => s.use(450, { feature: "images" }), 0],
    ["a refusal that one pack would admit", {}, (s) => s.request(1000), 1],
    ["a refusal that one pack would not admit", {}, (s) => s.request(1001), 0],
    ["a refused event", {}, (s) => s.use(600, { enforce: true }), 1],
    ["a refusal because of running jobs", {}, (s) => s.request(300).then(() => s.request(300)), 0],
    ["a refusal by a cap", cap("all", 200), (s) => s.request(300), 0],
    ["a refusal by the limit and a cap", cap("all", 200), (s) => s.request(600), 0],
    [
      "a refusal by a cap on the plan's units",
      { ...cap("plan", 10), limits: { tokens: 900 } },
      (s) => s.request(600),
      1,
    ],
    ["usage of a paused customer", { jobsPerMinute: 0 }, (s) => s.use(450), 0],
    ["usage that is free anyway", { limits: { tokens: null } }, (s) => s.use(450), 0],
  ])("%s with %j", async (_title, customer, act, packs) => {
    const s = await open();
    await s.ok(s.acme.put(customer));
    await act(s);
    expect(s.statuses()).toEqual(Array(packs).fill("paid"));
  });

  test.each<[string, object, (s: World) => Promise<unknown>, number]>([
    ["nothing", {}, () => Promise.resolve(), 0],
    ["usage within a free limit", { limits: { tokens: 100 } }, (s) => s.use(100), 0],
    ["usage beyond a free limit", { limits: { tokens: 100 } }, (s) => s.use(101), 1],
    ["included usage", { plan: "pro", limits: {} }, (s) => s.use(1000), 0],
    ["overage", { plan: "pro", limits: {} }, (s) => s.use(1001), 1],
    ["a refusal without a plan", { plan: null, limits: {} }, (s) => s.request(5), 1],
  ])("after the pack has expired, %s", async (_title, customer, act, packs) => {
    const s = await open({ customer, pack: { expiresAfterDays: 1 } });
    await s.days(2);
    await act(s);
    expect(s.statuses()).toEqual(Array(packs).fill("paid"));
  });

  test("nothing is charged while there is no room for another grant", async () => {
    const s = await open();
    for (let count = 1; count < OPEN_GRANTS_MAX; count++)
      await s.ok(s.service(`PUT /customers/acme/grants/g${count}`, { units: 1 }));
    expect([await s.request(900), s.statuses()]).toEqual(["limit_reached", []]);
    expect(await s.obstacles()).toEqual(["too_many_grants", "too_many_grants"]);
  });

  test("nothing is charged while the customer's plan has another currency", async () => {
    const s = await open();
    const euro = { name: "Euro", currency: "EUR", fee: { amount: "5" }, limits: { tokens: 0 } };
    await s.ok(s.operator("PUT /plans/euro", euro));
    await s.ok(s.acme.put({ plan: "euro" }));
    await s.use(450);
    expect([s.statuses(), await s.rule()]).toMatchObject([[], { status: "active" }]);
    expect(await s.obstacles()).toEqual(["not_for_sale", "not_for_sale"]);
    await s.ok(s.acme.put({ plan: "free" }));
    expect(await s.obstacles()).toEqual([undefined, undefined]);
    await s.tick(10 * MINUTE_MS);
    await s.use(1);
    expect(s.statuses()).toEqual(["paid"]);
  });

  test("the gate responds while Stripe hangs, and concurrent usage buys one pack", async () => {
    const s = await open();
    let release = () => {};
    const hang = new Promise<void>((resolve) => (release = resolve));
    s.stripe.delay = () => hang;
    const results = await Promise.all(Array.from({ length: 10 }, () => s.acme.use(49)));
    expect([results, s.statuses()]).toEqual([Array(10).fill("recorded"), []]);
    release();
    await s.tick(0);
    expect([s.statuses(), await s.balance()]).toEqual([["paid"], 510]);
  });

  test.each<[string, (s: World) => Promise<unknown>]>([
    ["the balance was refilled", (s) => s.ok(s.service("PUT /customers/acme/grants/gift", { units: 100 }))],
    ["the customer was paused", (s) => s.ok(s.acme.put({ jobsPerMinute: 0 }))],
    ["the customer is overdue", (s) => s.backend.patchRow(s.acme.accountId, { overdueSinceMs: 1 })],
    ["the outage lasted an hour", (s) => s.tick(HOUR_MS)],
  ])("a delayed top-up is dropped if %s", async (_title, change) => {
    const s = await open();
    s.stripe.fault = () => "503";
    await s.use(450);
    await change(s);
    s.stripe.fault = () => null;
    await s.tick(5 * MINUTE_MS);
    expect(s.statuses()).toEqual([]);
  });
});

describe("the invoice", () => {
  test("has tax, takes no pending item, and counts as a pack in revenue", async () => {
    const s = await open({ checkout: { automaticTax: true } });
    const pending = s.stripe.addInvoiceItem(s.customer, { amount: 700 });
    await s.use(450);
    await s.deliver();
    expect([s.invoices(), pending.invoice]).toMatchObject([[{ subtotal: 1000, amount_paid: 1100 }], null]);
    const grants = await s.backend.readAll<Doc<"grants">>("grants");
    expect(grants[1]).toMatchObject({ key: s.invoices()[0]!.id, units: 500, sale: { netAmount: "10" } });
    expect((await dashboardHelpers(s.backend).overview()).packs).toEqual({ USD: "20" });
    expect((await s.service("GET /customers/acme/invoices")).invoices).toMatchObject([{ total: "11.00" }]);
  });

  test.each([
    { hasCard: true, paid: [1100], rule: { status: "active" } },
    { hasCard: false, paid: [], rule: { status: "stopped", reason: "card_removed" } },
  ])(
    "takes its tax location from the card if tax is turned on later: %j",
    async ({ hasCard, paid, rule }) => {
      const s = await open();
      await s.ok(s.operator("PUT /ops/settings", { checkout: { automaticTax: true } }));
      if (!hasCard) s.stripe.cards.clear();
      await s.use(450);
      expect(s.invoices().map(({ amount_paid: cents }) => cents)).toEqual(paid);
      expect([await s.rule(), await s.reviews()]).toMatchObject([rule, []]);
    },
  );

  test("is not charged to the card if a credit balance pays it", async () => {
    const s = await open();
    const payments = watchPayments(s);
    s.stripe.addToBalance(s.customer, -1500);
    await s.use(450);
    expect([s.statuses(), payments, await s.balance()]).toEqual([["paid"], [], 550]);
  });

  test("is left to the customer if its balance adds a debt to the price", async () => {
    const s = await open();
    const payments = watchPayments(s);
    s.stripe.addToBalance(s.customer, 4000);
    await s.use(450);
    expect([s.statuses(), payments, await s.webhooks()]).toEqual([["open"], [], ["paused amount_differs"]]);
  });

  test.each([
    { currency: "USD", carried: [20], debited: 0, paid: [1020, 1000] },
    { currency: "SEK", carried: [20, 29], debited: 0, paid: [1049, 1000] },
    { currency: "USD", carried: [20], debited: 1, paid: [0] },
    { currency: "USD", carried: [], debited: 20, paid: [0] },
  ])("the card also pays a carried debt, and no other: %j", async ({ currency, carried, debited, paid }) => {
    const s = await open();
    await s.ok(s.operator("PUT /packs/small", { units: 500, amount: "10", currency }));
    await s.acme.agree();
    await s.deliver();
    await s.use(500);
    for (const amount of carried)
      s.stripe.addInvoiceItem(s.customer, { amount, currency: currency.toLowerCase(), invoiceNow: true });
    s.stripe.addToBalance(s.customer, debited);
    for (const units of [450, 500]) await s.use(units);
    const topUps = s.invoices().filter(({ total }) => total === 1000);
    expect(topUps.map(({ amount_paid: amount }) => amount)).toEqual(paid);
  });

  test("is never finalized with another subtotal", async () => {
    const s = await open();
    s.stripe.delay = (method, path) => {
      if (method === "POST" && path.endsWith("invoiceitems")) s.invoices().at(-1)!.subtotal += 1;
      return undefined;
    };
    await s.use(450);
    await s.tick(MINUTE_MS);
    await s.use(1);
    expect([s.statuses(), s.stripe.invoiceItems]).toEqual([[], []]);
    expect(await s.reviews()).toMatchObject([{ kind: "stripe_top_up_failed" }]);
  });

  test(
    "counts as neither usage nor debt for a subscriber, and an overdue subscriber gets no top-up",
    { tags: ["slow"] },
    async () => {
      const s = await openSubscriber();
      await s.acme.agree();
      await s.deliver();
      const topUps = () => s.stripe.invoices.filter(({ metadata }) => metadata["holdfast_top_up"]);
      await s.use(1450);
      await s.tick(0);
      s.decline();
      await s.use(800);
      await s.tick(0);
      await s.days(3);
      expect([topUps().map(({ status }) => status), await s.isBlocked()]).toEqual([["paid", "open"], false]);
      s.stripe.declining.clear();
      expect([await s.renew(), await s.kinds()]).toMatchObject([matchingInvoiceFields("2.50"), []]);

      s.stripe.pay(topUps()[1]!);
      s.decline();
      await s.renew();
      await s.use(1450);
      await s.tick(0);
      expect([await s.isBlocked(), topUps().length]).toEqual([true, 2]);
    },
  );
});

describe("a failed payment", () => {
  test.each<[string, (s: World) => unknown]>([
    ["a decline", (s) => s.stripe.declining.add(s.customer)],
    ["3-D Secure", (s) => s.stripe.authenticating.add(s.customer)],
  ])("%s pauses without a retry, until the invoice is paid", async (_title, cause) => {
    const s = await open();
    const payments = watchPayments(s);
    cause(s);
    for (const days of [0, 1, 40]) {
      await s.use(450);
      await s.days(days);
    }
    const [invoice] = s.invoices();
    expect([s.statuses(), payments.length, await s.webhooks()]).toEqual([
      ["open"],
      1,
      ["paused payment_failed"],
    ]);
    expect(await s.rule()).toMatchObject({ status: "paused", paymentUrl: invoice!.hosted_invoice_url });
    expect((await s.service("GET /customers/acme/state")).debt).toBeNull();

    s.stripe.pay(invoice!);
    await s.deliver();
    expect([await s.rule(), await s.balance()]).toMatchObject([
      { status: "active", boughtThisMonth: 1 },
      500,
    ]);
    for (const set of [s.stripe.declining, s.stripe.authenticating]) set.clear();
    for (const units of [450, 500]) await s.use(units);
    expect(s.statuses()).toEqual(["paid", "paid"]);
  });

  test.each<[string, (s: World) => unknown, object]>([
    ["a stop", (s) => s.acme.stopTopUp(), { status: "stopped", reason: "requested" }],
    ["a new consent", (s) => s.acme.agree(), { status: "active" }],
    [
      "the seller",
      (s) => s.stripe.voidInvoice(s.invoices()[0]!),
      { status: "stopped", reason: "invoice_voided" },
    ],
    ["unlinking", (s) => s.acme.put({ stripeCustomerId: null }), { status: "stopped", reason: "unlinked" }],
  ])("%s voids its invoice", async (_title, act, rule) => {
    const s = await open();
    s.stripe.declining.add(s.customer);
    await s.use(450);
    await act(s);
    for (let round = 0; round < 2; round++) await s.deliver();
    await s.use(10);
    expect([s.statuses(), await s.rule()]).toMatchObject([["void"], { ...rule, paymentUrl: null }]);
  });

  test("a removed card stops the rule once its invoice is paid by hand, until another is saved", async () => {
    const s = await open();
    const payments = watchPayments(s);
    s.stripe.cards.clear();
    await s.use(450);
    await s.days(1);
    s.stripe.pay(s.invoices()[0]!);
    await s.deliver();
    await s.use(500);
    expect([s.statuses(), payments.length, await s.balance(), await s.webhooks()]).toEqual([
      ["paid"],
      1,
      50,
      ["paused payment_failed", "stopped card_removed"],
    ]);
    await s.acme.agree();
    await s.deliver();
    await s.use(500);
    expect(s.statuses()).toEqual(["paid", "paid"]);
  });

  test.each<[string, (s: World) => unknown, "pay" | "decline", string, object, string[]]>([
    ["succeeds", () => null, "pay", "paid", { status: "active" }, []],
    ["fails", () => null, "decline", "open", { paymentUrl: expect.any(String) }, ["paused payment_failed"]],
    ["succeeds after a stop", (s) => s.acme.stopTopUp(), "pay", "paid", { status: "stopped" }, []],
    ["fails after a stop", (s) => s.acme.stopTopUp(), "decline", "void", { status: "stopped" }, []],
    ["fails after a new consent", (s) => s.acme.agree(), "decline", "void", { status: "active" }, []],
  ])(
    "a payment that is processing is pending until it %s",
    async (_title, act, end, status, rule, webhooks) => {
      const s = await open();
      const payments = watchPayments(s);
      s.stripe.debiting.add(s.customer);
      await s.use(450);
      expect(await s.rule()).toMatchObject({ status: "paused", reason: "payment_pending", paymentUrl: null });
      await act(s);
      await s.deliver();
      await s.use(500);
      await s.days(1);
      expect(await s.reviews()).toEqual([]);
      s.stripe[end](s.invoices()[0]!);
      await s.deliver();
      expect([s.statuses(), payments.length, await s.webhooks()]).toEqual([[status], 1, webhooks]);
      expect(await s.rule()).toMatchObject(rule);
    },
  );

  test("a new consent's card is the one that is charged", async () => {
    const s = await open();
    await s.acme.agree();
    await s.deliver();
    await s.use(950);
    expect(s.stripe.invoicePayments.map(({ payment }) => payment.payment_intent.payment_method)).toEqual([
      s.stripe.sessions[1]!.payment_intent!.payment_method,
    ]);
  });

  test("a missing permission opens a review, which the next top-up withdraws", async () => {
    const s = await open();
    s.stripe.deniedPermissions.add("invoices_write");
    await s.use(450);
    await s.tick(MINUTE_MS);
    expect(await s.reviews()).toMatchObject([{ detail: expect.stringContaining("invoices_write") }]);
    expect(JSON.stringify([await s.reviews(), s.logged])).not.toContain(s.env.HOLDFAST_STRIPE_KEY);
    s.stripe.deniedPermissions.clear();
    await s.tick(HOUR_MS);
    await s.use(1);
    expect([s.statuses(), await s.reviews()]).toEqual([["paid"], []]);
  });

  test.each<[string, (s: World) => Promise<unknown>, string[]]>([
    ["a stop", (s) => s.acme.stopTopUp(), []],
    ["a consent", (s) => s.acme.agree().then(() => s.deliver()), ["paid"]],
  ])(
    "the review of %s that Stripe refused ends with its retry, and delays nothing",
    async (_, act, statuses) => {
      const s = await open();
      s.stripe.fault = (_customer, method, path) =>
        method === "POST" && path.endsWith(s.customer) ? "400" : null;
      await act(s);
      await s.tick(0);
      expect(await s.reviews()).toMatchObject([{ kind: "stripe_top_up_failed" }]);
      s.stripe.fault = () => null;
      await s.tick(MINUTE_MS);
      expect(await s.reviews()).toEqual([]);
      await s.use(950);
      expect(s.statuses()).toEqual(statuses);
    },
  );

  test.each(["/v1/invoices", "/finalize", "/pay"])(
    "a lasting server error at %s opens a review, which the next top-up withdraws",
    async (write) => {
      const s = await open();
      s.stripe.fault = (_, method, path) => (method === "POST" && path.endsWith(write) ? "503" : null);
      await s.use(450);
      for (let minute = 0; minute < 20; minute++) await s.tick(MINUTE_MS);
      expect(await s.reviews()).toMatchObject([{ kind: "stripe_top_up_failed" }]);
      s.stripe.fault = () => null;
      await s.use(1);
      expect([s.statuses(), await s.reviews()]).toEqual([["paid"], []]);
    },
  );
});

describe("stopping", () => {
  type Act = (s: World & { session: string }) => unknown;
  test.each<[string, Act, string, number[]]>([
    [
      "a refund of a top-up",
      (s) => s.stripe.refund(s.invoices()[0]!.id, 200),
      "payment_returned",
      [400, 500],
    ],
    ["a dispute", (s) => s.stripe.disputeInvoice(s.invoices()[0]!), "payment_returned", [0, 500]],
    [
      "an inquiry",
      (s) => s.stripe.disputeInvoice(s.invoices()[0]!, "warning_needs_response"),
      "payment_returned",
      [500, 500],
    ],
    ["a refund of the first pack", (s) => s.stripe.refund(s.session, 100), "payment_returned", [500, 450]],
    ["unlinking", (s) => s.acme.put({ stripeCustomerId: null }), "unlinked", [500, 500]],
    ["deleting the Stripe customer", (s) => s.stripe.deleteCustomer(s.customer), "unlinked", [500, 500]],
  ])("%s stops the rule", async (_title, act, reason, grants) => {
    const s = await open();
    await s.use(450);
    await s.deliver();
    await act(s);
    await s.deliver();
    await s.use(550);
    expect([await s.acme.grants(), s.statuses()]).toEqual([grants, ["paid"]]);
    expect([await s.webhooks(), await s.reviews()]).toEqual([[`stopped ${reason}`], []]);
  });

  test("a dispute under an earlier consent stops the rule once", async () => {
    const s = await open();
    await s.use(450);
    await s.acme.agree();
    await s.deliver();
    s.stripe.disputeInvoice(s.invoices()[0]!);
    await s.deliver();
    expect(await s.rule()).toMatchObject({ status: "stopped" });
    await s.acme.agree();
    await s.deliver();
    s.stripe.disputeInvoice(s.invoices()[0]!, "lost");
    await s.deliver();
    expect(await s.rule()).toMatchObject({ status: "active" });
  });

  type Return = (s: Subscriber, ids: { pack: string; fee: Invoice }) => void;
  test.each<[string, Return]>([
    ["a refund of another pack", (s, { pack }) => s.stripe.refund(pack, 100)],
    ["an inquiry about another pack", (s, { pack }) => s.stripe.dispute(pack, "warning_needs_response")],
    ["a refund of a fee", (s, { fee }) => s.stripe.refund(fee.id, 100)],
    ["a dispute of a fee", (s, { fee }) => s.stripe.disputeInvoice(fee)],
  ])("%s stops the rule, but not one that is agreed afterwards", async (_title, act) => {
    const s = await openSubscriber();
    const ids = { pack: await s.acme.buy(), fee: s.subscription.latest_invoice! };
    await s.acme.agree();
    await s.deliver();
    act(s, ids);
    const events = s.take();
    await s.deliver(events);
    await s.use(1950);
    await s.tick(0);
    expect([(await s.acme.get()).autoTopUp, s.stripe.invoices]).toMatchObject([
      { status: "stopped", reason: "payment_returned" },
      [{}],
    ]);
    await s.acme.agree();
    await s.deliver();
    await s.deliver(events.map((event) => ({ ...event, id: `${event.id}_again` })));
    expect((await s.acme.get()).autoTopUp).toMatchObject({ status: "active" });
  });

  test("a stop works while Stripe is down, can be repeated, and a new consent in the same instant undoes it", async () => {
    const s = await open();
    s.stripe.fault = () => "unreachable";
    for (let count = 0; count < 2; count++)
      expect((await s.acme.stopTopUp()).customer.autoTopUp).toMatchObject({ status: "stopped" });
    await s.use(450);
    s.stripe.fault = () => null;
    await s.acme.agree();
    await s.deliver();
    expect([s.statuses(), await s.webhooks(), await s.rule()]).toMatchObject([[], [], { status: "active" }]);
    expect(await s.service("DELETE /customers/nobody/auto-top-up")).toMatchObject({ status: 404 });
  });

  test("a stop writes nothing where Stripe only receives usage", async () => {
    const { link, service, backend } = await openStripe();
    await link("acme");
    expect(await service("DELETE /customers/acme/auto-top-up")).toMatchObject({ status: 200 });
    expect(await backend().readAll("autoTopUps")).toEqual([]);
  });

  test("a stop holds against a consent whose event is late", async () => {
    const s = await open({ agrees: false });
    await s.acme.agree();
    await s.ok(s.acme.stopTopUp());
    await s.deliver();
    await s.use(450);
    expect([await s.acme.grants(), s.statuses(), await s.rule()]).toEqual([[500], [], undefined]);
  });

  test.each([
    ["/v1/invoices", []],
    ["/finalize", ["void"]],
  ])("a stop during %s charges nothing", async (during, statuses) => {
    const s = await open();
    s.stripe.delay = async (method, path) => {
      if (method === "POST" && path.endsWith(during)) await s.acme.stopTopUp();
    };
    await s.use(450);
    expect([s.statuses(), s.stripe.invoicePayments]).toEqual([statuses, []]);
  });

  test("deleting the customer voids its unpaid invoice, and reviews one that was just paid", async () => {
    for (const isPaid of [false, true]) {
      const s = await open();
      s.stripe.declining.add(s.customer);
      await s.use(450);
      if (isPaid) s.stripe.pay(s.invoices()[0]!);
      await s.ok(s.service("DELETE /customers/acme"));
      await s.deliver();
      expect([s.statuses(), await s.reviews()]).toMatchObject(
        isPaid ? [["paid"], [{ kind: "stripe_purchase_unsettled" }]] : [["void"], []],
      );
      expect(JSON.stringify(await s.backend.readAll("autoTopUps"))).not.toContain("https:");
    }
  });

  test("going live stops a test consent, and a test key stops no live one", async () => {
    const s = await open();
    s.switchMode();
    await s.use(450);
    await s.days(0.1);
    expect([await s.rule(), await s.reviews()]).toMatchObject([
      { status: "stopped", reason: "unlinked" },
      [],
    ]);
    await s.acme.agree();
    await s.deliver();
    s.switchMode();
    await s.use(500);
    await s.days(0.1);
    expect(await s.rule()).toMatchObject({ status: "active" });
  });

  test.each([
    { amount: "100" },
    { units: 50 },
    { currency: "EUR" },
    { feature: "images" },
    { expiresAfterDays: 1 },
  ])("the pack edit %j buys nothing until it is undone", async (change) => {
    const s = await open();
    await s.editPack(change);
    await s.use(450);
    expect([s.statuses(), await s.webhooks()]).toEqual([[], ["paused pack_changed"]]);
    await s.days(6);
    await s.editPack({ name: "Renamed", amount: "10.00" });
    await s.days(2);
    await s.use(1);
    expect(s.invoices()).toMatchObject([{ amount_paid: 1000 }]);
  });

  test("a pack that stays changed or deleted for a week stops the rule", async () => {
    const s = await open();
    await s.ok(s.operator("DELETE /packs/small"));
    await s.tick(0);
    await s.days(7);
    await s.editPack({});
    await s.use(450);
    expect([s.statuses(), await s.webhooks()]).toEqual([[], ["paused pack_changed", "stopped pack_changed"]]);
  });

  test("a pack that is edited while Checkout is open starts paused", async () => {
    const s = await open({ agrees: false });
    await s.acme.agree();
    await s.editPack({ amount: "12" });
    await s.deliver();
    expect(await s.rule()).toMatchObject({ status: "paused", reason: "pack_changed", amount: "10" });
  });
});

describe("the hosted page", () => {
  const autoTopUp = { belowUnits: 100, maxPerMonth: 2 };
  const pageOf = async (s: World, permissions: object) =>
    s.client(
      new URL((await s.service("POST /customers/acme/portal-sessions", permissions)).url).hash.slice(1),
    );

  test("turns it on with a pack, once the seller offers that", async () => {
    const s = await open({ agrees: false });
    const { sell } = dashboardHelpers(s.backend);
    await sell({ plans: ["pro"], packs: ["small"] });
    const page = await pageOf(s, { allowPurchases: true });
    const { packs, allowsAutoTopUp } = await page("GET /portal/offers");
    const buy = (more = {}) =>
      page("POST /portal/purchases", { offerId: packs[0].id, key: "k", autoTopUp, ...more });
    expect([allowsAutoTopUp, await buy()]).toMatchObject([undefined, { code: "customer_conflict" }]);

    await sell({ plans: ["pro"], packs: ["small"], offersAutoTopUp: true });
    expect(await buy({ autoTopUp: { ...autoTopUp, belowUnits: 501 } })).toMatchObject({
      status: 400,
      detail: expect.stringContaining("belowUnits"),
    });
    expect([s.stripe.sessions, await s.backend.readAll("hostedPurchases")]).toEqual([[], []]);
    expect(await buy()).toEqual(await buy());
    for (const other of [undefined, { ...autoTopUp, maxPerMonth: 9 }])
      expect(await buy({ autoTopUp: other })).toMatchObject({ code: "key_conflict" });
    s.stripe.complete(s.stripe.sessions[0]!.id);
    await s.deliver();
    expect((await page("GET /portal/usage")).autoTopUp).toMatchObject({ status: "active", ...autoTopUp });
  });

  test("its stop holds against a consent whose event is late, and repeating it does not flood Stripe", async () => {
    const s = await open({ agrees: false });
    const page = await pageOf(s, { allowBilling: true });
    await s.acme.agree();
    const { writes } = s.stripe.counts;
    for (let count = 0; count < 5; count++) {
      await s.ok(page("DELETE /portal/auto-top-up"));
      await s.tick(SECOND_MS);
    }
    await s.deliver();
    await s.use(450);
    expect([s.statuses(), s.stripe.counts.writes - writes]).toEqual([[], 1]);
  });

  test.each([
    [{}, false],
    [{ allowPurchases: true }, true],
    [{ allowBilling: true }, true],
  ])("a link with %j can pay and stop it: %s", async (permissions, isAllowed) => {
    const s = await open();
    s.stripe.declining.add(s.customer);
    await s.use(450);
    const page = await pageOf(s, permissions);
    const paymentUrl = isAllowed ? s.invoices()[0]!.hosted_invoice_url : null;
    expect((await page("GET /portal/usage")).autoTopUp).toMatchObject({ status: "paused", paymentUrl });
    expect([await page("DELETE /portal/auto-top-up"), await s.rule()]).toMatchObject(
      isAllowed ? [{ status: 200 }, { status: "stopped" }] : [{ status: 403 }, { status: "paused" }],
    );
  });
});

describe("faults", () => {
  const WRITES = ["/v1/invoices", "/v1/invoiceitems", "/finalize", "/pay"];
  const FAULTS: StripeFault[] = ["lost", "recorded_503", "503", "429"];

  test.each(WRITES.flatMap((write) => FAULTS.map((fault) => [fault, write] as const)))(
    "%s at %s buys one pack, without any event",
    async (fault, write) => {
      const s = await open();
      let count = 0;
      s.stripe.fault = (_, method, path) =>
        method === "POST" && path.endsWith(write) && !count++ ? fault : null;
      await s.use(450);
      await s.tick(MINUTE_MS);
      expect([s.statuses(), await s.acme.grants()]).toEqual([["paid"], [500, 500]]);
      expect(s.stripe.invoiceItems.map(({ invoice }) => invoice?.status)).toEqual(["paid"]);
    },
  );

  test("a run that outlasts its lease takes no further step", async () => {
    const s = await open();
    const payments = watchPayments(s);
    s.stripe.declining.add(s.customer);
    let count = 0;
    s.stripe.delay = async (_, path) => {
      if (!path.endsWith("/finalize") || count++ > 0) return;
      s.backend.clock.setMs(s.backend.nowMs() + 2 * MINUTE_MS);
      await expect.poll(s.webhooks, { timeout: 10_000 }).toHaveLength(1);
      // Clear the top-up rule's unpaid state and request a top-up again, so that the lost lease is the only thing that
      // keeps the first run from paying.
      const [{ _id }] = (await s.backend.readAll("autoTopUps")) as [Doc<"autoTopUps">];
      await s.backend.patchRow(_id, { unpaid: undefined, need: { belowUnits: 100, untilMs: 9e12 } });
    };
    await s.use(450);
    expect([payments.length, s.statuses()]).toEqual([1, ["open"]]);
  });

  test(
    "an outage at Stripe takes two of the scheduler's slots, and every customer is served after it",
    { tags: ["slow"] },
    async () => {
      const s = await open();
      const buyers = [s.acme];
      for (const id of ["b", "c", "d"]) {
        buyers.push(await s.signUp(id));
        await buyers.at(-1)!.agree();
      }
      await s.deliver();
      let [waiting, release] = [0, () => {}];
      const hang = new Promise<void>((resolve) => (release = resolve));
      s.stripe.delay = () => (waiting++, hang);
      for (const buyer of buyers) await buyer.use(550);
      await expect.poll(() => waiting).toBe(2);
      const rules = await s.backend.readAll<Doc<"autoTopUps">>("autoTopUps");
      expect(rules.filter(({ leasedUntilMs }) => leasedUntilMs)).toHaveLength(2);
      release();
      await s.tick(0);
      expect(s.statuses()).toEqual(Array(4).fill("paid"));
    },
  );

  test("a decline whose response is lost is not retried", async () => {
    const s = await open();
    let count = 0;
    s.stripe.declining.add(s.customer);
    s.stripe.fault = (_, __, path) => (path.endsWith("/pay") && ++count ? "lost" : null);
    await s.use(450);
    await s.tick(MINUTE_MS);
    expect([count, await s.webhooks()]).toEqual([1, ["paused payment_failed"]]);
  });

  test.each(WRITES)("a crash after %s buys one pack", async (write) => {
    let [s, backup]: [World, string | undefined] = [await open(), undefined];
    s.stripe.delay = async (method, path) => {
      if (method === "POST" && path.endsWith(write)) backup ??= await s.backUp({ isCrash: true });
    };
    await s.use(450);
    s = await restore(s, backup!);
    await s.tick(2 * MINUTE_MS);
    expect([s.statuses(), await s.acme.grants()]).toEqual([["paid"], [500, 500]]);
  });

  test("after a restore, lost top-ups are granted and count toward the maximum", async () => {
    let s: World = await open();
    const backup = await s.backUp();
    for (const units of [450, 500]) await s.use(units);
    s = await restore(s, backup);
    await s.use(450);
    expect(await s.acme.grants()).toEqual([500, 500, 500]);
    await s.use(1000);
    expect([s.statuses(), await s.rule()]).toMatchObject([["paid", "paid"], { reason: "maximum_reached" }]);
  });

  test("a restore that loses the link still grants each paid top-up", async () => {
    let s: World = await open({ agrees: false });
    const backup = await s.backUp();
    await s.acme.agree();
    await s.deliver();
    await s.use(450);
    s = await restore(s, backup);
    await s.tick(DAY_MS);
    await s.tick(MINUTE_MS);
    expect([await s.acme.grants(), await s.rule()]).toEqual([[500, 500], undefined]);
  });

  test.each<[string, (s: World) => Promise<unknown>, object]>([
    ["a stop", (s) => s.acme.stopTopUp(), { status: "stopped" }],
    ["a lower threshold", (s) => s.acme.agree(1, 1), { status: "active", belowUnits: 1 }],
    ["a decline", async (s) => s.stripe.declining.add(s.customer) && s.use(450), { status: "paused" }],
  ])("a restore and replayed events do not undo %s", async (_title, act, rule) => {
    let s: World = await open();
    const backup = await s.backUp();
    await act(s);
    await s.deliver();
    s = await restore(s, backup);
    const payments = watchPayments(s);
    await s.use(450);
    await s.deliver(s.stripe.emitted);
    await s.use(1);
    expect([payments, await s.rule()]).toMatchObject([[], rule]);
  });
});

test("an edit of a pack warns if it pauses top-ups", async () => {
  const { operator } = await open();
  const raised = { ...SMALL, amount: "12" };
  expect(await operator("PUT /packs/small", { ...SMALL, name: "Refill" })).toMatchObject({ warnings: [] });
  expect(await operator("PUT /price-list", { packs: { small: raised }, dryRun: true })).toMatchObject({
    changes: [{ warning: expect.stringContaining("pause") }],
  });
  expect(await operator("PUT /packs/small", raised)).toMatchObject({
    warnings: [{ code: "top_ups_paused" }],
  });
});
