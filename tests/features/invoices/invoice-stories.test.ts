/** @module-tag slow */
import { hash } from "node:crypto";
import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { cyclesBetween } from "../../../lib/rules/dashboard/months.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import type { Subscription } from "../../../lib/emulators/stripe/objects.ts";
import { expectNothingRepaired } from "../../helpers/audit.ts";
import { seededRandom } from "../../helpers/random-values.ts";
import { sizeForRun } from "../../helpers/size.ts";
import { type Buyer, openStripeShop, PLANS } from "../../helpers/stripe-shop.ts";
import { watchNextPayments } from "./next-payment-judge.ts";

/*
 * Each seed simulates one seller with ten customers, each with a random history (a story). With an even seed, Stripe is
 * changed only through Holdfast, and every webhook arrives. With an odd seed, webhooks and responses are lost, Stripe
 * is edited directly, reads of Stripe vary, and usage is late or refunded. Simulated support staff correct every
 * difference that they can. Just before each renewal, the subscriber looks at its next payment.
 */

const [SEEDS, CUSTOMERS, ROUNDS] = [sizeForRun(1, 30), 10, 9];
const [DAILY_PLANS, DAILY_UNITS] = [["team", "max-yearly"], 300];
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
  // Concurrent reads reach Stripe in any order, so what happens to a request or an event is drawn from its own facts.
  const drawFor = (...facts: unknown[]) =>
    hash("sha256", JSON.stringify([seed, ...facts]), "buffer").readUInt32BE() / 2 ** 32;
  for (const name of [
    "feeUpdateBillsUsage",
    "updateSeesRecentUsage",
    "replacedUsageHasWholePeriod",
    "replacedUsageIsProration",
    "quantityCountsPackages",
  ] as const)
    if (!isPlain) stripe.readings[name] = random() < 0.5;
  for (const key of ["max", "team"] as const) {
    const fee = { ...PLANS[key].fee, amount: "300", per: "year" };
    await ok(operator(`PUT /plans/${key}-yearly`, { ...PLANS[key], fee }));
    await ok(operator(`POST /plans/${key}-yearly/stripe-sync`));
  }
  for (const key of DAILY_PLANS)
    await ok(operator(`PATCH /plans/${key}`, { includedPerDay: { tokens: DAILY_UNITS } }));
  const indexOf = (customer?: string) => stripe.customers.findIndex(({ id }) => id === customer);
  const passUnwatched = async (ms: number) => {
    await shop.tick(ms);
    const sent = shop.take().flatMap((event) => {
      const { customer, created } = event.data.object as { customer?: string; created?: number };
      const facts = [event.type, event.created, created, indexOf(customer)];
      return isPlain || drawFor("lost", facts) < 0.7 ? { event, place: drawFor("place", facts) } : [];
    });
    await shop.deliver(sent.toSorted((a, b) => a.place - b.place).map(({ event }) => event));
  };
  const payments = watchNextPayments(shop, passUnwatched);
  const { pass } = payments;
  let keys = 0;
  const eventKeys = new Map<Buyer, string[]>();
  const pickPlan = () => pick(["pro", "pro", "max", "team", "team", "max-yearly", "team-yearly"]);
  const choice = (plan = pickPlan()) => ({ plan, seats: plan.startsWith("team") ? pick([1, 2, 5, 12]) : 1 });
  // Holdfast does not know a subscription whose webhooks were all lost until its daily search.
  const refusal = isPlain ? /^A trial can(not| change)/ : /^A trial can(not| change)|has no subscription/;
  const change = async (buyer: Buyer, { customer }: Subscription) => {
    const { status, detail } = await buyer.change(choice());
    const isDebtor = stripe.invoicesOf(customer).some((each) => each.status === "open");
    const isExpected =
      status === 200 || refusal.test(detail) || (isDebtor && detail.includes("overdue invoice"));
    expect(isExpected ? null : { status, detail }).toBeNull();
  };
  /** The total of each customer's accepted adjustments, in cents. */
  const adjusted = new Map<Buyer, number>();
  const adjust = async (buyer: Buyer) => {
    const cents = pick([-500, -1, 75, 1200]);
    const body = { amount: (cents / 100).toFixed(2), currency: "USD", reason: "Support" };
    const { status } = await shop.service(`PUT /accounts/${buyer.accountId}/adjustments/a${keys++}`, body);
    if (status === 201) adjusted.set(buyer, (adjusted.get(buyer) ?? 0) + cents);
  };
  const refund = (buyer: Buyer) =>
    buyer.own("POST /usage/refunds", { eventKey: pick(eventKeys.get(buyer)!) });
  const useLate = (buyer: Buyer) =>
    buyer.use(pick([3, 700]), { atMs: shop.backend.nowMs() - pick([5, 20]) * DAY_MS });
  // A declined card can open a `long_overdue` review, and the long run's audit finds usage beyond the free plan's limit.
  // Neither says anything about an invoice's amounts.
  const openReviews = async () =>
    (await operator("GET /ops/reviews?status=open&limit=100")).reviews.filter(
      ({ kind }: { kind: string }) => kind !== "long_overdue" && kind !== "overdraft",
    );
  /** Puts each difference on the next invoice, as support staff would, and sometimes repeats the request. */
  const correctAll = async () => {
    for (const { id, correction } of await openReviews())
      for (
        let count = correction?.amount === undefined ? 0 : Math.ceil(2 * drawFor(correction.amount));
        count > 0;
        count--
      )
        await operator(`POST /ops/reviews/${id}/decide`, { decision: "correct", amount: correction.amount });
  };
  const acts: ((buyer: Buyer, subscription: Subscription) => unknown)[] = [
    change,
    change,
    change,
    (buyer) => ok(buyer.cancel()),
    (buyer) => stripe.declining.clear() ?? buyer.buy(),
    (buyer, subscription) => stripe.declining.add(subscription.customer) && change(buyer, subscription),
    (_, subscription) => stripe.recover(subscription),
    (_, subscription) => stripe.applyCoupon(subscription, 20),
    adjust,
    adjust,
  ];
  if (!isPlain) {
    acts.push(refund, refund, useLate, useLate, (_, subscription) =>
      random() < 0.3
        ? stripe.pauseCollection(subscription)
        : stripe.cancel(subscription, { invoiceNow: random() < 0.5 }),
    );
    // Three in ten requests for an invoice item fail.
    const faults = ["lost", "recorded_503", "unreachable"] as const;
    const tries: string[] = [];
    stripe.fault = (customer, method, path) => {
      if (method !== "POST" || !path.endsWith("invoiceitems")) return null;
      tries.push(customer);
      const facts = [indexOf(customer), tries.filter((each) => each === customer).length];
      return faults[Math.floor(10 * drawFor("fault", facts))] ?? null;
    };
  }

  const stories: { buyer: Buyer; subscription?: Subscription }[] = [];
  for (let index = 0; index < CUSTOMERS; index++) stories.push({ buyer: await shop.signUp(`c${index}`) });
  await pass(HOUR_MS + 345);
  for (let round = 0; round < ROUNDS; round++) {
    for (const story of stories) {
      const { buyer, subscription } = story;
      const key = `use${keys++}`;
      eventKeys.set(buyer, [...(eventKeys.get(buyer) ?? []), key]);
      await buyer.use(Math.ceil(random() * 4000), { key });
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
    const key = pickPlan();
    await ok(
      operator(`PATCH /plans/${key}`, {
        fee: { amount: pick(["10", "20", "90"]), perSeat: key.startsWith("team") },
        prices: { tokens: pick(PRICES) },
      }),
    );
    await ok(operator(`POST /plans/${key}/stripe-sync`));
    if (random() < 0.3) await ok(operator(`POST /plans/${key}/move-subscribers`));
    await pass(0);
    await shop.report();
    await pass(Math.ceil(random() * 12) * DAY_MS + HOUR_MS);
    // Pass another minute, because Holdfast reads a trial's end from Stripe only after the clock has jumped.
    // changes.test.ts covers what happens during that minute.
    await pass(MINUTE_MS);
    await correctAll();
  }
  // A refund's credit waits until the invoice with its usage is paid.
  for (const { subscription } of isPlain ? [] : stories)
    for (const invoice of stripe.invoicesOf(subscription!.customer))
      if (invoice.status === "open" && !subscription!.pending_update) stripe.pay(invoice);
  for (const days of [20, 14]) {
    await pass(days * DAY_MS);
    await correctAll();
  }
  for (const days of [2, 20, 14, 6]) await pass(days * DAY_MS);

  const verdicts = await payments.verdicts();
  const allowed = isPlain ? ["equal"] : ["equal", "usage_disputed", "item_delayed", "unknown"];
  expect(
    verdicts.filter((verdict) => !allowed.includes(verdict)),
    `seed ${seed}`,
  ).toEqual([]);
  expect(verdicts.filter((verdict) => verdict === "equal").length, `seed ${seed}`).toBeGreaterThan(CUSTOMERS);
  const reviews = await openReviews();
  expect(isPlain ? reviews : [], `seed ${seed}`).toEqual([]);
  const accounts = await shop.backend.readAll("accounts");
  const outcomes: string[] = [];
  for (const { buyer, subscription } of stories) {
    const account = accounts.find(({ _id }) => _id === buyer.accountId)!;
    const statements = await Promise.all(
      cyclesBetween(account as never, "2026-10", (await buyer.statement()).cycle.name).map(buyer.statement),
    );
    // This check does not use the product's comparison. It compares all usage on the statements with all usage on the
    // emulator's invoices.
    const statedCents = statements
      .flatMap(({ lines }) => lines)
      .reduce((sum, { total }) => sum + Math.round(total * 100), 0);
    const allLines = stripe.invoices
      .filter(
        ({ customer, status }) =>
          customer === subscription!.customer && status !== "void" && status !== "draft",
      )
      .flatMap((invoice) => invoice.lines.data);
    const lines = allLines.filter(
      ({ pricing, metadata }) =>
        metadata["holdfast_cycle"] ??
        stripe.prices.find(({ id }) => id === pricing?.price_details.price)?.recurring.meter,
    );
    const centsOf = (some: typeof lines) => some.reduce((sum, { amount }) => sum + amount, 0);
    const waivedCents = statements.reduce(
      (sum, { invoicing }) => sum + Math.round((invoicing?.waivedAmount ?? 0) * 100),
      0,
    );
    const adjustments = allLines.filter(({ metadata }) =>
      metadata["holdfast_item"]?.startsWith("adjustment/"),
    );
    const isEqual =
      Math.abs(statedCents - waivedCents - centsOf(lines)) <= lines.length &&
      centsOf(adjustments) === (adjusted.get(buyer) ?? 0);
    const ended = statements
      .filter(({ cycle }) => cycle.endMs < shop.backend.nowMs() - 6 * DAY_MS)
      .flatMap(({ invoicing }) => invoicing ?? []);
    if (reviews.some(({ accountId }: Buyer) => accountId === buyer.accountId)) outcomes.push("review");
    else if (!isPlain && ended.some(({ reason }) => reason !== undefined)) outcomes.push("not_checked");
    else if (
      isEqual &&
      ended.length > 0 &&
      ended.every(({ status, waivedAmount }) => status === "matches" || waivedAmount < 0.5)
    )
      outcomes.push("matches");
    else
      outcomes.push(`${subscription!.customer} has ${statedCents} cents of usage: ${JSON.stringify(ended)}`);
  }
  // Each year of a yearly fee is charged exactly once. Any later invoice lines for that year are prorations.
  for (const { id, status, items } of stripe.subscriptions) {
    const fee = items.data.find(({ price }) => price.recurring.interval === "year");
    const years = stripe.invoices
      .flatMap(({ lines }) => lines.data)
      .filter(({ amount, period, parent: { subscription_item_details: item } }) => {
        return (
          item?.subscription === id &&
          !item.proration &&
          amount > 0 &&
          period.end - period.start > 300 * 86_400
        );
      });
    const isTrial = fee !== undefined && fee.current_period_end - fee.current_period_start < 300 * 86_400;
    expect(
      years.map(({ period }) => period.end),
      `seed ${seed}: ${id} is ${status}`,
    ).toEqual(fee === undefined || isTrial ? [] : [fee.current_period_end]);
  }
  // Daily allowances are never given twice and never roll over. Across all cycles and refunds, the daily units that an
  // account uses in a day do not exceed its allowance.
  const givenByDay = new Map<string, number>();
  for (const { accountId, atMs, day } of await shop.backend.readAll<Doc<"entries">>("entries")) {
    const name = `${accountId} ${Math.floor(atMs / DAY_MS)}`;
    givenByDay.set(name, (givenByDay.get(name) ?? 0) + (day?.dailyUnits ?? 0));
  }
  expect([Math.min(0, ...givenByDay.values()), Math.max(...givenByDay.values())], `seed ${seed}`).toEqual([
    0,
    DAILY_UNITS,
  ]);
  await expectNothingRepaired(shop.backend, await operator("POST /ops/audit"), `seed ${seed}`);
  const marks = stripe.invoiceItems.flatMap(({ metadata }) => metadata["holdfast_item"] ?? []);
  expect(marks, `seed ${seed}`).toEqual([...new Set(marks)]);
  expect(
    shop.logged.filter((line) => isPlain || !line.includes("stripe_invoices_unreadable")),
    `seed ${seed}`,
  ).toEqual([]);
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

test(
  "ordinary subscribers whose usage arrives a little late get no review",
  { timeout: 600_000 },
  async () => {
    const [shop, random] = [await openStripeShop(), seededRandom(1)];
    const buyers: Buyer[] = [];
    for (let index = 0; index < sizeForRun(6, 200); index++) buyers.push(await shop.signUp(`c${index}`));
    const subscriptions = [];
    for (const buyer of buyers) subscriptions.push(await buyer.subscribe("pro"));
    await shop.deliver();
    for (let month = 0; month < 2; month++) {
      await shop.days(3);
      for (const buyer of buyers) await buyer.use(Math.ceil(900 + random() * 2000));
      await shop.report();
      const { endMs } = (await buyers[0]!.statement()).cycle;
      await shop.days((endMs + 15 * MINUTE_MS - shop.backend.nowMs()) / DAY_MS);
      for (const buyer of buyers) await buyer.use(Math.ceil(random() * 49), { atMs: endMs - MINUTE_MS });
      await shop.report();
      await shop.days(0.1);
    }
    // A cancellation leaves a few cents uninvoiced.
    await buyers[0]!.use(1020);
    shop.stripe.cancel(subscriptions[0]!);
    await shop.deliver();
    for (const days of [1, 5]) await shop.days(days);
    expect(await shop.backend.readAll("reviews")).toEqual([]);
    const totals = await shop.backend.readAll<Doc<"waivedTotals">>("waivedTotals");
    expect(totals.reduce((sum, { cycleCount }) => sum + cycleCount, 0)).toBeGreaterThan(buyers.length);
  },
);
