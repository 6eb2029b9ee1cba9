import type { Stripe } from "stripe";
import { failure, list, StripeDouble } from "./stripe-double.ts";

/**
 * Adds customers, prices, Checkout, subscriptions, refunds and events, as far as Holdfast uses them. It computes no
 * invoice amounts, and has never been compared with Stripe. Its other methods act as the buyer, the bank or the Dashboard.
 */

/** The fields that the double has, checked against Stripe's types. On the wire, a decimal is a string. */
type Wire<Value> = Value extends Stripe.Decimal
  ? string
  : Value extends string | number | boolean | null | undefined
    ? Value
    : Value extends (infer Item)[]
      ? Wire<Item>[]
      : { [Key in keyof Value]?: Wire<Value[Key]> };
type With<Value, Key extends keyof Value> = Wire<Value> &
  Required<Pick<Wire<Value> & object, Key & keyof Wire<Value>>>;

type Price = With<Stripe.Price, "id">;
type Item = Wire<Stripe.SubscriptionItem> & { id: string; price: Price; current_period_end: number };
type Schedule = With<Stripe.SubscriptionSchedule, "id" | "phases">;
export type Subscription = Omit<
  With<Stripe.Subscription, "id" | "billing_cycle_anchor">,
  "items" | "schedule" | "customer"
> & {
  customer: string;
  items: { data: Item[] };
  schedule: Schedule | null;
};
type Charge = With<Stripe.Charge, "id" | "amount" | "amount_refunded">;
type Session = Omit<With<Stripe.Checkout.Session, "id">, "payment_intent" | "customer"> & {
  customer: string;
  payment_intent: { id: string; latest_charge: Charge } | null;
};
export type Event = {
  id: string;
  object: "event";
  type: Stripe.Event.Type;
  created: number;
  livemode: boolean;
  data: { object: object };
};

/** Stripe's form encoding, such as `items[0][price]`. Every value is a string. */
// oxlint-disable-next-line typescript/no-explicit-any -- each endpoint has its own parameters
type Params = Record<string, any>;

function paramsOf(form: URLSearchParams): Params {
  const params: Params = {};
  for (const [name, value] of form) {
    const path = name.replaceAll("]", "").split("[");
    const parent = path
      .slice(0, -1)
      .reduce((node, key, index) => (node[key] ??= /^\d+$/.test(path[index + 1]!) ? [] : {}), params);
    parent[path.at(-1)!] = value;
  }
  return params;
}

/** The next instant with the anchor's day and time, or its time on the last day of a shorter month. */
function renewalAfter(anchor: number, after: number): number {
  const [start, now] = [new Date(anchor * 1000), new Date(after * 1000)];
  for (let month = now.getUTCMonth(); ; month += 1) {
    const lastDay = new Date(Date.UTC(now.getUTCFullYear(), month + 1, 0)).getUTCDate();
    const at =
      new Date(start).setUTCFullYear(now.getUTCFullYear(), month, Math.min(start.getUTCDate(), lastDay)) /
      1000;
    if (at > after) return at;
  }
}

function page(all: { id: string }[], { limit = 10, starting_after: after }: Params): Response {
  const rest = all.slice(all.findIndex(({ id }) => id === after) + 1);
  return Response.json({
    object: "list",
    data: rest.slice(0, Number(limit)),
    has_more: rest.length > Number(limit),
  });
}

function found<Row extends { id: string }>(rows: Row[], name: string, id: string): Row {
  const row = rows.find((each) => each.id === id);
  if (row === undefined) throw new Refusal(`No such ${name}: '${id}'`, "resource_missing");
  return row;
}

class Refusal extends Error {
  constructor(
    message: string,
    readonly code?: string,
  ) {
    super(message);
  }
}

export class StripeBillingDouble extends StripeDouble {
  readonly customers: { id: string; deleted?: true }[] = [];
  readonly prices: Price[] = [];
  readonly subscriptions: Subscription[] = [];
  readonly sessions: Session[] = [];
  readonly disputes: With<Stripe.Dispute, "id">[] = [];
  /** Every event so far, oldest first. Tests deliver them. */
  readonly emitted: Event[] = [];
  /** Customers whose payments fail. */
  readonly declining = new Set<string>();
  readonly sessionParams = new Map<string, Params>();
  private readonly pendingItems = new Map<string, Params[]>();
  private count = 0;

  private id(prefix: string): string {
    return `${prefix}_${String((this.count += 1)).padStart(5, "0")}`;
  }

  private now(): number {
    return Math.floor(this.nowMs() / 1000);
  }

  emit(type: Stripe.Event.Type, object: object): Event {
    const event = {
      id: this.id("evt"),
      object: "event",
      type,
      created: this.now(),
      livemode: false,
      data: { object: structuredClone(object) },
    } as const;
    this.emitted.push(event);
    return event;
  }

