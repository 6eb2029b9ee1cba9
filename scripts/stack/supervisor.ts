// Owns a data directory, and keeps the stack running until it is stopped. scripts/start.ts is its command line.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Lock, type LockOwner, takeLock } from "../../lib/shared/file-lock.ts";
import { ENGINE_FILE } from "../backup/files.ts";
import { CliError } from "../support/cli.mjs";
import { checkStart } from "./check-start.ts";
import { Children, type ChildSpec } from "./children.ts";
import { beingCopied, isStack, openDataDir } from "./data-dir.ts";
import { waitForSpace } from "./disk-space.ts";
import { handOver, HANDOVER_SIGNAL, requestHandover } from "./handover.ts";
import { hasTenant } from "./kinde.ts";
import { LastUploads } from "./last-uploads.ts";
import { log, logFormat } from "./log-format.ts";
import type { SupervisorOptions } from "./options.ts";
import { ENGINE, localUrl, LOOPBACK, offlineSpec, WEB } from "./processes.ts";
import { keepRunning } from "./restart.ts";
import { build, startStack } from "./start-parts.ts";
import { StatusFeed } from "./status.ts";

/** The children of a supervisor that was killed notice within moments; their ports come free then. */
const ORPHAN_GRACE_MS = 7000;

/**
 * Runs the stack until `stop` is aborted, restarting parts that crash. Returns the exit code: 0 when asked to stop,
 * 1 after a crash loop, a failed handover or unfinished uploads.
 * Throws CliError for whatever keeps it from starting; nothing is left running then.
 */
export async function supervise(options: SupervisorOptions, stop: AbortController): Promise<number> {
  openDataDir(options.dataDir);
  const lockPath = join(options.dataDir, "supervisor.lock");
  const children = new Children(options.root, logFormat);
  const uploads = new LastUploads(stop.signal, options.drainSeconds);
  stop.signal.addEventListener("abort", () => void children.stopAll(), { once: true });
  const prepare = async (predecessor: LockOwner["note"]): Promise<void> => {
    await checkStart(options, { predecessor });
    await build(options, children);
  };
  if (options.handover) await requestHandover(lockPath, noteOf(options), prepare, stop.signal);
  const lock = lockDataDir(lockPath, options);
  let failure: string | null = null;
  let hasStarted = false;
  const status = new StatusFeed(
    children,
    options.convexUrl === null ? join(options.dataDir, ENGINE_FILE) : null,
  );
  const retired = new AbortController();
  const signal = AbortSignal.any([stop.signal, retired.signal]);
  // A request during the start is ignored, because its sender may give up before the start ends.
  const handoverRequested = new Promise<void>((resolve) =>
    process.on(HANDOVER_SIGNAL, () => hasStarted && resolve()),
  );
  const fail = (reason: string | null): void => {
    if (children.stopping) return;
    failure = reason;
    stop.abort();
  };
  const watch = async (spec: ChildSpec, readyUrl: string) => {
    const reason = await keepRunning({
      start: () => status.run(options.offline ? offlineSpec(spec, peerUrls(options)) : spec),
      readyUrl,
      // After the data directory has been wiped, a restarted engine would create a database without the checks of a start.
      mayRestart: () =>
        hasStarted && (spec.name !== ENGINE || existsSync(join(options.dataDir, ENGINE_FILE))),
      // The web process must answer while the disk is full.
      waitForCause: spec.name === WEB ? undefined : () => waitForDisk(spec, options, status, signal),
      signal,
      log,
    });
    if (!retired.signal.aborted) fail(reason);
    // Not a failure: a service manager would restart this version, which would take the database back.
    else if (spec.name === WEB) stop.abort();
  };
  try {
    await startStack(options, {
      children,
      status,
      uploads,
      watch,
      fail,
      signal,
      graceMs: lock.takenOver ? ORPHAN_GRACE_MS : 0,
    });
    hasStarted = true;
    await Promise.race([aborted(stop.signal), handoverRequested]);
    if (!stop.signal.aborted) {
      retired.abort();
      status.publish({ replicatedAtMs: null });
      await handOver(children, lock, lockPath, stop.signal).catch((error: Error) => fail(error.message));
    }
    await aborted(stop.signal);
  } catch (error) {
    // What fails because everything is being stopped is not the fault to tell about.
    if (!stop.signal.aborted) throw error;
  } finally {
    await children.stopAll();
    await options.demo?.close();
    lock.release();
  }
  return report(failure ?? (retired.signal.aborted ? null : uploads.failure));
}

function lockDataDir(lockPath: string, options: SupervisorOptions): Lock {
  const outcome = takeLock(lockPath, noteOf(options));
  if (outcome.kind === "held") {
    if (!isStack(outcome.owner)) throw beingCopied(options.dataDir, outcome.owner);
    throw new CliError(
      `already running on ${options.dataDir} (process ${outcome.owner.pid}); stop it first, or choose another --data-dir`,
    );
  }
  if (outcome.kind === "contended") {
    throw new CliError(`cannot acquire the lock ${lockPath}; delete it if its process has exited`);
  }
  return outcome.lock;
}

function waitForDisk(
  { name }: ChildSpec,
  { dataDir }: SupervisorOptions,
  status: StatusFeed,
  signal: AbortSignal,
): Promise<boolean> {
  return waitForSpace(dataDir, signal, (diskFault) => {
    if (name === ENGINE) status.publish({ diskFault });
    log(
      diskFault === null
        ? `${dataDir} is writable again; restarting ${name}`
        : `${name} is stopped until ${dataDir} is writable: ${diskFault}`,
    );
  });
}

function peerUrls(options: SupervisorOptions): string[] {
  const { engineUrl, emulatorUrl } = noteOf(options);
  return [localUrl(options.host, options.port), String(engineUrl), String(emulatorUrl)].filter(Boolean);
}

/** For `npm run clock`, `npm run backup` and a build, which find the running stack by its lock. */
function noteOf({
  host,
  port,
  replicaUrl,
  testClock,
  convexUrl,
  convexPort,
  kindePort,
  dev,
  apiOnly,
  standalone,
}: SupervisorOptions): LockOwner["note"] {
  const engineUrl = convexUrl === null ? `http://${LOOPBACK}:${convexPort}` : "";
  const emulatorUrl =
    apiOnly || standalone || hasTenant(process.env) ? "" : `http://${LOOPBACK}:${kindePort}`;
  return {
    testClock,
    engineUrl,
    emulatorUrl,
    servesBuild: !dev,
    handsOver: !dev,
    webUrl: localUrl(host, port),
    replicates: replicaUrl !== null,
  };
}

function aborted(signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => signal.addEventListener("abort", () => resolve(), { once: true }));
}

function report(failure: string | null): number {
  if (failure === null) {
    console.log("stopped");
    return 0;
  }
  console.error(`holdfast: ${failure}; stopped the other processes`);
  return 1;
}
