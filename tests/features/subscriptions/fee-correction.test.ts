import { describe, expect, test } from "vitest";
import type { StripeFault } from "../../../lib/emulators/stripe/api.ts";
import { updateSubscription } from "../../../lib/emulators/stripe/subscriptions.ts";
import { DAY_MS } from "../../../lib/shared/durations.ts";
import { creditOf } from "../../helpers/stripe-sandbox.ts";
import { openPreparedShop, PLANS } from "../../helpers/stripe-shop.ts";

const SEAT_CENTS = 36_500;
const yearly = (amount: string) => ({ ...PLANS.team, fee: { amount, perSeat: true, per: "year" } });
const isUpdate = (method: string, path: string) => method === "POST" && path.startsWith("/v1/subscriptions/");

/**
 * A seat costs $1 a day. The subscriber buys 2 seats, and 30 on the tenth day, with 355 days left. It is now day 75, in the
 * third month.
 */
async function open({ percentOff = 0, isTaxed = false } = {}) {
  const shop = await openPreparedShop(["fee correction", percentOff, isTaxed], async (setUp) => {
    const { ok, operator, stripe, backend, days, deliver } = setUp;
    for (const [key, amount] of Object.entries({ year: "365", cheap: "73" })) {
      await ok(operator(`PUT /plans/${key}`, { ...yearly(amount), name: key }));
      await ok(operator(`POST /plans/${key}/stripe-sync`));
    }
    const acme = await setUp.signUp();
    await acme.subscribe("year", { seats: 2 });
    const subscription = stripe.subscriptions[0]!;
    subscription.automatic_tax = { enabled: isTaxed };
    if (percentOff > 0) stripe.applyCoupon(subscription, percentOff);
    await deliver();
    await days(1);
    await setUp.tick(subscription.created * 1000 + 10 * DAY_MS - backend.nowMs());
    await ok(acme.change({ plan: "year", seats: 30 }));
    await deliver();
    for (const step of [22, 30, 13]) await days(step);
  });
  const [acme, subscription] = [await shop.signUp(), shop.stripe.subscriptions[0]!];
  return {
    ...shop,
    acme,
    subscription,
    correct: (seats: number, plan = "year") => acme.change({ plan, seats, correctFee: true }),
    credit: () => creditOf(shop.stripe, subscription.customer),
  };
}

describe.each([false, true])("if a proration date may precede the month (%s)", (mayPrecede) => {
  test.each([
    { title: "seats", seats: 3, cents: 27 * 35_500 },
    { title: "a plan", plan: "cheap", seats: 30, cents: 24 * 35_500 },
    { title: "seats with a coupon", percentOff: 25, seats: 2, cents: 21 * 35_500 },
    { title: "seats with tax", isTaxed: true, seats: 20, cents: 11 * 35_500 },
  ])("a later month's correction of $title credits back to the mistake", { tags: ["slow"] }, async (row) => {
    const { stripe, correct, credit, days, reviews } = await open(row);
    stripe.readings.prorationDateMayPrecedeMonth = mayPrecede;
    expect(await correct(row.seats, row.plan)).toMatchObject({ customer: { seats: row.seats } });
    expect(credit()).toBe(row.cents);
    await days(20);
    expect([credit(), await reviews()]).toEqual([row.cents, []]);
  });

  test("a second correction also reaches the mistake, a month after the first", async () => {
    const { stripe, correct, credit, days } = await open();
    stripe.readings.prorationDateMayPrecedeMonth = mayPrecede;
    await correct(20);
    await days(30);
    expect(await correct(3)).toMatchObject({ quote: { estimatedCredit: "6035.00" } });
    expect(credit()).toBe(27 * 35_500);
  });
});

test("a correction keeps a cancellation", async () => {
  const { acme, correct, credit, subscription } = await open();
  await acme.cancel();
  await correct(3);
  expect([credit(), subscription.cancel_at]).toEqual([27 * 35_500, subscription.created + 365 * 86_400]);
});

test("the renewal after a correction charges the corrected seats", async () => {
  const { stripe, correct, days } = await open();
  await correct(3);
  await days(291);
  expect(stripe.invoices.at(-1)?.total).toBe(3 * SEAT_CENTS);
});

test.each<[StripeFault, number]>([
  ["lost", 0],
  ["lost", 2],
  ["recorded_503", 0],
  ["503", 0],
  ["429", 0],
  ["unreachable", 0],
])("a correction that fails with %s credits once when repeated after %i days", async (fault, waitDays) => {
  const { stripe, correct, credit, days } = await open();
  stripe.fault = (_, method, path) => (isUpdate(method, path) ? fault : null);
  expect(await correct(3)).toMatchObject({ status: 503 });
  stripe.fault = () => null;
  if (waitDays > 0) await days(waitDays);
  for (let repeat = 0; repeat < 2; repeat += 1)
    expect(await correct(3)).toMatchObject({ customer: { seats: 3 } });
  expect(credit()).toBe(27 * 35_500);
});

type Shop = Awaited<ReturnType<typeof open>>;
const addSeat = (s: Shop) => s.ok(s.acme.change({ plan: "year", seats: 31 }));

test.each<[string, number, string, ((s: Shop) => unknown)[]]>([
  ["fewer seats than before the increase", 1, "year", []],
  ["a plan that costs less than before the increase", 9, "cheap", []],
  ["the seats before an earlier increase", 2, "year", [addSeat, (s) => s.days(30)]],
  ["too few seats, after a correction", 1, "year", [(s) => s.ok(s.correct(20)), (s) => s.days(30)]],
])("a later month's correction to %s is refused", async (_title, seats, plan, steps) => {
  const s = await open();
  for (const step of steps) await step(s);
  const credit = s.credit();
  expect([await s.correct(seats, plan), s.credit()]).toMatchObject([{ code: "customer_conflict" }, credit]);
});

test.each<[string, number, (s: Shop) => unknown]>([
  ["added", 0, (s) => s.stripe.applyCoupon(s.subscription, 50)],
  ["removed", 25, (s) => s.stripe.update(s.subscription, { discounts: [] })],
  ["replaced", 25, (s) => s.stripe.applyCoupon(s.subscription, 50)],
])("a correction is refused if a coupon was %s since the charge", async (_title, percentOff, change) => {
  const s = await open({ percentOff });
  change(s);
  expect([await s.correct(2), s.credit()]).toMatchObject([{ code: "customer_conflict" }, 0]);
});

test("a correction that a concurrent request has just made succeeds, and credits nothing more", async () => {
  const { stripe, subscription, correct, credit } = await open();
  const { id } = subscription.items.data.find(({ quantity }) => quantity === 30)!;
  let [isRead, concurrent] = [false, 0];
  stripe.fault = (_, _method, path) => {
    if (isRead && path === "/v1/invoices" && concurrent === 0) {
      updateSubscription(stripe, subscription, {
        items: [{ id, quantity: 3 }],
        proration_behavior: "always_invoice",
      });
      concurrent = credit();
    }
    isRead ||= path === `/v1/subscriptions/${subscription.id}`;
    return null;
  };
  expect(await correct(3)).toMatchObject({ customer: { seats: 3 }, quote: { estimatedCredit: "0.00" } });
  expect([concurrent > 0, credit()]).toEqual([true, concurrent]);
});
