import { expect, test } from "vitest";
import { finalizeDraftInvoice } from "../../../lib/emulators/stripe/invoices.ts";
import { updateSubscription } from "../../../lib/emulators/stripe/subscriptions.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { openSubscriber, type Subscriber } from "./subscriber.ts";

/** Opens a subscriber that owes a renewal of $520. */
async function openDebtor() {
  const shop = await openSubscriber("team", { seats: 2 });
  await shop.use(50_200);
  shop.decline();
  await shop.renew();
  shop.stripe.declining.clear();
  const debt = shop.subscription.latest_invoice!;
  expect([debt.total, await shop.isBlocked()]).toEqual([52_000, true]);
  return { ...shop, debt };
}
type Act = (shop: Awaited<ReturnType<typeof openDebtor>>) => unknown;

const isOverdue = async ({ acme }: Subscriber) => (await acme.own("GET /entitlements")).overdue !== undefined;
const subscribeAgain: Act = ({ stripe, subscription, acme }) =>
  stripe.cancel(subscription) && acme.subscribe("pro");
const addSeat: Act = ({ stripe, subscription }) =>
  updateSubscription(stripe, subscription, {
    items: [{ id: subscription.items.data[0]!.id, quantity: 3 }],
    proration_behavior: "always_invoice",
  });
const end: Act = ({ stripe, subscription }) => stripe.cancel(subscription);
const pay: Act = ({ stripe, debt }) => stripe.pay(debt);
const settle: Act = ({ operator, acme, ok }) =>
  ok(operator(`POST /accounts/${acme.accountId}/overdue/settle`, { note: "Paid by transfer" }));

test.each<[string, Act, Act]>([
  ["a new subscription, until it is paid", subscribeAgain, pay],
  ["a new subscription, until it is settled", subscribeAgain, settle],
  ["a paid seat, until it is voided", addSeat, ({ stripe, debt }) => stripe.voidInvoice(debt)],
  ["the subscription, until it is settled", end, settle],
  ["the subscription, until the link is removed", end, ({ acme }) => acme.put({ stripeCustomerId: null })],
  [
    "a forbidden read, until it is paid",
    (shop) => {
      shop.stripe.fault = (_, __, path) => (path.includes("invoice") ? "403" : null);
      return addSeat(shop);
    },
    pay,
  ],
])("a debt outlasts %s", { tags: ["slow"] }, async (_, act, clear) => {
  const shop = await openDebtor();
  await act(shop);
  await shop.days(1);
  expect(await isOverdue(shop)).toBe(true);
  await clear(shop);
  await shop.deliver();
  expect(await isOverdue(shop)).toBe(false);
  await shop.checkAgain();
  expect(await isOverdue(shop)).toBe(false);
});

test("a debit in progress is not a debt until it fails", async () => {
  const shop = await openSubscriber();
  shop.stripe.debiting.add(shop.subscription.customer);
  await shop.renew();
  expect(await shop.isBlocked()).toBe(false);
  shop.stripe.decline(shop.subscription.latest_invoice!);
  await shop.deliver();
  expect(await shop.isBlocked()).toBe(true);
});

test("an invoice from before the first read adds no debt", async () => {
  const { isBlocked, service } = await openSubscriber(async ({ stripe, priceIds, days }, customer) => {
    const subscription = stripe.subscribe(
      customer,
      (await priceIds("pro")).map((price) => ({ price })),
    );
    stripe.declining.add(customer);
    await days(32);
    stripe.declining.clear();
    await days(31);
    return subscription;
  });
  expect((await service("GET /customers/acme/invoices")).invoices).toMatchObject([
    { status: "paid" },
    { status: "open", total: "20.00", amountRemaining: "20.00", currency: "USD", url: expect.any(String) },
    { status: "paid" },
  ]);
  expect(await isBlocked()).toBe(false);
});

test("a chargeback of a subscription's payment opens a review, and winning withdraws it", async () => {
  const { stripe, subscription, deliver, kinds } = await openSubscriber();
  stripe.disputeInvoice(subscription.latest_invoice!);
  await deliver();
  expect(await kinds()).toEqual(["stripe_payment_disputed"]);
  stripe.disputeInvoice(subscription.latest_invoice!, "won");
  await deliver();
  expect(await kinds()).toEqual([]);
});

test("a declined first payment is not a debt after its subscription is canceled", async () => {
  const { acme, ok, days, stripe, priceIds, subscription } = await openSubscriber();
  stripe.cancel(subscription);
  stripe.subscribe(subscription.customer, [{ price: (await priceIds("pro"))[0]! }], { outcome: "declined" });
  await ok(acme.cancel());
  await days(0);
  expect((await acme.own("GET /entitlements")).overdue).toBeUndefined();
});

test("a debt that was settled before its invoice could be read stays settled, and the next one counts", async () => {
  const shop = await openSubscriber();
  shop.stripe.fault = (_, __, path) => (path.includes("invoice") ? "403" : null);
  shop.decline();
  await shop.renew();
  await settle({ ...shop, debt: shop.subscription.latest_invoice! });
  shop.stripe.fault = () => null;
  await shop.checkAgain().then(shop.checkAgain);
  expect(await shop.isBlocked()).toBe(false);
  await shop.renew();
  expect(await shop.isBlocked()).toBe(true);
});

