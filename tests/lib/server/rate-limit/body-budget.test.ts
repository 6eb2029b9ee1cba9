import { once } from "node:events";
import { type AddressInfo, connect, type Socket } from "node:net";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { readJsonBody } from "../../../../lib/server/api/body.ts";
import { BodyBudget } from "../../../../lib/server/rate-limit/body-budget.ts";
import { createRequestListener, type FastRoute } from "../../../../lib/server/http/fast-path.ts";
import { type IncomingRequest, webhookGuard } from "../../../../lib/server/rate-limit/guards.ts";
import type { HandlerResponse, PlainRequest } from "../../../../lib/server/http/messages.ts";
import { createWebServer } from "../../../../lib/server/http/node-http.ts";
import { readRawBody } from "../../../../lib/server/http/raw-body.ts";
import { parseHttpResponses } from "../../../scripts/raw-http.ts";

const LIMITS = { allBytesMax: 30_000, clientBytesMax: 20_000, freeBytes: 2_000 };

describe("the memory budget for request bodies", () => {
  function visitOf(client: string, pieces: readonly number[]): IncomingRequest {
    async function* body() {
      for (const bytes of pieces) yield await Promise.resolve(new Uint8Array(bytes));
    }
    const request = { method: "POST", url: "http://localhost/", headers: new Headers(), body: body() };
    return { request, pathname: "/", client: () => client, nowMs: () => 0, hasLeft: () => false };
  }

  /** Reads a body of the given size and keeps it in memory. Returns a function that finishes the request. */
  function hold(room: BodyBudget, client: string, bytes: number): Promise<() => Promise<void>> {
    return new Promise((resolve, reject) => {
      const ended = room.during(visitOf(client, [bytes]), async ({ request }) => {
        await readRawBody(request, bytes);
        await new Promise<void>((answer) => {
          resolve(async () => {
            answer();
            await ended;
          });
        });
      });
      ended.catch(reject);
    });
  }

  test("a client is limited to its share, which is freed when its requests finish", async () => {
    const room = new BodyBudget(LIMITS);
    const answerFirst = await hold(room, "a", 15_000);
    await expect(hold(room, "a", 5_000)).rejects.toMatchObject({ code: "too_many_requests" });
    const answerOther = await hold(room, "b", 5_000);
    await answerFirst();
    const answerNext = await hold(room, "a", 15_000);
    for (const answer of [answerNext, answerOther]) await answer();
    expect(room.bytes).toBe(0);
  });

  test("a client can still send a small body when other clients have used up the budget", async () => {
    const room = new BodyBudget(LIMITS);
    const answers = [await hold(room, "a", 14_000), await hold(room, "b", 14_000)];
    await expect(hold(room, "c", 3_000)).rejects.toMatchObject({ code: "busy" });
    answers.push(await hold(room, "c", 1_000));
    await expect(hold(room, "c", 1_000)).rejects.toMatchObject({ code: "busy" });
    for (const answer of answers) await answer();
    expect(room.bytes).toBe(0);
  });

  // Each row has a heap, and the bodies of 1 MiB that fit it: first without the reserve, and then with it.
  test.each([
    { heapMb: 4_096, large: 128, small: 32 },
    { heapMb: 448, large: 128, small: 32 },
    { heapMb: 288, large: 64, small: 16 },
    { heapMb: 80, large: 8, small: 2 },
  ])("a heap of $heapMb MB holds $large MiB, and a reserve of $small", async ({ heapMb, large, small }) => {
    const MIB = 2 ** 20;
    const reserve = { bytes: 32 * MIB, clientBytesMax: MIB };
    const limits = { allBytesMax: 128 * MIB, clientBytesMax: 48 * MIB, freeBytes: 0, reserve };
    const room = new BodyBudget(limits, heapMb * MIB);
    const fill = async (count: number, bytes: number) => {
      for (let index = 0; index < count; index++) await hold(room, `${bytes} ${index}`, bytes - 512);
      await expect(hold(room, "next", bytes - 512)).rejects.toMatchObject({ code: "busy" });
    };
    await fill(large / 2, 2 * MIB);
    await fill(small, MIB);
  });

  test("the budget takes the heap's size from the last of Node's options", async () => {
    vi.stubEnv("NODE_OPTIONS", "--max-old-space-size=4096 --max_old_space_size=16");
    onTestFinished(() => void vi.unstubAllEnvs());
    const room = new BodyBudget();
    await hold(room, "a", 2 * 2 ** 20 - 512);
    await expect(hold(room, "b", 20_000)).rejects.toMatchObject({ code: "busy" });
  });

  test("a body in many small chunks is charged for the overhead of each chunk", async () => {
    const visit = visitOf("a", Array<number>(100).fill(1));
    const reading = new BodyBudget(LIMITS).during(visit, ({ request }) => readRawBody(request, 100));
    await expect(reading).rejects.toMatchObject({ code: "too_many_requests" });
  });
});

