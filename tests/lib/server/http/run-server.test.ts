import { once } from "node:events";
import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { afterEach, describe, expect, test } from "vitest";
import type { LogEvent } from "../../../../lib/server/deps.ts";
import type { HandlerResponse } from "../../../../lib/server/http/messages.ts";
import {
  commonHeaders,
  createWebServer,
  sendHandlerResponse,
  toRequest,
} from "../../../../lib/server/http/node-http.ts";
import { runServer } from "../../../../lib/server/http/run-server.ts";
import { parseHttpResponses, sendRaw } from "../../../scripts/raw-http.ts";

/** A body that is larger than the client's and the server's socket buffers combined. */
const LONG_BODY = Buffer.alloc(16 * 1024 * 1024);
const GET = "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n";

interface Running {
  readonly port: number;
  readonly server: Server;
  readonly stop: () => void;
  readonly ended: Promise<void>;
  readonly logged: LogEvent[];
}

let running: Running | null = null;
afterEach(async () => {
  running?.stop();
  running?.server.closeAllConnections();
  await running?.ended;
  running = null;
});

/** Runs a server until the test ends. By default, a shutdown waits an hour for responses in progress. */
async function run(server: Server, limits: { responsesWaitMs?: number; connectionsMax?: number } = {}) {
  const stopping = new AbortController();
  const logged: LogEvent[] = [];
  const ended = runServer(server, {
    hostname: "127.0.0.1",
    port: 0,
    stop: stopping.signal,
    responsesWaitMs: 3_600_000,
    log: (event) => void logged.push(event),
    ...limits,
  });
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  running = { port, server, ended, logged, stop: () => stopping.abort() };
  return running;
}

/** Creates a listener that passes each pending response to the test instead of sending it. */
function heldResponses(): { listener: RequestListener; next: () => Promise<ServerResponse> } {
  const held: ServerResponse[] = [];
  let wake: () => void = () => undefined;
  return {
    listener(_incoming, outgoing) {
      held.push(outgoing);
      wake();
    },
    async next() {
      while (held.length === 0) await new Promise<void>((resolve) => (wake = resolve));
      return held.shift()!;
    },
  };
}

function sendGet(port: number): Socket {
  const socket = connect({ host: "127.0.0.1", port }).setEncoding("latin1");
  socket.write(GET);
  return socket;
}

/** Requests a shutdown, and waits until the server has received the signal. */
async function stopNow({ stop }: Running): Promise<void> {
  stop();
  await setImmediate();
}

describe("a shutdown", () => {
  test("finishes the responses in progress, and sends them with Connection: close", async () => {
    const { listener, next } = heldResponses();
    const here = await run(createWebServer(listener));
    const answer = text(sendGet(here.port));
    const outgoing = await next();
    await stopNow(here);
    outgoing.writeHead(200, { "content-length": "4" }).end("done");
    await here.ended;
    expect(parseHttpResponses(await answer)).toMatchObject([
      { headers: { connection: "close" }, body: "done" },
    ]);
  });

  test("closes a connection whose response had already started, once that response ends", async () => {
    const { listener, next } = heldResponses();
    const here = await run(createWebServer(listener));
    const answer = text(sendGet(here.port));
    const outgoing = await next();
    outgoing.writeHead(200, { "content-length": "4" }).write("do");
    await stopNow(here);
    outgoing.end("ne");
    await here.ended;
    expect(parseHttpResponses(await answer)).toMatchObject([
      { headers: { connection: "keep-alive" }, body: "done" },
    ]);
  });

  test("does not truncate a response that its client is still reading", async () => {
    const { listener, next } = heldResponses();
    const here = await run(createWebServer(listener));
    const socket = sendGet(here.port);
    const outgoing = await next();
    outgoing.end(LONG_BODY);
    await stopNow(here);
    await once(socket.resume(), "close");
    expect(socket.bytesRead).toBeGreaterThan(LONG_BODY.length);
    await here.ended;
  });

  test("waits at most the configured time for a response that never finishes", async () => {
    const { listener, next } = heldResponses();
    const { port, stop, ended } = await run(createWebServer(listener), { responsesWaitMs: 20 });
    const answer = text(sendGet(port));
    await next();
    stop();
    await ended;
    expect(await answer).toBe("");
  });
});

