import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import OpenAI from "openai";
import { expect, onTestFinished, test } from "vitest";
import { Holdfast } from "../../lib/sdk/index.ts";
import { lockOwner } from "../../lib/shared/file-lock.ts";
import { HANDOVER_SIGNAL } from "../../scripts/stack/handover.ts";
import { freePort } from "../../scripts/stack/ports.ts";
import { startTempStack } from "../../scripts/support/temp/stack.ts";
import { hasNginx, runNginx } from "../helpers/nginx.ts";
import { hasReplicaTools } from "../helpers/replica.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";
import { bearer } from "../kinde-emulator/calls.ts";

const FIRST = 'data: {"choices":[{"delta":{"content":"word"}}]}\n\n';
const LAST = 'data: {"choices":[],"usage":{"prompt_tokens":30,"completion_tokens":12}}\n\ndata: [DONE]\n\n';

async function startProxy(
  firstPort: number,
): Promise<{ url: string; moveTo: (port: number) => Promise<void> }> {
  const address = `127.0.0.1:${await freePort()}`;
  const url = `http://${address}`;
  const site = (port: number): string => `
    keepalive_timeout 0;
    upstream holdfast { server 127.0.0.1:${port}; keepalive 64; }
    server {
      listen ${address};
      location = /port { return 200 "${port}"; }
      location / { proxy_pass http://holdfast; proxy_http_version 1.1; proxy_buffering off; proxy_set_header Connection ""; }
    }`;
  const serves = (port: number) =>
    expect.poll(async () => await (await fetch(`${url}/port`)).json()).toBe(port);
  const nginx = runNginx(site(firstPort));
  await serves(firstPort);
  return {
    url,
    async moveTo(port) {
      nginx.reload(site(port));
      await serves(port);
    },
  };
}

test.skipIf(!hasNginx)(
  "a handover under steady streams fails no call and bills each once",
  { timeout: 180_000 },
  async () => {
    let endLongCall: (() => void) | undefined;
    const model = createServer((request, response) => {
      request.resume();
      response.writeHead(200, { "content-type": "text/event-stream" }).write(FIRST);
      const end = (): void => void response.end(LAST);
      if (endLongCall === undefined) endLongCall = end;
      else setTimeout(end, 100);
    });
    await once(model.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => model.close().closeAllConnections());
    const [dataDir, more] = [tempFolder(), ["--api-only", "--handover", "--drain-seconds=120"]];
    if (hasReplicaTools) more.push(`--replica-url=file://${tempFolder()}`);
    const old = await runStack(dataDir, more);
    const baseUrl = `http://127.0.0.1:${(model.address() as AddressInfo).port}/v1`;
    const operator = new Holdfast({ baseUrl: old.url, apiKey: old.operatorKey });
    await operator.call("putModel", { name: "m", protocol: "openai", baseUrl, maxOutputTokens: 100 });
    const { account } = (
      await old.operator("/accounts", { name: "test", limitUnits: null, jobsPerMinute: 1e6 })
    ).json;
    const { secret } = (
      await old.operator(`/accounts/${account.id}/keys`, { scopes: ["models:use", "usage:read"] })
    ).json;
    const { url, moveTo } = await startProxy(old.ports.port);
    const client = new OpenAI({ baseURL: `${url}/api/gateway/v1`, apiKey: secret, maxRetries: 0 });
    const outcomes: string[] = [];
    const call = async (): Promise<void> => {
      let text = "";
      try {
        const messages = [{ role: "user" as const, content: "Hello" }];
        for await (const { choices } of await client.chat.completions.create({
          model: "m",
          stream: true,
          messages,
        }))
          text += choices[0]?.delta.content ?? "";
      } catch (error) {
        text = String(error);
      }
      outcomes.push(text);
    };
    const done = new AbortController();
    onTestFinished(() => done.abort());
    const lanes = Array.from({ length: 8 }, async (_, lane) => {
      for (; !done.signal.aborted; await sleep(20 * lane)) await call();
    });

    await expect(startTempStack(dataDir, { more })).rejects.toThrow("--convex-port");
    const ports = { ...old.ports, port: await freePort() };
    const next = await startTempStack(dataDir, { more, ports });
    onTestFinished(async () => void (await next.stop()));
    await moveTo(next.ports.port);
    const count = outcomes.length;
    await expect.poll(() => outcomes.length).toBeGreaterThan(count + 50);
    void old.stop();
    await expect.poll(async () => (await fetch(`${old.url}/api/health`)).status).toBe(503);
    endLongCall!();
    expect(await old.ended).toBe(0);
    done.abort();
    await Promise.all(lanes);

    expect(outcomes.filter((text) => text !== "word")).toEqual([]);
    expect((await bearer(`${url}/api/v1`, secret)("/usage")).json).toMatchObject({
      usedUnits: 42 * outcomes.length,
      heldUnits: 0,
    });
  },
);

test(
  "a server keeps its database after a request that was abandoned during its start",
  { timeout: 120_000 },
  async () => {
    const dataDir = tempFolder();
    const starting = runStack(dataDir, ["--api-only"]);
    await expect.poll(() => existsSync(join(dataDir, "server-secret")), { timeout: 60_000 }).toBe(true);
    process.kill(lockOwner(join(dataDir, "supervisor.lock"))!.pid, HANDOVER_SIGNAL);
    expect((await fetch(`${(await starting).url}/api/health`)).status).toBe(200);
  },
);

test.skipIf(!hasReplicaTools)(
  "a server keeps its database if the new one would not replicate, or would be offline",
  { timeout: 120_000 },
  async () => {
    const dataDir = tempFolder();
    const old = await runStack(dataDir, ["--api-only", `--replica-url=file://${tempFolder()}`]);
    const ports = { ...old.ports, port: await freePort() };
    const start = (...flags: string[]) =>
      startTempStack(dataDir, { more: ["--api-only", "--handover", ...flags], ports });
    await expect(start(`--replica-url=file://${tempFolder()}/unmounted`)).rejects.toThrow("unmounted");
    await expect(start()).rejects.toThrow("needs --replica-url");
    await expect(start("--offline")).rejects.toThrow("--offline");
    expect((await fetch(`${old.url}/api/health`)).status).toBe(200);
  },
);

test(
  "a server exits with 1 if the new one fails after taking the database",
  { timeout: 120_000 },
  async () => {
    const [dataDir, more] = [tempFolder(), ["--api-only", "--handover"]];
    const old = await runStack(dataDir, more);
    const { account } = (await old.operator("/accounts", { name: "kept", limitUnits: 1 })).json;
    const fault = join(tempFolder(), "fault.cjs");
    writeFileSync(fault, 'if (process.argv.includes("--hostname")) process.exit(7);');
    const ports = { ...old.ports, port: await freePort() };
    const env = { NODE_OPTIONS: `--require "${fault}"` };
    await expect(startTempStack(dataDir, { more, ports, env })).rejects.toThrow("exit code 7");
    expect(await old.ended).toBe(1);
    expect((await (await runStack(dataDir, more)).operator(`/accounts/${account.id}`)).status).toBe(200);
  },
);
