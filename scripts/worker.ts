// A standalone worker process, which runs one job over HTTP and may be killed at any moment.
//   node scripts/worker.mjs --key K --units 10000 --steps 10 --step-units 1000 --step-ms 500 --lease-ms 10000
// Each step is charged before its work begins, so a step that ran is never free and a capped one never runs.
// Exit 0: completed. 1: refused, lease lost, or no server. 2: bad options. 3: capped. 130: cancelled by Ctrl-C.
import { setTimeout as sleep } from "node:timers/promises";
import { CliError, helpText, parseOptions, type Parsed, runMain, usageError } from "./support/cli.ts";
import { ATTEMPTS_PER_LEASE, JOB_LOST_STATUSES, Lease } from "../lib/sdk/lease.ts";
import {
  describeUnexpectedResponse,
  createApiClient,
  callOrThrow,
  type ApiClient,
  type Call,
} from "./support/api-client.ts";
import type { Job } from "../lib/sdk/index.ts";

type Options = Parsed<typeof OPTIONS>;

const OPTIONS = {
  key: { type: "string", help: "idempotency key of the job" },
  units: { type: "integer", minimum: 1, default: 10_000, help: "units to hold" },
  "accept-units": {
    type: "integer",
    minimum: 1,
    help: "smallest acceptable hold if the full amount is unavailable",
  },
  steps: { type: "integer", minimum: 1, default: 10, help: "number of steps" },
  "step-units": { type: "integer", default: 1000, help: "units per step" },
  "step-ms": {
    type: "integer",
    maximum: 3_600_000,
    default: 500,
    help: "duration of each step, in milliseconds",
  },
  "lease-ms": {
    type: "integer",
    minimum: 10_000,
    maximum: 120_000,
    default: 10_000,
    help: "lease duration, in milliseconds",
  },
  "take-over": {
    type: "boolean",
    help: "replace a running job's worker and resume at the next step; pass the job's original options",
  },
  kind: { type: "string", default: "worker", help: "kind of job, for estimates" },
  url: { type: "url", default: "http://localhost:3000", help: "server URL" },
  "api-key": { type: "string", help: "API key of the account (default: HOLDFAST_API_KEY)" },
} as const;

const EXIT_CAPPED = 3;
const EXIT_CANCELLED = 130;
const RESPONSE_TIMEOUT_MAX_MS = 10_000;
/**
 * How long to retry the first request. The time is short because the worker has no lease to keep yet, and the user
 * should learn quickly that no server is running.
 */
const BEGIN_RETRY_SECONDS = 8;

async function main(argv: string[]): Promise<number> {
  const options = parseOptions(OPTIONS, argv);
  if (options.help) {
    console.log(helpText("node scripts/worker.mjs --key <key> [options]: runs one job in steps", OPTIONS));
    return 0;
  }
  const { key } = options;
  const token = options["api-key"] ?? process.env.HOLDFAST_API_KEY;
  if (key === undefined) throw usageError("--key is required");
  if (!token) throw usageError("an API key is required: pass --api-key or set HOLDFAST_API_KEY");
  const client = createApiClient({
    url: options.url,
    connections: 2,
    timeoutMs: Math.min(RESPONSE_TIMEOUT_MAX_MS, options["lease-ms"] / ATTEMPTS_PER_LEASE),
    // Retry for one lease duration, because any later retry would find the lease expired.
    retrySeconds: options["lease-ms"] / 1000,
  });
  try {
    const job = await begin(client, token, key, options);
    return job.status === "running" ? await work(client, token, job, options) : reportEnd(job);
  } finally {
    client.close();
  }
}

