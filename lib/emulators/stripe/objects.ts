import type { Stripe } from "stripe";

/*
 * The stored objects. Times are in seconds and amounts in minor units. An expandable field holds the object itself, and
 * `internal` is never sent: see `wire.ts`.
 */

export type Metadata = Record<string, string>;
export type Period = { start: number; end: number };
export type Interval = { interval: "month" | "year"; interval_count: number };

export interface Price extends Pick<
  Stripe.Price,
  | "id"
  | "object"
  | "active"
  | "billing_scheme"
  | "currency"
  | "lookup_key"
  | "tiers_mode"
  | "transform_quantity"
  | "unit_amount"
> {
  metadata: Metadata;
  product: string;
  recurring: Interval & { usage_type: "licensed" | "metered"; meter: string | null };
  unit_amount_decimal: string | null;
  tiers?: { up_to: number | null; unit_amount_decimal: string | null; flat_amount_decimal: string | null }[];
  internal?: { name?: string };
}

export interface RecordedEvent {
  readonly identifier: string;
  readonly eventName: string;
  readonly customer: string;
  readonly units: number;
  readonly timestampMs: number;
  readonly receivedAtMs: number;
}

export interface Item extends Pick<
  Stripe.SubscriptionItem,
  "id" | "object" | "quantity" | "current_period_start" | "current_period_end"
> {
  price: Price;
  discounts: string[];
  /**
   * Set if the item's usage was billed mid-period, such as at a price change. `billed` holds the meter events from
   * before that point.
   */
  internal?: { since: number; billed: ReadonlySet<RecordedEvent>; isRepriced?: boolean };
}

export type ItemChange = { id?: string; price?: string; quantity?: number; deleted?: boolean };

export interface Subscription extends Pick<
  Stripe.Subscription,
  | "id"
  | "object"
  | "status"
  | "created"
  | "currency"
  | "billing_cycle_anchor"
  | "cancel_at"
  | "cancel_at_period_end"
  | "canceled_at"
  | "collection_method"
  | "days_until_due"
  | "ended_at"
  | "metadata"
  | "pause_collection"
  | "trial_start"
  | "trial_end"
> {
  customer: string;
  automatic_tax: { enabled: boolean };
  billing_mode: { type: "flexible" | "classic" };
  default_payment_method: Pick<Stripe.PaymentMethod, "id" | "object" | "type"> | null;
  discounts: string[];
  items: { data: Item[] };
  latest_invoice: Invoice | null;
  pending_update: {
    expires_at: number;
    metadata: Metadata;
    subscription_items: Item[];
    internal: { invoice: Invoice; trial?: TrialChange };
  } | null;
  schedule: Schedule | null;
}

export type TrialChange = Pick<
  Subscription,
  "status" | "billing_cycle_anchor" | "trial_start" | "trial_end" | "cancel_at"
>;

export interface Phase {
  start_date: number;
  end_date: number;
  items: { price: string; quantity?: number; discounts: { discount: string }[] }[];
  discounts: { discount: string }[];
  automatic_tax?: { enabled: boolean };
  billing_cycle_anchor?: "phase_start";
  metadata: Metadata;
  proration_behavior: "none" | "create_prorations";
}

export interface Schedule extends Pick<
  Stripe.SubscriptionSchedule,
  "id" | "object" | "end_behavior" | "status"
> {
  customer: string;
  subscription: Subscription;
  current_phase: { start_date: number; end_date: number };
  default_settings: { automatic_tax: { enabled: boolean } };
  metadata: Metadata;
  phases: Phase[];
}

type LineSource = { proration: boolean; subscription: string | null };

export interface Line extends Pick<
  Stripe.InvoiceLineItem,
  | "id"
  | "object"
  | "amount"
  | "currency"
  | "description"
  | "discountable"
  | "metadata"
  | "period"
  | "quantity"
> {
  discount_amounts: { amount: number; discount: string }[];
  pricing: { type: "price_details"; price_details: { price: string; product: string } } | null;
  parent: {
    type: "subscription_item_details" | "invoice_item_details";
    subscription_item_details: (LineSource & { subscription_item: string }) | null;
    invoice_item_details: (LineSource & { invoice_item: string }) | null;
  };
}

