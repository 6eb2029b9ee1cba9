import { type ApiOptions, apiUrlOf, type Call, type RequestOptions } from "./api.ts";
import { HoldfastConnectionError, isApiError, isOutage, requireInteger } from "./errors.ts";
import { backoffMs, fetchTransport, sleep } from "./transport.ts";

/** For all attempts together. */
const DEADLINE_MS = 3_000;
/** How long one failed health check counts. */
const OUTAGE_MS = 10_000;
const PROBE_TIMEOUT_MS = 2_000;
const PROBE_EVERY_MS = 1_000;

/**
 * Wraps `call` for idempotent requests whose caller has a fallback. They give up at a short deadline, and at once while the
 * health check fails too. A failed request alone is not enough, or one slow customer would lift everyone's limits.
 */
export function failingFast(call: Call, options: ApiOptions): Call {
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
    const { timeoutMs = options.timeoutMs, retryForMs = options.retryForMs ?? DEADLINE_MS, signal } = input;
    requireInteger("retryForMs", retryForMs);
    try {
      if (performance.now() < outageUntilMs) throw new HoldfastConnectionError("failed health check");
      if (timeoutMs !== undefined || retryForMs > DEADLINE_MS) return await call(id, input);
      return await untilDeadline((limits) => call(id, { ...input, ...limits }), retryForMs, signal);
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
  // A retry that runs into the deadline must not turn a refusal into an outage.
  let refusal: unknown;
  for (let attempt = 0; ; attempt++) {
    try {
      return await send({ timeoutMs: Math.max(1, DEADLINE_MS - elapsedMs()), retryForMs: 0 });
    } catch (error) {
      if (isApiError(error) && error.status === 429) refusal = error;
      else if (!isOutage(error)) throw error;
      const waitMs = backoffMs(attempt, isApiError(error) ? error.retryAfterMs : null);
      if (elapsedMs() + waitMs >= retryForMs) throw refusal ?? error;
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
  }).then(
    ({ status }) => status >= 500,
    () => true,
  );
}
