import { expect, test } from "vitest";
import { cyclesBetween } from "../../lib/business/months.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../lib/shared/durations.ts";
import type { Subscription } from "../../lib/stripe-emulator/objects.ts";
import { seededRandom } from "../helpers/random-values.ts";
import { sized } from "../helpers/size.ts";
import { type Buyer, openStripeShop } from "../helpers/stripe-shop.ts";

/*
 * Each seed is one seller with ten customers, each of which is a story. With an even seed the stories are plain: Stripe is changed
 * only through Holdfast, and every webhook arrives. With an odd one, webhooks are lost, Stripe is edited, and its readings vary.
 */

const [SEEDS, CUSTOMERS, ROUNDS] = [sized(2, 30), 10, 9];
const PRICES = [
  "0.02",
  "0.0037",
  { price: "1.5", perUnits: 700 },
  {
    tiers: [
      { upTo: 900, price: "0.0125" },
      { upTo: null, price: "0.004" },
    ],
  },
];

async function runStories(seed: number) {
  const [shop, random, isPlain] = [await openStripeShop(), seededRandom(seed), seed % 2 === 0];
  const { stripe, operator, ok } = shop;
  const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)]!;
  for (const name of [
    "feeUpdateBillsUsage",
    "updateSeesRecentUsage",
    "replacedUsageHasWholePeriod",
    "replacedUsageIsProration",
    "quantityCountsPackages",
  ] as const)
    if (!isPlain) stripe.readings[name] = random() < 0.5;
  const pass = async (ms: number) => {
    await shop.tick(ms);
    const sent = shop
      .take()
      .flatMap((event) => (isPlain || random() < 0.7 ? { event, place: random() } : []));
    await shop.deliver(sent.toSorted((a, b) => a.place - b.place).map(({ event }) => event));
  };
  const choice = () => pick([{ plan: "pro" }, { plan: "max" }, { plan: "team", seats: pick([1, 2, 5, 12]) }]);
  const change = async (buyer: Buyer) => expect((await buyer.change(choice())).status).toBe(200);
  const acts: ((buyer: Buyer, subscription: Subscription) => unknown)[] = [
    change,
    change,
    change,
    (buyer) => ok(buyer.cancel()),
    (buyer) => stripe.declining.clear() ?? buyer.buy(),
    (buyer, { customer }) => stripe.declining.add(customer) && change(buyer),
    (_, subscription) => stripe.recover(subscription),
    (_, subscription) => stripe.applyCoupon(subscription, 20),
  ];
  if (!isPlain)
    acts.push((_, subscription) =>
      random() < 0.3
        ? stripe.pauseCollection(subscription)
        : stripe.cancel(subscription, { invoiceNow: random() < 0.5 }),
    );

  const stories: { buyer: Buyer; subscription?: Subscription }[] = [];
  for (let index = 0; index < CUSTOMERS; index++) stories.push({ buyer: await shop.signUp(`c${index}`) });
  await pass(HOUR_MS + 345);
  for (let round = 0; round < ROUNDS; round++) {
    for (const story of stories) {
      const { buyer, subscription } = story;
      await buyer.use(Math.ceil(random() * 4000));
      if (subscription !== undefined && subscription.status !== "canceled")
        await pick(acts)(buyer, subscription);
      else {
        stripe.declining.delete(subscription?.customer ?? "");
        story.subscription = await buyer.subscribe("pro", {
          ...choice(),
          trialDays: pick([undefined, undefined, 14]),
        });
      }
    }
    const key = pick(["pro", "max", "team"]);
    await ok(
      operator(`PATCH /plans/${key}`, {
        fee: { amount: pick(["10", "20", "90"]), perSeat: key === "team" },
        prices: { tokens: pick(PRICES) },
      }),
    );
    await ok(operator(`POST /plans/${key}/stripe-sync`));
    if (random() < 0.3) await ok(operator(`POST /plans/${key}/move-subscribers`));
    await pass(0);
    await shop.report();
    await pass(Math.ceil(random() * 12) * DAY_MS + HOUR_MS);
    // A trial's end is read only after the clock has jumped. changes.test.ts covers the minute after that.
    await pass(MINUTE_MS);
  }
  for (const days of [20, 20, 6]) await pass(days * DAY_MS);

  const reviews = (await operator("GET /ops/reviews?status=open&limit=100")).reviews;
  expect(isPlain ? reviews : [], `seed ${seed}`).toEqual([]);
  const accounts = await shop.backend.readAll("accounts");
  const outcomes: string[] = [];
  for (const { buyer, subscription } of stories) {
    const account = accounts.find(({ _id }) => _id === buyer.accountId)!;
    const statements = await Promise.all(
      cyclesBetween(account as never, "2026-10", (await buyer.statement()).cycle.name).map(buyer.statement),
    );
    // Independent of the product's comparison: all usage on the statements against all usage on the emulator's invoices.
    const statedCents = statements
      .flatMap(({ lines }) => lines)
      .reduce((sum, { total }) => sum + Math.round(total * 100), 0);
    const lines = stripe.invoices
      .filter(
        ({ customer, status }) =>
          customer === subscription!.customer && status !== "void" && status !== "draft",
      )
      .flatMap((invoice) => invoice.lines.data)
      .filter(
        ({ pricing }) => stripe.prices.find(({ id }) => id === pricing?.price_details.price)?.recurring.meter,
      );
    const isEqual =
      Math.abs(statedCents - lines.reduce((sum, { amount }) => sum + amount, 0)) <= lines.length;
    const ended = statements
      .filter(({ cycle }) => cycle.endMs < shop.backend.nowMs() - 6 * DAY_MS)
      .flatMap(({ invoicing }) => invoicing ?? []);
    if (reviews.some(({ accountId }: Buyer) => accountId === buyer.accountId)) outcomes.push("review");
    else if (!isPlain && ended.some(({ reason }) => reason !== undefined)) outcomes.push("not_checked");
    else if (isEqual && ended.length > 0 && ended.every(({ status }) => status === "matches"))
      outcomes.push("matches");
    else
      outcomes.push(`${subscription!.customer} has ${statedCents} cents of usage: ${JSON.stringify(ended)}`);
  }
  expect(shop.logged, `seed ${seed}`).toEqual([]);
  return outcomes;
}

test.for(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  "seed %i: each story's usage is invoiced, reviewed, or unchecked with a reason",
  { timeout: 180_000 },
  async (seed, { annotate }) => {
    const outcomes = await runStories(seed);
    expect(outcomes).toEqual(Array(CUSTOMERS).fill(expect.toBeOneOf(["matches", "review", "not_checked"])));
    await annotate(outcomes.join(" "));
  },
);
