import { expect, test } from "vitest";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import type { Subscription } from "../../../lib/emulators/stripe/objects.ts";
import { expectNothingRepaired } from "../../helpers/audit.ts";
import { type Buyer, openStripeShop, type StripeShop } from "../../helpers/stripe-shop.ts";

/* Each case starts with `acme`, which subscribed to Pro a day after signing up. Its first paid cycle is 2026-10.2. */

interface Scene extends StripeShop {
  readonly acme: Buyer;
  readonly subscription: Subscription;
}

const START_MS = Date.UTC(2026, 9, 11, 12);
const RENEWAL = new Date(Date.UTC(2026, 10, 11, 12)).toISOString();

async function openScene(plan = "pro", fields: object = {}): Promise<Scene> {
  const shop = await openStripeShop();
  const acme = await shop.signUp();
  await shop.tick(DAY_MS);
  return { ...shop, acme, subscription: await acme.subscribe(plan, fields) };
}

/** Moves the clock to just after the next renewal. */
async function renew({ tick, backend, subscription, deliver }: Scene): Promise<void> {
  await tick(subscription.items.data[0]!.current_period_end * 1000 - backend.nowMs());
  await deliver();
}

async function resultOf({
  acme,
  reviews,
  stripe,
  subscription,
  report,
  tick,
  operator,
  logged,
  backend,
}: Scene) {
  await tick(MINUTE_MS);
  await report();
  const { plan, nextPlan, seats, cycleAnchorMs, stripeCustomerId, subscription: shown } = await acme.get();
  const { cycle, total } = await acme.statement();
  await expectNothingRepaired(backend, await operator("POST /ops/audit"));
  expect(logged).toEqual([]);
  return {
    plan,
    nextPlan,
    seats,
    cycleAnchorMs,
    isLinked: stripeCustomerId !== undefined,
    status: shown?.status ?? null,
    cycle: cycle.name,
    total,
    sent: stripe.total(subscription.customer),
    reviews: (await reviews()).map(({ kind }: { kind: string }) => kind),
  };
}

const second = async (s: Scene, plan: string) => {
  await s.tick(MINUTE_MS);
  const added = s.stripe.subscribe(
    s.subscription.customer,
    (await s.priceIds(plan)).map((price) => ({ price })),
  );
  await s.deliver();
  return added;
};