export interface InvoiceItem extends Pick<
  Line,
  "id" | "amount" | "currency" | "description" | "metadata" | "period" | "pricing"
> {
  object: "invoiceitem";
  customer: string;
  date: number;
  invoice: Invoice | null;
  proration: boolean;
  internal: { line: Line; subscription: string | null };
}

export interface Invoice extends Pick<
  Stripe.Invoice,
  | "id"
  | "object"
  | "amount_due"
  | "amount_paid"
  | "amount_remaining"
  | "attempt_count"
  | "attempted"
  | "automatically_finalizes_at"
  | "billing_reason"
  | "collection_method"
  | "created"
  | "currency"
  | "due_date"
  | "ending_balance"
  | "hosted_invoice_url"
  | "number"
  | "post_payment_credit_notes_amount"
  | "pre_payment_credit_notes_amount"
  | "starting_balance"
  | "status_details"
  | "status_transitions"
  | "subtotal"
  | "total"
  | "total_excluding_tax"
> {
  customer: string;
  automatic_tax: { enabled: boolean };
  default_payment_method?: string;
  discounts: string[];
  lines: { data: Line[] };
  metadata: Metadata;
  status: Stripe.Invoice.Status;
  parent: {
    type: "subscription_details";
    subscription_details: { subscription: Subscription; metadata: Metadata };
  } | null;
  internal: {
    /** The inputs from which a draft's lines are recomputed, so that they include late meter events. */
    parts: readonly DraftPart[];
    declinedAt?: number;
    /** The seller's settings for failed payments have been applied. */
    isGivenUp?: true;
  };
}

export type Charge = Pick<
  Stripe.Charge,
  "id" | "object" | "amount" | "amount_refunded" | "created" | "currency" | "disputed"
>;

export interface PaymentIntent extends Pick<Stripe.PaymentIntent, "id" | "object" | "amount" | "status"> {
  customer: string;
  latest_charge: Charge;
  /** Set only if the payment uses a saved card. */
  payment_method?: string;
}

export interface InvoicePayment extends Pick<
  Stripe.InvoicePayment,
  "id" | "object" | "amount_paid" | "amount_requested" | "currency" | "is_default" | "status"
> {
  invoice: Invoice;
  payment: { type: "payment_intent"; payment_intent: PaymentIntent };
}

export interface Dispute extends Pick<
  Stripe.Dispute,
  "id" | "object" | "amount" | "created" | "currency" | "status"
> {
  charge: Charge;
  payment_intent: PaymentIntent;
}

export interface Refund extends Pick<Stripe.Refund, "id" | "object" | "amount" | "created" | "status"> {
  charge: Charge;
}

export interface CreditNote extends Pick<
  Stripe.CreditNote,
  | "id"
  | "object"
  | "amount"
  | "created"
  | "currency"
  | "post_payment_amount"
  | "pre_payment_amount"
  | "status"
  | "total"
> {
  customer: string;
  invoice: Invoice;
  refunds: Pick<Stripe.CreditNote.Refund, "amount_refunded">[];
  lines: {
    data: Pick<Stripe.CreditNoteLineItem, "id" | "object" | "amount" | "invoice_line_item" | "type">[];
  };
}

export interface Session extends Pick<
  Stripe.Checkout.Session,
  "id" | "object" | "created" | "expires_at" | "mode" | "payment_status" | "status" | "cancel_url"
> {
  amount_subtotal: number;
  amount_total: number;
  currency: string;
  customer: string;
  invoice: Invoice | null;
  metadata: Metadata;
  payment_intent: PaymentIntent | null;
  subscription: Subscription | null;
  success_url: string;
  /** Set once the session is complete. */
  total_details?: { amount_tax: number };
  url: string;
}

export interface Event extends Pick<Stripe.Event, "id" | "object" | "type" | "created" | "livemode"> {
  data: { object: object };
}

/**
 * One part of a draft invoice: a fixed invoice line, or a subscription item's usage up to `end`. The draft recounts
 * that usage to include late meter events.
 */
export type DraftPart = Line | { usageOf: Item; subscription: Subscription; end: number };
