// Sends requests over keep-alive connections, on raw sockets. On two cores a full HTTP client would use as much CPU as
// the server under test, and hide the differences between servers.
import { once } from "node:events";
import { connect, type Socket } from "node:net";

const HEAD_END = "\r\n\r\n";
const LAST_CHUNK = `0${HEAD_END}`;

export interface RequestBatchResult {
  readonly seconds: number;
  /** For each request, the time from sending it to receiving the complete response. */
  readonly responseMs: readonly number[];
  /** The response bodies, in request order. */
  readonly bodies: readonly string[];
}

export interface RequestBatchOptions {
  readonly port: number;
  readonly count: number;
  readonly atATime: number;
  /** Returns the raw text of a request. `lane` is the index of the connection that sends it. */
  readonly requestOf: (index: number, lane: number) => string;
  /** The status that every response must have. */
  readonly status: number;
}

/** Sends `count` requests, `atATime` at once. Throws if a response has an unexpected status or a connection closes. */
export async function sendManyRequests({
  port,
  count,
  atATime,
  requestOf,
  status,
}: RequestBatchOptions): Promise<RequestBatchResult> {
  const sockets = await Promise.all(Array.from({ length: atATime }, () => open(port)));
  const responseMs: number[] = [];
  const bodies: string[] = [];
  let sent = 0;
  const startMs = performance.now();
  const run = async (socket: Socket, lane: number) => {
    while (sent < count) {
      const index = sent++;
      const sentAtMs = performance.now();
      socket.write(requestOf(index, lane));
      bodies[index] = await readResponse(socket, status);
      responseMs.push(performance.now() - sentAtMs);
    }
  };
  await Promise.all(sockets.map(run));
  const seconds = (performance.now() - startMs) / 1000;
  for (const socket of sockets) socket.destroy();
  return { seconds, responseMs, bodies };
}

/** Requests a short link `count` times with a browser's headers, because processing them is part of the server's work. */
export function sendClicks(
  { port, path }: { readonly port: number; readonly path: string },
  count: number,
  atATime: number,
  pathOf: (index: number) => string = () => path,
): Promise<RequestBatchResult> {
  const requestOf = (index: number, lane: number): string =>
    [
      `GET ${pathOf(index)} HTTP/1.1`,
      "host: 127.0.0.1",
      "user-agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/141.0.0.0 Safari/537.36",
      "accept: text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8",
      "accept-language: en-GB,en;q=0.9",
      "accept-encoding: gzip, deflate, br, zstd",
      `referer: https://news.example/item/${lane}`,
      "sec-fetch-mode: navigate",
      HEAD_END.slice(2),
    ].join("\r\n");
  return sendManyRequests({ port, count, atATime, requestOf, status: 302 });
}

/** Builds the raw text of an API POST request with a JSON body. */
export function rawPostRequest(path: string, token: string, body: object): string {
  const text = JSON.stringify(body);
  const head = [
    `POST ${path} HTTP/1.1`,
    "host: 127.0.0.1",
    `authorization: Bearer ${token}`,
    "accept: application/json",
    "content-type: application/json",
    `content-length: ${Buffer.byteLength(text)}`,
  ];
  return head.join("\r\n") + HEAD_END + text;
}

async function open(port: number): Promise<Socket> {
  const socket = connect({ port, host: "127.0.0.1", noDelay: true });
  await once(socket, "connect");
  return socket;
}

/** Waits for the next response on the socket, and returns its body. Rejects if the status is not `status`. */
function readResponse(socket: Socket, status: number): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = "";
    const settle = (error: Error | null, body = "") => {
      socket.off("data", onData).off("close", onClose).off("error", settle);
      if (error) reject(error);
      else resolve(body);
    };
    const onClose = () => settle(new Error("the server closed the connection"));
    const onData = (chunk: Buffer) => {
      text += chunk.toString("latin1");
      const body = bodyOf(text);
      if (body === null) return;
      const isRight = text.startsWith(`HTTP/1.1 ${status} `);
      settle(isRight ? null : new Error(`expected status ${status}: ${text.slice(0, 400)}`), body);
    };
    socket.on("data", onData).on("close", onClose).on("error", settle);
  });
}

/** Returns a response's body, or null if it is still incomplete. Handles chunked, fixed-length and empty bodies. */
function bodyOf(text: string): string | null {
  const headEnd = text.indexOf(HEAD_END);
  if (headEnd === -1) return null;
  const head = text.slice(0, headEnd);
  const body = text.slice(headEnd + HEAD_END.length);
  if (/^transfer-encoding: chunked/im.test(head)) return body.endsWith(LAST_CHUNK) ? body : null;
  const length = Number(/^content-length: (\d+)/im.exec(head)?.[1] ?? 0);
  return body.length >= length ? body : null;
}
