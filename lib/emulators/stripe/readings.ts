/** What Stripe's documentation leaves open about money. A test can choose either answer. */
export const DEFAULT_READINGS = {
  /** An update that is invoiced at once bills the outstanding usage, even if it changes only the fee or the seats. */
  feeUpdateBillsUsage: false,
  /** The invoice of a pending update takes the items that were already pending. */
  pendingUpdateTakesItems: false,
  /** A cancellation without a last invoice leaves the subscription's pending items, instead of deleting them. */
  cancellationKeepsItems: false,
  /** An update counts the meter events of the last minute. Otherwise no invoice bills them. */
  updateSeesRecentUsage: true,
  /** The line of a replaced metered price ends with the period, instead of at the change. */
  replacedUsageHasWholePeriod: false,
  /** That line has `pricing` and `quantity`. */
  replacedUsageHasPrice: true,
  /** That line is a proration, so its amount already includes a discount. */
  replacedUsageIsProration: false,
  /** A draft picks up late meter events even if their price changed in that period. */
  repricedDraftSeesLateUsage: false,
  /** The last invoice of a cancelled subscription picks up late meter events. */
  finalInvoiceSeesLateUsage: true,
  /** A line's `quantity` counts packages instead of units. */
  quantityCountsPackages: false,
  /** A subscription can have two prices on one meter, and both bill its usage. */
  allowsTwoPricesOnMeter: true,
  /** `from_subscription` copies automatic tax into the schedule's `default_settings`. */
  scheduleInheritsTax: false,
  /** With mixed intervals, the phase from `from_subscription` ends with the latest item instead of the earliest. */
  phaseEndsWithLatestItem: false,
  /** Checkout accepts a fee with a fraction of a minor unit. */
  checkoutAcceptsFractionalFee: true,
  /** A meter has summaries for a customer that does not exist. */
  summarizesUnknownCustomers: false,
};

export type Readings = typeof DEFAULT_READINGS;
