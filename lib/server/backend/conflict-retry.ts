import { retryConflicts } from "../../rules/gate/conflict-retry.ts";
import { BackendError, CALL_TIMEOUT_MS, QUEUE_WAIT_MS_MAX } from "./convex.ts";
import type { ServerDeps } from "../deps.ts";

/**
 * How long after the first attempt a retry may still start. It is long enough for the backoff between eight attempts
 * that fail quickly.
 */
const RETRY_WINDOW_MS = 3_000;

/**
 * The maximum time that a caller waits for one query or mutation. It includes retries, and applies even if the backend
 * hangs. Queued usage events and refunds can wait longer.
 */
export const CALLER_WAIT_MS_MAX = RETRY_WINDOW_MS + QUEUE_WAIT_MS_MAX + CALL_TIMEOUT_MS;

/** Retries a query or mutation that the backend aborted before its commit. It ends within `CALLER_WAIT_MS_MAX`. */
export async function retryAbortedCall<T>(
  call: () => Promise<T>,
  { sleep, random, elapsedMs }: Pick<ServerDeps, "sleep" | "random" | "elapsedMs">,
): Promise<T> {
  const startedAtMs = elapsedMs();
  const isInTime = (waitMs: number): boolean => elapsedMs() - startedAtMs + waitMs <= RETRY_WINDOW_MS;
  return await retryConflicts(call, isBackendBusy, { sleep, random, isInTime });
}

export function isBackendBusy(error: unknown): boolean {
  return error instanceof BackendError && (error.fault === "conflict" || error.fault === "overloaded");
}
