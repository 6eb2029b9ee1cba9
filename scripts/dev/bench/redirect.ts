// `npm run bench:redirect -- --json`: measures the throughput and latency of redirects through Holdfast's HTTP server,
// with every click recorded, at 20 and 100 concurrent requests. Runs alternate with a bare Next.js route that returns a
// constant 302, and with a customer whose click limit is never reached.
// It then floods one link, to measure the effect on another account's clicks and admissions. With `--links`, it also
// measures the web process's CPU time for one click on each of a customer's links, until all are recorded.
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { forEachConcurrently } from "../../../lib/shared/concurrently.ts";
import { must } from "../../../lib/shared/assert.ts";
import { WEB_SERVER_BUNDLE } from "../../build/serve-bundle.ts";
import { createApiClient, callOrThrow, type ApiClient } from "../../support/api-client.ts";
import { CliError, runCommand } from "../../support/cli.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { type TrackServer, withServers } from "../../stack/servers.ts";
import { median, quantile, rounded } from "../../support/statistics.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { startTempStack } from "../../support/temp/stack.ts";
import { BASELINE_CHECKOUT_OPTION, resolveBaselineCheckout } from "./against.ts";
import { startBareNext } from "./bare-next.ts";
import { processTree, treeCpuMs } from "./peak-memory.ts";
import { sendClicks } from "./raw-http.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";

const OPTIONS = {
  rounds: { ...ROUNDS_OPTION, default: 5 },
  clicks: { type: "integer", minimum: 100, maximum: 1_000_000, default: 5000, help: "clicks per run" },
  flood: {
    type: "integer",
    minimum: 0,
    maximum: 1_000_000,
    default: 100_000,
    help: "clicks in the flood test; 0 skips it",
  },
  links: { type: "integer", minimum: 0, maximum: 100_000, default: 0, help: "links that get one click each" },
  "no-fsync": { type: "boolean", help: "respond before each click is flushed to disk" },
  against: BASELINE_CHECKOUT_OPTION,
  ...RESULT_OPTIONS,
} as const;

const AT_A_TIME = [20, 100] as const;
/** Enough clicks to JIT-compile the code of both servers. */
const WARM_UP_CLICKS = 3000;
/**
 * How long to wait for clicks to reach the ledger. They are recorded after their responses are sent, and on a busy
 * machine the engine can fall far behind.
 */
const DRAIN_TIMEOUT_MS = 300_000;
const DRAIN_POLL_MS = 25;
/** Polling uses the CPU time that `--links` measures, so it is rare there. */
const LINKS_POLL_MS = 250;
const IDLE_ADMISSIONS = 500;
const ADMISSION_PAUSE_MS = 10;

interface RunFigures {
  readonly "redirects a second": number;
  /** Timed until the last click is in the ledger. The bare route records nothing. */
  readonly "recorded a second"?: number;
  readonly "p50, ms": number;
  readonly "p99, ms": number;
}

interface Server {
  readonly name: string;
  readonly port: number;
  readonly path: string;
  clicks: number;
}

interface HoldfastServer extends Server {
  readonly client: ApiClient;
  readonly link: Link;
  readonly operatorKey: string;
  readonly pid: number;
}

const USAGE = "npm run bench:redirect -- [options]: measures redirect throughput and latency";

await runCommand("bench:redirect", USAGE, OPTIONS, async (options) => {
  const figures = await withTempFolder((folder) =>
    withServers((started) => measure(folder, options, started)),
  );
  reportBench("redirect", figures, options);
  return 0;
});

