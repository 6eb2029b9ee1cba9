/** @module-tag slow */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { createClickClient, emptyRecordedClicks, refererPrefix } from "../../scripts/load/follow-clicks.ts";

const TIMEOUT_MS = 1_500;
const PAGES = 10;

test("an export can outlast the timeout while data arrives, and times out when the data stops", async () => {
  const row = (page: number) =>
    `${JSON.stringify({ units: 1, origin: { class: "billable", referrer: `${refererPrefix("r")}${page}` } })}\n`;
  const server = createServer((request, response) => {
    void (async () => {
      for (let page = 1; page <= PAGES; page++) {
        response.write(row(page));
        await sleep(TIMEOUT_MS / 6);
      }
      if (request.url?.includes("whole") === true) response.end();
    })();
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const follower = createClickClient({ url, connections: 2, timeoutMs: TIMEOUT_MS });
  try {
    const recorded = emptyRecordedClicks();
    await follower.readRows({ cycle: "whole", token: "t", runId: "r" }, recorded);
    expect(recorded.rows).toBe(PAGES);
    const silent = follower.readRows({ cycle: "cut", token: "t", runId: "r" }, emptyRecordedClicks());
    await expect(silent).rejects.toThrow("timeout");
  } finally {
    follower.close();
    server.closeAllConnections();
    server.close();
  }
}, 30_000);
