/** @module-tag slow */
import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import type { Subscription } from "../../../lib/emulators/stripe/objects.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import { seededRandom } from "../../helpers/random-values.ts";
import { sizeForRun } from "../../helpers/size.ts";
import { type Buyer, openStripeShop, PLANS } from "../../helpers/stripe-shop.ts";
import { ADD_ONS, openAddOnShop, sellAddOns } from "../subscriptions/add-on-subscriber.ts";

/*
 * Each seed simulates one seller with ten subscribers, each with a random history of add-ons (a story). Requests to
 * Stripe fail or lose their responses, events are lost or reordered, the product crashes during a change, and backups
 * are restored. The test keeps its own record of what each subscriber has asked for and owes.
 */

const [SEEDS, CUSTOMERS, ROUNDS] = [sizeForRun(1, 30), 10, 10];
const KEYS = { month: ["premium", "sso", "domain"], year: ["sso-yearly", "domain-yearly"] };
const ATTEMPTS_MAX = 20;

/** The count of each add-on, and the price in cents at which it was bought. */
type Holdings = Record<string, { count: number; cents: number }>;

interface Story {
  buyer: Buyer;
  subscription?: Subscription;
  held: Holdings;
  /** What the next period starts with, if a change is scheduled. */
  next?: Holdings;
  changesInterval?: boolean;
  hasCanceled?: boolean;
  periodStart: number;
  /** What all add-ons have cost so far. */
  owedCents: number;
  /** What premium seats have cost in this period. Each cent buys one unit. */
  premiumCents: number;
  /** When Holdfast last missed something, which it finds only in its daily search. */
  missedAtMs: number;
}

const countsOf = (holdings: Holdings) =>
  Object.fromEntries(
    Object.entries(holdings).flatMap(([key, { count }]) => (count > 0 ? [[key, count]] : [])),
  );

/** The second case is a paid upgrade whose metered prices Stripe has failed to replace. A repeat tries that again. */
const isTemporary = ({ status, detail }: { status: number; detail?: string }) =>
  status === 503 || (status === 409 && /upgrade .* is not finished/.test(detail ?? ""));