  addCustomer(): string {
    const id = this.id("cus");
    this.customers.push({ id });
    return id;
  }

  deleteCustomer(id: string): void {
    for (const each of this.subscriptions)
      if (each.customer === id && each.status !== "canceled") this.cancel(each);
    found(this.customers, "customer", id).deleted = true;
    this.emit("customer.deleted", { id });
  }

  subscribe(customer: string, items: Params[], { trialDays = 0, status = "active" } = {}): Subscription {
    const now = this.now();
    const anchor = now + trialDays * 86_400;
    const subscription: Subscription = {
      id: this.id("sub"),
      customer,
      status: trialDays > 0 ? "trialing" : status,
      created: now,
      currency: found(this.prices, "price", items[0]!.price).currency,
      billing_cycle_anchor: anchor,
      cancel_at: null,
      cancel_at_period_end: false,
      ended_at: null,
      discounts: [],
      metadata: {},
      schedule: null,
      pending_update: null,
      latest_invoice: {
        billing_reason: "subscription_create",
        status: status === "active" ? "paid" : "open",
      },
      items: {
        data: items.map((item) => this.itemOf(item, trialDays > 0 ? anchor : renewalAfter(anchor, now))),
      },
    };
    this.subscriptions.unshift(subscription);
    this.emit("customer.subscription.created", subscription);
    return subscription;
  }

  private itemOf({ id = this.id("si"), price: priceId, quantity }: Params, periodEnd: number): Item {
    const price = found(this.prices, "price", priceId);
    const isMetered = price.recurring?.usage_type === "metered";
    if (isMetered && quantity !== undefined) throw new Refusal("A metered price cannot have a quantity");
    return {
      id,
      price,
      quantity: isMetered ? undefined : Number(quantity ?? 1),
      current_period_end: periodEnd,
    };
  }

  update(subscription: Subscription, fields: Partial<Subscription>): Event {
    return this.emit("customer.subscription.updated", Object.assign(subscription, fields));
  }

  cancel(subscription: Subscription, at = this.now()): Event {
    return this.emit(
      "customer.subscription.deleted",
      Object.assign(subscription, { status: "canceled", ended_at: at, schedule: null }),
    );
  }

  /** Returns whether it was paid. */
  private invoice(subscription: Subscription, reason: Stripe.Invoice.BillingReason): boolean {
    const isPaid = !this.declining.has(subscription.customer);
    const url = `https://invoice.stripe.test/${this.id("in")}`;
    subscription.latest_invoice = {
      billing_reason: reason,
      status: isPaid ? "paid" : "open",
      hosted_invoice_url: url,
    };
    this.emit(isPaid ? "invoice.paid" : "invoice.payment_failed", {
      customer: subscription.customer,
      billing_reason: reason,
    });
    return isPaid;
  }

  /** The customer pays its open invoice. */
  recover(subscription: Subscription): void {
    this.declining.delete(subscription.customer);
    this.emit("invoice.paid", { customer: subscription.customer });
    const items = this.pendingItems.get(subscription.id);
    this.pendingItems.delete(subscription.id);
    this.changeItems(subscription, items ?? []);
    this.update(subscription, { status: "active", pending_update: null });
  }

  /** Ends trials, renews and cancels, up to now. */
  catchUp(): void {
    for (const subscription of this.subscriptions) {
      for (;;) {
        const end = subscription.items.data[0]!.current_period_end;
        const at = Math.min(end, subscription.cancel_at ?? Infinity);
        if (subscription.status === "canceled" || at > this.now()) break;
        if (at === subscription.cancel_at) this.cancel(subscription, at);
        else this.renew(subscription, end);
      }
    }
  }

  private renew(subscription: Subscription, at: number): void {
    const { schedule, items } = subscription;
    const phase = schedule?.phases.find(({ start_date: start }) => start === at);
    const next = phase?.items ?? items.data.map((item) => ({ ...item, price: item.price.id }));
    const data = next.map((item) => this.itemOf(item, renewalAfter(subscription.billing_cycle_anchor, at)));
    const status = this.invoice(subscription, "subscription_cycle") ? "active" : "past_due";
    const current = phase && { start_date: phase.start_date, end_date: phase.end_date };
    this.update(subscription, {
      items: { data },
      status,
      schedule: current ? { ...schedule!, current_phase: current } : null,
    });
  }

  private changeItems({ items }: Subscription, changes: Params[]): void {
    const periodEnd = items.data[0]!.current_period_end;
    const kept = items.data.filter(({ id }) => !changes.some((change) => change.id === id));
    items.data = [
      ...changes.filter(({ deleted }) => !deleted).map((each) => this.itemOf(each, periodEnd)),
      ...kept,
    ];
  }

