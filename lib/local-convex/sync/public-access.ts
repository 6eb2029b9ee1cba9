/** The rules for browsers that the web server relays from the internet. Direct clients are on this machine. */

/** For each connection. The busiest screen stays far below all of them. */
export const PUBLIC_LIMITS = {
  messageBytes: 256 * 1024,
  messageValues: 10_000,
  subscriptions: 256,
  /** A subscription's path, arguments and cursor stay in memory. */
  subscriptionChars: 16 * 1024,
  callsWaiting: 128,
  /** Each added subscription counts as a message too. */
  messagesPerWindow: 1_000,
  windowMs: 10_000,
  /** Responses that the client has not read. */
  unsentBytes: 16 * 1024 * 1024,
} as const;
