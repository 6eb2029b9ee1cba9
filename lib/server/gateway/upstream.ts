import http from "node:http";
import https from "node:https";
import { pipeline, Readable } from "node:stream";
import { createBrotliDecompress, createUnzip } from "node:zlib";
import type { Model } from "../../rules/gateway/model.ts";
import type { PlainRequest } from "../http/messages.ts";
import { errorBody, type GatewayError } from "./errors.ts";
import { withResend } from "./resend.ts";

/** Requests to model servers. They use node:http, because `fetch` gives up after five silent minutes. */

/** The limit for a response body. The largest normal one is a batch of embeddings. */
const RESPONSE_LENGTH_MAX = 128 * 1024 * 1024;
/**
 * Idle connections are closed after four seconds. Many servers close them after five, and a request sent at that moment
 * would be lost.
 */
const KEEP_ALIVE = { keepAlive: true, timeout: 4_000 };
const AGENTS = { http: new http.Agent(KEEP_ALIVE), https: new https.Agent(KEEP_ALIVE) };
/**
 * A request whose reused connection is reset within this time is sent again, because llama.cpp closes a connection
 * after a stream without notice. After a later reset, the model may already have started.
 */
const STALE_RESET_MS = 1_000;
/** The response headers to relay. Rate limit and account headers are left out, because they describe the operator's key. */
const RESPONSE_HEADERS = ["x-request-id", "request-id", "retry-after", "retry-after-ms", "x-should-retry"];
/**
 * The shortest upstream key that is redacted from errors. Local servers accept placeholder keys such as "none", which
 * can also occur in an ordinary message.
 */
const SECRET_LENGTH_MIN = 8;

export interface UpstreamRequest {
  readonly model: Model;
  readonly path: string;
  readonly client: Pick<PlainRequest, "headers" | "url">;
  /** Pass a prompt as a Buffer. The request keeps its body while it waits, and a string would use the heap. */
  readonly body: Buffer | string;
  readonly keys: ReadonlyMap<string, string>;
  readonly silenceMs: number;
}

export interface UpstreamResponse {
  readonly status: number;
  /** The headers that the client may see. */
  readonly headers: Record<string, string>;
  /** Yields strings. */
  readonly body: Readable;
  /** Removes the upstream key from an error that quotes it. */
  readonly redact: (text: string) => string;
}

export interface UpstreamCall {
  readonly response: Promise<UpstreamResponse>;
  /** Closes the connection. The response or its body fails with `reason`. */
  readonly cancel: (reason: Error) => void;
}

/** The request never reached the model server. */
class CannotConnect extends Error {
  override readonly name = "CannotConnect";
}

export function callUpstream({ model, path, client, body, keys, silenceMs }: UpstreamRequest): UpstreamCall {
  const url = new URL(model.baseUrl + path);
  const key = keys.get(url.origin);
  const headers: Record<string, string> = {
    "content-type": "application/json",
    "accept-encoding": "identity",
  };
  if (model.protocol === "anthropic") {
    const beta = client.headers.get("anthropic-beta");
    if (beta !== null) headers["anthropic-beta"] = beta;
    headers["anthropic-version"] = client.headers.get("anthropic-version") ?? "2023-06-01";
    if (client.url.endsWith("?beta=true")) url.search = "beta=true";
    if (key !== undefined) headers["x-api-key"] = key;
  } else if (key !== undefined) headers.authorization = `Bearer ${key}`;

  const post = (agent: http.Agent | false): http.ClientRequest =>
    (url.protocol === "https:" ? https : http)
      .request(url, { method: "POST", headers, agent, timeout: silenceMs })
      .end(body);
  const request = post(url.protocol === "https:" ? AGENTS.https : AGENTS.http);
  const first = follow(request, key);
  if (!request.reusedSocket) return first;
  const sentAtMs = performance.now();
  const outcome = first.response.catch((error: unknown) => {
    const isReset = ["ECONNRESET", "EPIPE"].includes(causeOf(error));
    if (isReset && performance.now() - sentAtMs < STALE_RESET_MS) return null;
    throw error;
  });
  return withResend(first, outcome, () => follow(post(false), key));
}

