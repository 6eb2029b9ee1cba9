import { expect, test } from "vitest";
import { dashboardHelpers } from "../../helpers/dashboard.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import {
  addStripePriceToPlan,
  matchingInvoiceFields,
  openSubscriber,
  type Subscriber,
} from "./subscriber.ts";

const RISE = { fee: { amount: "30" }, prices: { tokens: "0.02" } };
const move = ({ operator }: Subscriber, plan = "pro", dryRun = false) =>
  operator(`POST /plans/${plan}/move-subscribers`, { dryRun });

test.each([
  ["a rise", RISE, "130.00", "100.00"],
  ["a cut", { fee: { amount: "10" }, prices: { tokens: { price: "1", perUnits: 3000 } } }, "12.00", "2.00"],
  [
    "tiers",
    {
      prices: {
        tokens: {
          tiers: [
            { upTo: 1000, price: "0.03" },
            { upTo: null, price: "0.001" },
          ],
        },
      },
    },
    "54.00",
    "34.00",
  ],
])("%s reaches a subscriber only after it is moved", { tags: ["slow"] }, async (_, change, total, usage) => {
  const { edit, use, renew, acme, ok, kinds } = await openSubscriber();
  await edit("pro", change);
  await use(6000);
  expect(await renew()).toMatchObject({ total: "70.00", ...matchingInvoiceFields("50.00") });
  await ok(acme.change({ plan: "pro", prices: "current" }));
  await use(6000);
  expect(await renew()).toMatchObject({ total: "70.00", ...matchingInvoiceFields("50.00") });
  await use(6000);
  expect([await renew(), await kinds()]).toMatchObject([{ total, ...matchingInvoiceFields(usage) }, []]);
});

test.each([
  ["a new price", "0.02", "30.00"],
  ["a new package", { price: "10", perUnits: 5000 }, "20.00"],
])(
  "a subscriber that returns to a plan within a cycle starts %s",
  { tags: ["slow"] },
  async (_, tokens, amount) => {
    const { edit, use, acme, ok, renew, days } = await openSubscriber("team");
    await edit("pro", { prices: { tokens: { price: "10", perUnits: 5000 } } });
    await ok(acme.change({ plan: "pro" }));
    await use(2000);
    await days(1);
    await ok(acme.change({ plan: "team", seats: 2 }));
    await edit("pro", { prices: { tokens } });
    await ok(acme.change({ plan: "pro" }));
    await use(1000);
    expect(await renew()).toMatchObject(matchingInvoiceFields(amount));
  },
);

test("a customer that is unlinked has its plan's prices again", async () => {
  const { edit, acme, renew } = await openSubscriber();
  await edit("pro", RISE);
  await acme.put({ stripeCustomerId: null, plan: "pro" });
  await renew();
  expect([(await acme.statement()).total, (await acme.statement()).invoicing]).toEqual(["30.00", undefined]);
});

test.each([
  [
    "yearly",
    { unit_amount_decimal: "20000", recurring: { interval: "year" } },
    { total: "16.67", fees: [{ interval: "year" }] },
  ],
  ["negotiated", { unit_amount_decimal: "700" }, { total: "7.00" }],
  [
    "rounded-down",
    { unit_amount_decimal: "700", transform_quantity: { divide_by: 5, round: "down" } },
    { total: null },
  ],
])("a %s fee is on the statement as far as it can be expressed", async (_, params, statement) => {
  const { acme } = await openSubscriber(async (shop, customer) =>
    shop.stripe.subscribe(customer, [{ price: await addStripePriceToPlan(shop, "pro", params) }]),
  );
  expect(await acme.statement()).toMatchObject(statement);
});

test(
  "the plan follows while its prices cannot be read, and they are recorded later",
  { tags: ["slow"] },
  async () => {
    const { acme, stripe, days } = await openSubscriber(async (shop, customer) => {
      shop.stripe.fault = (_, __, path) => (path.includes("/prices") ? "503" : null);
      return shop.stripe.subscribe(customer, [
        { price: await addStripePriceToPlan(shop, "pro", { unit_amount_decimal: "700" }) },
      ]);
    });
    expect((await acme.get()).plan).toBe("pro");
    stripe.fault = () => null;
    await days(1);
    expect((await acme.statement()).total).toBe("7.00");
  },
);

test(
  "a dry run moves nobody, and moving again after a correction undoes a mistake",
  { tags: ["slow"] },
  async () => {
    const shop = await openSubscriber();
    await shop.operator("PATCH /plans/pro", { fee: { amount: "2000" } });
    expect([await move(shop, "pro", true), shop.subscription.schedule]).toMatchObject([
      { subscribers: [{ status: "scheduled" }] },
      null,
    ]);
    expect(await move(shop)).toMatchObject({ status: 400, detail: expect.stringContaining("stripe-sync") });
    await shop.edit("pro", {});
    expect(await move(shop)).toMatchObject({
      subscribers: [{ externalId: "acme", status: "scheduled" }],
      cursor: null,
    });
    await shop.edit("pro", { fee: { amount: "20" } });
    expect((await move(shop)).subscribers).toMatchObject([{ status: "current" }]);
    await shop.renew();
    expect(shop.prices()).toEqual(["1", "2000"]);
  },
);

