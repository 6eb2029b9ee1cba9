import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerOptions,
  ServerResponse,
} from "node:http";
import type { Duplex } from "node:stream";
import type { HandlerResponse, PlainRequest } from "./messages.ts";
import { isHttpSite } from "../site.ts";

/** A placeholder origin for request URLs. Handlers must not rely on it. */
const ORIGIN = "http://localhost";

/**
 * How long a client may take to send a request's headers and the whole request, and how often that is checked. A 2 MiB
 * body must therefore arrive at 70 KB a second or faster. Node's defaults would keep a silent connection open for a
 * minute, and a connection that trickles its body for five minutes.
 *
 * An idle connection is kept open for longer than the 60 seconds that nginx and load balancers keep it. With Node's
 * default of 5 seconds, a proxy could send a request just as the connection closes, and return 502 to its client.
 */
export const REQUEST_TIMEOUTS = {
  headersTimeout: 10_000,
  requestTimeout: 30_000,
  connectionsCheckingInterval: 1_000,
  keepAliveTimeout: 65_000,
} as const satisfies ServerOptions;

/**
 * A connection without any traffic for this long is closed, to drop clients that never read their response. It is
 * longer than the slowest response takes to start (30 seconds). A response that is read slowly is not affected.
 */
const IDLE_MS_MAX = 60_000;

/** The requests that may switch protocols. On all others an Upgrade header is ignored, as HTTP allows. */
export interface UpgradeHandler {
  readonly matches: (incoming: IncomingMessage) => boolean;
  readonly handle: (incoming: IncomingMessage, socket: Duplex, head: Buffer) => void;
}

export interface WebServerOptions {
  readonly upgrades?: UpgradeHandler | undefined;
  /** A client that exceeds these timeouts gets a 408, and its connection is closed. */
  readonly times?: ServerOptions;
  readonly idleMsMax?: number;
  /** The site's public URL. */
  readonly siteUrl?: string | undefined;
}

/** Creates the web process's HTTP server. */
export function createWebServer(listener: RequestListener, options: WebServerOptions = {}): Server {
  const { times = REQUEST_TIMEOUTS, idleMsMax = IDLE_MS_MAX, siteUrl, upgrades } = options;
  const isHttp = isHttpSite(siteUrl);
  /** Intercepts the headers of every response, including those that Node writes by itself. */
  class Outgoing extends ServerResponse {
    override writeHead(status: number, ...rest: [never?, never?]): this {
      // During a shutdown, this tells the client not to reuse the connection.
      if (!server.listening) this.shouldKeepAlive = false;
      if (isHttp) sendCookiesOverHttp(this);
      return super.writeHead(status, ...rest);
    }
  }
  // Node would otherwise send every request with an Upgrade header to the upgrade listener, even one of `curl --http2`.
  const shouldUpgradeCallback = (incoming: IncomingMessage): boolean => upgrades?.matches(incoming) ?? false;
  const server: Server = createServer(
    { ...times, shouldUpgradeCallback, ServerResponse: Outgoing },
    listener,
  );
  if (upgrades !== undefined) server.on("upgrade", upgrades.handle);
  server.timeout = idleMsMax;
  return server;
}

/**
 * Removes `Secure` from cookies on an http site. The sign-in library sets that attribute in every production build, and
 * Safari drops such cookies over http, even on localhost, so sign-in would lose its state. Holdfast's own cookies
 * already omit the attribute.
 */
function sendCookiesOverHttp(outgoing: ServerResponse): void {
  const lines = outgoing.getHeader("set-cookie");
  if (lines === undefined) return;
  const plain = [lines].flat().map((line) => String(line).replaceAll(/; *secure(?=;|$)/gi, ""));
  outgoing.setHeader("set-cookie", plain);
}

/** Converts a Node request for the handlers. `incoming.url` must start with a slash. */
export function toRequest(incoming: IncomingMessage): PlainRequest {
  return {
    method: incoming.method ?? "GET",
    url: `${ORIGIN}${incoming.url}`,
    headers: {
      get(name) {
        const value = incoming.headers[name.toLowerCase()];
        return typeof value === "string" ? value : null;
      },
    },
    // A handler that stops reading halfway must still respond, so the connection stays open and `endAfterBody` discards
    // the rest.
    body: hasBody(incoming) ? bodyOf(incoming) : null,
  };
}

/**
 * Yields a request's body. A small body usually arrives with its headers and is taken straight from the buffer, which
 * is cheaper than a stream iterator.
 */
async function* bodyOf(incoming: IncomingMessage): AsyncGenerator<Uint8Array> {
  // Wait a tick, because Node parses the body only after the request listener has returned.
  await Promise.resolve();
  if (incoming.destroyed || incoming.readableLength !== Number(incoming.headers["content-length"]))
    return yield* incoming.iterator({ destroyOnReturn: false });
  // Without a size, `read` returns only the first chunk.
  const body = incoming.read(incoming.readableLength) as Buffer;
  incoming.resume();
  yield body;
}

