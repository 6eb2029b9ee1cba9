import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { seededRandom } from "../../helpers/random-values.ts";
import type { Event, Subscription } from "../../../lib/emulators/stripe/objects.ts";
import { type Buyer, openStripeShop, type StripeShop } from "../../helpers/stripe-shop.ts";
import { sizeForRun } from "../../helpers/size.ts";

interface StoryCustomer {
  readonly buyer: Buyer;
  /**
   * Whether changes go through Holdfast's API. Otherwise they are made in Stripe, and reach Holdfast only through
   * events.
   */
  readonly usesApi: boolean;
  subscription: Subscription;
  session: string;
}

type Step = [act: (life: StoryCustomer, shop: StripeShop) => unknown, daysAfter: number];

/**
 * A customer's steps: free plan, trial, paid plan, overage, upgrade, failed card, recovery, top-up, partial refund and
 * cancellation.
 */
const STORY: Step[] = [
  [({ buyer }) => buyer.use(50), 1],
  [async (life) => (life.subscription = await life.buyer.subscribe("pro", { trialDays: 14 })), 2],
  [({ buyer }) => buyer.use(400), 12],
  [() => undefined, 1],
  [({ buyer }) => buyer.use(1300), 5],
  [
    async ({ buyer, usesApi, subscription }, { stripe, priceIds }) => {
      if (usesApi) return await buyer.change({ plan: "max" });
      const [from, to] = [await priceIds("pro"), await priceIds("max")];
      return from.map((id, index) => stripe.swapPrice(subscription, id, to[index]!));
    },
    2,
  ],
  [
    async ({ buyer, subscription }, { stripe }) => [
      await buyer.use(4100),
      stripe.declining.add(subscription.customer),
    ],
    24,
  ],
  [({ subscription }, { stripe }) => stripe.recover(subscription), 1],
  [async (life) => (life.session = await life.buyer.buy()), 1],
  [({ session }, { stripe }) => stripe.refund(session, 400), 1],
  [({ buyer }) => buyer.use(5350), 1],
  [
    ({ buyer, usesApi, subscription }, { stripe }) =>
      usesApi
        ? buyer.cancel()
        : stripe.update(subscription, { cancel_at: subscription.items.data[0]!.current_period_end }),
    27,
  ],
  [() => undefined, 1],
];

/** The trial ends at this time. Later billing periods end on the same day and time of each month. */
const ANCHOR_MS = Date.UTC(2026, 9, 25, 12, 1, 4);
const END = { plan: "free", nextPlan: null, cycleAnchorMs: ANCHOR_MS, grants: [300] };

/**
 * Runs `STORY` for `count` customers. `deliver` receives Stripe's events after each step, and again after the step's
 * days have passed.
 */
async function runStory(shop: StripeShop, count: number, deliver: (events: Event[]) => Promise<void>) {
  const lives: StoryCustomer[] = [];
  for (let index = 0; index < count; index += 1)
    lives.push({ buyer: await shop.signUp(`customer-${index}`), usesApi: index % 4 === 0 } as StoryCustomer);
  for (const [act, days] of STORY) {
    for (const life of lives) await act(life, shop);
    await deliver(shop.take());
    await shop.tick(MINUTE_MS);
    await shop.report();
    await shop.tick(days * DAY_MS);
    await deliver(shop.take());
  }
  const ends = [];
  for (const { buyer } of lives) ends.push({ ...(await buyer.get()), grants: await buyer.grants() });
  expect(ends).toMatchObject(lives.map(() => END));
  return lives;
}

test("delivered in order, Stripe's meter has each period's billable units", async () => {
  const shop = await openStripeShop();
  const [{ buyer, subscription }] = (await runStory(shop, 1, shop.deliver)) as [StoryCustomer];
  const periods = [];
  for (const name of ["2026-10", "2026-10.2", "2026-10.3", "2026-11", "2026-12"]) {
    const { cycle, lines, total } = await buyer.statement(name);
    const billableUnits = lines.reduce(
      (sum: number, line: { units: number; amount: string }) =>
        sum + (Number(line.amount) > 0 ? line.units : 0),
      0,
    );
    periods.push([
      billableUnits,
      shop.stripe.total(subscription.customer, cycle.startMs, cycle.endMs),
      total,
    ]);
  }
  expect(periods).toEqual([
    [0, 0, "0"],
    [0, 0, "0.00"],
    [400, 400, "71.88"],
    [50, 50, "80.25"],
    [0, 0, "0"],
  ]);
  expect([await shop.reviews(), shop.logged]).toEqual([[], []]);
});

test(
  "shuffles with duplicates, lost events and slow reads end in the same state",
  { tags: ["slow"], timeout: 600_000 },
  async () => {
    const shop = await openStripeShop();
    const random = seededRandom(7);
    shop.stripe.delay = (method) => (method === "GET" && random() < 0.1 ? sleep(random() * 20) : undefined);
    let waiting: Event[] = [];
    await runStory(shop, sizeForRun(12, 200), async (events) => {
      const copies = events.flatMap((event) =>
        Array.from({ length: [0, 1, 1, 1, 2][Math.floor(random() * 5)]! }, () => event),
      );
      const shuffled = [...waiting, ...copies]
        .map((event) => ({ event, place: random() }))
        .toSorted((one, other) => one.place - other.place);
      waiting = shuffled.filter(({ place }) => place > 0.6).map(({ event }) => event);
      for (const { event, place } of shuffled) if (place <= 0.6) await shop.send(event);
      // Run several workers, so that reads of one customer overlap.
      await Promise.all([
        shop.tick(2000),
        shop.backend.action("inboxWorker:kick"),
        shop.backend.action("inboxWorker:kick"),
      ]);
    });
    expect([await shop.reviews(), shop.logged]).toEqual([[], []]);
  },
);
