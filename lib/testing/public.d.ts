// The published types of `holdfast/testing`. They import nothing, so a user's compiler reads none of Holdfast's sources.

export interface TestHoldfastOptions {
  /** Where the clock starts, in milliseconds since the epoch. Default: the current time. */
  readonly startMs?: number;
  /** Settings such as `HOLDFAST_GATEWAY_DEFAULT_PLAN`. They are not taken from `process.env`. */
  readonly env?: Readonly<Record<string, string>>;
  /** Connects Holdfast to a Stripe emulator on the same clock. Refused if `HOLDFAST_STRIPE_KEY` is set. */
  readonly stripe?: boolean;
}

/** Amounts are in Stripe's minor units, such as cents. */
export interface TestInvoice {
  readonly id: string;
  /** `draft`, `open`, `paid`, `uncollectible` or `void`. */
  readonly status: string;
  readonly currency: string;
  readonly total: number;
  readonly lines: readonly { readonly description: string | null; readonly amount: number }[];
}

export interface TestPromotionCode {
  readonly percentOff: number;
  readonly months?: number;
  readonly maxRedemptions?: number;
  readonly expiresAtMs?: number;
}

/** Simulates the buyer, its bank and Stripe's dashboard. `customer` is the id that your app uses for the customer. */
export interface TestStripe {
  /** Pays a Checkout Session, given its id or URL. Moves the clock two seconds, in which Holdfast applies the purchase. */
  readonly completeCheckout: (session: string) => Promise<void>;
  /** Declines the customer's saved payment method from now on, for renewals and upgrades. */
  readonly failPayments: (customer: string) => Promise<void>;
  /** Ends `failPayments` and pays the customer's open invoices. Moves the clock two seconds. */
  readonly payInvoices: (customer: string) => Promise<void>;
  /** Refunds the payment of a Checkout Session or an invoice, by default all that is left. Moves the clock two seconds. */
  readonly refund: (sessionOrInvoice: string, amount?: number) => Promise<void>;
  /** Opens a dispute of such a payment, or closes it with `outcome`. Moves the clock two seconds. */
  readonly dispute: (sessionOrInvoice: string, outcome?: "won" | "lost") => Promise<void>;
  /** Creates a promotion code. Its discount lasts `months`, or else forever. */
  readonly createPromotionCode: (code: string, options: TestPromotionCode) => Promise<void>;
  /** Sets the subscription's `trial_end`, as in Stripe's dashboard. Moves the clock two seconds. */
  readonly setTrialEnd: (customer: string, endMs: number | "now") => Promise<void>;
  /** The customer's invoices in the emulator, oldest first. */
  readonly listInvoices: (customer: string) => Promise<TestInvoice[]>;
}

export interface TestHoldfast {
  /** The origin of the API, on a free loopback port. */
  readonly baseUrl: string;
  /** The base URL for an OpenAI client. */
  readonly gatewayUrl: string;
  /** A service key. */
  readonly apiKey: string;
  readonly operatorKey: string;
  /** The server's time. It stands still between calls of `advanceMs`. */
  readonly nowMs: () => number;
  /** Moves the clock forward and waits for the workers that fall due. Pass 0 to wait for those that are due now. */
  readonly advanceMs: (ms: number) => Promise<void>;
  /** Stops the server and deletes its data. */
  readonly close: () => Promise<void>;
}

/** Starts the API and the gateway in this process, on an empty database. */
export function startHoldfast(
  options: TestHoldfastOptions & { readonly stripe: true },
): Promise<TestHoldfast & { readonly stripe: TestStripe }>;
export function startHoldfast(options?: TestHoldfastOptions): Promise<TestHoldfast>;