test("a subscriber on a trial is skipped with the reason", async () => {
  const shop = await openSubscriber("pro", { trialDays: 14 });
  await shop.edit("pro", RISE);
  expect((await move(shop)).subscribers).toMatchObject([
    { status: "skipped", reason: expect.stringContaining("trial"), isOnTrial: true },
  ]);
});

const scheduledMoves = ({ backend }: Subscriber) =>
  dashboardHelpers(backend).query("dashboard/plan:scheduledMoves", { key: "pro" });

test("a version counts its scheduled moves, until one is canceled", async () => {
  const shop = await openSubscriber("pro");
  await shop.edit("pro", RISE);
  expect(await scheduledMoves(shop)).toEqual([{ version: 1, moves: 0, isExact: true }]);
  await move(shop);
  expect(await scheduledMoves(shop)).toMatchObject([{ moves: 1 }]);
  await shop.acme.edit({ prices: "keep" });
  expect(await scheduledMoves(shop)).toMatchObject([{ moves: 0 }]);
});

test.each<[string, (shop: Subscriber) => unknown]>([
  ["cancellation", ({ acme }) => acme.cancel()],
  ["downgrade", ({ acme }) => acme.change({ plan: "team" })],
])("a move applies if the %s that hid it is undone", async (_title, act) => {
  const shop = await openSubscriber("pro");
  await act(shop);
  await shop.edit("pro", { fee: { amount: "30" } });
  expect((await move(shop)).subscribers).toMatchObject([{ status: "scheduled", isLeaving: true }]);
  expect(await scheduledMoves(shop)).toMatchObject([{ moves: 0 }]);
  await shop.ok(shop.acme.change({ plan: "pro" }));
  expect(await scheduledMoves(shop)).toMatchObject([{ moves: 1 }]);
  await shop.renew();
  expect(shop.stripe.invoices.at(-1)!.total).toBe(3000);
});

const seats = (count: number) => (shop: Subscriber) =>
  shop.ok(shop.acme.change({ plan: "team", seats: count }));

test.each<[string, ((shop: Subscriber) => unknown)[], string]>([
  ["an added seat", [seats(6)], "90.00"],
  ["a removed seat", [seats(4)], "60.00"],
  ["a declined seat", [(shop) => shop.decline(), seats(6), (shop) => shop.days(2)], "75.00"],
  [
    "a seat that is paid later",
    [(shop) => shop.decline(), seats(6), (shop) => shop.stripe.recover(shop.subscription)],
    "90.00",
  ],
  [
    "a cancellation that is undone",
    [(shop) => shop.acme.cancel(), (shop) => shop.days(1), seats(5)],
    "75.00",
  ],
  ["a downgrade that is undone", [(shop) => shop.acme.change({ plan: "pro" }), seats(5)], "75.00"],
])("a scheduled price rise survives %s", { tags: ["slow"] }, async (_, steps, total) => {
  const shop = await openSubscriber("team", { seats: 5 });
  await shop.edit("team", { fee: { amount: "15", perSeat: true } });
  const ids = await shop.priceIds("team");
  shop.stripe.schedulePrice(shop.subscription, ids[0]!, ids.at(-1)!);
  for (const step of steps) await step(shop);
  await shop.deliver();
  await shop.renew();
  expect([(await shop.acme.statement()).total, shop.subscription.latest_invoice!.total]).toEqual([
    total,
    Number(total) * 100,
  ]);
});

test("a seat change is refused if it would delete a schedule that cannot be restored", async () => {
  const shop = await openSubscriber("team", { seats: 5 });
  const [[fee], later] = [await shop.priceIds("team"), (shop.backend.nowMs() + 90 * DAY_MS) / 1000];
  shop.stripe.schedulePrice(
    shop.subscription,
    fee!,
    await addStripePriceToPlan(shop, "team", { unit_amount_decimal: "1500" }),
    later,
  );
  const { writes } = shop.stripe.counts;
  expect([await shop.acme.change({ plan: "team", seats: 6 }), shop.stripe.counts.writes]).toMatchObject([
    { code: "customer_conflict" },
    writes,
  ]);
});

test(
  "a move that only removes a price survives a cancellation that is undone",
  { tags: ["slow"] },
  async () => {
    const shop = await openSubscriber();
    await shop.edit("pro", { fee: { amount: "0" } });
    await move(shop);
    await shop.acme.cancel();
    await shop.acme.change({ plan: "pro" });
    await shop.renew();
    expect(shop.prices()).toEqual(["1"]);
  },
);

test("a move that was corrected during a cancellation does not return with the subscriber", async () => {
  const shop = await openSubscriber();
  await shop.edit("pro", { fee: { amount: "3000" } });
  await move(shop);
  await shop.acme.cancel();
  await shop.edit("pro", { fee: { amount: "30" } });
  await move(shop);
  await shop.acme.change({ plan: "pro" });
  await shop.renew();
  expect(shop.prices()).toEqual(["1", "3000"]);
});