test.for<[string, Act, object]>([
  ["is past due", () => {}, { plan: "max" }],
  ["is past due", () => {}, { pack: "small" }],
  [
    "is unpaid",
    ({ stripe, subscription }) => stripe.update(subscription, { status: "unpaid" }),
    { plan: "pro" },
  ],
  [
    "is unpaid, although an operator settled the debt,",
    async (shop) => {
      shop.stripe.update(shop.subscription, { status: "unpaid" });
      await shop.deliver();
      await settle(shop);
    },
    { plan: "pro" },
  ],
])(
  "attach sends a debtor whose subscription %s to its invoice, and sells once that is paid",
  async ([, act, choice]) => {
    const shop = await openDebtor();
    const { acme, stripe, debt } = shop;
    await act(shop);
    await shop.days(1);
    const [{ plan }, sessionCount] = [await acme.get(), stripe.sessions.length];
    expect(await acme.attach(choice)).toMatchObject({
      outcome: "payment_required",
      url: debt.hosted_invoice_url,
      customer: { plan },
    });
    expect(stripe.sessions).toHaveLength(sessionCount);
    await pay(shop);
    await shop.deliver();
    expect((await acme.attach(choice)).outcome).toBeOneOf(["checkout", "changed"]);
  },
);

test("attach finds a failed renewal before Stripe's events arrive", async () => {
  const { acme, decline, tick, subscription } = await openSubscriber();
  decline();
  await tick(31 * DAY_MS);
  expect(await acme.attach({ plan: "max" })).toMatchObject({
    outcome: "payment_required",
    url: subscription.latest_invoice!.hosted_invoice_url,
  });
});

/** Opens a debtor whose subscription became unpaid, and that has entered `periods` more periods since. */
async function openUnpaid(periods: number) {
  const shop = await openDebtor();
  await shop.deliver([shop.stripe.update(shop.subscription, { status: "unpaid" })]);
  for (let period = 0; period < periods; period++) await shop.days(31);
  const blocked = async () =>
    (await shop.reviews()).filter(({ kind }: { kind: string }) => kind === "stripe_subscription_blocked");
  return { ...shop, blocked };
}

const finalize: Act = ({ stripe, subscription }) =>
  finalizeDraftInvoice(stripe, subscription.latest_invoice!);

test.each<[string, number, Act, string]>([
  ["its newest draft is finalized and paid", 1, finalize, "team"],
  ["only the newest of two drafts is finalized and paid", 2, finalize, "team"],
  [
    "it is canceled, and the customer buys again",
    1,
    async ({ acme, ok }) => (await ok(acme.cancel())) && acme.subscribe("pro"),
    "pro",
  ],
  [
    "its Stripe customer is deleted",
    1,
    ({ stripe, subscription }) => stripe.deleteCustomer(subscription.customer),
    "free",
  ],
])(
  "an unpaid subscription that was paid too late has a review until %s",
  { tags: ["slow"] },
  async (_, periods, remedy, plan) => {
    const shop = await openUnpaid(periods);
    const { acme, subscription, blocked } = shop;
    expect(await blocked()).toEqual([]);
    await pay(shop);
    await shop.deliver();
    expect((await acme.get()).plan).toBe("free");
    expect(await blocked()).toMatchObject([
      {
        subject: subscription.id,
        detail: expect.stringContaining(`invoices/${subscription.latest_invoice!.id}`),
      },
    ]);
    await remedy(shop);
    await shop.deliver();
    expect([(await acme.get()).plan, await blocked()]).toEqual([plan, []]);
  },
);

test(
  "an unpaid subscription that is paid within its period resumes without a review",
  { tags: ["slow"] },
  async () => {
    const shop = await openUnpaid(0);
    await pay(shop);
    await shop.deliver();
    expect([(await shop.acme.get()).plan, await shop.blocked()]).toEqual(["team", []]);
  },
);

test(
  "an accepted review of an unpaid subscription does not return with its next draft",
  { tags: ["slow"] },
  async () => {
    const shop = await openUnpaid(1);
    await pay(shop);
    await shop.deliver();
    const [{ id }] = await shop.blocked();
    await shop.ok(shop.operator(`POST /ops/reviews/${id}/decide`, { decision: "accept", note: "Left" }));
    await shop.days(31);
    expect(await shop.blocked()).toEqual([]);
  },
);

test("a renewal that waits for 3-D Secure is a debt, although Stripe has counted no attempt", async () => {
  const shop = await openSubscriber();
  shop.decline();
  await shop.tick(31 * DAY_MS);
  const debt = Object.assign(shop.subscription.latest_invoice!, { attempt_count: 0 });
  shop.stripe.cancel(shop.subscription);
  await shop.deliver();
  expect(await isOverdue(shop)).toBe(true);
  shop.stripe.pay(debt);
  await shop.deliver();
  expect(await isOverdue(shop)).toBe(false);
});
