import assert from "node:assert/strict";
import { expect } from "vitest";
import { nextTask } from "../../../../lib/emulators/stripe/time.ts";
import { openPreparedShop, type StripeShop } from "../../../helpers/stripe-shop.ts";
import { Books, DAY, expectAtMost, type Terms, TRIAL_SEATS } from "./books.ts";
import type { Step } from "./histories.ts";

/* Plays a history through the API and the Stripe emulator, with every setting at its default. */

const FIRST_TERMS: Record<string, Terms> = {
  solo: { fee: 2000, included: 2000, price: 1 },
  crew: { fee: 1000, included: 1000, price: 2 },
  large: { fee: 8000, included: 10_000, price: 0.5 },
  boost: { fee: 500, included: 500, price: 0 },
};
const UNITS_MIN = 40;
/** The pause after each step, so that no two steps share a minute on Stripe's meter. */
const PAUSE = 150;

const dollars = (cents: number) => String(Number((cents / 100).toFixed(10)));
const cents = (amount: string | null | undefined) => Math.round(Number(amount ?? 0) * 100);

function planOf(name: string, { fee, included, price }: Terms) {
  const plan = { name, currency: "USD", fee: { amount: dollars(fee), perSeat: name === "crew" } };
  if (name === "boost") return { ...plan, isAddOn: true, limits: {}, included: { tokens: included } };
  const units = { [name === "crew" ? "includedPerSeat" : "included"]: { tokens: included } };
  const trial = name === "crew" && { trialSeats: TRIAL_SEATS };
  return { ...plan, ...units, ...trial, limits: { tokens: null }, prices: { tokens: dollars(price) } };
}

async function write({ ok, operator }: StripeShop, name: string, terms: Terms) {
  await ok(operator(`PUT /plans/${name}`, planOf(name, terms)));
  await ok(operator(`POST /plans/${name}/stripe-sync`));
}

/** Whether a request succeeded. A step that does not fit the customer's state is refused. */
async function attempt(request: Promise<{ status: number }>): Promise<boolean> {
  const response = await request;
  expect(response).toMatchObject({ status: expect.toBeOneOf([200, 400, 404, 409]) });
  return response.status === 200;
}

export async function play(steps: readonly Step[]): Promise<void> {
  const shop = await openPreparedShop(["outsider"], async (fresh) => {
    for (const [name, terms] of Object.entries(FIRST_TERMS)) await write(fresh, name, terms);
  });
  try {
    const player = new Player(shop, await shop.signUp());
    for (const step of steps) {
      await player.take(step);
      await player.wait(PAUSE);
    }
    await player.finish();
  } finally {
    await shop.backend.close();
  }
}

class Player {
  private readonly books: Books;
  private readonly shop: StripeShop;
  private readonly customer: Awaited<ReturnType<StripeShop["signUp"]>>;

  constructor(shop: StripeShop, customer: Awaited<ReturnType<StripeShop["signUp"]>>) {
    this.shop = shop;
    this.customer = customer;
    this.books = new Books(shop.stripe);
    for (const [name, terms] of Object.entries(FIRST_TERMS)) this.books.written.set(name, [terms]);
    this.books.observe();
  }

  /** Stops at each of Stripe's own actions, so that its events arrive on time. */
  async wait(seconds: number): Promise<void> {
    const { stripe, tick, deliver } = this.shop;
    const end = stripe.now() + seconds;
    await deliver();
    this.books.observe();
    while (stripe.now() < end) {
      await tick((Math.min(end, nextTask(stripe)?.[0] ?? end) - stripe.now()) * 1000);
      await deliver();
      this.books.observe();
    }
  }

  async finish(): Promise<void> {
    const end = this.books.subscription?.items.data[0]?.current_period_end ?? 0;
    await this.wait(Math.max(0, end - this.shop.stripe.now()) + DAY / 12);
    this.books.close();
  }

