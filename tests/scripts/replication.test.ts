/** @module-tag slow */
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { keepReplicating } from "../../scripts/stack/replication.ts";
import { tempFolder } from "../helpers/running-stack.ts";

test("the end of a slow upload does not make the replica up to date", async () => {
  const uploadEndsMs = [1_000, 60_000, 60_000, 61_000];
  const socket = join(tempFolder(), "s");
  const stop = new AbortController();
  const litestream = createServer(({ url }, response) => {
    const atMs = url === "/list" ? uploadEndsMs.shift() : 0;
    if (uploadEndsMs.length === 0) stop.abort();
    response.end(JSON.stringify({ databases: [{ last_sync_at: new Date(atMs!) }] }));
  });
  await once(litestream.listen(socket), "listening");
  onTestFinished(() => void litestream.close());
  const reported: number[] = [];
  await keepReplicating({
    start: () => once(stop.signal, "abort").then(() => ({ name: "litestream", code: 0, signal: null })),
    repair: () => Promise.resolve(),
    kill: () => stop.abort(),
    socket,
    onSynced: (atMs) => reported.push(atMs),
    signal: stop.signal,
    log: console.error,
  });
  expect(reported).toEqual([1_000, 60_000]);
});
