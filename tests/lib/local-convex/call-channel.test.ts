import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { NoResponseError } from "../../../lib/server/backend/backend-fetch.ts";
import { CHANNEL_PATHS, lineSender } from "../../../lib/shared/call-channel.ts";
import {
  openChannel,
  type SyncBackend,
  startSyncBackend,
  waitUntilTrue,
} from "../../helpers/sync-backend.ts";

let served: SyncBackend;
beforeEach(async () => {
  served = await startSyncBackend({}, { adminKey: "admin-key" });
});
afterEach(() => served.close());

const call = (path: string, args: unknown) => JSON.stringify({ path, args });
const post = async (route: string, body: string) => {
  const response = await fetch(`${served.url}/api/${route}`, { method: "POST", body });
  return `${response.status} ${await response.text()}`;
};
const withoutRequestId = (text: string) => text.replace(/Request ID: \w+/, "");

async function rawSocket(path = CHANNEL_PATHS.mutation) {
  const socket = new WebSocket(served.url + path);
  socket.on("error", () => undefined);
  await once(socket, "open");
  return socket;
}

test.each([
  { name: "text with line breaks", body: call("sync:echo", { text: "a\n\u2028März 😀" }) },
  { name: "a large call", body: call("sync:echo", { text: "x".repeat(200_000) }) },
  { name: "invalid arguments", body: call("sync:echo", { text: 1 }) },
  { name: "a query", body: call("faults:notes", {}) },
  { name: "an internal function", body: call("faults:hidden", {}) },
  { name: "a body that is not JSON", body: "{" },
  { name: "a body that is not an object", body: "1" },
  { name: "deep nesting", body: `{"path":"sync:echo","args":{"text":${"[".repeat(200)}${"]".repeat(200)}}}` },
  { name: "too many values", body: call("sync:echo", { text: Array.from({ length: 500_001 }, () => 0) }) },
])("each channel returns the same response as HTTP for $name", async ({ body }) => {
  for (const [kind, path] of Object.entries(CHANNEL_PATHS)) {
    const socket = await rawSocket(path);
    socket.send(`7 ${body}`);
    const [message] = await once(socket, "message");
    expect(withoutRequestId(String(message))).toBe(withoutRequestId(`7 ${await post(kind, body)}`));
  }
});

test("the query channel runs no mutation", async () => {
  const { send } = await openChannel(served.url, undefined, "query");
  expect(JSON.parse((await send("faults:addNote", { text: "a" }))!.text).status).toBe("error");
  expect(await served.backend.readAll("notes")).toEqual([]);
});

test.each([
  { name: "a line without an id", message: call("sync:nothing", {}), code: 1002 },
  { name: "a message with 33 calls", message: Array(33).fill("1 {}").join("\n"), code: 1009 },
  { name: "a message over the body limit", message: `1 ${"x".repeat(17 * 1024 * 1024)}`, code: 1009 },
])("$name closes the channel, and no later call runs", async ({ message, code }) => {
  const socket = await rawSocket();
  socket.send(message);
  socket.send(`2 ${call("faults:addNote", { text: "late" })}`);
  expect((await once(socket, "close"))[0]).toBe(code);
  expect(await served.backend.readAll("notes")).toEqual([]);
});

test.each([{ origin: "http://localhost" }, { host: "example.com" }, { authorization: "Convex admin-key" }])(
  "a connection with the headers %j is rejected",
  async (headers) => {
    for (const path of Object.values(CHANNEL_PATHS)) {
      const [error] = await once(new WebSocket(served.url + path, { headers }), "error");
      expect(error.message).toContain("403");
    }
  },
);

test("an engine that stops returns the result of every call that it ran", async () => {
  const { send } = await openChannel(served.url);
  const calls = Array.from({ length: 200 }, (_, index) => send("faults:addNote", { text: `${index}` })!);
  await calls[0];
  const stopped = served.stopServer();
  const results = await Promise.allSettled([...calls, send("faults:addNote", { text: "late" })]);
  await stopped;
  const succeeded = results.filter((result) => result.status === "fulfilled" && result.value?.status === 200);
  expect(succeeded).toHaveLength(200);
  expect(await served.backend.readAll("notes")).toHaveLength(200);
});

test.each(["breaks", "hangs"])("a call on a channel that %s fails and is not sent again", async (fault) => {
  let isFaulty = false;
  const sockets: Socket[] = [];
  const proxy = createServer((client) => {
    const engine = connect(Number(new URL(served.url).port), "127.0.0.1");
    sockets.push(client, engine);
    let hasFailed = false;
    client.pipe(engine).on("data", (data) => {
      hasFailed ||= isFaulty;
      if (!hasFailed) client.write(data);
      else if (fault === "breaks") client.destroy();
    });
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void (proxy.close(), sockets.map((socket) => socket.destroy())));
  await once(proxy, "listening");
  const { channel, send } = await openChannel(
    `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
    2_000,
  );

  isFaulty = true;
  await expect(send("faults:addNote", { text: "once" })).rejects.toBeInstanceOf(NoResponseError);
  // Right after the failure the channel returns null, which tells the caller to retry over HTTP.
  expect(send("sync:nothing")).toBeNull();
  isFaulty = false;
  await waitUntilTrue(async () => (channel.connect(), Boolean(await send("sync:nothing"))));
  expect(await served.backend.readAll("notes")).toMatchObject([{ text: "once" }]);
});

test.each([
  { lengths: [1, 65_536, 1], messages: [65_540] },
  { lengths: [1, 65_537, 65_537, 1], messages: [65_539, 65_537, 1] },
])("lines of $lengths characters are sent in messages of $messages", async ({ lengths, messages }) => {
  const sent: number[] = [];
  const send = lineSender(queueMicrotask, (message) => sent.push(message.length));
  for (const length of lengths) send("x".repeat(length));
  await Promise.resolve();
  expect(sent).toEqual(messages);
});
