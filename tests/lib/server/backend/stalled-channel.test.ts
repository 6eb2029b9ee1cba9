import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { WebSocketServer } from "ws";
import { CallChannel } from "../../../../lib/server/backend/call-channel.ts";

const TIMEOUT_MS = 20_000;

test("after a timeout on a silent channel, new queries use HTTP until the engine responds", async () => {
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  onTestFinished(() => {
    vi.useRealTimers();
    for (const client of server.clients) client.terminate();
    server.close();
  });
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const channel = new CallChannel(`ws://127.0.0.1:${port}`, "query", TIMEOUT_MS);
  channel.connect();
  const [engine] = await once(server, "connection");
  // The pong proves that the channel's end is open too.
  engine.ping();
  await once(engine, "pong");

  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  const first = channel.send("{}");
  vi.advanceTimersByTime(TIMEOUT_MS / 2);
  // This query is still pending when the first times out, which keeps the channel open.
  const second = channel.send("{}");
  vi.advanceTimersByTime(TIMEOUT_MS / 2);
  await expect(first).rejects.toThrow("no response");
  expect(channel.send("{}")).toBeNull();

  engine.send("2 200 second");
  expect(await second).toEqual({ status: 200, text: "second" });
  const third = channel.send("{}");
  engine.send("3 200 third");
  expect(await third).toEqual({ status: 200, text: "third" });
});
