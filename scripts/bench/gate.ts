// `npm run bench:gate`: job life cycles (admit, charge, settle) over HTTP, against Holdfast and against a minimal server on
// PostgreSQL, in alternating rounds of one run. Also usage events against clicks.
import { fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../lib/shared/assert.ts";
import { rounded } from "../support/statistics.mjs";
import { join } from "node:path";
import { readOperatorKey } from "../support/api-client.mjs";
import { type Parsed, runCommand, usageError } from "../support/cli.mjs";
import { withServers } from "../stack/servers.ts";
import { RESULT_OPTIONS } from "../support/results.ts";
import { openEngine, withTempFolder } from "../support/temp/engine.ts";
import { startTempStack } from "../support/temp/stack.ts";
import { engineAccounts } from "./gate-calls.ts";
import {
  createCallers,
  lifeCycle,
  loneLatencyMs,
  nextKey,
  p99LatencyMs,
  type Send,
  sender,
  throughput,
} from "./gate-load.ts";
import { AT_A_TIME, inRounds } from "./measure.ts";
import { withPostgres } from "./postgres.ts";
import { followMany } from "./raw-http.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";

const OPTIONS = {
  rounds: { ...ROUNDS_OPTION, default: 3 },
  "jobs-per-second": {
    type: "integer",
    minimum: 1,
    maximum: 10_000,
    default: 200,
    help: "arrival rate for the p99 latency",
  },
  url: { type: "url", help: "benchmark a running server instead of starting one" },
  "data-dir": {
    type: "string",
    default: ".holdfast",
    help: "with --url: directory containing the operator key",
  },
  "operator-key": { type: "string", help: "with --url: the server's operator key" },
  "skip-http": { type: "boolean", help: "measure only the engine, in this process" },
  "replica-url": {
    type: "string",
    help: "compare a server that replicates to this empty replica with one that does not",
  },
  ...RESULT_OPTIONS,
} as const;

type Options = Parsed<typeof OPTIONS>;
type Callers = Awaited<ReturnType<typeof createCallers>>;

const ACCOUNTS = 200;

const USAGE = "npm run bench:gate -- [options]: compares the gate with one on PostgreSQL";

await runCommand("bench:gate", USAGE, OPTIONS, async (options) => {
  const replicaUrl = options["replica-url"];
  if (replicaUrl !== undefined && (options["skip-http"] || options.url !== undefined))
    throw usageError("--replica-url cannot be combined with --skip-http or --url");
  const figures = await withTempFolder((folder) => {
    if (replicaUrl !== undefined) return benchReplication(folder, replicaUrl, options);
    return options["skip-http"] ? benchEngine(folder, options) : benchHttp(folder, options);
  });
  reportBench("gate", figures, options);
  return 0;
});

async function benchEngine(folder: string, { rounds }: Options): Promise<object> {
  const engine = await openEngine(join(folder, "gate.sqlite"));
  try {
    const account = await engineAccounts(engine)("bench");
    return await inRounds(rounds, {
      "life cycles/s in process, three charges each": () =>
        throughput(AT_A_TIME, () => account.lifeCycle(nextKey())),
    });
  } finally {
    await engine.close();
  }
}

async function benchHttp(folder: string, options: Options): Promise<object> {
  const stack = options.url === undefined ? await startTempStack(folder) : null;
  try {
    const url = stack?.url ?? options.url!;
    const key =
      stack?.operatorKey ??
      readOperatorKey({ operatorKey: options["operator-key"], dataDir: options["data-dir"] });
    const callers = await createCallers(url, key, ACCOUNTS);
    const jobs = await withBaseline((accounts) => {
      const baseline = accounts && { postgres: { accounts, customers: accounts } };
      return compareJobs({ holdfast: callers, ...baseline }, options);
    });
    return {
      ...jobs,
      "recorded/s, one account": await compareRecording(url, callers.customers[0]!, options.rounds),
    };
  } finally {
    await stack?.stop();
  }
}

function benchReplication(folder: string, replicaUrl: string, options: Options): Promise<object> {
  return withServers(async (started) => {
    const open = async (name: string, ...more: string[]): Promise<Callers> => {
      const stack = await started(startTempStack(join(folder, name), { more: ["--api-only", ...more] }));
      return await createCallers(stack.url, stack.operatorKey, ACCOUNTS);
    };
    const replicated = await open("replicated", "--replica-url", replicaUrl);
    return await compareJobs({ replicated, plain: await open("plain") }, options);
  });
}

function withBaseline(work: (baseline: Send[] | null) => Promise<object>): Promise<object> {
  return withPostgres(async (postgresPort) => {
    if (postgresPort === null) return await work(null);
    const server = fork(join(import.meta.dirname, "baseline-server.ts"), [String(postgresPort)]);
    try {
      const [port] = await once(server, "message", { signal: AbortSignal.timeout(60_000) });
      return await work(
        Array.from({ length: ACCOUNTS }, (_, account) => sender(`http://127.0.0.1:${port}`, String(account))),
      );
    } finally {
      server.kill();
    }
  });
}

/** The ratio is that of the first side to the second. */
async function compareJobs(
  sides: Record<string, Callers>,
  { rounds, "jobs-per-second": arrivals }: Options,
): Promise<object> {
  const compare = async (measure: (callers: Callers) => Promise<number>): Promise<object> => {
    const measures = Object.fromEntries(
      Object.entries(sides).map(([name, side]) => [name, () => measure(side)]),
    );
    // The first round of each side warms it up.
    await inRounds(1, measures);
    const medians = await inRounds(rounds, measures);
    const [first = 0, second] = Object.values(medians);
    return second === undefined ? medians : { ...medians, ratio: rounded(first / second, 2) };
  };
  const rate = (callers: Send[]): Promise<number> => throughput(AT_A_TIME, () => lifeCycle(callers));
  return {
    "life cycles/s, one account": await compare(({ accounts }) => rate(accounts.slice(0, 1))),
    [`life cycles/s, ${ACCOUNTS} accounts`]: await compare(({ accounts }) => rate(accounts)),
    [`life cycles/s, one service key, ${ACCOUNTS} customers`]: await compare(({ customers }) =>
      rate(customers),
    ),
    "lone admission, median ms": await compare(({ customers }) => loneLatencyMs(customers)),
    [`admission at ${arrivals} jobs/s, p99 ms`]: await compare(({ customers }) =>
      p99LatencyMs(customers, arrivals),
    ),
  };
}

/** Both are timed until they are in the ledger. */
function compareRecording(url: string, send: Send, rounds: number): Promise<object> {
  const [batch, clicks] = [100, 20_000];
  return inRounds(rounds, {
    [`usage events in batches of ${batch}`]: async () =>
      batch *
      (await throughput(4, async () => {
        const events = Array.from({ length: batch }, () => ({ key: nextKey(), units: 1 }));
        const { results } = await send<{ results: { status: string }[] }>("/usage/events", { events });
        assert(
          results.every(({ status }) => status === "recorded"),
          "every event is recorded",
        );
      })),
    clicks: async () => {
      type Linked = { link: { id: string; code: string; billedUnits: number } };
      const { link } = await send<Linked>("/links", { target: "https://example.com/" });
      const startMs = performance.now();
      await followMany({ port: Number(new URL(url).port), path: `/${link.code}` }, clicks, AT_A_TIME);
      while ((await send<Linked>(`/links/${link.id}`, undefined, "GET")).link.billedUnits < clicks) {
        assert(performance.now() - startMs < 120_000, "the clicks are recorded within two minutes");
        await sleep(50);
      }
      return (clicks * 1000) / (performance.now() - startMs);
    },
  });
}
