import { type ApiOptions, apiUrlOf, type Call, type RequestOptions, RETRY_FOR_MS } from "./api.ts";
import { HoldfastConnectionError, isApiError, isOutage, requireInteger } from "./errors.ts";
import { backoffMs, fetchTransport, sleep } from "./transport.ts";

/** The time limit for all attempts of a request together. */
const DEADLINE_MS = 3_000;
/** How long Holdfast is assumed to be down after a failed health check. */
const OUTAGE_MS = 10_000;
const PROBE_TIMEOUT_MS = 2_000;
const PROBE_EVERY_MS = 1_000;

/**
 * Wraps `call` for idempotent requests whose caller has a fallback. The requests fail after a short deadline, or
 * immediately while Holdfast's health check is failing. A failed request alone does not count as an outage. If it did,
 * one slow customer would make every caller fall back and skip its limits.
 */
export function withFailFast(call: Call, options: ApiOptions): Call {
  let outageUntilMs = -Infinity;
  let nextProbeAtMs = -Infinity;
  const probe = async (): Promise<void> => {
    if (performance.now() < nextProbeAtMs) return;
    nextProbeAtMs = Infinity;
    outageUntilMs = (await isDown(options)) ? performance.now() + OUTAGE_MS : -Infinity;
    nextProbeAtMs = performance.now() + PROBE_EVERY_MS;
  };
  return async (id, input) => {
    input.signal?.throwIfAborted();
    const { timeoutMs = options.timeoutMs, retryForMs = options.retryForMs, signal } = input;
    requireInteger("retryForMs", retryForMs ?? 0);
    try {
      if (performance.now() < outageUntilMs) throw new HoldfastConnectionError("failed health check");
      if (timeoutMs !== undefined || (retryForMs ?? 0) > DEADLINE_MS) return await call(id, input);
      return await untilDeadline(
        (limits) => call(id, { ...input, ...limits }),
        retryForMs ?? RETRY_FOR_MS,
        signal,
      );
    } catch (error) {
      if (isOutage(error)) void probe();
      throw error;
    }
  };
}

async function untilDeadline<Result>(
  send: (limits: RequestOptions) => Promise<Result>,
  retryForMs: number,
  signal?: AbortSignal,
): Promise<Result> {
  const startMs = performance.now();
  const elapsedMs = (): number => Math.floor(performance.now() - startMs);
  // Remember a 429, because a rate-limited caller must not use its fallback. After a 429, retries use the normal
  // timeout. If they fail, the 429 is thrown instead of an outage error.
  let refusal: unknown;
  for (let attempt = 0; ; attempt++) {
    try {
      const timeoutMs = refusal === undefined ? Math.max(1, DEADLINE_MS - elapsedMs()) : undefined;
      return await send({ timeoutMs, retryForMs: 0 });
    } catch (error) {
      if (isApiError(error) && error.status === 429) refusal = error;
      else if (!isOutage(error)) throw error;
      const waitMs = backoffMs(attempt, isApiError(error) ? error.retryAfterMs : null);
      const untilMs = refusal === undefined ? Math.min(retryForMs, DEADLINE_MS) : retryForMs;
      if (elapsedMs() + waitMs >= untilMs) throw refusal ?? error;
      await sleep(waitMs, signal);
    }
  }
}

function isDown(options: ApiOptions): Promise<boolean> {
  return fetchTransport(options.fetch ?? fetch)({
    method: "GET",
    url: apiUrlOf(options.baseUrl).replace(/v1$/, "health"),
    headers: {},
    body: undefined,
    timeoutMs: PROBE_TIMEOUT_MS,
    retryForMs: 0,
    isIdempotent: true,
    retryRateLimits: false,
  }).then(({ status }) => status >= 500, isOutage);
}
