import { HoldfastConnectionError } from "./errors.ts";
import { watchConnection } from "./silent-connection.ts";

export type Fetch = (
  url: string,
  init: RequestInit & { signal: AbortSignal },
) => Promise<
  Pick<Response, "status" | "text"> &
    Partial<Pick<Response, "arrayBuffer">> & { readonly headers: Pick<Headers, "get"> }
>;

/**
 * Sends a request once. Rejects with a `HoldfastConnectionError` when no response arrives within its timeout. Any other
 * error is a fault of the program, so it is not retried and does not count as an outage.
 */
export type Transport = (request: HttpRequest) => Promise<HttpResponse>;

export interface HttpRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | undefined;
  /** Timeout of each attempt, including the response body. */
  readonly timeoutMs: number;
  /** How long to keep retrying, counted from the first failure. */
  readonly retryForMs: number;
  /** Whether a request that may have succeeded can be sent again. */
  readonly isIdempotent: boolean;
  readonly retryRateLimits: boolean;
  /** The caller waits for running jobs itself, so `too_many_running_jobs` is not retried here. */
  readonly waitsForJobs?: boolean;
  readonly signal?: AbortSignal;
}

export interface HttpResponse {
  readonly status: number;
  /** Parsed JSON, the bytes of a binary download, or the text of any other body. */
  readonly body: unknown;
  readonly requestId: string | null;
  readonly retryAfterMs: number | null;
}

const BACKOFF_FIRST_MS = 100;
const BACKOFF_MAX_MS = 1_000;
/**
 * During a restart the web process returns 503, and a proxy in front of it 502 or 504. A request that arrives too slowly
 * gets 408. None of these proves that a write was not executed: a proxy can also send 408 after it has forwarded one.
 */
const TRANSIENT_STATUSES = [408, 502, 503, 504];
export const NEVER_CONNECTED_CODES = ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN"];

/**
 * Sends a request and retries it with the same bytes, so its idempotency key never changes. Returns the last response,
 * whatever its status.
 */
export async function send<
  Request extends Pick<
    HttpRequest,
    "retryForMs" | "isIdempotent" | "retryRateLimits" | "waitsForJobs" | "signal"
  >,
>(transport: (request: Request) => Promise<HttpResponse>, request: Request): Promise<HttpResponse> {
  let deadlineMs: number | undefined;
  for (let attempt = 0; ; attempt++) {
    request.signal?.throwIfAborted();
    const result = await transport(request).catch((error: unknown) => {
      request.signal?.throwIfAborted();
      if (error instanceof HoldfastConnectionError) return error;
      throw error;
    });
    const hasFailed = result instanceof HoldfastConnectionError;
    const isLost = hasFailed
      ? !NEVER_CONNECTED_CODES.includes(result.reason)
      : TRANSIENT_STATUSES.includes(result.status);
    const canRetry = isLost
      ? request.isIdempotent
      : hasFailed ||
        (result.status === 429 &&
          request.retryRateLimits &&
          !(request.waitsForJobs && isTooManyJobs(result)));
    const waitMs = backoffMs(attempt, hasFailed ? null : result.retryAfterMs);
    deadlineMs ??= performance.now() + request.retryForMs;
    if (!canRetry || performance.now() + waitMs > deadlineMs) {
      if (hasFailed) throw result;
      return result;
    }
    await sleep(waitMs, request.signal);
  }
}

/** Creates a transport that uses `fetch`. If `download` is set, a 200 response is treated as a file and is not parsed. */
export function fetchTransport(fetch: Fetch, download?: "text" | "bytes"): Transport {
  return async ({ method, url, headers, body, timeoutMs, signal }) => {
    const attempt = new AbortController();
    const abort = (): void => attempt.abort();
    const closeIfSilent = watchConnection(url);
    const timer = setTimeout(() => {
      attempt.abort(new Error("ETIMEDOUT"));
      closeIfSilent?.();
    }, timeoutMs);
    signal?.addEventListener("abort", abort);
    try {
      // Following a redirect would turn a POST into a GET.
      const init = { method, headers, body, redirect: "manual", signal: attempt.signal } as const;
      const response = await overNetwork(() => fetch(url, init));
      const header = (name: string): string | null => response.headers.get(name);
      if (download === undefined || response.status !== 200)
        return parseResponse(response.status, await overNetwork(() => response.text()), header);
      return { ...parseResponse(200, "", header), body: await readFile(response, download) };
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener("abort", abort);
    }
  };
}

/** Runs a step that waits for the server, and reports its failure as a connection error. */
export async function overNetwork<Result>(step: () => Promise<Result>): Promise<Result> {
  try {
    return await step();
  } catch (cause) {
    throw new HoldfastConnectionError(reasonOf(cause), { cause });
  }
}

async function readFile(
  response: Awaited<ReturnType<Fetch>>,
  as: "text" | "bytes",
): Promise<string | Uint8Array> {
  if (response.arrayBuffer === undefined)
    throw new TypeError("fetch must support arrayBuffer() to download a file");
  const bytes = new Uint8Array(await overNetwork(response.arrayBuffer.bind(response)));
  // Decode the bytes here, because `response.text()` would drop the byte order mark that a caller can request with
  // `bom`.
  return as === "bytes" ? bytes : new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
}

export function jsonHeaders(apiKey: string): Record<string, string> {
  return {
    authorization: `Bearer ${apiKey}`,
    accept: "application/json",
    "content-type": "application/json",
  };
}

export function parseResponse(
  status: number,
  text: string,
  header: (name: string) => string | null,
): HttpResponse {
  return {
    status,
    body: parseBody(text),
    requestId: header("x-request-id"),
    retryAfterMs: parseRetryAfter(header("retry-after")),
  };
}

function isTooManyJobs({ body }: HttpResponse): boolean {
  return (body as { code?: unknown } | null)?.code === "too_many_running_jobs";
}

function parseBody(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

function parseRetryAfter(header: string | null): number | null {
  if (header === null) return null;
  const ms = /^[\d.]+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - Date.now();
  return Number.isNaN(ms) ? null : Math.max(0, ms);
}

/**
 * Returns the underlying reason for a network error, such as `ECONNREFUSED`. `fetch` puts the system error in `cause`.
 * If the host has several addresses, that cause is an `AggregateError` with one error per address, and the first is
 * used. It avoids `instanceof`, because under Jest the errors of `fetch` come from another realm.
 */
function reasonOf(error: unknown): string {
  const { code, errors, cause, message } = (error ?? {}) as Partial<AggregateError & { code: unknown }>;
  if (typeof code === "string") return code;
  const inner: unknown = errors?.[0] ?? cause;
  return inner === undefined ? (message ?? String(error)) : reasonOf(inner);
}

export function backoffMs(attempt: number, retryAfterMs: number | null): number {
  if (retryAfterMs) return retryAfterMs * (1 + Math.random() / 10);
  return Math.min(BACKOFF_FIRST_MS * 2 ** attempt, BACKOFF_MAX_MS) * (0.5 + Math.random() / 2);
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, signal?.aborted ? 0 : ms);
    signal?.addEventListener("abort", wake);
  });
}