async function runStories(seed: number) {
  let shop = await openAddOnShop();
  const [{ stripe }, random] = [shop, seededRandom(seed)];
  const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)]!;
  stripe.readings.addedItemStartsWithPeriod = seed % 2 === 0;
  await sellAddOns(shop, { crew: { ...PLANS.pro, fee: { amount: "30", perSeat: true } } });
  const listed = new Map(Object.entries(ADD_ONS).map(([key, { fee }]) => [key, Number(fee.amount) * 100]));
  const stories: Story[] = [];
  for (let index = 0; index < CUSTOMERS; index++) {
    const buyer = await shop.signUp(`c${index}`);
    stories.push({ buyer, held: {}, periodStart: 0, owedCents: 0, premiumCents: 0, missedAtMs: 0 });
  }

  const keyByPrice = new Map<string, string>();
  async function notePrices() {
    for (const { key, stripePriceIds = [] } of (await shop.operator("GET /plans")).plans)
      for (const id of stripePriceIds) keyByPrice.set(id, key);
  }
  const keyOf = (price = "") => keyByPrice.get(price) ?? "";
  const feeOf = ({ subscription }: Story) =>
    subscription!.items.data.find(({ price, quantity }) => quantity && !listed.has(keyOf(price.id)))!;
  const planOf = (story: Story) => ({ plan: keyOf(feeOf(story).price.id), seats: feeOf(story).quantity });
  const intervalOf = (story: Story) => feeOf(story).price.recurring.interval;
  const withCount = (held: Holdings, key: string, count: number): Holdings => ({
    ...held,
    [key]: { count, cents: held[key]?.count ? held[key].cents : listed.get(key)! },
  });
  const someOf = (keys: string[]) => keys.reduce((held, key) => withCount(held, key, pick([0, 1, 3])), {});
  /** Records that the subscriber holds `after` from now, or for a whole new period. */
  function hold(story: Story, after: Holdings, isNewPeriod = false) {
    const { current_period_start: start, current_period_end: end } = feeOf(story);
    const share = isNewPeriod ? 1 : (end - stripe.now()) / (end - start);
    if (isNewPeriod) Object.assign(story, { held: {}, premiumCents: 0, periodStart: start });
    for (const [key, { count, cents }] of Object.entries(after)) {
      const added = (count - (story.held[key]?.count ?? 0)) * cents * share;
      story.owedCents += added;
      if (key === "premium") story.premiumCents += added;
    }
    Object.assign(story, { held: after, next: undefined, changesInterval: false });
  }

  let [isFaulty, crashesIn] = [false, Infinity];
  let crash: string | undefined;
  const counts = { requests: 0, retries: 0, crashes: 0, restores: 0 };
  stripe.fault = (_, method, path) =>
    isFaulty && method === "POST" && path.includes("/subscription") && random() < 0.15
      ? pick(["lost", "lost", "recorded_503", "unreachable"] as const)
      : null;
  stripe.delay = async (method) => {
    if (isFaulty && method === "POST" && crashesIn-- === 0) crash = await shop.backUp({ isCrash: true });
  };
  async function restart(backup: string) {
    shop = await openStripeShop({}, await shop.stopFor(backup));
    for (const [index, story] of stories.entries()) story.buyer = await shop.signUp(`c${index}`);
  }
  /** Repeats a request until it is answered, as a backend would. */
  async function send(request: () => Promise<{ status: number }>) {
    counts.requests += 1;
    for (let attempt = 1; ; attempt++, counts.retries++) {
      isFaulty = true;
      const response = await request();
      isFaulty = false;
      const backup = crash;
      crash = undefined;
      if (backup !== undefined) {
        counts.crashes += 1;
        await restart(backup);
        // End the crashed request's leases. Waiting for that would shift the time from which a fee is prorated.
        for (const { _id: id } of await shop.backend.readAll("hostedPurchases"))
          await shop.backend.patchRow(id, { runningUntilMs: 0 });
        for (const { _id: id, renewal } of await shop.backend.readAll<Doc<"stripeReads">>("stripeReads"))
          if (renewal) await shop.backend.patchRow(id, { renewal: { ...renewal, notBeforeMs: 0 } });
      } else if (!isTemporary(response) || attempt === ATTEMPTS_MAX)
        return expect(response, `seed ${seed}: ${JSON.stringify(response)}`).toMatchObject({ status: 200 });
    }
  }
  function change(story: Story, fields: object) {
    const request = { ...planOf(story), ...fields };
    return send(() => story.buyer.change(request));
  }
  async function pass(ms: number) {
    await shop.tick(ms);
    const sent = shop.take().flatMap((event) => (random() < 0.7 ? { event, place: random() } : []));
    await shop.deliver(sent.toSorted((a, b) => a.place - b.place).map(({ event }) => event));
    for (const story of stories)
      if (story.subscription?.status === "canceled")
        Object.assign(story, { subscription: undefined, held: {} });
      else if (story.subscription && feeOf(story).current_period_start !== story.periodStart)
        hold(story, story.next ?? story.held, true);
  }

  async function subscribe(story: Story) {
    const plan = pick(["base", "big", "crew", "crew", "yearly"]);
    const held = someOf(plan === "yearly" ? KEYS.year : KEYS.month);
    story.subscription = await story.buyer.subscribe(plan, { addOns: countsOf(held) });
    hold(story, held, true);
    await shop.deliver();
  }
  const withMore = (story: Story, added: number, key = pick(KEYS[intervalOf(story)])) =>
    withCount(story.held, key, (story.held[key]?.count ?? 0) + added);
  async function increase(story: Story) {
    const after = withMore(story, pick([1, 2]));
    await change(story, { addOns: countsOf(after) });
    hold(story, after);
  }
  async function decrease(story: Story) {
    const key = pick(Object.keys(countsOf(story.held)));
    if (key === undefined) return await increase(story);
    const next = withCount(story.held, key, pick([0, story.held[key]!.count - 1]));
    // A decrease cannot join a move to another interval, or to a plan whose fee may have risen since.
    const { plan, nextPlan } = await story.buyer.get();
    if (story.changesInterval || (nextPlan?.plan === "crew" && plan !== "crew")) await restore(story);
    await change(story, { addOns: countsOf(next) });
    Object.assign(story, { next, changesInterval: false });
  }
  /** Sends the present counts twice, which undoes a cancellation and then the change that it had replaced. */
  async function restore(story: Story) {
    for (let count = 0; count < 2; count++) await change(story, { addOns: countsOf(story.held) });
    hold(story, story.held);
  }
  async function changePlan(story: Story) {
    const plan = intervalOf(story) === "year" ? "yearly" : pick(["base", "big", "pro", "crew", "crew"]);
    await change(story, { plan, seats: plan === "crew" ? pick([1, 2, 9]) : 1 });
    if (story.changesInterval) hold(story, story.held);
  }
  const acts: ((story: Story) => Promise<unknown>)[] = [
    increase,
    decrease,
    changePlan,
    changePlan,
    (story) => decrease(story).then(() => changePlan(story)),
    (story) => decrease(story).then(() => restore(story)),
    async (story) => {
      const key = pick(KEYS[intervalOf(story)]);
      const after = withMore(story, pick([0, 2]), key);
      await change(story, { addOns: countsOf(withMore(story, 200, key)) });
      await change(story, { addOns: countsOf(after), correctFee: true });
      hold(story, after);
    },
    async (story) => {
      stripe.declining.add(story.subscription!.customer);
      const after = withMore(story, 50);
      await change(story, { addOns: countsOf(after) });
      stripe.declining.clear();
      // The credit from a correction can pay the invoice.
      if (story.subscription!.pending_update === null) hold(story, after);
    },
    async (story) => {
      const isYearly = intervalOf(story) === "year";
      const next = someOf(isYearly ? KEYS.month : KEYS.year);
      await change(story, { plan: isYearly ? "base" : "yearly", seats: 1, addOns: countsOf(next) });
      Object.assign(story, { next, changesInterval: true });
    },
    async (story) => {
      if (story.changesInterval || random() < 0.5) await decrease(story);
      await send(() => story.buyer.cancel());
      story.hasCanceled = true;
    },
    async (story) => {
      const item = story.subscription!.items.data.findLast(({ price }) => listed.has(keyOf(price.id)));
      if (item === undefined || story.next || story.subscription!.schedule) return await increase(story);
      const count = pick([0, 1, 4]);
      stripe.setQuantity(story.subscription!, item.price.id, count);
      hold(story, withCount(story.held, keyOf(item.price.id), count));
      story.missedAtMs = shop.backend.nowMs();
    },
  ];

  async function check(story: Story, name: string) {
    const { buyer, subscription, held, next = held } = story;
    const { plan, seats, addOns = {}, nextPlan } = await buyer.get();
    expect({ plan, seats, addOns }, `${name}: now`).toEqual({
      ...(subscription ? planOf(story) : { plan: "free", seats: 1 }),
      addOns: countsOf(held),
    });
    if (subscription === undefined) return;
    const scheduled = nextPlan ? (nextPlan.addOns ?? {}) : addOns;
    expect(scheduled, `${name}: next`).toEqual(subscription.cancel_at === null ? countsOf(next) : {});
    const extraUnits = (await buyer.own("GET /usage")).included.units - PLANS.pro.included.tokens;
    // Holdfast dates a change that it missed up to a day late, and a removal in Stripe ends units that were paid for.
    const isExact = story.missedAtMs < story.periodStart * SECOND_MS - 2 * DAY_MS;
    const lateUnits = Math.ceil(((held["premium"]?.count ?? 0) * 3900) / 28);
    expect(extraUnits, `${name}: units`).toBeLessThan(story.premiumCents + 2 + (isExact ? 0 : lateUnits));
    expect(extraUnits, `${name}: units`).toBeGreaterThan(isExact ? story.premiumCents - 2 : -1);
  }

  await notePrices();
  for (let round = 0; round < ROUNDS; round++) {
    for (const story of stories) if (story.subscription === undefined) await subscribe(story);
    const backup = round % 4 === seed % 4 ? await shop.backUp() : undefined;
    crashesIn = round % 2 === 0 ? Math.floor(random() * 20) : Infinity;
    for (const story of stories) await pick(acts)(story);
    await pass(3 * MINUTE_MS);
    if (backup !== undefined) {
      counts.restores += 1;
      await restart(backup);
      for (const story of stories) story.missedAtMs = shop.backend.nowMs();
      // Only Holdfast knows what a cancellation has replaced, so a restore can lose that, or bring it back.
      for (const story of stories) if (story.subscription && story.hasCanceled) await restore(story);
    }
    const [key, amount] = [pick(["domain", "domain-yearly", "crew", "crew"]), pick([5, 7, 40])];
    await shop.ok(shop.operator(`PATCH /plans/${key}`, { fee: { amount: String(amount) } }));
    await shop.ok(shop.operator(`POST /plans/${key}/stripe-sync`));
    await notePrices();
    if (listed.has(key)) listed.set(key, amount * 100);
    else await shop.ok(shop.operator(`POST /plans/${key}/move-subscribers`));
    for (const ms of [DAY_MS, pick([1, 6, 13]) * DAY_MS + HOUR_MS, DAY_MS, MINUTE_MS]) await pass(ms);
    for (const [index, story] of stories.entries())
      await check(story, `seed ${seed}, round ${round}, c${index}`);
  }

  for (const [index, story] of stories.entries()) {
    const { stripeCustomerId } = await story.buyer.get();
    const lines = [
      ...stripe
        .invoicesOf(stripeCustomerId)
        .flatMap(({ status, lines }) => (status === "void" ? [] : lines.data)),
      ...stripe.invoiceItems.filter(
        ({ customer, invoice }) => customer === stripeCustomerId && invoice === null,
      ),
    ].filter(
      ({ pricing, metadata }) =>
        listed.has(keyOf(pricing?.price_details.price)) || metadata["holdfast_fee_credit"],
    );
    const chargedCents = lines.reduce((sum, { amount }) => sum + amount, 0);
    expect(Math.abs(chargedCents - story.owedCents), `seed ${seed}, c${index}`).toBeLessThanOrEqual(
      lines.length,
    );
  }
  return counts;
}

test.for(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  "seed %i: an add-on is charged once for the time it was held, gives no free units, and never sets the plan",
  { timeout: 300_000 },
  async (seed, { annotate }) => {
    const counts = await runStories(seed);
    expect(Math.min(...Object.values(counts))).toBeGreaterThan(0);
    await annotate(JSON.stringify(counts));
  },
);
