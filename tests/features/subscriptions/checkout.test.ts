import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { expectNothingRepaired } from "../../helpers/audit.ts";
import { type Buyer, openStripeShop, PLANS, type StripeShop, successUrl } from "../../helpers/stripe-shop.ts";

type Steps = (shop: StripeShop, acme: Buyer) => Promise<unknown>;

/** Buys a pack of 500 units for $10, then runs `steps`. Each step's events are delivered before the next step. */
const afterBuying =
  (...steps: ((shop: StripeShop, session: string, acme: Buyer) => unknown)[]): Steps =>
  async (shop, acme) => {
    const session = await acme.buy();
    for (const step of steps) {
      await shop.deliver();
      await step(shop, session, acme);
    }
  };
const refund = (cents: number) => (shop: StripeShop, session: string) => shop.stripe.refund(session, cents);
const dispute = (status: string) => (shop: StripeShop, session: string) =>
  shop.stripe.dispute(session, status);
const spend = (units: number) => (_shop: StripeShop, _session: string, acme: Buyer) => acme.use(100 + units);
const byDebit =
  (isPaid: boolean): Steps =>
  async (shop, acme) => {
    const session = await acme.buy("debit");
    await shop.days(3);
    expect(await acme.grants()).toEqual([]);
    shop.stripe.settleDebit(session, isPaid);
  };

const PURCHASES: [string, Steps, grants: number[], ...reviews: string[]][] = [
  ["session and invoice events, each twice", afterBuying((shop) => shop.deliver(shop.stripe.emitted)), [500]],
  ["a bank debit that succeeds days later", byDebit(true), [500]],
  ["a bank debit that fails", byDebit(false), []],
  ["two partial refunds", afterBuying(refund(250), refund(250)), [250]],
  ["a refund that fails", afterBuying(refund(1000), refund(-1000)), [500]],
  ["a refund before the first event", async (shop, acme) => shop.stripe.refund(await acme.buy(), 333), [333]],
  ["a dispute", afterBuying(dispute("needs_response")), [0]],
  ["an inquiry", afterBuying(dispute("warning_needs_response")), [500]],
  [
    "a dispute of spent units that is won",
    afterBuying(spend(400), dispute("needs_response"), dispute("won")),
    [500],
  ],
  ["a refund of spent units", afterBuying(spend(400), refund(500)), [250], "150 units of tokens ($3.00)"],
  [
    "a pack that is edited during Checkout",
    async (shop, acme) => {
      const { id } = await acme.checkout({ pack: "small" });
      await shop.operator("PUT /packs/small", { units: 1, amount: "99", currency: "USD" });
      shop.stripe.complete(id);
    },
    [500],
  ],
];

test.each(PURCHASES)("a pack: %s", async (_title, steps, grants, ...reviews) => {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  await steps(shop, acme);
  await shop.deliver();
  expect(await acme.grants()).toEqual(grants);
  const details = (await shop.reviews()).map(({ detail }: { detail: string }) => detail);
  expect(details).toEqual(reviews.map((text) => expect.stringContaining(text)));
  await expectNothingRepaired(shop.backend, await shop.operator("POST /ops/audit"));
});

test.each([
  ["Bot credits", 4_000_000, "4,000,000 bot credits"],
  ["API calls", 1, "1 API call"],
  ["🪙".repeat(100), 50, `50 ${"🪙".repeat(98)}`],
])("a pack without a name is named after its feature (%#)", async (name, units, expected) => {
  const { operator, ok } = await openStripeShop();
  const pack = { feature: "bot_credits", units, amount: "10", currency: "USD" };
  await ok(operator("PUT /features/bot_credits", { name }));
  expect(await operator("PUT /packs/bots", pack)).toMatchObject({ pack: { name: expected } });
});

test("a pack on the free plan pays after the free units, sends nothing and expires", async () => {
  const { signUp, deliver, operator, stripe, report, backend } = await openStripeShop();
  await operator("PUT /packs/small", { units: 500, amount: "10", currency: "usd", expiresAfterDays: 30 });
  const acme = await signUp();
  await acme.buy();
  await deliver();
  await acme.use(150);
  await report();
  expect((await acme.own("GET /usage")).grants).toMatchObject([
    { usedUnits: 50, expiresAtMs: backend.nowMs() + 30 * DAY_MS },
  ]);
  expect(stripe.events).toEqual([]);
});

test("a running job still spends what it holds of a refunded pack, and the review has that amount", async () => {
  const { signUp, deliver, stripe, reviews } = await openStripeShop();
  const acme = await signUp();
  const session = await acme.buy();
  await deliver();
  const { job } = await acme.own("POST /jobs", { key: "job", units: 400 });
  stripe.refund(session, 1000);
  await deliver();
  await acme.own(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 400 });
  expect((await acme.statement()).lines).toMatchObject([{ units: 100, prepaidUnits: 300 }]);
  expect(await reviews()).toMatchObject([{ detail: expect.stringContaining("300 units of tokens ($6.00)") }]);
});

test("a payment for a deleted customer opens a review", async () => {
  const { signUp, deliver, service, reviews } = await openStripeShop();
  await (await signUp()).buy();
  await service("DELETE /customers/acme");
  await deliver();
  expect(await reviews()).toMatchObject([
    { kind: "stripe_purchase_unsettled", detail: expect.stringContaining("$10.00") },
  ]);
});

