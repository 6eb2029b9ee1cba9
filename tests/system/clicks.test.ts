import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createApiClient, callOrThrow } from "../../scripts/support/api-client.ts";
import { WEB_SERVER_BUNDLE } from "../../scripts/build/serve-bundle.ts";
import { startTempStack, type TempStack } from "../../scripts/support/temp/stack.ts";
import { recordedReferrers, startClicking } from "../scripts/clicking.ts";
import { lastLine, runScript } from "../scripts/run-script.ts";

/** Tests short links on the real processes, from the click to the meter and across a kill of the web process. */
const TIMEOUT_MS = 5 * 60_000;

let folder = "";
let stacks: TempStack[] = [];
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-clicks-"));
  stacks = [];
});
afterEach(async () => {
  await Promise.all(stacks.map((stack) => stack.stop()));
  rmSync(folder, { recursive: true, force: true });
});

async function start(): Promise<TempStack> {
  const stack = await startTempStack(join(folder, "data"));
  stacks.push(stack);
  return stack;
}

test(
  "every click is recorded once, the ledger, sent and meter totals are equal, and the reconciler reports a match",
  async () => {
    const stack = await start();
    const run = await runScript([
      "scripts/load.mjs",
      "new",
      "--clicks=1000",
      "--concurrency=100",
      `--url=${stack.url}`,
      `--operator-key=${stack.operatorKey}`,
      "--json",
    ]);
    expect(run.status).toBe(0);
    expect(JSON.parse(lastLine(run.stdout))).toMatchObject({
      sent: 1000,
      redirected: 1000,
      recorded: 1000,
      billable: 1000,
      lost: 0,
      ledger: 1000,
      reported: 1000,
      meter: 1000,
      isAtProvider: true,
      verdict: "match",
    });
  },
  TIMEOUT_MS,
);

/** Returns the id of a stack's web process. */
function webPid(stack: TempStack): number {
  const { stdout } = spawnSync("ps", ["-A", "-o", "pid=,ppid=,args="], { encoding: "utf8" });
  const rows = stdout.split("\n").map((row) => row.trim().split(/\s+/));
  const row = rows.find(
    ([, parent, ...args]) => Number(parent) === stack.pid && args.includes(WEB_SERVER_BUNDLE),
  );
  return Number(row?.[0]);
}

test(
  "SIGKILL of the web process under load loses no redirected click and counts none twice",
  async () => {
    const first = await start();
    const client = createApiClient({ url: first.url, connections: 1, timeoutMs: 20_000 });
    const call = (method: "GET" | "POST", path: string, token: string, body?: object) =>
      callOrThrow(client, { method, path, token, ...(body === undefined ? {} : { body }) });
    const { account } = await call("POST", "/accounts", first.operatorKey, { name: "killed" });
    const { secret } = await call("POST", `/accounts/${account.id}/keys`, first.operatorKey, {});
    const { link } = await call("POST", "/links", secret, { target: "https://example.com/" });
    client.close();

    const { answered, ended } = startClicking(`${first.url}/${link.code}`, 20);
    while (answered.length <= 100) await sleep(50);
    process.kill(webPid(first), "SIGKILL");
    await ended;
    await expect
      .poll(async () => (await fetch(`${first.url}/api/health`)).ok, { timeout: 60_000 })
      .toBe(true);

    const recorded = await recordedReferrers(first.url, secret, answered);
    expect(answered.filter((referer) => !recorded.includes(referer))).toEqual([]);
    expect(new Set(recorded).size).toBe(recorded.length);
  },
  TIMEOUT_MS,
);