test.each<[string, (shop: Subscriber) => unknown]>([
  ["is canceled at once", ({ stripe, subscription }) => stripe.cancel(subscription)],
  ["becomes unpaid", ({ stripe, subscription }) => stripe.update(subscription, { status: "unpaid" })],
])("a subscription that %s owes no part of a later list fee", async (_, end) => {
  const shop = await openSubscriber();
  await shop.edit("pro", RISE);
  await end(shop);
  await shop.days(1);
  expect((await shop.acme.statement()).total).toBe("20.00");
});

test("usage is free for a subscriber while its plan lists the price 0", async () => {
  const { edit, use, renew, kinds } = await openSubscriber();
  await use(2000);
  await edit("pro", { prices: { tokens: "0" } });
  await use(3000);
  await edit("pro", { prices: { tokens: "0.02" } });
  await use(500);
  expect([await renew(), await kinds()]).toMatchObject([
    { total: "35.00", ...matchingInvoiceFields("15.00") },
    [],
  ]);
});

test.each([
  ["a scheduled downgrade", "max", {}, {}],
  ["a removed seat", "team", { seats: 3 }, {}],
  ["a trial", "max", { trialDays: 14 }, { prices: "current" }],
])("correcting a mistaken fee reaches %s", { tags: ["slow"] }, async (_, plan, fields, correction) => {
  const shop = await openSubscriber(plan, fields);
  const change = (more = {}) => shop.ok(shop.acme.change({ plan: "team", seats: 2, ...more }));
  await shop.edit("team", { fee: { amount: "80", perSeat: true } });
  await move(shop, "team");
  await change();
  await shop.edit("team", { fee: { amount: "10", perSeat: true } });
  await ("prices" in correction ? change(correction) : move(shop, plan));
  await shop.renew();
  expect([(await shop.acme.statement()).total, shop.subscription.latest_invoice!.total]).toEqual([
    "20.00",
    2000,
  ]);
});

test.each(["month", "year"])(
  "a change to another plan's price per %s that was scheduled by hand survives a move",
  async (interval) => {
    const shop = await openSubscriber("max");
    const price = await addStripePriceToPlan(shop, "pro", {
      unit_amount_decimal: "1500",
      recurring: { interval },
    });
    shop.stripe.schedulePrice(shop.subscription, (await shop.priceIds("max")).at(-1)!, price);
    shop.stripe.fault = (_, method, path) => (method === "POST" && !path.endsWith("/release") ? "429" : null);
    // The phase mixes the prices of two plans, so it was made by hand, and the price move leaves it alone.
    const { subscribers } = await move(shop, "max");
    expect(subscribers).toMatchObject([{ status: interval === "year" ? "current" : "skipped" }]);
    expect(shop.subscription.schedule?.phases[1]?.items[0]?.price).toBe(price);
  },
);

test("a move that skips a yearly subscriber keeps the rise that its cancellation displaced", async () => {
  const yearly = (cents: string) => ({ unit_amount_decimal: cents, recurring: { interval: "year" } });
  const shop = await openSubscriber(async (each, customer) =>
    each.stripe.subscribe(customer, [{ price: await addStripePriceToPlan(each, "pro", yearly("20000")) }]),
  );
  const { stripe, subscription, acme } = shop;
  const raised = await addStripePriceToPlan(shop, "pro", yearly("25000"));
  stripe.schedulePrice(subscription, subscription.items.data[0]!.price.id, raised);
  await acme.cancel();
  expect((await move(shop)).subscribers).toMatchObject([{ status: "skipped" }]);
  await acme.change({ plan: "pro" });
  await shop.days(0.1);
  expect(subscription.schedule?.phases[1]?.items).toMatchObject([{ price: raised }]);
});

const freeUpTo = (upTo: number) => ({
  prices: {
    tokens: {
      tiers: [
        { upTo, price: "0" },
        { upTo: null, price: "0.01" },
      ],
    },
  },
});

test.each([
  [2000, 500],
  [500, 2000],
])("a spending cap allows a subscriber's own %i free units, not the plan's %i", async (own, listed) => {
  const { edit, acme, ok } = await openSubscriber("team");
  await edit("pro", freeUpTo(own));
  await ok(acme.change({ plan: "pro" }));
  await edit("pro", freeUpTo(listed));
  await ok(acme.put({ maxOverage: { tokens: 0 } }));
  const { freeUnits, included } = await acme.own("GET /usage");
  expect(freeUnits - included.units).toBe(own);
});

test("a capped subscriber that has used its free tiers gets all of the next plan's", async () => {
  const { edit, acme, ok } = await openSubscriber("team");
  await edit("pro", freeUpTo(1000));
  await edit("max", freeUpTo(5000));
  await ok(acme.change({ plan: "pro" }));
  await ok(acme.put({ maxOverage: { tokens: 0 } }));
  await acme.use((await acme.own("GET /usage")).freeUnits);
  await ok(acme.change({ plan: "max" }));
  const { freeUnits, included } = await acme.own("GET /usage");
  expect(freeUnits - (included.units - included.usedUnits)).toBe(5000);
});
