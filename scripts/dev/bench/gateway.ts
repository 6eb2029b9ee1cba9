// `npm run bench:gateway`: compares Holdfast's gateway with a bare Node relay and, if installed, Portkey's gateway.
// Only Holdfast meters usage. All three relay to one model server, and every round measures each of them.
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { type TrackServer, withServers } from "../../stack/servers.ts";
import { CliError, type Parsed, runCommand } from "../../support/cli.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { ROOT } from "../../support/root.ts";
import { median, quantile, rounded, splitEvenly } from "../../support/statistics.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { startTempStack } from "../../support/temp/stack.ts";
import { BASELINE_CHECKOUT_OPTION, resolveBaselineCheckout } from "./against.ts";
import {
  firstTokenMs,
  sendChats,
  sendShortChats,
  type BenchTarget,
  createBenchTarget,
  warmUpChats,
  withOpenStreams,
} from "./gateway-calls.ts";
import {
  loadPage,
  type MeteredTarget,
  setUpMeteredTarget,
  startModelOrRelayServer,
  startPortkey,
} from "./gateway-targets.ts";
import { memoryMb, processTree, treeCpuMs, treeMemory } from "./peak-memory.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";
import { CpuStealLog } from "./steal.ts";

const CALLS_OPTION = { type: "integer", minimum: 200, maximum: 100_000 } as const;
const OPTIONS = {
  rounds: { ...ROUNDS_OPTION, default: 5 },
  calls: { ...CALLS_OPTION, default: 3_000, help: "short calls per round and server" },
  "chat-rounds": { ...ROUNDS_OPTION, minimum: 0, default: 3, help: "rounds of each chat load; 0 skips them" },
  "warm-up": { ...CALLS_OPTION, default: 5_000, help: "short calls per server before the first round" },
  portkey: { type: "string", help: "folder in which @portkey-ai/gateway is installed" },
  against: BASELINE_CHECKOUT_OPTION,
  ...RESULT_OPTIONS,
} as const;

const CLIENT_COUNTS = [16, 64];
const SINGLE_CALLS = 100;
/** The rates at which chats are started. A chat lasts 6 seconds, so these loads keep up to 20, 120 and 420 streams open. */
const CHAT_LOADS = [
  { perSecond: 4, seconds: 5 },
  { perSecond: 20, seconds: 8 },
  { perSecond: 70, seconds: 8 },
];
const WARM_UP_TURNS = 5;
const WARM_UP_CHATS = 64;
const OPEN_STREAMS = 500;
/** How long the streams stay open, which is long enough for each stream to be charged twice. */
const OPEN_MS = 12_000;

type Options = Parsed<typeof OPTIONS>;
type Measure = (target: BenchTarget) => Promise<Record<string, number>>;
type Figures = Record<string, Record<string, number>>;

interface Run {
  readonly options: Options;
  readonly steal: CpuStealLog;
  /** Starts a Holdfast server from this checkout, and another from the --against checkout if there is one. */
  readonly startMetered: (
    mode: "--standalone" | "--api-only",
    started: TrackServer,
  ) => Promise<MeteredTarget[]>;
}

const USAGE = "npm run bench:gateway -- [options]: compares the model gateway with relays that meter nothing";

await runCommand("bench:gateway", USAGE, OPTIONS, async (options) => {
  const figures = await withTempFolder((folder) => withServers((started) => bench(folder, options, started)));
  reportBench("gateway", figures, options);
  return 0;
});

async function bench(folder: string, options: Options, started: TrackServer): Promise<object> {
  const other = resolveBaselineCheckout(options.against);
  const checkouts = Object.entries({ Holdfast: ROOT, ...(other !== null && { against: other }) });
  const portkeyFile = join(
    resolve(options.portkey ?? ROOT),
    "node_modules/@portkey-ai/gateway/build/start-server.js",
  );
  if (options.portkey !== undefined && !existsSync(portkeyFile))
    throw new CliError(`${portkeyFile} does not exist`);
  const model = await started(startModelOrRelayServer("direct", "model"));
  const modelUrl = `http://127.0.0.1:${model.port}`;
  const startMetered: Run["startMetered"] = async (mode, startedHere) => {
    const metered: MeteredTarget[] = [];
    for (const [name, checkout] of checkouts) {
      const stack = await startedHere(startTempStack(join(folder, name + mode), { more: [mode], checkout }));
      if (mode === "--standalone") await loadPage(stack);
      metered.push(await setUpMeteredTarget(name, stack, modelUrl));
    }
    return metered;
  };
  const run = { options, steal: new CpuStealLog(), startMetered };

  const standalone = await withServers(async (startedHere) => {
    const metered = await startMetered("--standalone", startedHere);
    // Memory falls for some seconds after the set-up, which would favor the server that started first.
    await sleep(15_000);
    const idle = await alternate(run, metered, 1, ({ pid }) => Promise.resolve(treeMemory(pid)));
    const gateways: BenchTarget[] = [...metered];
    if (existsSync(portkeyFile)) {
      const headers = `x-portkey-provider: openai\r\nx-portkey-custom-host: ${modelUrl}/v1\r\n`;
      gateways.push(createBenchTarget(await startedHere(startPortkey(portkeyFile)), ["key"], { headers }));
    }
    const relay = await startedHere(startModelOrRelayServer("bare relay", "relay", modelUrl));
    const all = [...gateways, createBenchTarget(relay, ["key"]), createBenchTarget(model, ["key"])];
    await warmUp(run, all);
    return {
      "before any model call": withRatios(idle),
      ...(await benchShort(run, all)),
      ...(await benchChat(run, gateways)),
      ...(await checkBilling(metered)),
    };
  });
  const apiOnly = await withServers((startedHere) => benchMemory(run, startedHere));
  return { ...standalone, "--api-only": apiOnly, ...run.steal.figures() };
}

