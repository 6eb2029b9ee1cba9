/*
 * An extension of Convex's HTTP API that only the embedded engine has: several mutations share one request. Each is still
 * its own transaction. The request is a JSON array of `/api/mutation` bodies; the response has one line per mutation, with
 * the HTTP status, a space and the body that it would have had alone.
 */
export const BATCH_PATH = "/api/mutation_batch";
/** The engine sends this response header to announce the extension. */
export const BATCH_HEADER = "local-convex-batch";
/** The most that the engine accepts in one request. */
export const BATCH_CALLS_MAX = 32;