const CASES: [string, (scene: Scene) => Promise<unknown>, object][] = [
  [
    "Checkout sets the plan and starts a cycle on Stripe's anchor",
    async (s) => [await s.deliver(), await s.acme.use(1200)],
    { plan: "pro", status: "active", cycleAnchorMs: START_MS, cycle: "2026-10.2", total: "22.00", sent: 200 },
  ],
  [
    "an update that arrives before an incomplete creation leaves it active",
    async (s) => {
      const [created] = s.take();
      Object.assign(created!.data.object, { status: "incomplete" });
      await s.deliver([s.stripe.update(s.subscription, {})]);
      await s.deliver([created!]);
    },
    { plan: "pro" },
  ],
  [
    "older events after a deletion do not restore the plan",
    async (s) => {
      const older = s.take();
      await s.deliver(older.slice(0, 1));
      await s.deliver([s.stripe.cancel(s.subscription)]);
      await s.deliver(older);
    },
    { plan: "free", status: null },
  ],
  [
    "of two events in one second, Stripe's current state counts",
    async (s) => {
      const events = ["unpaid", "active"].map((status) => s.stripe.update(s.subscription, { status }));
      for (const event of events.toReversed()) await s.deliver([event]);
    },
    { plan: "pro" },
  ],
  [
    "of two subscriptions the newer decides, and a review opens",
    (s) => second(s, "max"),
    { plan: "max", reviews: ["stripe_second_subscription"] },
  ],
  [
    "ending one of two subscriptions leaves the other",
    async (s) => [await second(s, "max"), await s.deliver([s.stripe.cancel(s.subscription)])],
    { plan: "max" },
  ],
  [
    "a renewal with periods only on its items advances the cycle",
    async (s) => [await s.deliver(), await s.acme.use(1000), await renew(s), await s.acme.use(1000)],
    { cycle: "2026-11", cycleAnchorMs: START_MS, total: "20.00", sent: 0 },
  ],
  [
    "a paid proration invoice gives no second allowance",
    async (s) => {
      await s.deliver();
      await s.acme.use(1000);
      await s.deliver([
        s.stripe.emit("invoice.paid", {
          customer: s.subscription.customer,
          billing_reason: "subscription_update",
        }),
      ]);
      await s.acme.use(100);
    },
    { cycle: "2026-10.2", total: "21.00", sent: 100 },
  ],
  [
    "cancel_at without cancel_at_period_end keeps the plan until that date",
    (s) => s.deliver([s.stripe.update(s.subscription, { cancel_at: Date.parse(RENEWAL) / 1000 })]),
    { plan: "pro", nextPlan: { plan: "free", at: RENEWAL } },
  ],
  [
    "a cancellation at the period's end owes no further fee, even before its event",
    async (s) => [await s.acme.cancel(), await s.acme.use(1100), await s.report(), await s.tick(31 * DAY_MS)],
    { plan: "free", cycle: "2026-11", total: "0", sent: 100 },
  ],
  [
    "the current plan undoes a cancellation",
    async (s) => [await s.acme.cancel(), await s.acme.change({ plan: "pro" }), await renew(s)],
    { plan: "pro", nextPlan: null, total: "20.00" },
  ],
  [
    "an upgrade applies at once, after the usage at the old price was sent",
    async (s) => {
      await s.deliver();
      await s.days(15.5);
      await s.acme.use(1100);
      expect(await s.acme.change({ plan: "max" })).toMatchObject({
        customer: { plan: "max" },
        paymentUrl: null,
      });
      expect(s.stripe.total(s.subscription.customer)).toBe(100);
      expect(s.subscription.items.data.map(({ price }) => price.id)).toEqual(await s.priceIds("max"));
    },
    { plan: "max", cycle: "2026-10.2" },
  ],
  [
    "an upgrade whose payment fails waits for it",
    async (s) => {
      s.stripe.declining.add(s.subscription.customer);
      expect(await s.acme.change({ plan: "max" })).toMatchObject({
        customer: { plan: "pro" },
        paymentUrl: expect.stringContaining("invoice"),
      });
      s.stripe.recover(s.subscription);
      await s.deliver();
    },
    { plan: "max" },
  ],
  [
    "a downgrade waits for the period's end, also when it is repeated",
    async (s) => {
      await s.acme.change({ plan: "max" });
      for (let tries = 0; tries < 2; tries += 1)
        expect((await s.acme.change({ plan: "pro" })).customer).toMatchObject({
          plan: "max",
          nextPlan: { plan: "pro", at: RENEWAL },
        });
      await renew(s);
    },
    { plan: "pro", nextPlan: null, total: "20.00" },
  ],
  [
    "removed seats are not owed in the next cycle",
    async (s) => {
      await s.acme.change({ plan: "team", seats: 5 });
      expect((await s.acme.change({ plan: "team", seats: 2 })).customer).toMatchObject({
        seats: 5,
        nextPlan: { plan: "team", seats: 2 },
      });
      await renew(s);
      await s.acme.use(300);
    },
    { seats: 2, total: "21.00", sent: 100 },
  ],
  [
    "a cancellation replaces a scheduled downgrade",
    async (s) => [await s.acme.change({ plan: "team" }), await s.acme.cancel()],
    { plan: "pro", nextPlan: { plan: "free", at: RENEWAL } },
  ],
  [
    "a failed renewal is overdue until it is paid",
    async (s) => {
      await s.ok(s.operator("PUT /ops/settings", { overdueBlockDays: 0 }));
      s.stripe.declining.add(s.subscription.customer);
      await renew(s);
      await s.days(1 / 24);
      expect(await s.acme.own("POST /jobs", { key: "blocked", units: 1 })).toMatchObject({
        code: "payment_overdue",
      });
      s.stripe.recover(s.subscription);
      await s.deliver();
      await s.ok(s.acme.own("POST /jobs", { key: "admitted", units: 1 }));
    },
    { plan: "pro", status: "active" },
  ],
  [
    "unpaid gives the default plan once, and then the backend decides",
    async (s) => {
      await s.deliver();
      await s.deliver([s.stripe.update(s.subscription, { status: "unpaid" })]);
      expect(await s.acme.get()).toMatchObject({ plan: "free" });
      await s.ok(s.acme.put({ plan: "max" }));
      await s.deliver([s.stripe.update(s.subscription, {})]);
      await s.acme.use(6000);
    },
    { plan: "max", sent: 0 },
  ],
  [
    "paused gives the default plan",
    async (s) => [
      await s.deliver(),
      await s.deliver([s.stripe.update(s.subscription, { status: "paused" })]),
    ],
    { plan: "free", status: null },
  ],
  [
    "an incomplete subscription gives no plan",
    (s) => s.deliver([s.stripe.update(s.subscription, { status: "incomplete" })]),
    { plan: "free", cycle: "2026-10" },
  ],
  [
    "a subscription that stays active after its first debit has failed loses the plan",
    async (s) => {
      await s.deliver();
      s.subscription.latest_invoice!.status = "void";
      await s.deliver([s.stripe.emit("invoice.voided", { customer: s.subscription.customer })]);
    },
    { plan: "free" },
  ],
  [
    "an immediate cancellation opens a review with the usage that Stripe discards",
    async (s) => {
      await s.days(1);
      await s.acme.use(1250);
      await s.deliver([s.stripe.cancel(s.subscription)]);
      expect((await s.reviews())[0].detail).toContain("250 tokens ($2.50)");
    },
    { plan: "free", reviews: ["stripe_usage_discarded"] },
  ],
  [
    "so does deleting the customer at Stripe, which also unlinks it",
    async (s) => [
      await s.days(1),
      await s.acme.use(1250),
      s.stripe.deleteCustomer(s.subscription.customer),
      await s.deliver(),
    ],
    { plan: "free", isLinked: false, reviews: ["stripe_usage_discarded"] },
  ],
  [
    "a cancellation that is the first event read ends the plan that the backend had set",
    async (s) => [
      s.take(),
      await s.acme.put({ plan: "pro" }),
      await s.tick(MINUTE_MS),
      await s.deliver([s.stripe.cancel(s.subscription)]),
    ],
    { plan: "free" },
  ],
  [
    "cancelling an unpaid subscription later does not undo the backend's plan",
    async (s) => {
      await s.deliver();
      await s.deliver([s.stripe.update(s.subscription, { status: "unpaid" })]);
      await s.acme.put({ plan: "pro" });
      await s.tick(MINUTE_MS);
      await s.deliver([s.stripe.cancel(s.subscription)]);
    },
    { plan: "pro" },
  ],
  [
    "an unpaid subscription must be cancelled before the next Checkout, which happens at once",
    async (s) => {
      s.stripe.update(s.subscription, { status: "unpaid" });
      expect(await s.acme.checkout({ plan: "max" })).toMatchObject({ code: "customer_conflict" });
      await s.ok(s.acme.cancel());
      await s.acme.subscribe("max");
      await s.deliver();
      expect(s.subscription.status).toBe("canceled");
    },
    { plan: "max" },
  ],
  ...[false, true].map((isDelivered): (typeof CASES)[number] => [
    `a job that outlasts a cancellation keeps its plan and opens a review, ${isDelivered ? "after" : "before"} the event`,
    async (s) => {
      await s.acme.cancel();
      await s.acme.use(1000);
      await s.tick(Date.parse(RENEWAL) - s.backend.nowMs() - 10_000);
      await s.deliver();
      const { job } = await s.acme.own("POST /jobs", { key: "job", units: 700 });
      await s.tick(10_000);
      if (isDelivered) await s.deliver();
      await s.acme.own(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 700 });
    },
    { plan: "free", total: "7.00", reviews: ["stripe_usage_discarded"] },
  ]),
  [
    "usage that is reported after an immediate cancellation reaches its review",
    async (s) => {
      await s.days(1);
      const atMs = s.backend.nowMs();
      await s.tick(MINUTE_MS);
      await s.deliver([s.stripe.cancel(s.subscription)]);
      for (const [units, amount] of [
        [1200, "$2.00"],
        [700, "$9.00"],
      ] as const) {
        await s.acme.use(units, { atMs });
        await s.days(1);
        expect((await s.reviews())[0].detail).toContain(amount);
      }
    },
    { reviews: ["stripe_usage_discarded"] },
  ],
  [
    "an upgrade that is paid later still replaces a scheduled downgrade",
    async (s) => {
      await s.acme.change({ plan: "team" });
      s.stripe.declining.add(s.subscription.customer);
      await s.acme.change({ plan: "max" });
      s.stripe.recover(s.subscription);
      await s.deliver();
      await renew(s);
    },
    { plan: "max", nextPlan: null },
  ],
  [
    "when a plan prices another feature, the subscription's own is still sent and the other opens a review",
    async (s) => {
      await s.deliver();
      await s.operator("PATCH /plans/pro", {
        prices: { tokens: null, images: "1" },
        limits: { tokens: 1e6 },
        effective: "now",
      });
      await s.acme.use(5, { feature: "images" });
      await s.days(1);
      await s.acme.use(1500);
    },
    { sent: 500, reviews: ["stripe_item_missing"] },
  ],
  [
    "a feature without a price adds nothing to a subscriber's total",
    async (s) => [await s.deliver(), await s.acme.use(1500), await s.acme.use(5, { feature: "images" })],
    { total: "25.00" },
  ],
  [
    "a metered item that no feature is sent to opens a review",
    async (s) => {
      await s.operator("PATCH /plans/pro", { prices: null });
      await s.operator("PUT /features/tokens", { stripeEventName: "renamed" });
      await s.deliver();
    },
    { reviews: ["stripe_item_missing"] },
  ],
  [
    "a fee in tiers counts as its plan's fee",
    async (s) => {
      s.subscription.items.data[0]!.price.unit_amount_decimal = null;
      await s.acme.change({ plan: "team" });
    },
    { plan: "pro", nextPlan: { plan: "team" } },
  ],
  [
    "a job that outlasts an unlinking keeps its plan",
    async (s) => {
      await s.deliver();
      const { job } = await s.acme.own("POST /jobs", { key: "job", units: 1700 });
      await s.tick(1000);
      await s.acme.put({ stripeCustomerId: null });
      await s.acme.own(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 1700 });
    },
    { plan: "free", total: "27.00", reviews: ["stripe_usage_discarded"] },
  ],
  [
    "a job keeps its plan if the unlinking is dated before the job's start",
    async (s) => {
      await s.deliver();
      await s.tick(MINUTE_MS);
      const { job } = await s.acme.own("POST /jobs", { key: "job", units: 1700 });
      Object.assign(s.backend.clock, { currentMs: s.backend.nowMs() - 5 });
      await s.acme.put({ stripeCustomerId: null });
      await s.tick(1000);
      await s.acme.own(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 1700 });
    },
    { plan: "free", total: "27.00", reviews: ["stripe_usage_discarded"] },
  ],
  [
    "a job keeps its plan if its settlement is dated before the unlinking",
    async (s) => {
      await s.deliver();
      const { job } = await s.acme.own("POST /jobs", { key: "job", units: 1700 });
      await s.tick(1000);
      await s.acme.put({ stripeCustomerId: null });
      Object.assign(s.backend.clock, { currentMs: s.backend.nowMs() - 5 });
      await s.acme.own(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: 1700 });
    },
    { plan: "free", total: "27.00", reviews: ["stripe_usage_discarded"] },
  ],
  [
    "usage at a price that the subscription has no item for opens a review",
    async (s) => [
      await s.deliver(),
      await s.operator("PATCH /plans/pro", { prices: { images: "1" } }),
      await s.acme.use(5, { feature: "images" }),
      await s.days(1),
    ],
    { plan: "pro", reviews: ["stripe_item_missing"] },
  ],
  [
    "a feature that neither the plan nor the subscription prices is not sent, and pays before a pack",
    async (s) => {
      await s.operator("PATCH /plans/pro", { prices: null, included: null, limits: { tokens: 1000 } });
      s.subscription.items.data.pop();
      await s.acme.buy();
      await s.deliver();
      await s.acme.use(500);
      expect(await s.acme.own("GET /usage")).toMatchObject({ prepaidUnits: 500 });
    },
    { total: "20.00", sent: 0 },
  ],
  [
    "a feature that only the subscription prices is sent",
    async (s) => [
      await s.operator("PATCH /plans/pro", { prices: null }),
      await s.deliver(),
      await s.acme.use(1100),
    ],
    { sent: 100 },
  ],
  [
    "a change is a decrease by what the subscriber pays, whatever its plan costs today",
    async (s) => [
      await s.operator("PATCH /plans/pro", { fee: { amount: "5" } }),
      await s.acme.change({ plan: "team" }),
    ],
    { plan: "pro", nextPlan: { plan: "team" } },
  ],
  [
    "unlinking gives the default plan",
    async (s) => [await s.deliver(), await s.acme.put({ stripeCustomerId: null })],
    { plan: "free", status: null, isLinked: false },
  ],
  [
    "a move to an unknown price keeps the plan until the subscription ends",
    async (s) => {
      await s.deliver();
      const price = s.stripe.addPrice({ currency: "usd", unit_amount_decimal: "1" });
      await s.deliver([
        s.stripe.update(s.subscription, { items: { data: [{ ...s.subscription.items.data[0]!, price }] } }),
      ]);
      expect(await s.acme.get()).toMatchObject({ plan: "pro" });
      await s.deliver([s.stripe.cancel(s.subscription)]);
    },
    { plan: "free", reviews: ["stripe_price_unknown"] },
  ],
  [
    "new anchors restart the cycle until the month has no room, and the plan still follows",
    async (s) => {
      for (let count = 0; count < 9; count += 1) {
        await s.tick(MINUTE_MS);
        await s.deliver([
          s.stripe.update(s.subscription, { billing_cycle_anchor: s.backend.nowMs() / 1000 }),
        ]);
      }
    },
    { plan: "pro", cycle: "2026-10.8", reviews: ["cycle_differs"] },
  ],
];

