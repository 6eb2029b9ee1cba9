/** @module-tag slow */
import { expect, test } from "vitest";
import type { Doc } from "../../../convex/_generated/dataModel";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../lib/shared/durations.ts";
import type { Invoice } from "../../../lib/emulators/stripe/objects.ts";
import { seededRandom } from "../../helpers/random-values.ts";
import { sizeForRun } from "../../helpers/size.ts";
import { type Buyer, openStripeShop } from "../../helpers/stripe-shop.ts";

/*
 * Each seed simulates one seller with ten customers, each with a random history (a story). Requests to Stripe fail or
 * lose their responses, events are lost or reordered, the product crashes during a purchase, and older backups are
 * restored. Each payment request is checked against the test's own record of what the customer has agreed to.
 */

const [SEEDS, CUSTOMERS, ROUNDS] = [sizeForRun(1, 30), 10, 14];
const PACKS = [
  { units: 500, amount: "10", currency: "USD" },
  { units: 400, amount: "12", currency: "USD" },
];

interface Story {
  buyer: Buyer;
  /** The Stripe customer. */
  customer: string;
  /**
   * The customer's newest consent to automatic top-ups, keyed by its Checkout session. Stopping top-ups removes the
   * consent.
   */
  consents: Map<string, { maxPerMonth: number; cents: number; units: number; card?: string }>;
}

const monthOf = (seconds: number) => new Date(seconds * SECOND_MS).toISOString().slice(0, 7);

