import { DAY_MS } from "../../shared/durations.ts";

/**
 * The maximum delay, in days, before an overdue customer is blocked. An operator who wants a longer delay can turn the
 * block off.
 */
export const OVERDUE_BLOCK_DAYS_MAX = 365;
/** Stripe retries a failed payment for two weeks by default. */
export const OVERDUE_BLOCK_DAYS_DEFAULT = 14;
/** How long a subscriber that is never blocked can be overdue before a review opens. */
export const OVERDUE_REVIEW_MS = 30 * DAY_MS;
/** The longest note that an operator can add when settling an overdue invoice by hand. */
export const SETTLE_NOTE_LENGTH_MAX = 2_000;

export interface Debtor {
  readonly overdueSinceMs: number;
  readonly hasNeverPaid?: boolean;
  /** Only a webhook tells of this customer's payment, so a lost one would leave it blocked. That is so for Kinde. */
  readonly isUnverified: boolean;
}

/**
 * Returns the time from which a debtor's new jobs are refused, or null if they never are. `blockDays` is the seller's
 * setting, or undefined if the seller has made none.
 */
export function blockedFromMs(debtor: Debtor, blockDays: number | null | undefined): number | null {
  if (blockDays === null || (blockDays === undefined && debtor.isUnverified)) return null;
  return (
    debtor.overdueSinceMs + (debtor.hasNeverPaid ? 0 : (blockDays ?? OVERDUE_BLOCK_DAYS_DEFAULT) * DAY_MS)
  );
}