test.each(CASES)("%s", async (_title, steps, expected) => {
  const scene = await openScene();
  await steps(scene);
  expect(await resultOf(scene)).toMatchObject({ reviews: [], ...expected });
});

test(
  "a trial is free and ends at its included units, also for usage that is reported later",
  { tags: ["slow"] },
  async () => {
    const scene = await openScene("pro", { trialDays: 14 });
    const { acme, deliver, backend } = scene;
    await deliver();
    const duringMs = backend.nowMs();
    const statuses = [
      await acme.use(1000, { enforce: true }),
      await acme.use(1, { enforce: true }),
      await acme.use(300),
    ];
    expect(statuses).toEqual(["recorded", "refused", "recorded"]);
    expect(await resultOf(scene)).toMatchObject({ plan: "pro", status: "trialing", total: "0.00", sent: 0 });
    await renew(scene);
    await scene.days(0.05);
    await acme.use(50, { atMs: duringMs });
    await acme.use(1100, { enforce: true });
    expect(await resultOf(scene)).toMatchObject({
      status: "active",
      cycle: "2026-10.3",
      total: "21.00",
      sent: 100,
      reviews: [],
    });
    expect(await acme.statement("2026-10.2")).toMatchObject({ total: "0.00", fees: [] });
  },
);

test("a trial ends on time, and its first payment allows overage, without their events", async () => {
  const { acme, deliver, tick, subscription, backend } = await openScene("pro", { trialDays: 14 });
  await deliver();
  await tick(subscription.billing_cycle_anchor * 1000 - backend.nowMs() - 1000);
  for (const ms of [10_000, 2000]) await tick(ms);
  expect(await acme.get()).toMatchObject({ subscription: { status: "active" } });
  for (const ms of [4_200_000, 2000]) await tick(ms);
  expect(await acme.use(1500, { enforce: true })).toBe("recorded");
});