/**
 * Listens for a request's response. It is separate from `callUpstream` so that the listeners of a long stream do not
 * keep the request body in memory.
 */
function follow(request: http.ClientRequest, key = ""): UpstreamCall {
  let incoming: http.IncomingMessage | undefined;
  let isConnected = false;
  let cancelledWith: Error | undefined;
  const cancel = (reason: Error): void => void (incoming ?? request).destroy((cancelledWith = reason));
  const redact = (text: string): string =>
    key.length < SECRET_LENGTH_MIN ? text : text.replaceAll(key, "[upstream key]");
  const response = new Promise<UpstreamResponse>((resolve, reject) => {
    request.on("socket", (socket) => {
      isConnected = request.reusedSocket;
      if (!isConnected)
        socket.once(request.protocol === "https:" ? "secureConnect" : "connect", () => (isConnected = true));
    });
    request.on("error", (error) =>
      reject(isConnected || error === cancelledWith ? error : new CannotConnect(causeOf(error))),
    );
    request.on("timeout", () =>
      cancel(
        isConnected
          ? new DOMException("The model server was silent.", "TimeoutError")
          : new CannotConnect("ETIMEDOUT"),
      ),
    );
    request.on("response", (message) => {
      incoming = message;
      const isJson = /json/i.test(message.headers["content-type"] ?? "json");
      const headers: Record<string, string> = {
        "content-type": isJson ? "application/json" : (message.headers["content-type"] ?? ""),
        "cache-control": "no-store",
      };
      for (const name of RESPONSE_HEADERS) {
        const value = message.headers[name];
        if (typeof value === "string") headers[name] = redact(value);
      }
      resolve({
        status: message.statusCode ?? 502,
        headers,
        body: decodedBody(message).setEncoding("utf8"),
        redact,
      });
    });
  });
  return { response, cancel };
}

/** Some servers compress although the request asked them not to. */
function decodedBody(message: http.IncomingMessage): Readable {
  const encoding = message.headers["content-encoding"]?.toLowerCase() ?? "";
  if (!["gzip", "deflate", "br"].includes(encoding)) return message;
  // The callback can ignore errors, because `pipeline` also passes them to the returned stream's reader.
  return pipeline(message, encoding === "br" ? createBrotliDecompress() : createUnzip(), () => undefined);
}

/** Calls `resend` if the server rejects the `stream_options` of the first call. Strict servers do not know that field. */
export function retryWithoutStreamOptions(first: UpstreamCall, resend: () => UpstreamCall): UpstreamCall {
  return withResend(first, first.response.then(unlessOptionsRejected), resend);
}

async function unlessOptionsRejected(response: UpstreamResponse): Promise<UpstreamResponse | null> {
  if (response.status !== 400 && response.status !== 422) return response;
  // If the error's body cannot be read, still return the rejection, so that the call is not billed.
  const text = await readText(response.body).catch((error: unknown) => errorBody(upstreamFailure(error)));
  return /stream_options|include_usage/.test(text) ? null : { ...response, body: Readable.from([text]) };
}

export function readText(body: Readable): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = "";
    body.on("data", (chunk: string) => {
      text += chunk;
      if (text.length > RESPONSE_LENGTH_MAX)
        body.destroy(new RangeError(`the response is longer than ${RESPONSE_LENGTH_MAX} characters`));
    });
    body.on("end", () => resolve(text)).on("error", reject);
  });
}

/**
 * Builds the error for a model call that got no complete response. The message does not reveal the model server's
 * address.
 */
export function upstreamFailure(error: unknown): GatewayError {
  if ((error as Error).name === "TimeoutError")
    return { status: 504, code: "upstream_timeout", message: "The model server stopped responding." };
  const message =
    error instanceof CannotConnect
      ? `The gateway cannot connect to the model server (${error.message}).`
      : `The model server's response is missing or incomplete (${causeOf(error)}).`;
  return { status: 502, code: "upstream_failed", message };
}

function causeOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return typeof code === "string" ? code : message;
}
