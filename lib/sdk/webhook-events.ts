import type { CapWindow, Job, Operations, Reminder } from "./api.generated.ts";

/** Any event, including types that a newer server adds. */
export interface WebhookEvent {
  /** The same for every delivery of one event. Use it to skip duplicates. */
  readonly id: string;
  readonly type: string;
  /** When the event happened, in ISO 8601. */
  readonly timestamp: string;
  readonly data: Record<string, unknown>;
}

/** Amounts are exact decimals in the main unit of the currency, or null if a price is unknown. */
interface Bill {
  currency: string | null;
  /** The exact amount of the usage. */
  amount: string | null;
  /**
   * The sum of the statement's fees, adjustments and usage lines. Each is first rounded to the currency's minor unit,
   * such as cents.
   */
  total: string | null;
  /** Manual charges, and credits as negative amounts. In a correction's `difference`, only new adjustments are listed. */
  adjustments: {
    key: string;
    cycle: string;
    amount: string;
    currency: string;
    reason: string;
    /** Set if it goes on the subscriber's next Stripe invoice. Otherwise you collect it. */
    collector?: "stripe";
    createdAtMs: number;
  }[];
  lines: {
    feature: string;
    plan: string | null;
    agreementId: string | null;
    units: number;
    includedUnits: number;
    prepaidUnits: number;
    currency: string | null;
    unitPrice: string | null;
    tiers?: { upTo: number | null; units: number; unitPrice: string; amount: string }[];
    packages?: { count: number; perUnits: number; price: string };
    amount: string | null;
  }[];
}

interface AnnouncedStatement extends Bill {
  cycle: string;
  cycleStartMs: number;
  cycleEndMs: number;
  /** 1 when the cycle closes, and one more with each correction. */
  revision: number;
  fees: {
    plan: string;
    seats: number | null;
    fromMs: number;
    untilMs: number;
    currency: string;
    monthlyAmount: string;
    interval?: "year";
    per?: "year";
    isAddOn?: true;
    amount: string;
  }[];
}

/** The fields of `data` for each event type, besides `customer` and `accountId`. */
export interface WebhookEventData {
  "usage.threshold_reached": {
    feature: string;
    cycle: string;
    /** A percentage of the limit. */
    threshold: number;
    usedUnits: number;
    limitUnits: number;
    /** The unspent units of all active grants, including those that jobs hold. */
    balanceUnits: number;
  };
  "usage.limit_reached": {
    feature: string;
    cycle: string;
    usedUnits: number;
    heldUnits: number;
    limitUnits: number;
    requestedUnits: number;
    resetsAtMs: number;
    /** Present when a cap refused the request. */
    cap?: CapWindow;
  };
  "grant.threshold_reached": {
    feature: string;
    key: string;
    threshold: number;
    units: number;
    usedUnits: number;
    expiresAtMs: number | null;
    /** The unspent units of all active grants, including those that jobs hold. */
    balanceUnits: number;
  };
  "included.threshold_reached": {
    feature: string;
    cycle: string;
    /** A percentage of the included units. Above 100, it measures overage. */
    threshold: number;
    usedUnits: number;
    includedUnits: number;
    /** The unspent units of all active grants, including those that jobs hold. */
    balanceUnits: number;
  };
  "balance.low": {
    feature: string;
    /** The unspent units of all active grants, including those that jobs hold. */
    balanceUnits: number;
    /** The `lowBalance` of the customer or its plan. */
    thresholdUnits: number;
  };
  /** The customer's `autoTopUp`, whose `status` is `paused` or `stopped`. */
  "auto_top_up.paused": NonNullable<Operations["stopAutoTopUp"]["output"]["customer"]["autoTopUp"]>;
  "statement.closed": AnnouncedStatement;
  /** The whole statement as it is now, and what changed since the previous revision. */
  "statement.corrected": AnnouncedStatement & { difference: Bill };
  "job.expired": { job: Job };
  "plan.changed": { plan: string | null; previousPlan: string | null };
  /** The same as `customers.state` returns. */
  "customer.updated": Operations["getCustomerState"]["output"];
  "reminder.due": { reminder: Reminder };
  "webhook.test": Record<string, unknown>;
  "review.opened": { reviewId: string; kind: string; subject: string; detail: string };
}

interface CommonData extends Record<string, unknown> {
  /** Your id for the customer. */
  customer: string | null;
  accountId: string | null;
}

/** A webhook event whose `type` determines the type of its `data`. */
export type TypedWebhookEvent<Type extends keyof WebhookEventData = keyof WebhookEventData> = {
  [Name in Type]: WebhookEvent & { readonly type: Name; readonly data: CommonData & WebhookEventData[Name] };
}[Type];
