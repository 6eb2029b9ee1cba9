// Starts the servers that bench:gateway compares.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { runInParallel } from "../../load/jobs.ts";
import { freePort } from "../../stack/ports.ts";
import { createApiClient, callOrThrow } from "../../support/api-client.ts";
import { CliError } from "../../support/cli.ts";
import { ROOT } from "../../support/root.ts";
import type { TempStack } from "../../support/temp/stack.ts";
import { type BenchTarget, createBenchTarget } from "./gateway-calls.ts";

const CUSTOMERS = 200;
const CLIENTS = 16;
/** How long the billing check waits, because a stream can end before its settlement is committed. */
const SETTLE_WAIT_MS = 15_000;

export interface MeteredTarget extends BenchTarget {
  /** Throws unless the customers were billed exactly the tokens that the model server reported. */
  checkBilling(): Promise<void>;
}

export interface Server extends Pick<BenchTarget, "name" | "port" | "pid"> {
  stop(): Promise<unknown>;
}

/** Creates the model and the customers, each with its own key. */
export async function setUpMeteredTarget(
  name: string,
  stack: TempStack,
  modelUrl: string,
): Promise<MeteredTarget> {
  const { url, operatorKey, pid, ports } = stack;
  const call = async (method: "GET" | "POST" | "PUT", path: string, token: string, body?: object) => {
    const client = createApiClient({ url, connections: 1, timeoutMs: 60_000 });
    return await callOrThrow(client, { method, path, token, body }).finally(() => client.close());
  };
  await call("PUT", "/models/bench", operatorKey, {
    protocol: "openai",
    baseUrl: `${modelUrl}/v1`,
    maxOutputTokens: 1_000,
  });
  const { secret } = await call("POST", "/service-keys", operatorKey, {});
  const keys: string[] = [];
  await runInParallel(CUSTOMERS, CLIENTS, async (index) => {
    await call("PUT", `/customers/c${index}`, secret, { limits: { tokens: 1e12 }, jobsPerMinute: 1e6 });
    keys[index] = (await call("POST", `/customers/c${index}/keys`, secret, {})).secret;
  });
  const target = createBenchTarget({ name, port: ports.port, pid }, keys, { prefix: "/api/gateway" });
  const readTotals = async (): Promise<{ used: number; held: number }> => {
    const totals = { used: 0, held: 0 };
    await runInParallel(CUSTOMERS, CLIENTS, async (index) => {
      const { usage } = await call("GET", `/customers/c${index}`, secret);
      for (const { usedUnits, heldUnits } of usage as { usedUnits: number; heldUnits: number }[]) {
        totals.used += usedUnits;
        totals.held += heldUnits;
      }
    });
    return totals;
  };
  const checkBilling = async (): Promise<void> => {
    const untilMs = performance.now() + SETTLE_WAIT_MS;
    let { used, held } = await readTotals();
    while (held !== 0 && performance.now() < untilMs) ({ used, held } = await sleep(500).then(readTotals));
    const { calls, tokens } = target.answered;
    if (used !== tokens || held !== 0)
      throw new CliError(`${name}: ${calls} calls used ${tokens} tokens; billed ${used}, still held ${held}`);
  };
  return { ...target, checkBilling };
}

/**
 * Loads one page before measuring. Serving its first page makes Next.js start tracking request contexts, which can slow
 * every later call in the process.
 */
export async function loadPage({ siteUrl }: TempStack): Promise<void> {
  const page = await fetch(`${siteUrl}/docs`);
  await page.text();
  if (!page.ok) throw new CliError(`${page.url} returned ${page.status}`);
}

export function startModelOrRelayServer(
  name: string,
  kind: "model" | "relay",
  upstream = "",
): Promise<Server> {
  const script = ["scripts/dev/bench/gateway-servers.ts"];
  return startServer(name, (port) => [...script, kind, String(port), upstream]);
}

export function startPortkey(file: string): Promise<Server> {
  const script = ["--import", "./scripts/dev/bench/loopback.mjs", file];
  return startServer("Portkey", (port) => [...script, `--port=${port}`, "--headless"]);
}

async function startServer(name: string, argsFor: (port: number) => string[]): Promise<Server> {
  const port = await freePort();
  const child = spawn(
    process.execPath,
    ["--import", "./scripts/stack/exit-with-parent.mjs", ...argsFor(port)],
    {
      cwd: ROOT,
      env: { ...process.env, NODE_ENV: "production" },
      stdio: ["pipe", "ignore", "inherit"],
      // exit-with-parent signals the whole process group, so the child needs its own.
      detached: true,
    },
  );
  const ended = once(child, "close");
  const stop = () => {
    child.kill();
    return ended;
  };
  for (let attempt = 0; attempt < 300 && child.exitCode === null; attempt++) {
    await sleep(200);
    const socket = connect({ port, host: "127.0.0.1" });
    const isListening = await once(socket, "connect").then(
      () => true,
      () => false,
    );
    socket.destroy();
    if (isListening) return { name, port, pid: child.pid!, stop };
  }
  await stop();
  throw new CliError(`the ${name} server did not start`);
}