/** Warms up the targets in alternating batches, because servers with different recent load are not comparable. */
async function warmUp({ options }: Run, targets: readonly BenchTarget[]): Promise<void> {
  for (const calls of splitEvenly(options["warm-up"], WARM_UP_TURNS))
    for (const target of targets) await sendShortChats(target, calls, 32);
  for (const target of targets) await warmUpChats(target, WARM_UP_CHATS);
}

/** Returns the median of each figure for each target. The order of the targets rotates every round. */
async function alternate(
  { steal }: Run,
  targets: readonly BenchTarget[],
  rounds: number,
  measure: Measure,
): Promise<Figures> {
  const results = new Map(targets.map((target) => [target, [] as Record<string, number>[]]));
  for (let round = 0; round < rounds; round++) {
    for (const index of targets.keys()) {
      const target = targets[(round + index) % targets.length]!;
      const result = await steal.round(target.name, () => measure(target));
      results.get(target)!.push(result);
      const values = Object.entries(result).map(([figure, value]) => `${figure}: ${rounded(value)}`);
      console.error(`round ${round + 1}, ${target.name}: ${values.join("; ")}`);
    }
  }
  const figures: Figures = {};
  for (const [{ name }, each] of results)
    for (const figure of Object.keys(each[0] ?? {}))
      (figures[figure] ??= {})[name] = rounded(median(each.map((result) => result[figure]!)), 2);
  return figures;
}

/**
 * For each measurement, adds Holdfast's value divided by Portkey's, and by that of the `--against` checkout, if they
 * were measured.
 */
function withRatios(figures: Figures): Figures {
  for (const values of Object.values(figures))
    for (const other of ["Portkey", "against"].filter((name) => name in values))
      values[`Holdfast ÷ ${other}`] = rounded(values["Holdfast"]! / values[other]!, 2);
  return figures;
}

async function benchShort(run: Run, targets: readonly BenchTarget[]): Promise<Figures> {
  const { rounds, calls } = run.options;
  const figures = await alternate(run, targets, rounds, async (target) => {
    const result: Record<string, number> = {};
    for (const clients of CLIENT_COUNTS)
      result[`calls a second, ${clients} clients`] =
        calls / (await sendShortChats(target, calls, clients)).seconds;
    result["latency, ms"] = median((await sendShortChats(target, SINGLE_CALLS, 1)).responseMs);
    result["time to first token, ms"] = await firstTokenMs(target, SINGLE_CALLS);
    return result;
  });
  const net: Figures = {};
  for (const [figure, { direct = 0, ...values }] of Object.entries(figures)) {
    const isTime = figure.endsWith(", ms");
    net[isTime ? `added ${figure}` : figure] = Object.fromEntries(
      Object.entries(values).map(([name, value]) => [name, rounded(isTime ? value - direct : value, 2)]),
    );
  }
  return withRatios(net);
}

async function benchChat(run: Run, targets: readonly BenchTarget[]): Promise<Record<string, Figures>> {
  const loads: Record<string, Figures> = {};
  for (const { perSecond, seconds } of CHAT_LOADS) {
    const figures = await alternate(run, targets, run.options["chat-rounds"], async (target) => {
      const beforeMs = treeCpuMs(target.pid);
      const times = await sendChats(target, perSecond, seconds);
      return {
        "CPU per call, ms": (treeCpuMs(target.pid) - beforeMs) / times.length,
        "first token, median ms": median(times),
        "first token, p99 ms": quantile(times, 0.99)!,
        ...treeMemory(target.pid),
      };
    });
    loads[`${perSecond} chats a second`] = withRatios(figures);
  }
  return loads;
}

async function benchMemory(run: Run, started: TrackServer): Promise<object> {
  const metered = await run.startMetered("--api-only", started);
  await warmUp(run, metered);
  const underLoad = await alternate(run, metered, run.options.rounds, async (target) => {
    await sendShortChats(target, run.options.calls, 64);
    return treeMemory(target.pid);
  });
  const billing = await checkBilling(metered);
  const withStreams = await alternate(run, metered, 1, (target) =>
    withOpenStreams(target, OPEN_STREAMS, async () => {
      await sleep(OPEN_MS);
      const web = processTree(target.pid).find(
        ({ parentPid, command }) => parentPid === target.pid && command.includes("--api-only"),
      );
      if (web === undefined) throw new CliError("the web process was not found");
      return { [`peak MB of the web process with ${OPEN_STREAMS} open streams`]: memoryMb(web.pid) };
    }),
  );
  return { ...withRatios({ ...underLoad, ...withStreams }), ...billing };
}

async function checkBilling(metered: readonly MeteredTarget[]): Promise<object> {
  for (const each of metered) await each.checkBilling();
  return {
    "calls billed exactly": Object.fromEntries(metered.map(({ name, answered }) => [name, answered.calls])),
  };
}