async function measure(
  folder: string,
  options: {
    rounds: number;
    clicks: number;
    flood: number;
    links: number;
    "no-fsync": boolean;
    against?: string;
  },
  started: TrackServer,
) {
  const bareNext = await started(startBareNext());
  const stacks: HoldfastServer[] = [];
  const addStack = async (name: string, checkout?: string, clickLimit?: number): Promise<HoldfastServer> => {
    const more = [options["no-fsync"] ? "--no-spool-fsync" : "--spool-fsync"];
    const { url, operatorKey, ports, pid } = await started(
      startTempStack(join(folder, `stack-${stacks.length}`), { more, checkout }),
    );
    const client = createApiClient({ url, connections: 2, timeoutMs: 60_000 });
    const link = await createLink(client, operatorKey, clickLimit);
    const server = {
      name,
      port: ports.port,
      path: `/${link.code}`,
      clicks: 0,
      client,
      link,
      operatorKey,
      pid,
    };
    stacks.push(server);
    return server;
  };
  try {
    const holdfast = await addStack("front door");
    const { client, link, operatorKey } = holdfast;
    await addStack("with a click limit", undefined, Number.MAX_SAFE_INTEGER);
    const other = resolveBaselineCheckout(options.against);
    if (other !== null) {
      await addStack("against", other);
      await addStack("against, with a click limit", other, Number.MAX_SAFE_INTEGER);
    }
    const bare: Server = { name: "bare Next.js route", port: bareNext.port, path: "/code", clicks: 0 };
    const runs = new Map<string, RunFigures[]>();
    for (const server of [bare, ...stacks]) await run(server, WARM_UP_CLICKS, AT_A_TIME[1]);
    for (let round = 0; round < options.rounds; round += 1) {
      for (const atATime of AT_A_TIME) {
        for (const server of [bare, ...(round % 2 === 0 ? stacks : stacks.toReversed())]) {
          const name = runName(server, atATime);
          runs.set(name, [...(runs.get(name) ?? []), await run(server, options.clicks, atATime)]);
        }
      }
    }
    const recorded = await waitForClicks(client, link, holdfast.clicks);
    const medians = new Map([...runs].map(([name, each]) => [name, medianRun(each)]));
    const webCpu: Record<string, number> = {};
    for (const server of options.links > 0 ? stacks : [])
      webCpu[server.name] = await clickEachLink(server, options.links);
    return {
      ...Object.fromEntries(medians),
      ...(options.links > 0 && { [`web CPU for ${options.links} links, s`]: webCpu }),
      "beside the bare route": Object.fromEntries(
        AT_A_TIME.flatMap((each) => ratiosToBare(medians, bare, holdfast, each)),
      ),
      clicks: { redirected: holdfast.clicks, recorded },
      ...(options.flood > 0 && {
        flood: await flood(client, holdfast, link, await createLink(client, operatorKey), options.flood),
      }),
    };
  } finally {
    for (const { client } of stacks) client.close();
  }
}

/** Creates `count` links and clicks each once. Returns the web process's CPU seconds until the clicks are recorded. */
async function clickEachLink(server: HoldfastServer, count: number): Promise<number> {
  const call = (method: "GET" | "POST", path: string, body?: object): Promise<unknown> =>
    callOrThrow(server.client, { method, path, token: server.link.token, body });
  const codes = Array.from({ length: count }, (_, index) => `bench${index}`);
  await forEachConcurrently(codes, AT_A_TIME[0], async (code) => {
    await call("POST", "/links", { code, target: "https://example.com/" });
  });
  const web = must(
    processTree(server.pid).find(({ command }) => command.includes(WEB_SERVER_BUNDLE)),
    "the stack has no web process",
  );
  const [beforeMs, deadlineMs] = [treeCpuMs(web.pid), performance.now() + DRAIN_TIMEOUT_MS];
  await sendClicks(server, count, AT_A_TIME[1], (index) => `/${codes[index]}`);
  for (;;) {
    const { usedUnits } = (await call("GET", "/usage?feature=clicks")) as { usedUnits: number };
    if (usedUnits === server.clicks + count) return rounded((treeCpuMs(web.pid) - beforeMs) / 1000);
    if (performance.now() > deadlineMs)
      throw new CliError(`${server.clicks + count} redirected, ${usedUnits} recorded`);
    await sleep(LINKS_POLL_MS);
  }
}

/** Floods one link, while another account clicks its own link and admits jobs, one at a time. */
async function flood(
  client: ApiClient,
  holdfast: Server,
  link: Link,
  other: Link,
  clicks: number,
): Promise<Record<string, number>> {
  let jobs = 0;
  const admissions = async (goesOn: () => boolean): Promise<number[]> => {
    const times: number[] = [];
    while (goesOn()) {
      const sentAtMs = performance.now();
      await callOrThrow(client, {
        method: "POST",
        path: "/jobs",
        token: other.token,
        body: { key: `job-${jobs++}`, units: 1, leaseMs: 120_000 },
      });
      times.push(performance.now() - sentAtMs);
      await sleep(ADMISSION_PAUSE_MS);
    }
    return times;
  };
  const clickDelays = async (goesOn: () => boolean): Promise<number[]> => {
    const times: number[] = [];
    while (goesOn()) {
      const sentAtMs = performance.now();
      await sendClicks({ port: holdfast.port, path: `/${other.code}` }, 1, 1);
      await waitForClicks(client, other, times.length + 1);
      times.push(performance.now() - sentAtMs);
    }
    return times;
  };
  const idle = await admissions(() => jobs < IDLE_ADMISSIONS);
  let isFlooding = true;
  const startMs = performance.now();
  const [answered, busy, delays] = await Promise.all([
    // Avoid `run` here, because sorting its samples would block this process while an admission is being timed.
    sendClicks(holdfast, clicks, AT_A_TIME[1]).finally(() => (isFlooding = false)),
    admissions(() => isFlooding),
    clickDelays(() => isFlooding),
  ]);
  await waitForClicks(client, link, holdfast.clicks + clicks);
  const p99 = (times: number[]): number => quantile(times, 0.99) ?? Number.NaN;
  return {
    "clicks answered a second": rounded(clicks / answered.seconds, 0),
    "clicks recorded a second": rounded((clicks * 1000) / (performance.now() - startMs), 0),
    "another account's click recorded, slowest, ms": rounded(Math.max(...delays), 0),
    "admission p50 idle, ms": rounded(median(idle)),
    "admission p50 in the flood, ms": rounded(median(busy)),
    "admission p99 idle, ms": rounded(p99(idle)),
    "admission p99 in the flood, ms": rounded(p99(busy)),
    "admission p99, times idle": rounded(p99(busy) / p99(idle)),
  };
}

