// `npm run bench:gate`: measures job life cycles (admit, charge, settle) over HTTP, on Holdfast and on a minimal
// PostgreSQL server, in alternating rounds of one run. It also measures the CPU time of reads, and how fast usage
// events and clicks are recorded.
import { fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { assert } from "../../../lib/shared/assert.ts";
import { rounded } from "../../support/statistics.ts";
import { join } from "node:path";
import { readOperatorKey } from "../../support/api-client.ts";
import { type Parsed, runCommand, usageError } from "../../support/cli.ts";
import { withServers } from "../../stack/servers.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { openEngine, withTempFolder } from "../../support/temp/engine.ts";
import { startTempStack } from "../../support/temp/stack.ts";
import { BASELINE_CHECKOUT_OPTION, resolveBaselineCheckout } from "./against.ts";
import { engineAccountFactory } from "./gate-calls.ts";
import {
  type Callers,
  createCallers,
  runJobLifeCycle,
  idleLatencyMs,
  nextKey,
  p99LatencyMs,
  type ApiSender,
  createApiSender,
  throughput,
} from "./gate-load.ts";
import { fillReader, READER_MEASURES } from "./gate-readers.ts";
import { BENCH_CONCURRENCY, callsPerSecond, measureInRounds } from "./measure.ts";
import { treeCpuMs } from "./peak-memory.ts";
import { withPostgres } from "./postgres.ts";
import { sendClicks } from "./raw-http.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";
import { CpuStealLog } from "./steal.ts";

const OPTIONS = {
  rounds: { ...ROUNDS_OPTION, default: 3 },
  "jobs-per-second": {
    type: "integer",
    minimum: 1,
    maximum: 10_000,
    default: 200,
    help: "arrival rate for the p99 latency",
  },
  "sustained-seconds": {
    type: "integer",
    minimum: 0,
    maximum: 1_800,
    default: 150,
    help: "length of the sustained run; 0 skips it",
  },
  "sustained-rounds": { ...ROUNDS_OPTION, default: 1, help: "number of sustained runs per server" },
  "only-sustained": { type: "boolean", help: "skip the three-second rounds" },
  "only-cpu": {
    type: "boolean",
    help: "measure only the CPU time of reads and of jobs that a grant pays for",
  },
  "only-readers": {
    type: "boolean",
    help: "measure only how long a job waits behind another customer's summaries",
  },
  against: BASELINE_CHECKOUT_OPTION,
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

/** Starts a server, runs `work` against it and stops it. */
type Contender = <T>(work: (callers: Callers, url: string) => Promise<T>) => Promise<T>;

interface CpuLoad {
  readonly count: number;
  readonly call: (callers: Callers, index: number) => Promise<unknown>;
}

const ACCOUNTS = 200;
const SUSTAINED_JOBS_PER_SECOND = 100;

const steal = new CpuStealLog();

const USAGE = "npm run bench:gate -- [options]: compares the gate with one on PostgreSQL";

await runCommand("bench:gate", USAGE, OPTIONS, async (options) => {
  const replicaUrl = options["replica-url"];
  if (replicaUrl !== undefined && (options["skip-http"] || options.url !== undefined))
    throw usageError("--replica-url cannot be combined with --skip-http or --url");
  if (
    (options.against !== undefined || options["only-sustained"]) &&
    (options["skip-http"] || replicaUrl !== undefined)
  )
    throw usageError("--against and --only-sustained cannot be combined with --skip-http or --replica-url");
  if (options["only-sustained"] && options["sustained-seconds"] === 0)
    throw usageError("--only-sustained needs --sustained-seconds above 0");
  if (
    options["only-cpu"] &&
    (options["skip-http"] || options["only-sustained"] || (replicaUrl ?? options.url))
  )
    throw usageError(
      "--only-cpu cannot be combined with --skip-http, --only-sustained, --replica-url or --url",
    );
  const otherMode = options["skip-http"] || options["only-sustained"] || options["only-cpu"];
  if (options["only-readers"] && (otherMode || (replicaUrl ?? options.url)))
    throw usageError("--only-readers cannot be combined with another mode, --replica-url or --url");
  const figures = await withTempFolder((folder) => {
    if (options["only-readers"]) return benchReaders(folder, options);
    if (replicaUrl !== undefined) return benchReplication(folder, replicaUrl, options);
    return options["skip-http"] ? benchEngine(folder, options) : benchHttp(options);
  });
  reportBench("gate", { ...figures, ...steal.figures() }, options);
  return 0;
});

async function benchEngine(folder: string, { rounds }: Options): Promise<object> {
  const engine = await openEngine(join(folder, "gate.sqlite"));
  try {
    const account = await engineAccountFactory(engine)("bench");
    return await inWatchedRounds("engine", rounds, {
      "life cycles/s in process, three charges each": () =>
        throughput(BENCH_CONCURRENCY, () => account.lifeCycle(nextKey())),
    });
  } finally {
    await engine.close();
  }
}

function benchHttp(options: Options): Promise<object> {
  const { url, rounds } = options;
  const other = resolveBaselineCheckout(options.against);
  const holdfast = url === undefined ? fromCheckout() : alreadyRunning(url, options);
  const against = other === null ? null : fromCheckout(other);
  const besideAgainst = (work: (more: Record<string, Callers>) => Promise<object>): Promise<object> =>
    against?.((callers) => work({ against: callers })) ?? work({});
  if (options["only-cpu"])
    return besideAgainst((more) => holdfast((callers) => compareCpu({ holdfast: callers, ...more }, rounds)));
  return withBaseline(async (accounts) => {
    const postgres = accounts && { accounts, customers: accounts };
    const short = (more: Record<string, Callers>): Promise<object> =>
      holdfast(async (callers, holdfastUrl) => ({
        ...(await compareJobs({ holdfast: callers, ...(postgres && { postgres }), ...more }, options)),
        ...(callers.server && (await compareCpu({ holdfast: callers, ...more }, rounds))),
        "life cycles/s, one customer": await compareChildren(callers.customers[0]!, rounds),
        "recorded/s, one account": await compareRecording(holdfastUrl, callers.customers[0]!, rounds),
      }));
    const contenders: Record<string, Contender> = { holdfast };
    if (postgres) contenders.postgres = (work) => work(postgres, "");
    if (against) contenders.against = against;
    return {
      ...(!options["only-sustained"] && (await besideAgainst(short))),
      ...(options["sustained-seconds"] > 0 && (await compareSustained(contenders, options))),
    };
  });
}

function fromCheckout(checkout?: string): Contender {
  return (work) =>
    withTempFolder((folder) =>
      withServers(async (started) => {
        const { url, operatorKey, pid } = await started(startTempStack(folder, { checkout }));
        return await work(await createCallers(url, operatorKey, ACCOUNTS, pid), url);
      }),
    );
}

function alreadyRunning(url: string, options: Options): Contender {
  const key = readOperatorKey({ operatorKey: options["operator-key"], dataDir: options["data-dir"] });
  return async (work) => await work(await createCallers(url, key, ACCOUNTS), url);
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

function benchReaders(folder: string, { against, rounds }: Options): Promise<object> {
  const other = resolveBaselineCheckout(against);
  return withServers(async (started) => {
    const open = async (name: string, checkout?: string): Promise<Callers> => {
      const stack = await started(startTempStack(join(folder, name), { more: ["--api-only"], checkout }));
      const callers = await createCallers(stack.url, stack.operatorKey, 2);
      await fillReader(callers);
      return callers;
    };
    const sides: Record<string, Callers> = { holdfast: await open("holdfast") };
    if (other !== null) sides.against = await open("against", other);
    return await compareSides(sides, READER_MEASURES, rounds);
  });
}

function withBaseline(work: (baseline: ApiSender[] | null) => Promise<object>): Promise<object> {
  return withPostgres(async (postgresPort) => {
    if (postgresPort === null) return await work(null);
    const server = fork(join(import.meta.dirname, "baseline-server.ts"), [String(postgresPort)]);
    try {
      const [port] = await once(server, "message", { signal: AbortSignal.timeout(60_000) });
      return await work(
        Array.from({ length: ACCOUNTS }, (_, account) =>
          createApiSender(`http://127.0.0.1:${port}`, String(account)),
        ),
      );
    } finally {
      server.kill();
    }
  });
}

function mapValues<From, To>(
  record: Record<string, From>,
  map: (value: From, name: string) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([name, value]) => [name, map(value, name)]));
}

function inWatchedRounds(
  title: string,
  rounds: number,
  measures: Record<string, () => Promise<number>>,
): Promise<Record<string, number>> {
  return measureInRounds(
    rounds,
    mapValues(measures, (measure, name) => () => steal.round(`${title} · ${name}`, measure)),
  );
}

/** Adds two ratios: the first median to the second (the baseline), and the first to that of the --against checkout. */
function withRatios(medians: Record<string, number>): object {
  const { against, ...sides } = medians;
  const [first = 0, baseline] = Object.values(sides);
  return {
    ...medians,
    ...(baseline !== undefined && { ratio: rounded(first / baseline, 2) }),
    ...(against !== undefined && { "ratio to against": rounded(first / against, 2) }),
  };
}

function compareJobs(
  sides: Record<string, Callers>,
  { rounds, "jobs-per-second": arrivals }: Options,
): Promise<object> {
  const rate = (callers: ApiSender[]): Promise<number> =>
    throughput(BENCH_CONCURRENCY, () => runJobLifeCycle(callers));
  const comparisons: Record<string, (callers: Callers) => Promise<number>> = {
    "life cycles/s, one account": ({ accounts }) => rate(accounts.slice(0, 1)),
    [`life cycles/s, ${ACCOUNTS} accounts`]: ({ accounts }) => rate(accounts),
    [`life cycles/s, one service key, ${ACCOUNTS} customers`]: ({ customers }) => rate(customers),
    "lone admission, median µs": async ({ customers }) => 1_000 * (await idleLatencyMs(customers)),
    [`admission at ${arrivals} jobs/s, p99 ms`]: ({ customers }) => p99LatencyMs(customers, arrivals),
  };
  return compareSides(sides, comparisons, rounds);
}

async function compareSides(
  sides: Record<string, Callers>,
  comparisons: Record<string, (callers: Callers) => Promise<number>>,
  rounds: number,
): Promise<object> {
  const figures: Record<string, object> = {};
  for (const [title, measure] of Object.entries(comparisons)) {
    const measures = mapValues(sides, (side) => () => measure(side));
    // Run one unmeasured round to warm up each of the compared servers.
    await measureInRounds(1, measures);
    figures[title] = withRatios(await inWatchedRounds(title, rounds, measures));
  }
  return figures;
}

/** Measures the CPU time of all of a server's processes. Every server gets the same number of calls. */
async function compareCpu(sides: Record<string, Callers>, rounds: number): Promise<object> {
  const read = (...request: Parameters<ApiSender>): CpuLoad => ({
    count: 4_000,
    call: ({ customers }, index) => customers[index % ACCOUNTS]!(...request),
  });
  const loads: Record<string, CpuLoad> = {
    "GET /entitlements": read("/entitlements", undefined, "GET"),
    "GET /usage": read("/usage", undefined, "GET"),
    "POST /jobs/preview": read("/jobs/preview", { units: 100 }),
    "life cycle that a grant pays for": {
      count: 1_000,
      call: ({ server }) => runJobLifeCycle(server!.granted),
    },
  };
  const figures: Record<string, object> = {};
  for (const [name, { count, call }] of Object.entries(loads)) {
    const measures = mapValues(sides, (side) => async () => {
      const beforeMs = treeCpuMs(side.server!.pid);
      await callsPerSecond(count, (index) => call(side, index));
      return (1000 * (treeCpuMs(side.server!.pid) - beforeMs)) / count;
    });
    const title = `CPU per ${name}, µs`;
    await measureInRounds(1, measures);
    figures[title] = withRatios(await inWatchedRounds(title, rounds, measures));
  }
  return figures;
}

/**
 * Measures latency under sustained load. Each measurement starts a new server and stops it afterwards. Otherwise that
 * server's background work would disturb the next measurement.
 */
async function compareSustained(contenders: Record<string, Contender>, options: Options): Promise<object> {
  const seconds = options["sustained-seconds"];
  const title = `admission at ${SUSTAINED_JOBS_PER_SECOND} jobs/s for ${seconds} s, p99 ms`;
  const measures = mapValues(
    contenders,
    (contender, name) => () =>
      contender(async ({ customers }) => {
        await throughput(BENCH_CONCURRENCY, () => runJobLifeCycle(customers));
        return await steal.round(`${title} · ${name}`, () =>
          p99LatencyMs(customers, SUSTAINED_JOBS_PER_SECOND, seconds * 1000),
        );
      }),
  );
  return { [title]: withRatios(await measureInRounds(options["sustained-rounds"], measures)) };
}

/** Compares the children of one run with ordinary jobs of the same customer. */
async function compareChildren(send: ApiSender, rounds: number): Promise<object> {
  const { job } = await send<{ job: { id: string } }>("/jobs", { key: nextKey(), units: 1e11 });
  // The key keeps the run alive without heartbeats.
  await send(`/jobs/${job.id}/keys`, {});
  const rate = (parentJobId?: string) => (): Promise<number> =>
    throughput(BENCH_CONCURRENCY, () => runJobLifeCycle([send], parentJobId));
  const measures = { children: rate(job.id), ordinary: rate() };
  await measureInRounds(1, measures);
  const medians = await inWatchedRounds("life cycles/s, one customer", rounds, measures);
  await send(`/jobs/${job.id}/settle`, { outcome: "completed" });
  return withRatios(medians);
}

/** Compares how fast usage events and clicks are recorded. Both are timed until they are in the ledger. */
function compareRecording(url: string, send: ApiSender, rounds: number): Promise<object> {
  const [batch, clicks] = [100, 20_000];
  return inWatchedRounds("recorded/s", rounds, {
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
      await sendClicks({ port: Number(new URL(url).port), path: `/${link.code}` }, clicks, BENCH_CONCURRENCY);
      while ((await send<Linked>(`/links/${link.id}`, undefined, "GET")).link.billedUnits < clicks) {
        assert(performance.now() - startMs < 120_000, "the clicks are recorded within two minutes");
        await sleep(50);
      }
      return (clicks * 1000) / (performance.now() - startMs);
    },
  });
}
