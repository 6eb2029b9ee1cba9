import {
  createServer,
  IncomingMessage,
  type RequestListener,
  type Server,
  type ServerOptions,
  ServerResponse,
} from "node:http";
import type { Duplex } from "node:stream";
import type { Answer, PlainRequest } from "./messages.ts";
import { isHttpSite } from "../site.ts";

/** Stands in for an origin that no handler may build on. */
const ORIGIN = "http://localhost";

/**
 * How long a client may take to send a request, head and all of it, and how often that is looked at. A body has 2 MiB
 * at most, which is 70 KB a second. Node's own defaults leave a connection that sends nothing open for a minute, and
 * one that sends its body byte by byte for five.
 *
 * Between two requests a connection rests longer than the 60 s after which nginx and load balancers give theirs up. With
 * Node's own 5 s they would send a request just as it is closed here, and answer their client 502.
 */
export const REQUEST_TIMES = {
  headersTimeout: 10_000,
  requestTimeout: 30_000,
  connectionsCheckingInterval: 1_000,
  keepAliveTimeout: 65_000,
} as const satisfies ServerOptions;

/**
 * A connection on which nothing moves for so long is closed, for those who ask and never read. Longer than the slowest
 * answer takes to begin (30 s); one that is read slowly goes on.
 */
const STILL_MS_MAX = 60_000;

/** The requests that may switch protocols. On all others an Upgrade header is ignored, as HTTP allows. */
export interface Upgrades {
  readonly matches: (incoming: IncomingMessage) => boolean;
  readonly handle: (incoming: IncomingMessage, socket: Duplex, head: Buffer) => void;
}

export interface WebServerOptions {
  readonly upgrades?: Upgrades | undefined;
  /** Who is slower gets a 408, and the connection is closed. */
  readonly times?: ServerOptions;
  readonly stillMsMax?: number;
  /** Where people reach this server. */
  readonly siteUrl?: string | undefined;
}

/** A server of the web process. */
export function createWebServer(listener: RequestListener, options: WebServerOptions = {}): Server {
  const { times = REQUEST_TIMES, stillMsMax = STILL_MS_MAX, siteUrl, upgrades } = options;
  const isHttp = isHttpSite(siteUrl);
  /** Every head passes here, also one that Node writes by itself. */
  class Outgoing extends ServerResponse {
    override writeHead(status: number, ...rest: [never?, never?]): this {
      // Tells whoever is answered while the server ends not to ask on this connection again.
      if (!server.listening) this.shouldKeepAlive = false;
      if (isHttp) sendCookiesOverHttp(this);
      return super.writeHead(status, ...rest);
    }
  }
  const Incoming = upgrades === undefined ? IncomingMessage : upgradingOnly(upgrades);
  const server: Server = createServer(
    { ...times, IncomingMessage: Incoming, ServerResponse: Outgoing },
    listener,
  );
  if (upgrades !== undefined) server.on("upgrade", upgrades.handle);
  server.timeout = stillMsMax;
  return server;
}

/**
 * With an upgrade listener, Node sends it every request that has an Upgrade header, including API calls of
 * `curl --http2`. Node decides by this property. Replace with `shouldUpgradeCallback` once Node 20 is dropped.
 */
function upgradingOnly({ matches }: Upgrades): typeof IncomingMessage {
  return class extends IncomingMessage {
    declare private wantsUpgrade: boolean;
    get upgrade(): boolean {
      return this.wantsUpgrade && (this.method === "CONNECT" || matches(this));
    }
    set upgrade(value: boolean) {
      this.wantsUpgrade = value;
    }
  };
}

/**
 * The sign-in library marks its cookies `Secure` in every build for production. From http Safari keeps none of those, not
 * even from this machine, and the sign-in would not find its state again. Cookies of ours come without it by themselves.
 */
function sendCookiesOverHttp(outgoing: ServerResponse): void {
  const lines = outgoing.getHeader("set-cookie");
  if (lines === undefined) return;
  const plain = [lines].flat().map((line) => String(line).replaceAll(/; *secure(?=;|$)/gi, ""));
  outgoing.setHeader("set-cookie", plain);
}