interface Link {
  readonly id: string;
  readonly code: string;
  readonly token: string;
}

async function createLink(client: ApiClient, token: string, clickLimit?: number): Promise<Link> {
  const post = (path: string, key: string, body: object) =>
    callOrThrow(client, { method: "POST", path, token: key, body }) as Promise<unknown>;
  const { account } = (await post("/accounts", token, {
    name: "bench redirect",
    limitUnits: null,
    jobsPerMinute: 10_000,
  })) as {
    account: { id: string };
  };
  if (clickLimit !== undefined)
    await post(`/accounts/${account.id}/limits`, token, { feature: "clicks", limitUnits: clickLimit });
  const { secret } = (await post(`/accounts/${account.id}/keys`, token, {})) as { secret: string };
  const { link } = (await post("/links", secret, { target: "https://example.com/" })) as {
    link: { id: string; code: string };
  };
  return { ...link, token: secret };
}

/** Waits until the ledger has exactly `clicks` clicks for the link. Throws CliError if it has more, or on a timeout. */
async function waitForClicks(client: ApiClient, { id, token }: Link, clicks: number): Promise<number> {
  const deadlineMs = performance.now() + DRAIN_TIMEOUT_MS;
  for (;;) {
    const response = (await callOrThrow(client, { method: "GET", path: `/links/${id}`, token })) as {
      link: { billedUnits: number };
    };
    const { billedUnits } = response.link;
    if (billedUnits === clicks) return billedUnits;
    if (billedUnits > clicks || performance.now() > deadlineMs) {
      throw new CliError(`${clicks} redirected, ${billedUnits} recorded`);
    }
    await sleep(DRAIN_POLL_MS);
  }
}

function runName({ name }: Server, atATime: number): string {
  return `${name}, ${atATime} at a time`;
}

async function run(server: Server | HoldfastServer, clicks: number, atATime: number): Promise<RunFigures> {
  const startMs = performance.now();
  const { seconds, responseMs } = await sendClicks(server, clicks, atATime);
  server.clicks += responseMs.length;
  if ("link" in server) await waitForClicks(server.client, server.link, server.clicks);
  return {
    ...("link" in server && {
      "recorded a second": (1000 * responseMs.length) / (performance.now() - startMs),
    }),
    "redirects a second": responseMs.length / seconds,
    "p50, ms": quantile(responseMs, 0.5) ?? Number.NaN,
    "p99, ms": quantile(responseMs, 0.99) ?? Number.NaN,
  };
}

function medianRun(runs: readonly RunFigures[]): RunFigures {
  const middle = (name: keyof RunFigures) => rounded(median(runs.map((each) => each[name] ?? 0)), 2);
  return {
    "redirects a second": middle("redirects a second"),
    "recorded a second": middle("recorded a second"),
    "p50, ms": middle("p50, ms"),
    "p99, ms": middle("p99, ms"),
  };
}

/** Returns Holdfast's throughput and p99 as multiples of the bare route's. */
function ratiosToBare(
  medians: ReadonlyMap<string, RunFigures>,
  bare: Server,
  holdfast: Server,
  atATime: number,
) {
  const times = (name: keyof RunFigures) => {
    const of = (server: Server) => medians.get(runName(server, atATime))?.[name] ?? Number.NaN;
    return rounded(of(holdfast) / of(bare), 2);
  };
  return [
    [`redirects a second, ${atATime} at a time`, times("redirects a second")],
    [`p99, ${atATime} at a time`, times("p99, ms")],
  ] as const;
}