  async take(step: Step): Promise<unknown> {
    const { shop, books, customer } = this;
    const { stripe } = shop;
    const { subscription } = books;
    switch (step[0]) {
      case "attach":
        return await this.attach(step);
      case "change": {
        const { quote } = await customer.edit({ ...step[1], dryRun: true });
        if ("addOns" in step[1]) books.show("boost", FIRST_TERMS["boost"]!);
        return await this.chargeAtMost(quote?.estimatedCharge, () => attempt(customer.edit(step[1])));
      }
      case "edit": {
        const [, name, fee, included, price] = step;
        const last = this.listed(name);
        const terms = {
          fee: Math.ceil(last.fee * fee),
          included: Math.ceil(last.included * included),
          price: last.price * price,
        };
        books.written.get(name)!.push(terms);
        return await write(shop, name, terms);
      }
      case "move":
        // The seller announces a move to the subscribers of that plan.
        if (this.has(step[1])) books.show(step[1], this.listed(step[1]));
        return await shop.ok(shop.operator(`POST /plans/${step[1]}/move-subscribers`));
      case "putOff":
        // Stripe's dashboard changes a subscription that has a schedule or a cancellation in other ways.
        if (!subscription || subscription.schedule || subscription.cancel_at || subscription.pending_update)
          return null;
        if (step[1] === 0)
          return subscription.status === "trialing" && stripe.setTrialEnd(subscription, "now");
        return stripe.setTrialEnd(
          subscription,
          subscription.items.data[0]!.current_period_end + step[1] * DAY,
        );
      case "wait":
        return await this.wait(step[1] * DAY);
      case "use":
        for (let units = step[1]; units >= UNITS_MIN; units = Math.floor(units / 2)) {
          const status = await customer.use(units, { enforce: true });
          assert.match(status, /^(recorded|refused)$/);
          books.noteUse(units, status === "recorded");
        }
        return await shop.report();
      case "cancel":
        return await attempt(customer.cancel());
      case "endNow":
        return (
          subscription &&
          (await attempt(
            shop.service("POST /customers/acme/subscription/end", { subscriptionId: subscription.id }),
          ))
        );
      case "pack":
        await customer.buy();
        return books.addPack();
      case "decline":
        return stripe.customers.map(({ id }) => stripe.declining.add(id));
      default:
        stripe.declining.clear();
        return stripe.invoices.filter(({ status }) => status === "open").map((each) => stripe.pay(each));
    }
  }

  private listed(name: string): Terms {
    return this.books.written.get(name)!.at(-1)!;
  }

  private has(name: string): boolean {
    return (
      this.books.subscription?.items.data.some(({ price }) => this.books.nameOf(price) === name) ?? false
    );
  }

  private async attach([, plan, count, options]: Extract<
    Step,
    readonly ["attach", ...unknown[]]
  >): Promise<void> {
    const { shop, books, customer } = this;
    const seats = plan === "crew" ? count : 1;
    const query = new URLSearchParams(
      Object.entries({ externalId: "acme", plans: plan, seats, ...options }).map(([key, value]) => [
        key,
        String(value),
      ]),
    );
    const offers = await shop.ok(shop.service(`GET /offers?${query}`));
    const offer = offers.plans.find(({ key }: { key: string }) => key === plan);
    if (!this.has(plan)) {
      assert.equal(cents(offer.monthlyAmount), this.listed(plan).fee * seats, "the fee of an offer");
      books.show(plan, this.listed(plan));
    }
    await this.chargeAtMost(offer.estimatedCharge, () =>
      attempt(customer.attach({ plan, seats, ...options })),
    );
    // Checkout shows its own total.
    const session = shop.stripe.sessions.find(({ status }) => status === "open");
    if (session !== undefined) shop.stripe.complete(session.id);
  }

  private async chargeAtMost(shown: string | null | undefined, act: () => Promise<unknown>): Promise<void> {
    const { invoices } = this.shop.stripe;
    const { length } = invoices;
    await act();
    // Stripe rounds the credit and the charge of a proration separately.
    expectAtMost(
      "fees charged at once, against the estimate",
      this.books.feesOn(invoices.slice(length)),
      cents(shown) + 1,
    );
  }
}