/** As in fetch, the body of a GET or HEAD request is ignored. */
function hasBody(incoming: IncomingMessage): boolean {
  return incoming.method !== "GET" && incoming.method !== "HEAD" && bodyFollows(incoming);
}

/** Whether the headers announce a body, by the rules of HTTP/1.1. */
function bodyFollows({ headers }: IncomingMessage): boolean {
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > 0;
}

/** Replaces the idle timeout for one request. The signal aborts if the connection closes before the response ends. */
export function keepConnectionOpen(outgoing: ServerResponse, silenceMs: number): AbortSignal {
  const left = new AbortController();
  const { socket } = outgoing.req;
  socket.setTimeout(silenceMs);
  if (socket.destroyed) left.abort();
  outgoing.once("close", () => outgoing.writableFinished || left.abort());
  return left.signal;
}

/** Headers that are added to every response, unless the response already has a header of the same name. */
export interface CommonHeaders {
  /** Alternating names and values. */
  readonly flat: readonly string[];
  /** The names in lower case, as handlers write them. */
  readonly names: ReadonlySet<string>;
}

export function commonHeaders(headers: Readonly<Record<string, string>>): CommonHeaders {
  const names = new Set(Object.keys(headers).map((name) => name.toLowerCase()));
  return { flat: Object.entries(headers).flat(), names };
}

/** Merges a response's headers with the common headers. If both have the same name, the response's header wins. */
function withOwn({ flat, names }: CommonHeaders, own: readonly (readonly [string, string])[]): string[] {
  const isOwn = (name: string) => own.some(([other]) => other === name.toLowerCase());
  const head = own.some(([name]) => names.has(name))
    ? flat.filter((_, index) => !isOwn(flat[index - (index % 2)]!))
    : flat.slice();
  for (const [name, value] of own) head.push(name, value);
  return head;
}

/**
 * Sends a response with the common headers. A complete response takes one write, and a `Response` is streamed with
 * backpressure. If the client has disconnected, it ends silently. It never rejects.
 */
export async function sendHandlerResponse(
  reply: HandlerResponse,
  outgoing: ServerResponse,
  headers: CommonHeaders,
): Promise<void> {
  try {
    if (reply instanceof Response) return await sendResponse(reply, outgoing, headers);
    const { status, text } = reply;
    const own = Object.entries(reply.headers);
    const bytes = text === null ? 0 : Buffer.byteLength(text);
    // Without a length, the body would be chunked, which takes two writes instead of one.
    if (text !== null) own.push(["content-length", String(bytes)]);
    outgoing.writeHead(status, withOwn(headers, own));
    if (text === null) outgoing.end();
    // ASCII text is passed to the socket as latin1, which avoids scanning and copying it as UTF-8.
    else endAfterBody(outgoing, text, bytes === text.length ? "latin1" : "utf8");
  } catch {
    // The headers may already be sent, so the connection is closed, which shows the client that the response is
    // incomplete. HTTP/1.0 needs a reset for that, because there a close marks the end of the body.
    if (outgoing.req.httpVersion === "1.0") outgoing.socket?.resetAndDestroy();
    outgoing.destroy();
  }
}

/**
 * Ends a response once its whole request has arrived, discarding any unread body within the request timeout. Closing
 * the connection with unread bytes would reset it, so the client would never see why it was refused. Leaving the bytes
 * unread would block the next request on the connection.
 */
function endAfterBody(outgoing: ServerResponse, text = "", encoding: "latin1" | "utf8" = "utf8"): void {
  const { req } = outgoing;
  if (req.complete || !bodyFollows(req)) return void outgoing.end(text, encoding);
  if (text !== "") outgoing.write(text, encoding);
  const end = () => void outgoing.end();
  req.once("end", end).once("close", end).resume();
}

async function sendResponse(
  response: Response,
  outgoing: ServerResponse,
  headers: CommonHeaders,
): Promise<void> {
  outgoing.writeHead(response.status, withOwn(headers, [...response.headers]));
  const reader = response.body?.getReader();
  // If the client disconnects, a read that is waiting for its source is cancelled too.
  outgoing.once("close", () => void reader?.cancel().catch(() => undefined));
  // Node keeps the headers until the first chunk. A client would time out on a slow one, and send its call again.
  const flushing = setImmediate(() => outgoing.flushHeaders());
  if (outgoing.req.method === "HEAD") await reader?.cancel();
  else if (reader) await copy(reader, outgoing);
  clearImmediate(flushing);
  endAfterBody(outgoing);
}

async function copy(
  reader: ReadableStreamDefaultReader<Uint8Array>,
  outgoing: ServerResponse,
): Promise<void> {
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    if (!outgoing.write(value)) await drained(outgoing);
  }
}

/** Resolves when more data can be written, or the connection has closed. */
function drained(outgoing: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      outgoing.off("drain", done);
      outgoing.off("close", done);
      resolve();
    };
    outgoing.on("drain", done);
    outgoing.on("close", done);
  });
}
