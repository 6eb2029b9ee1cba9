import { parseJson } from "../../shared/json.ts";
import { parseRetryAfterMs } from "./back-off.ts";

/** An answer larger than this is not read. A page of a hundred entitlements is about 40 KB. */
export const ANSWER_BYTES_MAX = 5 * 1024 * 1024;

export interface HttpRequest {
  readonly method: "GET" | "POST" | "DELETE";
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

export type HttpOutcome =
  | {
      readonly kind: "answered";
      readonly status: number;
      readonly retryAfterMs: number | null;
      /** The parsed JSON; undefined when the body is not JSON. */
      readonly json: unknown;
    }
  | {
      readonly kind: "lost";
      readonly code: "unreachable" | "timeout" | "bad_answer";
      /** The status, when the head of the answer had arrived. */
      readonly status: number | null;
      readonly reason: string;
      /** Whether the other side can have seen the request. */
      readonly arrived: "no" | "unknown";
    };

/** Errors of Node's fetch that happen before a byte of the request is sent. Others leave the question open. */
const NOT_SENT_CODES = new Set([
  "ECONNREFUSED",
  "ENOTFOUND",
  "EAI_AGAIN",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "UND_ERR_CONNECT_TIMEOUT",
]);

/**
 * Sends one request and reads its answer, all of it within `timeoutMs`. Never throws, and tells nothing of what the
 * runtime threw: those texts may quote headers. The timer is our own, which also ends the wait where a fetch ignores its
 * signal.
 *
 * It is not cleared. Convex's runtime gives the id of a cleared timer to the next one while the old one still runs, and
 * when that ends the new one is forgotten: a back-off would never wake.
 */
export async function exchange(
  fetchFn: typeof fetch,
  request: HttpRequest,
  timeoutMs: number,
): Promise<HttpOutcome> {
  const controller = new AbortController();
  let isOver = false;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const expired = new Promise<HttpOutcome>((resolve) => {
    timer = setTimeout(() => {
      if (isOver) return;
      const reason = `no response within ${timeoutMs} ms`;
      resolve({ kind: "lost", code: "timeout", status: null, reason, arrived: "unknown" });
      controller.abort();
    }, timeoutMs);
  });
  try {
    return await Promise.race([expired, perform(fetchFn, request, controller.signal)]);
  } finally {
    isOver = true;
    // In Node it would keep the process from ending; elsewhere a timer is a number.
    (timer as { unref?: () => void } | undefined)?.unref?.();
  }
}

async function perform(
  fetchFn: typeof fetch,
  request: HttpRequest,
  signal: AbortSignal,
): Promise<HttpOutcome> {
  const { url, method, headers, body } = request;
  let response: Response;
  try {
    response = await fetchFn(url.href, { method, headers, body, signal, redirect: "manual" });
  } catch (thrown) {
    const arrived = wasNotSent(thrown) ? "no" : "unknown";
    const reason = arrived === "no" ? "could not connect" : "the connection was lost";
    return { kind: "lost", code: "unreachable", status: null, reason, arrived };
  }
  const { status } = response;
  // Where `manual` is not honoured, or hides the answer as browsers do, this is still no answer of the API.
  if (response.redirected || response.type === "opaqueredirect") {
    const reason = "the response was a redirect";
    return { kind: "lost", code: "bad_answer", status: null, reason, arrived: "unknown" };
  }
  const text = await readBounded(response);
  // The status alone tells what a refusal means; only a success needs its body.
  if (typeof text !== "string" && response.ok) return { kind: "lost", status, arrived: "unknown", ...text };
  const json = typeof text === "string" ? parseJson(text) : undefined;
  return { kind: "answered", status, retryAfterMs: parseRetryAfterMs(response.headers), json };
}

type Unread = { readonly code: "unreachable" | "bad_answer"; readonly reason: string };

async function readBounded(response: Response): Promise<string | Unread> {
  if (response.body === null) return "";
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  let text = "";
  let bytes = 0;
  try {
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return text + decoder.decode();
      bytes += value.byteLength;
      if (bytes > ANSWER_BYTES_MAX) {
        reader.cancel().catch(() => undefined);
        return { code: "bad_answer", reason: `the response is larger than ${ANSWER_BYTES_MAX} bytes` };
      }
      text += decoder.decode(value, { stream: true });
    }
  } catch {
    return { code: "unreachable", reason: "the connection was lost during the response" };
  }
}

function wasNotSent(thrown: unknown): boolean {
  if (typeof thrown !== "object" || thrown === null || !("cause" in thrown)) return false;
  const { cause } = thrown;
  if (typeof cause !== "object" || cause === null || !("code" in cause)) return false;
  return typeof cause.code === "string" && NOT_SENT_CODES.has(cause.code);
}
