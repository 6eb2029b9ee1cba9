import { MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";
import {
  isTroubled,
  PERIODIC_WORKERS,
  type PeriodicWorker,
  type WorkerName,
  type WorkerState,
  workerState,
} from "../../shared/periodic-workers.ts";
import { convexApi, type Answered } from "../backend/convex-functions.ts";
import type { SpoolState } from "../redirect/spool.ts";
import { BackendError, type ConvexGateway } from "../backend/convex.ts";

type HealthAnswer = Answered<typeof convexApi.health.get>;

/** No restart of the database keeps a click or usage waiting for so long: something keeps it out of the ledger. */
const SPOOL_LATE_MS = 5 * MINUTE_MS;
/** Well above the difference between synchronized clocks. */
const CLOCK_OFF_MS = 10 * SECOND_MS;

/** Enough for the database's log and several hours of spooled clicks. */
const DISK_LOW_BYTES = 512 * 1024 * 1024;
/** Normally the lag is a second or two. */
const REPLICA_LATE_SECONDS = 60;
/** A spool file holds up to 1,000 clicks, and memory holds ten files' worth. */
const BACKLOG_FILES_MAX = 50;

/** Clicks that are not in the ledger yet: those queued in memory, and the spool files. */
interface Backlog {
  readonly queuedClicks: number;
  readonly files: number;
}

interface RunPart {
  readonly status: WorkerState;
  readonly lastGoodAtMs: number | null;
  readonly ageMs: number | null;
  readonly lastStatus: string | null;
  readonly counts: unknown;
}

type SpoolPart =
  | SpoolState
  | { readonly status: "none" }
  /** Clicks or usage are kept, and do not get into the ledger. */
  | { readonly status: "degraded"; readonly reason: string };

export interface HealthReport {
  /** `down`: a part that requests need cannot be reached. `degraded`: requests work, something else needs a look. */
  readonly status: "ok" | "degraded" | "down";
  /** By the clock of the times in `parts`. */
  readonly atMs: number;
  readonly parts: {
    readonly web: {
      readonly status: "ok" | "degraded";
      readonly uptimeSeconds: number;
      readonly reason?: string;
    };
    readonly convex: {
      readonly status: "ok" | "down";
      readonly latencyMs: number | null;
      readonly reason?: string;
    };
    /** Where clicks wait for the ledger. `none`: this process keeps no file of them. */
    readonly spool: SpoolPart & { readonly backlog?: Backlog };
    /** The disk of the spool, which is also that of the embedded database. Absent without a spool. */
    readonly disk?: { readonly status: "ok" | "degraded"; readonly freeBytes: number };
    /** Absent without a replica. */
    readonly replica?: {
      readonly status: "ok" | "degraded";
      readonly lagSeconds: number;
      readonly reason?: string;
    };
  } & Readonly<Record<WorkerName, RunPart | { readonly status: "unknown" }>>;
}

export interface HealthDeps {
  /** Undefined when the process is not configured, which counts as Convex being down. */
  readonly convex: ConvexGateway | undefined;
  /** Null when this process keeps no spool, or has not answered a click yet. */
  readonly spool: SpoolState | null;
  readonly backlog?: Backlog;
  readonly freeDiskBytes?: number;
  readonly replicaLagSeconds?: number | null;
  readonly replicaFault?: string | null;
  readonly isReplicaCopying?: boolean;
  /** Why the supervisor keeps the database stopped, if it does. */
  readonly diskFault?: string | null;
  /** When the oldest click happened that is not in the ledger yet; null when none waits. */
  readonly oldestClickAtMs: number | null;
  /** The age of the oldest file with unbilled usage of a model call. */
  readonly usageFileAgeMs?: number;
  /** The time of day as this process has it, which is what its clicks are booked by. */
  readonly nowMs: () => number;
  /** A stopwatch. */
  readonly elapsedMs: () => number;
  readonly uptimeSeconds: () => number;
}

/** Asks each part for its state, now. Never throws: a part that does not answer is `down`. */
export async function checkHealth(deps: HealthDeps): Promise<HealthReport> {
  const startedMs = deps.elapsedMs();
  const web = { status: "ok", uptimeSeconds: Math.floor(deps.uptimeSeconds()) } as const;
  const spool = { ...spoolPart(deps), backlog: deps.backlog };
  const disk = diskPart(deps.freeDiskBytes);
  const replica = replicaPart(deps);
  const down = (reason: string): HealthReport => ({
    status: "down",
    atMs: deps.nowMs(),
    parts: {
      web,
      convex: { status: "down", latencyMs: null, reason },
      spool,
      disk,
      replica,
      ...eachWorker(() => ({ status: "unknown" as const })),
    },
  });
  if (!deps.convex) return down("not configured");
  if (deps.diskFault) return down(`stopped until the data directory is writable: ${deps.diskFault}`);
  const askedAtMs = deps.nowMs();
  let answer: HealthAnswer;
  try {
    answer = await deps.convex.query(convexApi.health.get, { afterMs: askedAtMs });
  } catch (error) {
    // The message may name hosts; this answer needs no key, so it says no more than which of the two it was.
    const isRefused = error instanceof BackendError && error.refusedCode !== undefined;
    return down(isRefused ? "the database rejected this server" : "no response");
  }
  const clockFault = faultOfClock(askedAtMs, answer.nowMs, deps.nowMs());
  const latencyMs = Math.round(deps.elapsedMs() - startedMs);
  const workers = eachWorker((worker) => runPart(answer, worker));
  const isDegraded =
    clockFault !== null ||
    disk?.status === "degraded" ||
    replica?.status === "degraded" ||
    spool.status === "down" ||
    spool.status === "degraded" ||
    Object.values(workers).some(({ status }) => isTroubled(status));
  return {
    status: isDegraded ? "degraded" : "ok",
    atMs: answer.nowMs,
    parts: {
      web: clockFault === null ? web : { ...web, status: "degraded", reason: clockFault },
      convex: { status: "ok", latencyMs },
      spool,
      disk,
      replica,
      ...workers,
    },
  };
}

/**
 * The time of a click decides its cycle and its agreement, so it has to be that of the database. This one told its time
 * between the question and the answer: neither a slow answer nor a test clock that is moved meanwhile is a difference.
 */
function faultOfClock(askedAtMs: number, backendMs: number, answeredAtMs: number): string | null {
  const aheadMs = askedAtMs - backendMs;
  const behindMs = backendMs - answeredAtMs;
  if (Math.max(aheadMs, behindMs) <= CLOCK_OFF_MS) return null;
  const seconds = (ms: number) => `${Math.round(ms / SECOND_MS)} s`;
  return aheadMs > 0
    ? `the server clock is ${seconds(aheadMs)} ahead of the database's`
    : `the server clock is ${seconds(behindMs)} behind the database's`;
}

function diskPart(freeBytes: number | undefined): HealthReport["parts"]["disk"] {
  if (freeBytes === undefined) return undefined;
  return { status: freeBytes < DISK_LOW_BYTES ? "degraded" : "ok", freeBytes };
}

function replicaPart(deps: HealthDeps): HealthReport["parts"]["replica"] {
  const { replicaLagSeconds: lagSeconds = null, replicaFault, isReplicaCopying } = deps;
  if (lagSeconds === null) return undefined;
  if (replicaFault) return { status: "degraded", lagSeconds, reason: replicaFault };
  const reason = isReplicaCopying ? "the first upload since the start has not finished" : undefined;
  return { status: lagSeconds > REPLICA_LATE_SECONDS ? "degraded" : "ok", lagSeconds, reason };
}

/** A process without a spool has clicks that wait as well, in memory. */
function spoolPart({ spool, backlog, oldestClickAtMs, usageFileAgeMs = 0, nowMs }: HealthDeps): SpoolPart {
  if (spool?.status === "down") return spool;
  if (usageFileAgeMs > SPOOL_LATE_MS) {
    const reason = `a usage file has been unbilled for ${Math.floor(usageFileAgeMs / MINUTE_MS)} min`;
    return { status: "degraded", reason };
  }
  if (backlog !== undefined && backlog.files > BACKLOG_FILES_MAX) {
    return {
      status: "degraded",
      reason: `${backlog.files} spool files are waiting to be written to the ledger`,
    };
  }
  const waitedMs = oldestClickAtMs === null ? 0 : nowMs() - oldestClickAtMs;
  if (waitedMs <= SPOOL_LATE_MS) return spool ?? { status: "none" };
  const minutes = Math.floor(waitedMs / MINUTE_MS);
  return { status: "degraded", reason: `clicks have been queued for ${minutes} min` };
}

function eachWorker<Part>(partOf: (worker: PeriodicWorker) => Part): Record<WorkerName, Part> {
  return Object.fromEntries(PERIODIC_WORKERS.map((worker) => [worker.name, partOf(worker)])) as Record<
    WorkerName,
    Part
  >;
}

/** Ages are by the clock of the backend that wrote the times. */
function runPart(answer: HealthAnswer, worker: PeriodicWorker): RunPart {
  const run = answer.runs.find(({ name }) => name === worker.name);
  const lastGoodAtMs = run?.lastGoodAtMs ?? null;
  const ageMs = lastGoodAtMs === null ? null : Math.abs(answer.nowMs - lastGoodAtMs);
  const status = workerState(worker, run, answer.nowMs, answer.workersSinceMs);
  return { status, lastGoodAtMs, ageMs, lastStatus: run?.status ?? null, counts: run?.counts ?? null };
}
