import assert from "node:assert/strict";
import { expect } from "vitest";
import { subscriptionOf } from "../../../../lib/emulators/stripe/invoices.ts";
import { periodEnd } from "../../../../lib/emulators/stripe/periods.ts";
import { nextTask } from "../../../../lib/emulators/stripe/time.ts";
import { openPreparedShop, type StripeShop } from "../../../helpers/stripe-shop.ts";
import { Books, DAY, expectAtMost, type Terms, TRIAL_SEATS, cents } from "./books.ts";
import { type Forecast, judgeForecast } from "./forecasts.ts";
import type { Step } from "./histories.ts";
import { Standing } from "./standing.ts";

/* Plays a history through the API and the Stripe emulator, with every setting at its default. */

const FIRST_TERMS: Record<string, Terms> = {
  solo: { fee: 2000, included: 2000, price: 1 },
  crew: { fee: 1000, included: 1000, price: 2 },
  large: { fee: 8000, included: 10_000, price: 0.5 },
  year: { fee: 24_000, included: 3000, price: 1 },
  boost: { fee: 500, included: 500, price: 0 },
};
const UNITS_MIN = 40;
/** The pause after each step, so that no two steps share a minute on Stripe's meter. */
const PAUSE = 150;
/** Without an event, Holdfast reads a subscriber each night, and another debtor each week. */
const [NIGHT, WEEK] = [1.1 * DAY, 8.2 * DAY];
/** When the customer looks during a renewal's draft hour, in seconds after the renewal. */
const DRAFT_LOOKS = [120, 900];

const dollars = (amount: number) => String(Number((amount / 100).toFixed(10)));

function planOf(name: string, { fee, included, price }: Terms) {
  const per = name === "year" ? "year" : "month";
  const plan = { name, currency: "USD", fee: { amount: dollars(fee), perSeat: name === "crew", per } };
  if (name === "boost") return { ...plan, isAddOn: true, limits: {}, included: { tokens: included } };
  const units = { [name === "crew" ? "includedPerSeat" : "included"]: { tokens: included } };
  const trial = name === "crew" && { trialSeats: TRIAL_SEATS };
  return {
    ...plan,
    ...units,
    ...trial,
    flags: { paid: true },
    limits: { tokens: null },
    prices: { tokens: dollars(price) },
  };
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
      await player.probe();
    }
    await player.finish();
  } finally {
    await shop.backend.close();
  }
}

class Player {
  private readonly books: Books;
  private readonly standing: Standing;
  private forecasts: Forecast[] = [];
  private losesEvents = false;
  private isCatchingUp = false;
  private useCount = 0;
  private readonly shop: StripeShop;
  private readonly customer: Awaited<ReturnType<StripeShop["signUp"]>>;

  constructor(shop: StripeShop, customer: Awaited<ReturnType<StripeShop["signUp"]>>) {
    this.shop = shop;
    this.customer = customer;
    this.books = new Books(shop.stripe);
    this.standing = new Standing(shop.stripe);
    for (const [name, terms] of Object.entries(FIRST_TERMS)) this.books.written.set(name, [terms]);
    this.books.observe();
  }

  /** Stops at each of Stripe's own actions, so that its events arrive on time, and around each renewal. */
  async wait(seconds: number): Promise<void> {
    const { stripe, tick } = this.shop;
    const end = stripe.now() + seconds;
    await this.deliver();
    while (stripe.now() < end) {
      const [{ live }, now] = [this.standing, stripe.now()];
      const renewsAt = live && Math.min(periodEnd(live, "min"), live.cancel_at ?? Infinity);
      const draft = stripe.invoices.find((each) => each.automatically_finalizes_at !== null);
      const looks = [
        ...(live && renewsAt ? [{ subscription: live, renewsAt, at: renewsAt - 60 }] : []),
        ...DRAFT_LOOKS.flatMap((delay) =>
          draft
            ? { subscription: subscriptionOf(draft)!, renewsAt: draft.created, at: draft.created + delay }
            : [],
        ),
      ].filter(({ at }) => at > now);
      const next = Math.min(end, nextTask(stripe)?.[0] ?? end, ...looks.map(({ at }) => at));
      await tick((next - now) * 1000);
      await this.deliver();
      const look = looks.find(({ at }) => at === next);
      if (look === undefined || this.isCatchingUp) continue;
      await this.shop.report();
      await this.deliver();
      await this.probe();
      if (look.subscription.status === "unpaid") continue;
      const { nextPayment: payment } = await this.shop.service("GET /customers/acme/payments");
      this.forecasts.push({ ...look, payment });
    }
  }

