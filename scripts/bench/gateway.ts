// `npm run bench:gateway`: the gateway beside a bare Node relay and, if installed, Portkey's gateway. Neither of those
// meters anything. All relay to one model server that answers at once, and take turns within a round.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { inParallel } from "../load/jobs.mjs";
import { freePort } from "../stack/ports.ts";
import { type Started, withServers } from "../stack/servers.ts";
import { createApiClient, mustCall } from "../support/api-client.mjs";
import { CliError, type Parsed, runCommand } from "../support/cli.mjs";
import { RESULT_OPTIONS } from "../support/results.ts";
import { ROOT } from "../support/root.ts";
import { median, rounded } from "../support/statistics.mjs";
import { withTempFolder } from "../support/temp/engine.ts";
import { startTempStack, type TempStack } from "../support/temp/stack.ts";
import { AGAINST_OPTION, otherCheckout } from "./against.ts";
import { memoryMb, processTree } from "./peak-memory.ts";
import { postText, sendMany } from "./raw-http.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";
import { StealLog } from "./steal.ts";

const OPTIONS = {
  rounds: { ...ROUNDS_OPTION, default: 5 },
  calls: {
    type: "integer",
    minimum: 200,
    maximum: 100_000,
    default: 3_000,
    help: "calls per round and server",
  },
  portkey: { type: "string", help: "folder in which @portkey-ai/gateway is installed" },
  against: AGAINST_OPTION,
  ...RESULT_OPTIONS,
} as const;

const CUSTOMERS = 200;
const CLIENTS = 16;
const SINGLE_CALLS = 100;
const OPEN_STREAMS = 500;
/** Long enough for two charges of every stream. */
const OPEN_MS = 12_000;
/** What the model server reports for each call. */
const TOKENS_PER_CALL = 30;
const BODY = {
  model: "bench",
  messages: [{ role: "user", content: "Describe a lighthouse." }],
  max_tokens: 100,
};

interface Target {
  readonly port: number;
  readonly requestOf: (index: number, fields?: object) => string;
}

const USAGE = "npm run bench:gateway -- [options]: compares the model gateway with relays that meter nothing";

await runCommand("bench:gateway", USAGE, OPTIONS, async (options) => {
  const figures = await withTempFolder((folder) => withServers((started) => bench(folder, options, started)));
  reportBench("gateway", figures, options);
  return 0;
});

async function bench(folder: string, options: Parsed<typeof OPTIONS>, started: Started) {
  const { rounds, calls, portkey } = options;
  const other = otherCheckout(options.against);
  const portkeyFile = join(
    resolve(portkey ?? ROOT),
    "node_modules/@portkey-ai/gateway/build/start-server.js",
  );
  if (portkey !== undefined && !existsSync(portkeyFile)) throw new CliError(`${portkeyFile} does not exist`);
  const model = await started(startServer("model"));
  const modelUrl = `http://127.0.0.1:${model.port}`;
  const open = async (name: string, checkout: string) => {
    const stack = await started(startTempStack(join(folder, name), { more: ["--api-only"], checkout }));
    const customers = await setUp(stack, modelUrl);
    return { name, stack, ...customers, target: targetAt(stack.ports.port, "/api/gateway", customers.keys) };
  };
  const metered = [await open("Holdfast", ROOT), ...(other === null ? [] : [await open("against", other)])];
  const { keys } = metered[0]!;
  const targets = new Map([
    ["direct", targetAt(model.port, "", keys)],
    ["bare relay", targetAt((await started(startServer("relay", modelUrl))).port, "", keys)],
    ...metered.map(({ name, target }) => [name, target] as const),
  ]);
  if (existsSync(portkeyFile)) {
    const headers = `x-portkey-provider: openai\r\nx-portkey-custom-host: ${modelUrl}/v1\r\n`;
    targets.set(
      "Portkey",
      targetAt((await started(startServer("portkey", portkeyFile))).port, "", keys, headers),
    );
  }

  const steal = new StealLog();
  const samples = new Map<string, number[]>();
  const add = (name: string, value: number) => samples.set(name, [...(samples.get(name) ?? []), value]);
  for (const target of targets.values()) await send(target, calls, CLIENTS);
  for (let round = 0; round < rounds; round++) {
    for (const [name, target] of targets) {
      await steal.round(name, async () => {
        add(`${name} rate`, calls / (await send(target, calls, CLIENTS)).seconds);
        const pid = metered.find((each) => each.name === name)?.stack.pid;
        if (pid)
          add(
            `${name} memory`,
            processTree(pid).reduce((sum, { residentMb }) => sum + residentMb, 0),
          );
        add(`${name} latency`, median((await send(target, SINGLE_CALLS, 1)).answerMs));
        // Portkey's streams fail on Node 20.
        if (name !== "Portkey") add(`${name} first`, await firstTokenMs(target));
      });
    }
  }
  const meteredCalls = calls + rounds * (calls + 2 * SINGLE_CALLS);
  for (const { name, stack, target, usedUnits } of metered) {
    const billed = await usedUnits();
    if (billed !== meteredCalls * TOKENS_PER_CALL)
      throw new CliError(
        `${name}: ${meteredCalls} calls of ${TOKENS_PER_CALL} tokens were billed as ${billed}`,
      );
    add(`${name} streams`, await memoryWithStreams(stack, target));
  }

  const figure = (kind: string, isAdded: boolean) => {
    const middle = (name: string) => median(samples.get(`${name} ${kind}`) ?? []);
    const names = [...targets.keys()].filter((name) => name !== "direct" && samples.has(`${name} ${kind}`));
    return Object.fromEntries(
      names.map((name) => [name, rounded(middle(name) - (isAdded ? middle("direct") : 0), 2)]),
    );
  };
  return {
    "calls a second": figure("rate", false),
    "added latency, ms": figure("latency", true),
    "added time to first token, ms": figure("first", true),
    "calls billed exactly": meteredCalls,
    "MB of all processes under load": figure("memory", false),
    [`peak MB of the web process with ${OPEN_STREAMS} open streams`]: figure("streams", false),
    ...steal.figures(),
  };
}

