// The published types of `holdfast/testing`. They import nothing, so a user's compiler reads none of Holdfast's sources.

export interface TestHoldfastOptions {
  /** Where the clock starts, in milliseconds since the epoch. Default: the current time. */
  readonly startMs?: number;
  /** Settings such as `HOLDFAST_GATEWAY_DEFAULT_PLAN`. They are not taken from `process.env`. */
  readonly env?: Readonly<Record<string, string>>;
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
export function startHoldfast(options?: TestHoldfastOptions): Promise<TestHoldfast>;