  private async deliver(): Promise<void> {
    this.standing.observe(!this.losesEvents);
    if (this.losesEvents) this.shop.take();
    await this.shop.deliver();
    this.books.observe();
    this.standing.observe(!this.losesEvents);
  }

  /** Asks what the customer may do now, without using anything. */
  async probe(): Promise<void> {
    const { books, standing, customer, shop } = this;
    if (this.isCatchingUp) return;
    const refusalOf = async (units: number) =>
      (await customer.own("POST /jobs/preview", { units })).refusal?.code;
    const { packs } = await shop.ok(shop.service("GET /offers?externalId=acme&plans=free&packs=small"));
    standing.judge({
      hasPlan: (await customer.own("GET /entitlements")).flags.paid === true,
      hasOverage: (await refusalOf(10_000_000)) === undefined,
      hasUnits: (await refusalOf(books.packUnits + 1)) === undefined,
      isRefused: (await refusalOf(1)) === "payment_overdue",
      canBuy: packs[0].unavailable === null,
    });
    if (standing.hasPlan && books.room > 0)
      assert.equal(await refusalOf(books.room), undefined, `served: the ${books.room} units that are left`);
  }

  /** Waits until Holdfast can know what no event has told it. */
  private async catchUp(): Promise<void> {
    const wasCatchingUp = this.isCatchingUp;
    this.isCatchingUp = true;
    await this.wait(NIGHT);
    if (this.standing.live === undefined) await this.wait(WEEK - NIGHT);
    this.isCatchingUp = wasCatchingUp;
    this.standing.noteCaughtUp();
  }

  async finish(): Promise<void> {
    const { subscription } = this.books;
    const end = subscription ? periodEnd(subscription, "min") : 0;
    await this.wait(Math.max(0, end - this.shop.stripe.now()) + DAY / 12);
    this.books.close();
    for (const forecast of this.forecasts) judgeForecast(this.shop.stripe, forecast);
  }

