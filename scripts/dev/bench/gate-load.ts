// Load for bench:gate. Holdfast and the baseline get the same requests from the same client.
import { Agent, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { quantile } from "../../../lib/rules/gate/estimates.ts";
import { CliError } from "../../support/cli.ts";

/** Sends one request as one account. Throws unless it succeeds. */
export type ApiSender = <Result>(path: string, body?: object, method?: string) => Promise<Result>;

const agent = new Agent({ keepAlive: true, timeout: 3_000 });

export function createApiSender(url: string, key: string, customer?: string): ApiSender {
  const headers = {
    authorization: `Bearer ${key}`,
    "content-type": "application/json",
    ...(customer && { "holdfast-customer": customer }),
  };
  return (path, body, method = "POST") =>
    new Promise((resolve, reject) => {
      const sent = request(`${url}/api/v1${path}`, { method, agent, headers }, (response) => {
        let text = "";
        response.on("data", (chunk: Buffer) => (text += chunk.toString()));
        response.on("end", () =>
          response.statusCode! < 300
            ? resolve(JSON.parse(text))
            : reject(new CliError(`${method} ${path} returned ${response.statusCode}: ${text}`)),
        );
      });
      sent
        .on("error", (error) => reject(new CliError(`${method} ${url} failed: ${error.message}`)))
        .end(JSON.stringify(body));
    });
}

const RUN = Date.now().toString(36);
let serial = 0;
export const nextKey = (): string => `${RUN}-${serial++}`;

export interface Callers {
  /** Accounts with their own keys. */
  readonly accounts: ApiSender[];
  /** Customers that share one service key. */
  readonly customers: ApiSender[];
  /** The process of a server that the benchmark started, with customers whose jobs only a grant can pay for. */
  readonly server?: { readonly pid: number; readonly granted: ApiSender[] };
}

/** Creates `count` callers of each kind. */
export async function createCallers(
  url: string,
  operatorKey: string,
  count: number,
  pid?: number,
): Promise<Callers> {
  const operator = createApiSender(url, operatorKey);
  const service = await operator<{ secret: string }>("/service-keys", { name: "Benchmark" });
  const [limitUnits, jobsPerMinute] = [1e12, 1e7];
  const callers = { accounts: [] as ApiSender[], customers: [] as ApiSender[] };
  const granted: ApiSender[] = [];
  const createCustomer = async (name: string, tokens: number): Promise<ApiSender> => {
    const send = createApiSender(url, service.secret, name);
    type Created = { customer: { accountId: string } };
    const { customer } = await send<Created>(`/customers/${name}`, { limits: { tokens } }, "PUT");
    await operator(`/accounts/${customer.accountId}`, { jobsPerMinute }, "PATCH");
    if (tokens === 0) await send(`/customers/${name}/grants/bench`, { units: limitUnits }, "PUT");
    return send;
  };
  for (let index = 0; index < count; index++) {
    const name = `bench-${nextKey()}`;
    const { account } = await operator<{ account: { id: string } }>("/accounts", {
      name,
      limitUnits,
      jobsPerMinute,
    });
    callers.accounts.push(
      createApiSender(url, (await operator<{ secret: string }>(`/accounts/${account.id}/keys`, {})).secret),
    );
    callers.customers.push(await createCustomer(name, limitUnits));
    if (pid !== undefined) granted.push(await createCustomer(`${name}-granted`, 0));
  }
  return pid === undefined ? callers : { ...callers, server: { pid, granted } };
}

/**
 * Admits, charges and settles one job, rotating through `callers`. Returns the time at which the admission's response
 * arrived.
 */
export async function runJobLifeCycle(callers: readonly ApiSender[], parentJobId?: string): Promise<number> {
  const send = callers[serial % callers.length]!;
  const { job } = await send<{ job: { id: string; fence: number } }>("/jobs", {
    key: nextKey(),
    units: 100,
    parentJobId,
  });
  const admittedAtMs = performance.now();
  await send(`/jobs/${job.id}/charge`, { step: 1, units: 60, fence: job.fence });
  await send(`/jobs/${job.id}/settle`, { outcome: "completed", fence: job.fence });
  return admittedAtMs;
}

export const ROUND_MS = 3_000;

/** Runs `work` repeatedly for one round, with `atATime` calls in flight. Returns the completed calls per second. */
export async function throughput(atATime: number, work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  let done = 0;
  await Promise.all(
    Array.from({ length: atATime }, async () => {
      for (; performance.now() - startMs < ROUND_MS; done++) await work();
    }),
  );
  return (done * 1000) / (performance.now() - startMs);
}

/** The median time of an admission with nothing else in flight. */
export async function idleLatencyMs(callers: readonly ApiSender[]): Promise<number> {
  const times: number[] = [];
  while (times.length < 100) {
    const startMs = performance.now();
    times.push((await runJobLifeCycle(callers)) - startMs);
  }
  return percentile(times, 0.5);
}

/**
 * Returns the p99 admission latency at a fixed arrival rate. Each job is timed from its scheduled start, so a stall
 * counts against every job that it delays.
 */
export async function p99LatencyMs(
  callers: readonly ApiSender[],
  jobsPerSecond: number,
  durationMs = ROUND_MS,
): Promise<number> {
  // Start slightly in the future, so that the time to set thousands of timers is not added to the first jobs' latency.
  const startMs = performance.now() + durationMs / 100;
  const times = Array.from({ length: (jobsPerSecond * durationMs) / 1000 }, async (_, index) => {
    const dueMs = startMs + (index * 1000) / jobsPerSecond;
    await sleep(Math.max(0, dueMs - performance.now()));
    return (await runJobLifeCycle(callers)) - dueMs;
  });
  return percentile(await Promise.all(times), 0.99);
}

function percentile(values: readonly number[], share: number): number {
  return quantile(
    values.toSorted((a, b) => a - b),
    share,
  );
}