  /** The buyer completes Checkout. With `debit`, the payment is not yet known to succeed. */
  complete(sessionId: string, method: "card" | "debit" = "card"): Subscription {
    const session = found(this.sessions, "checkout.session", sessionId);
    if (session.status !== "open") throw new Error(`${sessionId} is ${session.status}`);
    const { line_items: items, subscription_data: data } = this.sessionParams.get(sessionId)!;
    Object.assign(session, { status: "complete", payment_status: method === "card" ? "paid" : "unpaid" });
    let subscription: Subscription | undefined;
    if (session.mode === "payment") {
      const { unit_amount: amount, currency } = items[0].price_data;
      const charge = {
        id: this.id("ch"),
        amount: Number(amount),
        amount_refunded: 0,
        currency,
        disputed: false,
      };
      session.payment_intent = { id: this.id("pi"), latest_charge: charge };
    } else {
      const status = method === "card" ? "active" : "incomplete";
      subscription = this.subscribe(session.customer, items, {
        trialDays: Number(data?.trial_period_days ?? 0),
        status,
      });
      subscription.metadata = data?.metadata ?? {};
    }
    this.emit("checkout.session.completed", session);
    if (method === "card") this.emit("invoice.paid", { customer: session.customer });
    return subscription!;
  }

  settleDebit(sessionId: string, isPaid: boolean): void {
    const session = found(this.sessions, "checkout.session", sessionId);
    if (isPaid) session.payment_status = "paid";
    this.emit(`checkout.session.async_payment_${isPaid ? "succeeded" : "failed"}`, session);
  }

  /** A negative amount is a refund that has failed. */
  refund(sessionId: string, amount: number): void {
    const { id, latest_charge: charge } = found(this.sessions, "checkout.session", sessionId).payment_intent!;
    charge.amount_refunded += amount;
    this.emit(amount > 0 ? "charge.refunded" : "refund.failed", { payment_intent: id });
  }

  dispute(sessionId: string, status: Stripe.Dispute.Status): void {
    const { id, latest_charge: charge } = found(this.sessions, "checkout.session", sessionId).payment_intent!;
    const known = this.disputes.find((each) => each.charge === charge.id);
    if (known === undefined)
      this.disputes.push({ id: this.id("dp"), charge: charge.id, amount: charge.amount, status });
    else known.status = status;
    charge.disputed = true;
    this.emit(known === undefined ? "charge.dispute.created" : "charge.dispute.closed", {
      payment_intent: id,
    });
  }

  protected override route(method: string, path: string, form: URLSearchParams): Response {
    const [, resource, id = "", verb = ""] =
      /^\/v1\/((?:checkout\/|billing\/|billing_portal\/)?\w+)(?:\/(\w+))?(\/\w+)?$/.exec(path) ?? [];
    try {
      const result = this.handle(`${method} ${resource}${id && "/id"}${verb}`, id, paramsOf(form));
      if (result === undefined) return super.route(method, path, form);
      return result instanceof Response ? result : Response.json(result);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      return failure(id !== "" && error.code ? 404 : 400, error.message, error.code);
    }
  }

  private handle(line: string, id: string, params: Params): object | undefined {
    if (params.customer !== undefined && found(this.customers, "customer", params.customer).deleted)
      throw new Refusal(`No such customer: '${params.customer}'`, "resource_missing");
    switch (line) {
      case "POST billing/meters":
        return this.addMeter(params.event_name);
      case "POST customers":
        return { id: this.addCustomer() };
      case "GET customers/id":
        return found(this.customers, "customer", id);
      case "DELETE customers/id":
        return Object.assign(found(this.customers, "customer", id), { deleted: true });
      case "POST billing_portal/sessions":
        return { url: `https://billing.stripe.test/${params.customer}` };
      case "GET events":
        return page(
          this.emitted
            .filter(({ type, created }) => params.types.includes(type) && created >= params.created.gte)
            .toReversed(),
          params,
        );
      case "GET disputes":
        return list(this.disputes.filter(({ charge }) => charge === params.charge));
      default:
        return (
          this.handlePrices(line, id, params) ??
          this.handleSessions(line, id, params) ??
          this.handleSubscriptions(line, id, params)
        );
    }
  }

