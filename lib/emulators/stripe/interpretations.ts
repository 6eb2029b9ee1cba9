/**
 * Billing behaviour that Stripe's documentation leaves unspecified. Each flag selects an interpretation, so that tests
 * can cover both.
 */
export const DEFAULT_INTERPRETATIONS = {
  /**
   * An update that is invoiced immediately also bills the outstanding usage, even if it changes only the fee or the
   * seats.
   */
  feeUpdateBillsUsage: false,
  /** The invoice for a pending update includes the invoice items that were already pending. */
  pendingUpdateTakesItems: false,
  /** Cancelling without a final invoice keeps the subscription's pending invoice items, instead of deleting them. */
  cancellationKeepsItems: false,
  /** An update bills the meter events of the last minute. If false, those events are never billed. */
  updateSeesRecentUsage: true,
  /**
   * If true, the invoice line for a replaced metered price covers the whole billing period, instead of ending at the
   * price change.
   */
  replacedUsageHasWholePeriod: false,
  /** The usage line of a replaced metered price has `pricing` and `quantity`. */
  replacedUsageHasPrice: true,
  /** The usage line of a replaced metered price is a proration, so its amount already includes any discount. */
  replacedUsageIsProration: false,
  /** A draft invoice includes meter events that arrive late, even if the metered price changed during that period. */
  repricedDraftSeesLateUsage: false,
  /** The final invoice of a cancelled subscription picks up late meter events. */
  finalInvoiceSeesLateUsage: true,
  /** A line's `quantity` counts packages instead of units. */
  quantityCountsPackages: false,
  /** A subscription can have two prices on one meter, and both bill its usage. */
  allowsTwoPricesOnMeter: true,
  /** `from_subscription` copies automatic tax into the schedule's `default_settings`. */
  scheduleInheritsTax: false,
  /** With mixed intervals, the phase from `from_subscription` ends with the latest item instead of the earliest. */
  phaseEndsWithLatestItem: false,
  /** With mixed intervals, a yearly item takes a `proration_date` from before the subscription's period, the month. */
  prorationDateMayPrecedeMonth: false,
  /** A licensed item that is added within a period has that period's start, instead of the time of the update. */
  addedItemStartsWithPeriod: false,
  /** A trial that is added to a running subscription discards the period's usage so far, instead of invoicing it. */
  addedTrialDropsUsage: false,
  /** A subscription stays past due when Stripe marks its latest invoice uncollectible, instead of becoming active. */
  givenUpInvoiceKeepsPastDue: false,
  /** Checkout accepts a fee with a fraction of a minor unit. */
  checkoutAcceptsFractionalFee: true,
  /** A meter has summaries for a customer that does not exist. */
  summarizesUnknownCustomers: false,
};

export type Interpretations = typeof DEFAULT_INTERPRETATIONS;
