/** The errors of Node.js and Bun for a connection that was established and then lost. */
const LOST_CONNECTION_CODES: readonly unknown[] = [
  "ECONNRESET",
  "UND_ERR_SOCKET",
  "UND_ERR_HEADERS_TIMEOUT",
  "UND_ERR_BODY_TIMEOUT",
  "ConnectionClosed",
];
/** A chain of causes can be circular. */
const CAUSES_MAX = 8;

interface RequestError extends Error {
  readonly code?: unknown;
  readonly statusCode?: unknown;
  readonly responseHeaders?: unknown;
}

/** Whether the provider may have worked on a failed request, as opposed to rejecting it or never receiving it. */
export function wasAccepted(failure: unknown): boolean {
  let cause = failure;
  for (let depth = 0; depth < CAUSES_MAX && cause instanceof Object; depth++) {
    const error = cause as RequestError;
    if (error.statusCode === 200) return true;
    // Some clients invent a status for a network error. Headers show that the provider sent it.
    if (error.statusCode !== undefined && error.responseHeaders !== undefined) return false;
    // A timeout of the caller's own `fetch`.
    if (error.name === "TimeoutError" || error.name === "AbortError") return true;
    // Node.js also reports a failed TLS handshake as ECONNRESET.
    if (LOST_CONNECTION_CODES.includes(error.code)) return !/before secure TLS/.test(error.message);
    cause = error.cause;
  }
  return false;
}