describe("a running server", () => {
  const hello: RequestListener = (_incoming, outgoing) => void outgoing.end("hello");

  test("keeps running after accept errors", async () => {
    const { port, server, logged } = await run(createWebServer(hello));
    for (const message of ["accept EMFILE", "accept ECONNABORTED"]) server.emit("error", new Error(message));
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toBe("hello");
    expect(logged.map(({ message }) => message)).toEqual(["accept EMFILE", "accept ECONNABORTED"]);
  });

  test("fails to start on a port that is in use", async () => {
    const { port } = await run(createWebServer(hello));
    const options = { hostname: "127.0.0.1", port, responsesWaitMs: 0, log: () => undefined };
    const second = runServer(createWebServer(hello), { ...options, stop: new AbortController().signal });
    await expect(second).rejects.toMatchObject({ code: "EADDRINUSE" });
  });

  test("keeps an idle connection open longer than load balancers do, so that they close it first", async () => {
    const { port } = await run(createWebServer(hello));
    const socket = sendGet(port);
    const [first] = (await once(socket, "data")) as [string];
    const [, seconds] = /keep-alive: timeout=(\d+)/i.exec(first) ?? [];
    expect(Number(seconds)).toBeGreaterThan(60);
    socket.destroy();
  });

  test("closes idle connections at the connection limit, so that the next client can connect", async () => {
    const { port, logged } = await run(createWebServer(hello), { connectionsMax: 2 });
    const resting = [sendGet(port), sendGet(port)];
    const closed = resting.map((socket) => once(socket, "close"));
    await Promise.all(resting.map((socket) => once(socket, "data")));
    await once(connect({ host: "127.0.0.1", port }).resume(), "close");
    await Promise.all(closed);
    expect(await (await fetch(`http://127.0.0.1:${port}/`)).text()).toBe("hello");
    expect(logged).toEqual([{ event: "too_many_connections", connectionsMax: 2 }]);
  });

  /** Cookies as the sign-in library writes them. The test sends them both with and without an explicit `writeHead`. */
  const COOKIES = ["state=a; Path=/; Secure; HttpOnly; SameSite=lax", "secure=Secure; Path=/; secure"];
  test.each([
    ["http://localhost:3000", ["state=a; Path=/; HttpOnly; SameSite=lax", "secure=Secure; Path=/"]],
    ["https://app.example.com", COOKIES],
    [undefined, COOKIES],
  ])("sends cookies that Safari also accepts, for the site %s", async (siteUrl, expected) => {
    const listener: RequestListener = ({ url }, outgoing) => {
      outgoing.setHeader("set-cookie", COOKIES);
      if (url === "/explicit") outgoing.writeHead(307, { location: "/" });
      outgoing.end();
    };
    const { port } = await run(createWebServer(listener, { siteUrl }));
    for (const path of ["/explicit", "/implicit"]) {
      const { headers } = await fetch(`http://127.0.0.1:${port}${path}`, { redirect: "manual" });
      expect(headers.getSetCookie()).toEqual(expected);
    }
  });

  test("closes the connection of a client that never reads", async () => {
    const { listener, next } = heldResponses();
    const { port } = await run(createWebServer(listener, { idleMsMax: 1_000 }));
    const socket = connect({ host: "127.0.0.1", port }).on("error", () => undefined);
    socket.write(GET);
    const outgoing = await next();
    outgoing.end(LONG_BODY);
    await once(outgoing, "close");
    expect(outgoing.req.socket.destroyed).toBe(true);
    socket.destroy();
  });
});

test("a stream that fails resets an HTTP/1.0 connection, where a close would mark its end", async () => {
  let source!: ReadableStreamDefaultController<Uint8Array>;
  const body = new ReadableStream<Uint8Array>({ start: (controller) => void (source = controller) });
  source.enqueue(Buffer.from("row\n"));
  const { port } = await run(
    createWebServer(
      (_incoming, outgoing) => void sendHandlerResponse(new Response(body), outgoing, commonHeaders({})),
    ),
  );
  const client = connect(port, "127.0.0.1");
  client.write("GET / HTTP/1.0\r\n\r\n");
  await once(client, "data");
  source.error(new Error("the engine crashed"));
  await expect(once(client, "close")).rejects.toMatchObject({ code: "ECONNRESET" });
});

describe("a large body that is rejected midway", () => {
  const MEGABYTE = "a".repeat(1024 * 1024);
  /** The size of the request body. It is more than the OS can buffer before the server starts reading. */
  const MEGABYTES = 32;
  const CHUNKS = `${`100000\r\n${MEGABYTE}\r\n`.repeat(MEGABYTES)}0\r\n\r\n`;
  const head = (rest: string) => `POST / HTTP/1.1\r\nHost: localhost\r\n${rest}\r\n\r\n`;

  const plain = (status: number): HandlerResponse => ({ status, headers: {}, text: "answer" });
  async function refuse(incoming: IncomingMessage, outgoing: ServerResponse, answer = plain): Promise<void> {
    const { body } = toRequest(incoming);
    // One chunk is enough to detect that the body is too large.
    if (body !== null) for await (const _chunk of body) break;
    await sendHandlerResponse(answer(incoming.method === "POST" ? 413 : 200), outgoing, commonHeaders({}));
  }
  const listener: RequestListener = (incoming, outgoing) => void refuse(incoming, outgoing);

  test.each([
    ["chunked", "Transfer-Encoding: chunked", CHUNKS],
    ["with Content-Length", `Content-Length: ${MEGABYTE.length * MEGABYTES}`, MEGABYTE.repeat(MEGABYTES)],
  ])("%s: the server drains the body, and the client receives the response", async (_name, framing, body) => {
    const { port, server } = await run(createWebServer(listener));
    const connected = once(server, "connection") as Promise<[Socket]>;
    const bytes = head(`Connection: close\r\n${framing}`) + body;
    expect(parseHttpResponses(await sendRaw(port, bytes))).toMatchObject([{ status: 413, body: "answer" }]);
    const [connection] = await connected;
    expect(connection.bytesRead).toBe(bytes.length);
  });

  test.each<[name: string, answer: (status: number) => HandlerResponse]>([
    ["a buffered response", plain],
    ["a streamed response", (status) => new Response("answer", { status })],
  ])("after %s, the next request on the connection is served", async (_name, answer) => {
    const { port } = await run(createWebServer((...asked) => void refuse(...asked, answer)));
    const next = "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    const stream = await sendRaw(port, head("Transfer-Encoding: chunked") + CHUNKS + next);
    expect(parseHttpResponses(stream).map(({ status }) => status)).toEqual([413, 200]);
  });
});