  async take(step: Step): Promise<unknown> {
    const { shop, books, standing, customer } = this;
    const { stripe } = shop;
    const { subscription } = books;
    // A step can change an invoice that is not final yet.
    if (step[0] !== "wait")
      this.forecasts = this.forecasts.filter(({ renewsAt }) => renewsAt + 3600 <= stripe.now());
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
        if (
          !subscription ||
          subscription !== standing.live ||
          subscription.schedule ||
          subscription.cancel_at ||
          subscription.pending_update
        )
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
          const key = `use${(this.useCount += 1)}`;
          const status = await customer.use(units, { key, enforce: true });
          assert.match(status, /^(recorded|refused)$/);
          const room = standing.hasCredit ? Infinity : standing.hasPlan ? books.room : 0;
          books.noteUse(key, units, status === "recorded", room);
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
      case "contract":
        return await this.contract(step);
      case "settings":
        stripe.failedPayments = step[1];
        return (stripe.readings.givenUpInvoiceKeepsPastDue = step[2]);
      case "coupon":
        return subscription && !subscription.schedule && stripe.applyCoupon(subscription, step[1], step[2]);
      case "refund": {
        const eventKey = books.takeRefund();
        if (eventKey !== undefined) await shop.ok(customer.own("POST /usage/refunds", { eventKey }));
        return await shop.report();
      }
      case "oldest":
        return await this.settleOldest(step[1]);
      case "bank":
        if (step[1] === "debits") return stripe.customers.map(({ id }) => stripe.debiting.add(id));
        return stripe.invoices
          .filter((each) => standing.isDebiting(each))
          .map((each) => (step[1] === "clear" ? stripe.pay(each) : stripe.decline(each)));
      case "lost":
        this.losesEvents = this.isCatchingUp = true;
        await this.take(step[1]);
        await this.deliver();
        this.losesEvents = this.isCatchingUp = false;
        return await this.catchUp();
      default:
        stripe.declining.clear();
        stripe.debiting.clear();
        if (step[0] === "newCard") return null;
        return stripe.invoices
          .filter((each) => each.status === "open" || standing.debts.includes(each))
          .map((each) => stripe.pay(each));
    }
  }

  private async settleOldest(how: "pay" | "debit" | "void" | "forgive"): Promise<void> {
    const [{ stripe }, [debt]] = [this.shop, this.standing.debts];
    if (debt === undefined || this.standing.isDebiting(debt)) return;
    if (how === "pay") return stripe.pay(debt);
    // The manual ends a plan whose first invoice is void.
    if (how === "void" && debt.billing_reason === "subscription_create") return;
    if (how === "forgive" && debt.status !== "open") return;
    if (how !== "debit") this.books.forgiven.add(debt);
    if (how === "void") return stripe.voidInvoice(debt);
    if (how === "debit") stripe.startDebit(debt);
    else stripe.markUncollectible(debt);
    await this.catchUp();
  }

  private async contract([, plan, count, options]: Extract<Step, readonly ["contract", ...unknown[]]>) {
    const { shop, books, customer } = this;
    const id = shop.stripe.addCustomer();
    await shop.ok(customer.put({ stripeCustomerId: id }));
    await this.wait(PAUSE);
    const prices = shop.stripe.prices.filter((price) => books.nameOf(price) === plan);
    const quantity = plan === "crew" ? count : 1;
    books.show(plan, this.listed(plan));
    const items = prices.map(({ id: price, recurring }) =>
      recurring.meter ? { price } : { price, quantity },
    );
    shop.stripe.subscribe(id, items, options);
  }

  private listed(name: string): Terms {
    return this.books.written.get(name)!.at(-1)!;
  }

  private has(name: string): boolean {
    return (
      this.books.subscription?.items.data.some(({ price }) => this.books.nameOf(price) === name) ?? false
    );
  }

  private async attach([, plan, count, { byDebit, ...options }]: Extract<
    Step,
    readonly ["attach", ...unknown[]]
  >): Promise<void> {
    const { shop, books, standing, customer } = this;
    const isNew = books.subscription === undefined;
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
      assert.equal(
        cents(offer.yearlyAmount ?? offer.monthlyAmount),
        this.listed(plan).fee * seats,
        "the fee of an offer",
      );
      books.show(plan, this.listed(plan));
    }
    await this.chargeAtMost(offer.estimatedCharge, () =>
      attempt(customer.attach({ plan, seats, ...options })),
    );
    // Checkout shows its own total.
    const session = shop.stripe.sessions.find(({ status }) => status === "open");
    if (isNew) assert.ok(session, "back: a customer without a subscription can subscribe, also with a debt");
    if (session === undefined) return;
    const params = shop.stripe.sessionParams.get(session.id)!;
    const [needsCard, trialDays] = [
      params.allowed_payment_method_types,
      params.subscription_data?.trial_period_days,
    ];
    assert.equal(offer.trialDays ?? undefined, trialDays, "the trial of an offer");
    if (standing.debts.length > 0) assert.ok(needsCard, "bounded: a debtor subscribes by card");
    if (standing.isStopped) assert.equal(trialDays, undefined, "bounded: no trial after the stop");
    shop.stripe.complete(session.id, byDebit && !needsCard ? "debit" : "card");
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
