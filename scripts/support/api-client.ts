// The scripts' client for /api/v1. It uses the SDK's timeouts and retries, but takes an API key per call and returns
// raw responses.
import { setMaxListeners } from "node:events";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { HoldfastConnectionError } from "../../lib/sdk/errors.ts";
import { jsonHeaders, send } from "../../lib/sdk/transport.ts";
import { CliError } from "./cli.ts";
import { createPool } from "./http-pool.ts";

/** A response's parsed JSON, or its text. */
// oxlint-disable-next-line typescript/no-explicit-any -- each script reads the fields of its own endpoints
type Body = any;

export type Answer = { status: number; body: Body; retryAfterMs: number | null };
export type Call = {
  method: "GET" | "POST" | "PUT" | "DELETE";
  path: string;
  token: string;
  body?: unknown;
  retrySeconds?: number;
  busySeconds?: number;
};
export type ApiClient = {
  call(request: Call): Promise<Answer>;
  close(): void;
  readonly url: string;
  readonly requests: number;
};

/**
 * `retrySeconds` is how long a call is retried after connection errors, 408, 502, 503 and 504. A call can override it.
 * Only use retries for calls that are safe to send twice. A call with `busySeconds` is instead retried only while the
 * server has not taken it: after a 429 or a refused connection.
 */
export function createApiClient({
  url,
  connections,
  timeoutMs,
  retrySeconds = 0,
}: {
  url: string;
  connections: number;
  timeoutMs: number;
  retrySeconds?: number;
}): ApiClient {
  const pool = createPool(url, connections);
  const closed = new AbortController();
  setMaxListeners(0, closed.signal);
  return {
    url,
    get requests() {
      return pool.requests;
    },
    close() {
      closed.abort(new HoldfastConnectionError("closed"));
      pool.close();
    },
    call: (call) =>
      send(pool.transport, {
        method: call.method,
        url: `${url}/api/v1${call.path}`,
        headers: jsonHeaders(call.token),
        body: JSON.stringify(call.body),
        timeoutMs,
        retryForMs: (call.busySeconds ?? call.retrySeconds ?? retrySeconds) * 1000,
        isIdempotent: call.busySeconds === undefined,
        // By default, do not retry a 429, because a load run counts it as a refusal.
        retryRateLimits: call.busySeconds !== undefined,
        signal: closed.signal,
      }),
  };
}

/** Describes an unexpected response in one line, including the next step if the response suggests one. */
export function describeUnexpectedResponse({ method, path }: Call, { status, body }: Answer): string {
  const isObject = typeof body === "object" && body !== null;
  const detail = isObject ? (body.detail ?? body.title ?? body.code) : body;
  const next = isObject && typeof body.next === "string" ? ` ${body.next}` : "";
  return `${method} /api/v1${path} returned ${status}${detail ? `: ${String(detail).slice(0, 300)}` : ""}${next}`;
}

/**
 * Makes a call that must succeed. Throws CliError if the server is unreachable or the status is not 2xx.
 * @returns the response body
 */
export async function callOrThrow(client: ApiClient, call: Call): Promise<Body> {
  let response;
  try {
    response = await client.call(call);
  } catch (error) {
    if (error instanceof HoldfastConnectionError) {
      throw new CliError(
        `cannot reach the server at ${client.url} (${error.reason}); check --url, or start it with: npm start`,
        {
          cause: error,
        },
      );
    }
    throw error;
  }
  // A redirect is an error too, because it means that the API is at another URL.
  if (response.status < 200 || response.status > 299)
    throw new CliError(describeUnexpectedResponse(call, response));
  return response.body;
}

/** A cold Convex deployment loads a function's module within its time limit, so a first read can get 503. */
const OPENING_RETRY_SECONDS = 10;

/**
 * Makes a read that precedes a measurement, and retries it for at least `OPENING_RETRY_SECONDS`.
 * @returns the response body
 */
export function openingRead(
  client: ApiClient,
  path: string,
  token: string,
  retrySeconds: number = 0,
): Promise<Body> {
  return callOrThrow(client, {
    method: "GET",
    path,
    token,
    retrySeconds: Math.max(retrySeconds, OPENING_RETRY_SECONDS),
  });
}

/** Returns the given operator key, or else reads it from the local data directory. */
export function readOperatorKey({
  operatorKey,
  dataDir,
  otherwise = "pass --operator-key, --data-dir or --api-key",
}: {
  operatorKey: string | undefined;
  dataDir: string;
  otherwise?: string;
}): string {
  if (operatorKey !== undefined) return operatorKey;
  const path = join(resolve(dataDir), "operator-key");
  try {
    return readFileSync(path, "utf8").trim();
  } catch (cause) {
    const code = cause instanceof Error && "code" in cause ? String(cause.code) : String(cause);
    throw new CliError(`no operator key in ${path} (${code}); start the server once, or ${otherwise}`, {
      cause,
    });
  }
}
