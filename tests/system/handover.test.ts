import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { lockOwner } from "../../lib/shared/file-lock.ts";
import { HANDOVER_SIGNAL } from "../../scripts/stack/handover.ts";
import { freePort } from "../../scripts/stack/ports.ts";
import { startTempStack, type TempStack } from "../../scripts/support/temp/stack.ts";
import { hasNginx } from "../helpers/nginx.ts";
import { hasReplicaTools } from "../helpers/replica.ts";
import { runStack, tempFolder } from "../helpers/running-stack.ts";
import { startTraffic } from "../helpers/streams.ts";

/** A server under traffic, with a replica if Litestream is installed. */
async function openServer() {
  const [dataDir, more] = [tempFolder(), ["--api-only", "--handover", "--drain-seconds=120"]];
  if (hasReplicaTools) more.push(`--replica-url=file://${tempFolder()}`);
  const old = await runStack(dataDir, more);
  const ports = { ...old.ports, port: await freePort() };
  const startNext = async (env: Record<string, string> = {}, ...flags: string[]): Promise<TempStack> => {
    const next = await startTempStack(dataDir, { more: [...more, ...flags], ports, env });
    onTestFinished(async () => void (await next.stop()));
    return next;
  };
  return { dataDir, old, startNext, traffic: await startTraffic(old) };
}

test.skipIf(!hasNginx)(
  "a handover under steady streams fails no call and bills each once",
  { timeout: 180_000 },
  async () => {
    const { old, startNext, traffic } = await openServer();
    const next = await startNext();
    await traffic.moveTo(next.ports.port);
    await traffic.continues();
    void old.stop();
    await expect.poll(async () => (await fetch(`${old.url}/api/health`)).status).toBe(503);
    traffic.endLongCall();
    expect(await old.ended).toBe(0);
    expect(await traffic.finish()).toEqual([]);
  },
);

test.skipIf(!hasNginx)(
  "a handover with a mistyped setting or option leaves the running server undisturbed",
  { timeout: 240_000 },
  async () => {
    const { old, startNext, traffic } = await openServer();
    const processes = old.pids();
    for (const [variable, value] of [
      ["HOLDFAST_CLIENT_CLICKS_PER_HOUR", "10,000"],
      ["HOLDFAST_GATEWAY_DEFAULT_PLAN", "Free plan"],
      ["HOLDFAST_TRUSTED_PROXIES", "yes"],
      ["HOLDFAST_STRIPE_KEY", "pk_test_1"],
    ] as const)
      await expect(startNext({ [variable]: value })).rejects.toThrow(variable);
    await expect(startNext({}, "--test-clock")).rejects.toThrow("--test-clock");
    await expect(startNext({}, `--convex-port=${await freePort()}`)).rejects.toThrow("--convex-port");
    expect(old.pids()).toEqual(processes);
    traffic.endLongCall();
    expect(await traffic.finish()).toEqual([]);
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