  addPrice(params: Params): Price {
    const { recurring = {}, tiers, transform_quantity: packages, lookup_key: lookupKey = null } = params;
    for (const other of this.prices) if (other.lookup_key === lookupKey) other.lookup_key = null;
    const price: Price = {
      id: this.id("price"),
      active: true,
      currency: params.currency,
      product: params.product ?? this.id("prod"),
      lookup_key: lookupKey,
      recurring: { interval: "month", interval_count: 1, usage_type: "licensed", meter: null, ...recurring },
      unit_amount_decimal: params.unit_amount_decimal ?? null,
      transform_quantity: packages ? { ...packages, divide_by: Number(packages.divide_by) } : null,
      tiers_mode: params.tiers_mode ?? null,
      tiers: tiers?.map((tier: Params) => ({
        ...tier,
        up_to: Number(tier.up_to) || null,
        flat_amount_decimal: null,
      })),
    };
    this.prices.push(price);
    return price;
  }

  private handlePrices(line: string, id: string, params: Params): object | undefined {
    if (line === "POST prices") return this.addPrice(params);
    if (line === "GET prices/id") return found(this.prices, "price", id);
    return line === "GET prices"
      ? list(this.prices.filter((each) => params.lookup_keys.includes(each.lookup_key)))
      : undefined;
  }

  private handleSessions(line: string, id: string, params: Params): object | undefined {
    switch (line) {
      case "POST checkout/sessions": {
        const { mode, customer, metadata = {} } = params;
        const own = this.id("cs");
        const url = `https://checkout.stripe.test/${own}`;
        this.sessions.push({
          id: own,
          url,
          mode,
          customer,
          metadata,
          status: "open",
          payment_status: "unpaid",
          payment_intent: null,
        });
        this.sessionParams.set(own, params);
        return this.sessions.at(-1);
      }
      case "GET checkout/sessions":
        return list(
          this.sessions
            .toReversed()
            .filter(({ customer, status, payment_intent: payment }) =>
              params.payment_intent
                ? payment?.id === params.payment_intent
                : customer === params.customer && status === params.status,
            ),
        );
      case "GET checkout/sessions/id":
        return found(this.sessions, "checkout.session", id);
      case "POST checkout/sessions/id/expire":
        if (found(this.sessions, "checkout.session", id).status !== "open")
          throw new Refusal("The session is not open");
        return Object.assign(found(this.sessions, "checkout.session", id), { status: "expired" });
      default:
        return undefined;
    }
  }

  private handleSubscriptions(line: string, id: string, params: Params): object | undefined {
    const scheduled = () => this.subscriptions.find(({ schedule }) => schedule?.id === id)!;
    switch (line) {
      case "GET subscriptions":
        return page(
          this.subscriptions.filter(
            ({ customer, status, items }) =>
              customer === (params.customer ?? customer) &&
              (params.status === "all" || status !== "canceled") &&
              items.data.some(({ price }) => price.id === (params.price ?? price.id)),
          ),
          params,
        );
      case "GET subscriptions/id":
        return found(this.subscriptions, "subscription", id);
      case "DELETE subscriptions/id":
        return this.cancel(found(this.subscriptions, "subscription", id)).data.object;
      case "POST subscriptions/id":
        return this.change(found(this.subscriptions, "subscription", id), params);
      case "POST subscription_schedules": {
        const subscription = found(this.subscriptions, "subscription", params.from_subscription);
        if (subscription.schedule !== null) throw new Refusal("The subscription already has a schedule");
        const span = {
          start_date: subscription.created,
          end_date: subscription.items.data[0]!.current_period_end,
        };
        return (subscription.schedule = { id: this.id("sub_sched"), current_phase: span, phases: [span] });
      }
      case "POST subscription_schedules/id": {
        const { schedule, customer, billing_cycle_anchor: anchor } = scheduled();
        const start = Number(params.phases[0].end_date);
        const items = params.phases[1].items.map(({ price, quantity }: Params) => ({
          price,
          quantity: quantity && Number(quantity),
        }));
        schedule!.phases.push({ start_date: start, end_date: renewalAfter(anchor, start), items });
        this.emit("subscription_schedule.updated", { customer });
        return schedule!;
      }
      case "POST subscription_schedules/id/release":
        this.emit("subscription_schedule.released", {
          customer: Object.assign(scheduled(), { schedule: null }).customer,
        });
        return { id };
      default:
        return undefined;
    }
  }

  private change(subscription: Subscription, { items, cancel_at_period_end: isAtEnd }: Params): Subscription {
    if (items === undefined) {
      if (subscription.schedule !== null) throw new Refusal("The subscription is managed by a schedule");
      const cancelAt = isAtEnd === "true" ? subscription.items.data[0]!.current_period_end : null;
      this.update(subscription, { cancel_at: cancelAt, cancel_at_period_end: cancelAt !== null });
    } else if (subscription.status === "trialing" || this.invoice(subscription, "subscription_update")) {
      this.changeItems(subscription, items);
      this.update(subscription, {});
    } else {
      this.pendingItems.set(subscription.id, items);
      this.update(subscription, { pending_update: {} });
    }
    return subscription;
  }
}