function targetAt(port: number, prefix: string, keys: readonly string[], headers = ""): Target {
  return {
    port,
    requestOf: (index, fields) =>
      postText(`${prefix}/v1/chat/completions`, keys[index % keys.length]!, { ...BODY, ...fields }).replace(
        "\r\n",
        `\r\n${headers}`,
      ),
  };
}

function send({ port, requestOf }: Target, count: number, atATime: number) {
  return sendMany({ port, count, atATime, status: 200, requestOf: (index) => requestOf(index) });
}

/** Resolves when `marker` arrives on the socket. */
function arrival(socket: Socket, marker: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let text = "";
    socket
      .on("error", reject)
      .on("close", () => reject(new Error(`the stream closed: ${text.slice(0, 400)}`)));
    socket.on("data", (chunk: Buffer) => {
      text = (text + chunk.toString("latin1")).slice(-2_000);
      if (text.includes(marker)) resolve();
      else if (/^HTTP\/1.1 [^2]/.test(text)) socket.destroy();
    });
  });
}

async function firstTokenMs({ port, requestOf }: Target): Promise<number> {
  const times: number[] = [];
  for (let index = 0; index < SINGLE_CALLS; index++) {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    const startMs = performance.now();
    socket.write(requestOf(index, { stream: true }));
    const first = arrival(socket, "lamp").then(() => times.push(performance.now() - startMs));
    await Promise.all([first, arrival(socket, "[DONE]")]);
    socket.destroy();
  }
  return median(times);
}

async function memoryWithStreams(stack: TempStack, { port, requestOf }: Target): Promise<number> {
  const sockets: Socket[] = [];
  try {
    await inParallel(OPEN_STREAMS, CLIENTS, async (index) => {
      const socket = connect({ port, host: "127.0.0.1" });
      sockets.push(socket);
      socket.write(requestOf(index, { stream: true, endless: true, max_tokens: 1_000 }));
      await arrival(socket, "lamp");
    });
    await sleep(OPEN_MS);
    const web = processTree(stack.pid).find(
      ({ parentPid, command }) => parentPid === stack.pid && command.includes("--api-only"),
    );
    if (web === undefined) throw new CliError("the web process was not found");
    return memoryMb(web.pid);
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}

/** Creates the model and the customers, each with a key of its own. */
async function setUp({ url, operatorKey }: TempStack, modelUrl: string) {
  const call = async (method: "GET" | "POST" | "PUT", path: string, token: string, body?: object) => {
    const client = createApiClient({ url, connections: 1, timeoutMs: 60_000 });
    return await mustCall(client, { method, path, token, body }).finally(() => client.close());
  };
  await call("PUT", "/models/bench", operatorKey, {
    protocol: "openai",
    baseUrl: `${modelUrl}/v1`,
    maxOutputTokens: 1_000,
  });
  const { secret } = await call("POST", "/service-keys", operatorKey, {});
  const keys: string[] = [];
  await inParallel(CUSTOMERS, CLIENTS, async (index) => {
    await call("PUT", `/customers/c${index}`, secret, { limits: { tokens: 1e12 }, jobsPerMinute: 1e6 });
    keys[index] = (await call("POST", `/customers/c${index}/keys`, secret, {})).secret;
  });
  const usedUnits = async (): Promise<number> => {
    let total = 0;
    await inParallel(CUSTOMERS, CLIENTS, async (index) => {
      const { usage } = await call("GET", `/customers/c${index}`, secret);
      total += (usage as { feature: string; usedUnits: number }[]).find(
        ({ feature }) => feature === "tokens",
      )!.usedUnits;
    });
    return total;
  };
  return { keys, usedUnits };
}

async function startServer(kind: string, target = ""): Promise<{ port: number; stop(): Promise<unknown> }> {
  const port = await freePort();
  const preload = ["--import", "tsx", "--import", "./scripts/stack/exit-with-parent.mjs"];
  const child = spawn(
    process.execPath,
    [...preload, "scripts/bench/gateway-servers.ts", kind, String(port), target],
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
    if (isListening) return { port, stop };
  }
  await stop();
  throw new CliError(`the ${kind} server did not start`);
}