test("a subscription that a deleted customer starts opens a review", async () => {
  const { signUp, service, stripe, deliver, reviews } = await openStripeShop();
  const { id } = await (await signUp()).checkout({ plan: "pro" });
  await service("DELETE /customers/acme");
  stripe.complete(id);
  await deliver();
  expect(await reviews()).toMatchObject([{ kind: "stripe_purchase_unsettled" }]);
});

test("the daily search restores a link that a restore has lost, but not one that was removed", async () => {
  const { signUp, stripe, priceIds, tick } = await openStripeShop();
  const [lost, unlinked] = [await signUp("lost"), await signUp("unlinked")];
  const subscription = stripe.subscribe(
    stripe.addCustomer(),
    (await priceIds("pro")).map((price) => ({ price })),
  );
  subscription.metadata = { holdfast_account: lost.accountId };
  await unlinked.subscribe("pro");
  await unlinked.put({ stripeCustomerId: null });
  for (const ms of [DAY_MS, 2000]) await tick(ms);
  expect([await lost.get(), await unlinked.get()]).toMatchObject([{ plan: "pro" }, { plan: "free" }]);
});

test("while a subscription sets the plan, the backend can only repeat the subscription's values", async () => {
  const { acme, deliver, service } = await openScene();
  await deliver();
  const conflicts = [
    { plan: "free" },
    { plan: null },
    { seats: 2 },
    { nextPlan: { plan: "free", at: "cycle_end" } },
    { plan: "pro", restartCycle: true },
    { cycleAnchor: "2026-01-01" },
  ];
  for (const fields of conflicts)
    expect(await acme.put(fields)).toMatchObject({
      code: "customer_conflict",
      detail: expect.stringContaining("/subscription"),
    });
  expect(await acme.put({ plan: "pro", seats: 1, nextPlan: null, name: "Acme" })).toMatchObject({
    status: 200,
  });
  expect(await service("DELETE /customers/acme")).toMatchObject({ code: "customer_conflict" });
  await acme.cancel();
  expect(await service("DELETE /customers/acme")).toMatchObject({ removed: true });
});