/** Admits the job, or takes over the running job that has the same key. */
async function begin(client: ApiClient, token: string, key: string, options: Options): Promise<Job> {
  const body = {
    key,
    units: options.units,
    acceptUnits: options["accept-units"],
    kind: options.kind,
    workerId: crypto.randomUUID(),
    leaseMs: options["lease-ms"],
  };
  const retrySeconds = BEGIN_RETRY_SECONDS;
  const admitted = await callOrThrow(client, { method: "POST", path: "/jobs", token, body, retrySeconds });
  const job: Job = admitted.job;
  if (admitted.replayed !== true || job.status !== "running") {
    if (job.status === "running") console.log(`job ${job.id}: holds ${job.heldUnits} units`);
    return job;
  }
  // If the existing job has this worker's id, this worker started it and then retried because the response was lost.
  const isOwn = job.workerId === body.workerId;
  if (!options["take-over"] && !isOwn) {
    throw new CliError(`job ${job.id} is already running with the key ${key}; resume it with --take-over`);
  }
  const path = `/jobs/${job.id}/heartbeat`;
  const taken = await callOrThrow(client, { method: "POST", path, token, body: { takeOver: true } });
  console.log(`job ${job.id}: taken over after step ${taken.job.step}`);
  return taken.job;
}

/** Runs the steps that are left and settles. Returns the exit code. */
async function work(client: ApiClient, token: string, job: Job, options: Options): Promise<number> {
  const stop = new AbortController();
  const onInterrupt = () => stop.abort("cancelled");
  process.once("SIGINT", onInterrupt);
  const lease = keepLease(client, token, job, stop);
  try {
    for (let step = job.step + 1; step <= options.steps && !stop.signal.aborted; step++) {
      const charged = await lease.renewWith(() =>
        chargeStep(client, token, job, step, options["step-units"]),
      );
      console.log(
        `step ${step}: charged ${charged.chargedUnits}, used ${charged.job.usedUnits} of ${job.heldUnits}`,
      );
      if (charged.capped) return reportEnd(charged.job);
      await sleep(options["step-ms"], undefined, { signal: stop.signal }).catch(() => undefined);
    }
  } finally {
    lease.release();
    process.removeListener("SIGINT", onInterrupt);
  }
  if (stop.signal.aborted && stop.signal.reason !== "cancelled") throw stop.signal.reason;
  const outcome = stop.signal.aborted ? "cancelled" : "completed";
  const path = `/jobs/${job.id}/settle`;
  const settled = await callOrThrow(client, {
    method: "POST",
    path,
    token,
    body: { outcome, fence: job.fence },
  });
  return reportEnd(settled.job);
}

/** Renews the lease between charges, and stops the work when the lease is lost. */
function keepLease(
  client: ApiClient,
  token: string,
  { id, fence, leaseMs }: Job,
  stop: AbortController,
): Lease {
  const call: Call = { method: "POST", path: `/jobs/${id}/heartbeat`, token, body: { fence } };
  const heartbeat = async () => {
    const response = await client.call(call);
    if (response.status === 200) return;
    const error = new CliError(describeUnexpectedResponse(call, response));
    if (JOB_LOST_STATUSES.includes(response.status)) stop.abort(error);
    throw error;
  };
  const ended = `no charge or heartbeat succeeded for ${leaseMs / 1000} s, so the lease of job ${id} has expired`;
  return new Lease(leaseMs, heartbeat, () => stop.abort(new CliError(ended)));
}

function chargeStep(
  client: ApiClient,
  token: string,
  { id, fence }: Job,
  step: number,
  units: number,
): Promise<{ job: Job; chargedUnits: number; capped: boolean }> {
  return callOrThrow(client, {
    method: "POST",
    path: `/jobs/${id}/charge`,
    token,
    body: { step, units, fence },
  });
}

function reportEnd(job: Job): number {
  console.log(`job ${job.id}: ${job.status}, used ${job.usedUnits}, returned ${job.returnedUnits}`);
  if (job.status === "completed") return 0;
  if (job.status === "capped") return EXIT_CAPPED;
  return job.status === "cancelled" ? EXIT_CANCELLED : 1;
}

await runMain("worker", main);