/** The request of a Node server as handlers take it. `incoming.url` begins with a slash. */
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
    // Whoever stops reading half-way still has an answer to send: the connection stays, and `endAfterBody` drops the rest.
    body: hasBody(incoming) ? bodyOf(incoming) : null,
  };
}

/** A small body usually arrives with its headers. Taking it from the buffer avoids the listeners of a stream iterator. */
async function* bodyOf(incoming: IncomingMessage): AsyncGenerator<Uint8Array> {
  // The parser reaches the body only after the request listener has returned.
  await Promise.resolve();
  if (incoming.destroyed || incoming.readableLength !== Number(incoming.headers["content-length"]))
    return yield* incoming.iterator({ destroyOnReturn: false });
  const body = incoming.read() as Buffer;
  incoming.resume();
  yield body;
}

/** As in fetch, a GET or HEAD has no body that anybody reads. */
function hasBody(incoming: IncomingMessage): boolean {
  return incoming.method !== "GET" && incoming.method !== "HEAD" && bodyFollows(incoming);
}

/** By the rules of HTTP/1.1. */
function bodyFollows({ headers }: IncomingMessage): boolean {
  return headers["transfer-encoding"] !== undefined || Number(headers["content-length"] ?? 0) > 0;
}

/** Replaces the idle timeout for one request. The signal aborts if the connection closes before the response ends. */
export function keepOpen(outgoing: ServerResponse, silenceMs: number): AbortSignal {
  const left = new AbortController();
  const { socket } = outgoing.req;
  socket.setTimeout(silenceMs);
  if (socket.destroyed) left.abort();
  outgoing.once("close", () => outgoing.writableFinished || left.abort());
  return left.signal;
}

/** Headers that every answer carries unless it has its own of that name. */
export interface CommonHeaders {
  /** Names and values in turn. */
  readonly flat: readonly string[];
  /** In lower case, as answers write theirs. */
  readonly names: ReadonlySet<string>;
}

export function commonHeaders(headers: Readonly<Record<string, string>>): CommonHeaders {
  const names = new Set(Object.keys(headers).map((name) => name.toLowerCase()));
  return { flat: Object.entries(headers).flat(), names };
}

/** The common headers and then the own ones, of which each takes the place of a common one. */
function withOwn({ flat, names }: CommonHeaders, own: readonly (readonly [string, string])[]): string[] {
  const isOwn = (name: string) => own.some(([other]) => other === name.toLowerCase());
  const head = own.some(([name]) => names.has(name))
    ? flat.filter((_, index) => !isOwn(flat[index - (index % 2)]!))
    : flat.slice();
  for (const [name, value] of own) head.push(name, value);
  return head;
}

/**
 * Sends an answer through a Node server, with the common headers. A finished answer is one write.
 * A `Response` streams and waits while the client is slow. A client that has gone ends it quietly. Never rejects.
 */
export async function sendAnswer(
  answer: Answer,
  outgoing: ServerResponse,
  headers: CommonHeaders,
): Promise<void> {
  try {
    if (answer instanceof Response) return await sendResponse(answer, outgoing, headers);
    const { status, text } = answer;
    const own = Object.entries(answer.headers);
    const bytes = text === null ? 0 : Buffer.byteLength(text);
    // Without its length a body is sent in chunks, in two writes instead of one.
    if (text !== null) own.push(["content-length", String(bytes)]);
    outgoing.writeHead(status, withOwn(headers, own));
    if (text === null) outgoing.end();
    // Text of one byte a character is handed to the socket as it is; as UTF-8 it would be looked through and copied.
    else endAfterBody(outgoing, text, bytes === text.length ? "latin1" : "utf8");
  } catch {
    // The head may be sent, so an answer that breaks can only be cut: the client sees that it is incomplete.
    outgoing.destroy();
  }
}

/**
 * Ends an answer when all of its request is here. A connection that is closed over bytes nobody has read is reset, and its
 * client never learns why it was refused; one that stays would keep the next request waiting behind them. The rest is
 * dropped as it comes, for as long as a request may take.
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
  // A client that goes ends a read that waits for its source, too.
  outgoing.once("close", () => void reader?.cancel().catch(() => undefined));
  if (outgoing.req.method === "HEAD") await reader?.cancel();
  else if (reader) await copy(reader, outgoing);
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

/** Resolves when more may be written, or when nobody takes it any more. */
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