test("linking reads the customer, a wrong id opens a review, and a right one finds the customer", async () => {
  const { signUp, stripe, priceIds, deliver, reviews, service } = await openStripeShop();
  const acme = await signUp();
  const customer = stripe.addCustomer();
  const [fee, metered] = await priceIds("team");
  stripe.subscribe(customer, [{ price: fee, quantity: 3 }, { price: metered }]);
  await acme.put({ stripeCustomerId: "cus_mistyped" });
  await deliver();
  expect(await reviews()).toMatchObject([{ kind: "stripe_customer_missing", accountId: acme.accountId }]);
  await acme.put({ stripeCustomerId: customer });
  await deliver();
  expect(await reviews()).toEqual([]);
  expect((await service(`GET /customers?query=${customer}`)).customers).toMatchObject([
    { externalId: "acme", plan: "team", seats: 3 },
  ]);
});

test("reconciliation opens a review for a customer that Stripe does not have, and continues", async () => {
  const { signUp, operator, reviews, tick, report } = await openStripeShop({
    HOLDFAST_STRIPE_WEBHOOK_SECRET: "",
  });
  const acme = await signUp();
  await acme.put({ plan: "pro", stripeCustomerId: "cus_mistyped" });
  await acme.use(1100);
  await tick(2 * MINUTE_MS);
  await report();
  expect((await operator("POST /ops/reconcile")).counts).toMatchObject({
    errors: 0,
    unread: 0,
    unreadable: 1,
  });
  expect(await reviews()).toMatchObject([{ kind: "stripe_customer_missing", accountId: acme.accountId }]);
});