describe("the budget in the request listener", () => {
  const done: HandlerResponse = { status: 200, headers: {}, text: "done" };
  const readRaw = async (request: PlainRequest): Promise<HandlerResponse> => {
    await readRawBody(request, 100_000);
    return done;
  };
  const readJson = async (request: PlainRequest): Promise<HandlerResponse> => {
    await readJsonBody(request, false);
    return done;
  };
  const matches = () => true;
  const READERS: [name: string, route: FastRoute][] = [
    ["a guard", { matches, handle: readRaw, guard: webhookGuard(100_000) }],
    ["a handler", { matches, handle: readRaw }],
    ["a handler of the API", { matches, handle: readJson }],
  ];

  async function open(route: FastRoute) {
    const bodyBudget = new BodyBudget(LIMITS);
    const rest = () => Promise.resolve();
    const listener = createRequestListener({
      routes: [route],
      siteUrl: undefined,
      headers: {},
      rest,
      bodyBudget,
    });
    const server = createWebServer(listener, {
      times: { requestTimeout: 1_000, connectionsCheckingInterval: 20 },
    });
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    onTestFinished(() => {
      server.closeAllConnections();
      server.close();
    });
    const { port } = server.address() as AddressInfo;
    /** Sends a request with this Content-Length, but withholds the last byte of the body. */
    const send = (length: number): Socket => {
      const socket = connect({ host: "127.0.0.1", port }).on("error", () => undefined);
      const head = `POST / HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: ${length}`;
      socket.write(`${head}\r\n\r\n"${"a".repeat(length - 2)}`);
      return socket.setEncoding("latin1");
    };
    return { bodyBudget, send };
  }

  const ENDS: [name: string, end: (socket: Socket) => unknown][] = [
    ["is whole", (socket) => socket.write('"')],
    ["is cut", (socket) => socket.destroy()],
    ["takes too long", () => undefined],
  ];
  const CASES = READERS.flatMap(([reader, route]) =>
    ENDS.map(([how, end]) => [reader, how, route, end] as const),
  );

  test.each(CASES)(
    "a body that %s reads releases its budget when it %s",
    async (_reader, _how, route, end) => {
      const { bodyBudget, send } = await open(route);
      const socket = send(10_000);
      await vi.waitFor(() => expect(bodyBudget.bytes).toBeGreaterThan(10_000), {
        interval: 5,
        timeout: 10_000,
      });
      end(socket);
      await vi.waitFor(() => expect(bodyBudget.bytes).toBe(0), { timeout: 10_000 });
    },
  );

  test.each(READERS)(
    "an oversized body that %s reads is rejected before its end, and is not kept",
    async (_name, route) => {
      const { bodyBudget, send } = await open(route);
      const socket = send(30_000);
      const closed = once(socket, "close");
      const [answer] = (await once(socket, "data")) as [string];
      expect(parseHttpResponses(answer)).toMatchObject([{ status: 429, headers: { "retry-after": "1" } }]);
      expect(bodyBudget.bytes).toBe(0);
      // A client that never sends the rest of the body is also disconnected.
      await closed;
    },
  );
});