test("concurrent and later sessions share one Stripe customer, until it is unlinked", async () => {
  const { signUp, stripe, service } = await openStripeShop();
  const acme = await signUp();
  const sessions = await Promise.all(Array.from({ length: 8 }, () => acme.checkout({ pack: "small" })));
  sessions.push(
    await acme.checkout({ plan: "pro" }),
    await service("POST /customers/acme/billing-portal-sessions", { returnUrl: successUrl }),
  );
  expect(sessions.map(({ status }) => status)).toEqual(Array.from({ length: 10 }, () => 201));
  expect(stripe.customers).toMatchObject([{ id: (await acme.get()).stripeCustomerId }]);
  await acme.put({ stripeCustomerId: null });
  await acme.checkout({ pack: "small" });
  expect(stripe.customers).toHaveLength(2);
});

test("a second subscription is refused before the first one's event, and an earlier session expires", async () => {
  const { signUp, stripe } = await openStripeShop();
  const acme = await signUp();
  await acme.checkout({ plan: "max" });
  await acme.subscribe("pro");
  expect(stripe.sessions.map(({ status }) => status)).toEqual(["expired", "complete"]);
  expect(await acme.checkout({ plan: "max" })).toMatchObject({ code: "customer_conflict" });
});

test("of concurrent sessions for a plan, one stays open", async () => {
  const { signUp, stripe } = await openStripeShop();
  const acme = await signUp();
  stripe.delay = () => sleep(20);
  await Promise.all([
    acme.checkout({ plan: "pro" }),
    acme.checkout({ plan: "pro" }),
    acme.checkout({ plan: "max" }),
  ]);
  expect(stripe.sessions.map(({ status }) => status)).toEqual(["expired", "expired", "open"]);
});

test("a pack is not sold to a customer that has no room for its grant", async () => {
  const { signUp, service } = await openStripeShop();
  const acme = await signUp();
  for (let count = 0; count < 100; count += 1)
    await service(`PUT /customers/acme/grants/g${count}`, { units: 1 });
  expect(await acme.checkout({ pack: "small" })).toMatchObject({ code: "customer_conflict" });
});

test("invalid requests name their cause, and create nothing at Stripe", async () => {
  const { signUp, stripe, operator, service } = await openStripeShop();
  const acme = await signUp();
  await operator("PATCH /plans/max", { prices: { tokens: "0.004" } });
  const { writes } = stripe.counts;
  const pack = (fields: object) =>
    operator("PUT /packs/new", { units: 1, amount: "1", currency: "USD", ...fields });
  const cases: [Promise<unknown>, number, RegExp][] = [
    [acme.checkout({}), 400, /either plan or pack/],
    [acme.checkout({ plan: "pro", pack: "small" }), 400, /either plan or pack/],
    [acme.checkout({ pack: "small", seats: 2 }), 400, /no seats/],
    [acme.checkout({ pack: "large" }), 400, /Known packs: small/],
    [acme.checkout({ plan: "gold" }), 400, /Known plans/],
    [acme.checkout({ plan: "free" }), 400, /no fee or price/],
    [acme.checkout({ plan: "pro", seats: 2 }), 400, /no fee per seat/],
    [acme.checkout({ plan: "max" }), 400, /tokens. Run holdfast stripe-sync/],
    [acme.checkout({ plan: "pro", successUrl: "javascript:alert(1)" }), 400, /http/],
    [acme.checkout({ plan: "pro", cancelUrl: "/billing" }), 400, /http/],
    [acme.change({ plan: "pro" }), 404, /no subscription/],
    [service("POST /customers/acme/billing-portal-sessions", { returnUrl: successUrl }), 409, /not linked/],
    [pack({ amount: "0.001" }), 400, /above 0/],
    [pack({ amount: "0" }), 400, /above 0/],
    [pack({ amount: "1.5", currency: "JPY" }), 400, /above 0/],
    [pack({ amount: "500.50", currency: "ISK" }), 400, /can be paid in ISK/],
    [pack({ amount: "1.234", currency: "KWD" }), 400, /can be paid in KWD/],
    [pack({ feature: "videos" }), 400, /videos/],
  ];
  for (const [response, status, cause] of cases)
    expect(await response).toMatchObject({ status, detail: expect.stringMatching(cause) });
  expect(stripe.counts.writes).toBe(writes);
  stripe.fault = () => "unreachable";
  expect(await acme.checkout({ plan: "pro" })).toMatchObject({ status: 503 });
});

test.each([
  [{ plan: "euro" }, "expired"],
  [{ pack: "euro" }, "expired"],
  [{ pack: "small" }, "open"],
])("after leaving a plan's Checkout in dollars, a buyer can choose %j", async (choice, firstStatus) => {
  const { ok, operator, signUp, stripe } = await openStripeShop();
  await ok(operator("PUT /plans/euro", { ...PLANS.pro, name: "Euro", currency: "EUR" }));
  await ok(operator("POST /plans/euro/stripe-sync"));
  await ok(operator("PUT /packs/euro", { units: 500, amount: "9", currency: "EUR" }));
  const acme = await signUp();
  for (const each of [{ plan: "pro" }, choice]) await ok(acme.attach(each));
  expect(stripe.sessions.map(({ status }) => status)).toEqual([firstStatus, "open"]);
});

// The pack has 500 tokens for $10, and $1 of tax.
test.each([
  ["only the tax", [100], 500],
  ["the tax in two parts", [40, 60], 500],
  ["an unused rest that is worth less than the tax", [88], 460],
  ["four fifths with their tax", [880], 100],
  ["the tax, and then the price", [100, 1000], 0],
])("a refund of %s of a pack leaves its share of the units", async (_title, refunds, units) => {
  const { ok, operator, signUp, stripe, deliver } = await openStripeShop();
  await ok(operator("PUT /ops/settings", { checkout: { automaticTax: true } }));
  const acme = await signUp();
  const session = await acme.buy();
  for (const cents of refunds) {
    stripe.refund(session, cents);
    await deliver();
  }
  expect(await acme.grants()).toEqual([units]);
});
