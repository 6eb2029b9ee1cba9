// `npm run bench:doors -- --json`: compares the gate's requests per second through Holdfast's HTTP server and through
// plain `next start`, with the same build and engine. The baseline is a bare Next.js route that returns a constant 302.
// One client sends 50 requests at a time, and every round measures each server.
import { createApiClient, callOrThrow, type ApiClient } from "../../support/api-client.ts";
import { runCommand } from "../../support/cli.ts";
import { RESULT_OPTIONS } from "../../support/results.ts";
import { type TrackServer, withServers } from "../../stack/servers.ts";
import { rounded } from "../../support/statistics.ts";
import { withTempFolder } from "../../support/temp/engine.ts";
import { startTempNextServer } from "../../support/temp/next.ts";
import { startTempStack } from "../../support/temp/stack.ts";
import { startBareNext } from "./bare-next.ts";
import { BENCH_CONCURRENCY, measureInRounds } from "./measure.ts";
import { sendClicks, rawPostRequest, sendManyRequests, type RequestBatchResult } from "./raw-http.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";

const OPTIONS = {
  rounds: { ...ROUNDS_OPTION, default: 5 },
  ...RESULT_OPTIONS,
} as const;

const CONSTANT_CALLS = 4_000;
/**
 * The gate requests per measurement. The jobs are never settled, so this must be small enough for the benchmark to end
 * before their leases expire. Otherwise expiring them would compete with the measured requests.
 */
const GATE_CALLS = 1_000;
const MANY_ACCOUNTS = 50;
/** The longest lease allowed, because on a busy machine a charge can come long after its admission. */
const LEASE_MS = 120_000;
const HIGH_LIMITS = { limitUnits: 1_000_000_000_000, jobsPerMinute: 10_000_000 };
/** Enough calls to JIT-compile the code of all servers and of the engine. */
const WARM_UP_CALLS = 2_000;

const USAGE = "npm run bench:doors -- [options]: compares Holdfast's HTTP server with next start";

await runCommand("bench:doors", USAGE, OPTIONS, async (options) => {
  const rates = await withTempFolder((folder) =>
    withServers((started) => benchServers(folder, options.rounds, started)),
  );
  const { "bare Next.js route": bare, ...others } = rates;
  const times = Object.entries(others).map(([name, rate]) => [name, rounded(rate / bare, 2)]);
  const figures = {
    "requests a second": rates,
    "times the bare Next.js route": Object.fromEntries(times) as Record<string, number>,
  };
  reportBench("doors", figures, options);
  return 0;
});

async function benchServers(folder: string, rounds: number, started: TrackServer) {
  const bare = await started(startBareNext());
  const stack = await started(startTempStack(folder));
  const plain = await started(startTempNextServer(folder, stack.convexUrl));
  const client = createApiClient({ url: stack.url, connections: BENCH_CONCURRENCY, timeoutMs: 60_000 });
  const keys = await makeKeys(client, stack.operatorKey, 2 + MANY_ACCOUNTS);
  client.close();
  const [frontKey, nextKey, ...manyKeys] = keys as [string, string, ...string[]];
  const front = gateAt(stack.ports.port, [frontKey]);
  const next = gateAt(Number(new URL(plain.url).port), [nextKey]);
  const many = gateAt(stack.ports.port, manyKeys);
  await sendClicks({ port: bare.port, path: "/code" }, WARM_UP_CALLS, BENCH_CONCURRENCY);
  for (const gate of [front, next, many]) {
    await gate.constant(WARM_UP_CALLS);
    await gate.admit("warm", WARM_UP_CALLS);
  }
  return await measureInRounds(rounds, {
    "bare Next.js route": async () =>
      rate(await sendClicks({ port: bare.port, path: "/code" }, CONSTANT_CALLS, BENCH_CONCURRENCY)),
    "constant, Next.js": async () => rate(await next.constant(CONSTANT_CALLS)),
    "constant, front door": async () => rate(await front.constant(CONSTANT_CALLS)),
    "admission, Next.js": async (round) => rate(await next.admit(`r${round}`, GATE_CALLS)),
    "admission, front door": async (round) => rate(await front.admit(`r${round}`, GATE_CALLS)),
    "charge, front door": async (round) => {
      const { bodies } = await front.admit(`c${round}`, GATE_CALLS);
      return rate(await front.charge(bodies));
    },
    "admission on 50 accounts, front door": async (round) => rate(await many.admit(`r${round}`, GATE_CALLS)),
  });
}

function rate({ seconds, responseMs }: RequestBatchResult): number {
  return responseMs.length / seconds;
}

/** Returns functions that send gate requests to the server at `port`, rotating through `keys`. */
function gateAt(port: number, keys: readonly string[]) {
  const send = (count: number, status: number, requestOf: (index: number) => string) =>
    sendManyRequests({ port, count, atATime: BENCH_CONCURRENCY, status, requestOf });
  const keyOf = (index: number) => keys[index % keys.length]!;
  return {
    /** Requests the API's root path, which returns a short 404 without calling the backend. */
    constant: (count: number) => send(count, 404, (index) => rawPostRequest("/api/v1", keyOf(index), {})),
    admit: (prefix: string, count: number) =>
      send(count, 201, (index) =>
        rawPostRequest("/api/v1/jobs", keyOf(index), {
          key: `${prefix}-${index}`,
          units: 10,
          leaseMs: LEASE_MS,
        }),
      ),
    /** Charges one step of each job in the `admitted` response bodies. */
    charge(admitted: readonly string[]) {
      const jobs = admitted.map((body) => (JSON.parse(body) as { job: { id: string; fence: number } }).job);
      return send(jobs.length, 200, (index) => {
        const { id, fence } = jobs[index]!;
        return rawPostRequest(`/api/v1/jobs/${id}/charge`, keyOf(index), { step: 1, units: 1, fence });
      });
    },
  };
}

/** Creates `count` accounts, and returns one API key for each. */
async function makeKeys(client: ApiClient, operatorKey: string, count: number): Promise<string[]> {
  const post = (path: string, body: object) =>
    callOrThrow(client, { method: "POST", path, token: operatorKey, body });
  return await Promise.all(
    Array.from({ length: count }, async (_, index) => {
      const { account } = await post("/accounts", { name: `bench doors ${index}`, ...HIGH_LIMITS });
      const { secret } = await post(`/accounts/${account.id}/keys`, { name: "bench doors" });
      return secret as string;
    }),
  );
}