async function runStories(seed: number) {
  let shop = await openStripeShop();
  const [{ stripe }, random] = [shop, seededRandom(seed)];
  const pick = <Item>(items: readonly Item[]) => items[Math.floor(random() * items.length)]!;
  const topUps = (customer: string) =>
    stripe.invoicesOf(customer).filter(({ metadata }) => metadata["holdfast_top_up"]);
  const stories: Story[] = [];
  for (let index = 0; index < CUSTOMERS; index++) {
    const buyer = await shop.signUp(`c${index}`);
    const customer = stripe.addCustomer();
    await shop.ok(buyer.put({ limits: { tokens: 0 }, stripeCustomerId: customer }));
    stories.push({ buyer, customer, consents: new Map() });
  }

  const violations: string[] = [];
  let [pack, isFaulty, crashesIn] = [PACKS[0]!, true, Infinity];
  let crash: string | undefined;
  const counts = { payments: 0, crashes: 0, restores: 0 };
  function judge(invoice: Invoice, card: string | null) {
    const { id, customer, metadata, amount_due: cents } = invoice;
    const consent = stories
      .find((each) => each.customer === customer)!
      .consents.get(metadata["holdfast_top_up"]!);
    const paid = topUps(customer).filter(
      ({ status_transitions: { paid_at: at } }) => at && monthOf(at) === monthOf(stripe.now()),
    );
    if (consent === undefined) violations.push(`${id} after a stop`);
    else if (paid.length >= consent.maxPerMonth) violations.push(`${id} past the maximum`);
    else if (
      cents > consent.cents ||
      invoice.subtotal !== consent.cents ||
      Number(metadata["holdfast_units"]) !== consent.units ||
      (card ?? consent.card) !== consent.card
    )
      violations.push(`${id} on other terms`);
    if (invoice.attempt_count > 0) violations.push(`${id} was retried`);
    if (topUps(customer).some((each) => each !== invoice && each.status === "open"))
      violations.push(`${id} beside an unpaid one`);
  }
  const { fetch } = stripe;
  // Count finalizing an invoice as a charge too, because a customer's credit balance pays the invoice at that moment.
  Object.assign(stripe, {
    fetch: (input: string, init: RequestInit) => {
      const [, id, verb] = /\/invoices\/(\w+)\/(pay|finalize)$/.exec(input) ?? [];
      const invoice = stripe.invoices.find((each) => each.id === id);
      if (invoice && (verb === "pay" || invoice.amount_due === 0)) {
        counts.payments += 1;
        judge(invoice, new URLSearchParams(init.body as string).get("payment_method"));
      }
      return fetch(input, init);
    },
  });
  stripe.fault = (_, __, path) =>
    isFaulty && path.includes("/invoice") && random() < 0.12
      ? pick(["lost", "lost", "recorded_503", "unreachable", "429"] as const)
      : null;
  stripe.delay = async (method, path) => {
    if (method === "POST" && path.includes("/invoice") && crashesIn-- === 0)
      crash = await shop.backUp({ isCrash: true });
  };

  async function restart(backup: string) {
    crashesIn = Infinity;
    shop = await openStripeShop({}, await shop.stopFor(backup));
    for (const [index, story] of stories.entries()) story.buyer = await shop.signUp(`c${index}`);
    await shop.ok(shop.operator("PUT /packs/small", pack));
  }
  async function tick(ms: number) {
    await shop.tick(ms);
    if (crash === undefined) return;
    const backup = crash;
    [crash, counts.crashes] = [undefined, counts.crashes + 1];
    await restart(backup);
  }
  async function pass(ms: number) {
    await tick(ms);
    const sent = shop.take().flatMap((event) => (random() < 0.75 ? { event, place: random() } : []));
    for (const { event } of sent.toSorted((a, b) => a.place - b.place)) await shop.send(event);
    await tick(2 * SECOND_MS);
  }

  async function agree({ buyer, consents }: Story) {
    const maxPerMonth = pick([1, 2, 4]);
    const session = await buyer.agree(pick([50, 400]), maxPerMonth);
    const card = stripe.sessions.at(-1)!.payment_intent!.payment_method;
    consents.clear();
    consents.set(session, { maxPerMonth, cents: Number(pack.amount) * 100, units: pack.units, card });
  }
  const latest = ({ customer }: Story, status: string) =>
    topUps(customer).findLast((each) => each.status === status);
  const use = ({ buyer }: Story) => buyer.use(pick([120, 480, 900]));
  const acts: ((story: Story) => unknown)[] = [
    ...Array(5).fill(use),
    ({ buyer }) => buyer.use(pick([300, 700]), { enforce: true }),
    agree,
    async ({ buyer, consents }) => (await shop.ok(buyer.stopTopUp())) && consents.clear(),
    ({ customer }) => pick([stripe.declining, stripe.authenticating]).add(customer),
    ({ customer }) => stripe.addToBalance(customer, pick([-1500, -300, 200])),
    (story) => {
      for (const set of [stripe.declining, stripe.authenticating]) set.delete(story.customer);
      const invoice = latest(story, "open");
      if (invoice) stripe.pay(invoice);
    },
    (story) => {
      const invoice = latest(story, "paid");
      if (invoice?.amount_paid === 1000 && random() < 0.5) stripe.refund(invoice.id, 10);
    },
  ];

  const backups = [await shop.backUp()];
  for (let round = 0; round < ROUNDS; round++) {
    if (random() < 0.4) crashesIn = Math.floor(random() * 8);
    for (const story of stories) {
      const isOff = ((await story.buyer.get()).autoTopUp?.status ?? "stopped") === "stopped";
      for (const act of [isOff && random() < 0.5 ? agree : pick(acts), use]) {
        await act(story);
        await tick(0);
      }
    }
    await pass(pick([0, MINUTE_MS]));
    // Wait until any request to stop top-ups has been written to Stripe, because only then does it survive a restore.
    // After a crash, the write happens when the lease expires.
    for (let wait = 0; wait < 2; wait++) await pass(2 * MINUTE_MS);
    crashesIn = Infinity;
    await tick(2 * MINUTE_MS);
    if (random() < 0.3) backups.push(await shop.backUp());
    else if (random() < 0.25 && backups.length > 0) {
      counts.restores += 1;
      await restart(backups.splice(Math.floor(random() * backups.length), 1)[0]!);
    }
    if (random() < (pack === PACKS[0] ? 0.1 : 0.7)) {
      pack = PACKS.find((each) => each !== pack)!;
      await shop.ok(shop.operator("PUT /packs/small", pack));
    }
    await pass(pick([HOUR_MS, DAY_MS, 4 * DAY_MS]));
  }
  isFaulty = false;
  // Stripe lists only the last 30 days of events. After restoring an older backup, the seller resends the rest.
  await shop.deliver(
    stripe.emitted.filter(({ created }) => created < stripe.now() - 25 * (DAY_MS / SECOND_MS)),
  );
  for (const ms of [DAY_MS, MINUTE_MS, HOUR_MS, MINUTE_MS]) await tick(ms);

  expect(violations).toEqual([]);
  const grants = await shop.backend.readAll<Doc<"grants">>("grants");
  for (const { buyer, customer } of stories) {
    const granted = grants.filter(
      ({ accountId, key }) => accountId === buyer.accountId && key.startsWith("in_"),
    );
    const paid = topUps(customer).filter(({ status }) => status === "paid");
    expect(
      granted.map(({ key, units, originalUnits = units }) => `${key} ${originalUnits}`).toSorted(),
    ).toEqual(paid.map(({ id, metadata }) => `${id} ${metadata["holdfast_units"]}`));
  }
  expect(stripe.invoiceItems.filter(({ invoice }) => invoice === null)).toEqual([]);
  return counts;
}

test.for(Array.from({ length: SEEDS }, (_, index) => index + 1))(
  "seed %i: each paid top-up is granted once, and none is charged past the maximum, after a stop or on other terms",
  { timeout: 180_000 },
  async (seed, { annotate }) => {
    const counts = await runStories(seed);
    expect(counts.payments).toBeGreaterThan(0);
    await annotate(JSON.stringify(counts));
  },
);
