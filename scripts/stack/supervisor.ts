// Owns a data directory, and keeps the stack running until it is stopped. scripts/start.ts is its command line.
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Lock, type LockOwner, lockOwner, tryAcquireLock } from "../../lib/shared/file-lock.ts";
import { ENGINE_FILE } from "../backup/files.ts";
import { CliError } from "../support/cli.ts";
import { validateStartupOptions } from "./check-start.ts";
import { ChildProcesses, type ChildSpec } from "./children.ts";
import { copyInProgressError, isHeldByServer, lockPathOf, openDataDir } from "./data-dir.ts";
import { waitForDiskSpace } from "./disk-space.ts";
import { handOver, HANDOVER_SIGNAL, requestHandover } from "./handover.ts";
import { hasRealKindeTenant } from "./kinde.ts";
import { FinalReplicaUploads } from "./last-uploads.ts";
import { log, logFormat } from "./log-format.ts";
import type { StackSetup, SupervisorOptions } from "./options.ts";
import { PortInUse } from "./ports.ts";
import { ENGINE_PROCESS_NAME, localUrl, LOOPBACK, offlineSpec, WEB_PROCESS_NAME } from "./processes.ts";
import { keepRunning } from "./restart.ts";
import { prepareStackBuild, restartAfterHandover, type StartupContext, startStack } from "./start-parts.ts";
import { StatusFeed } from "./status.ts";

/** How long to wait for the orphaned children of a killed supervisor to exit and release their ports. */
const ORPHAN_GRACE_MS = 7000;

/**
 * Runs the stack until `stop` is aborted, and restarts processes that crash. Returns the exit code: 0 after a requested
 * stop, or 1 after a crash loop or unfinished uploads. Throws CliError if it cannot start, and then leaves nothing
 * running.
 */
export async function supervise(options: SupervisorOptions, stop: AbortController): Promise<number> {
  openDataDir(options.dataDir);
  const children = new ChildProcesses(options.root, logFormat);
  stop.signal.addEventListener("abort", () => void children.stopAll(), { once: true });
  const prepare = async (predecessor: LockOwner["note"]): Promise<void> => {
    await validateStartupOptions(options, { predecessor });
    await prepareStackBuild(options, children);
  };
  const lockPath = lockPathOf(options.dataDir);
  // --handover without a running server is not an error, because the systemd unit passes the flag on every start.
  const hasNoPredecessor = options.handover && lockOwner(lockPath) === null;
  if (hasNoPredecessor && existsSync(join(options.dataDir, ENGINE_FILE)))
    console.log(`no server runs on ${options.dataDir}, so --handover has nothing to replace`);
  if (options.handover) await requestHandover(lockPath, lockDetailsOf(options), prepare, stop.signal);
  return report(await new Supervisor(options, children, stop).run(hasNoPredecessor));
}

class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #children: ChildProcesses;
  readonly #stop: AbortController;
  readonly #status: StatusFeed;
  readonly #uploads: FinalReplicaUploads;
  #lock: Lock;
  /** Aborts when the data directory is handed over, and is replaced when it is taken back. */
  #retired = new AbortController();
  #hasStarted = false;
  #failure: string | null = null;

  constructor(options: SupervisorOptions, children: ChildProcesses, stop: AbortController) {
    this.#options = options;
    this.#children = children;
    this.#stop = stop;
    this.#status = new StatusFeed(
      children,
      options.convexUrl === null ? join(options.dataDir, ENGINE_FILE) : null,
    );
    this.#uploads = new FinalReplicaUploads(stop.signal, options.drainSeconds);
    this.#lock = lockDataDir(options);
  }

  /** Resolves to the failure that stopped the stack, or to null after a requested stop. */
  async run(hasNoPredecessor: boolean): Promise<string | null> {
    const { signal } = this.#stop;
    // Ignore the handover signal by default, because without a listener it would end the process. An early request is
    // not kept for later, because its sender may have given up by the time that this server is ready.
    process.on(HANDOVER_SIGNAL, () => undefined);
    try {
      const setup = await startStack(this.#options, this.#starting());
      if (setup !== null) await this.#serve(setup);
      await aborted(signal);
    } catch (error) {
      if (error instanceof PortInUse && hasNoPredecessor && !this.#hasStarted && !signal.aborted)
        throw new CliError(
          `no server runs on ${this.#options.dataDir}, so --handover has nothing to replace; check --data-dir. If it is correct: ${error.message}`,
          { cause: error },
        );
      // An error that the stop itself caused is not worth reporting.
      if (!signal.aborted) throw error;
    } finally {
      // Aborting also stops the loops that restart crashed processes.
      this.#stop.abort();
      await this.#children.stopAll();
      await this.#options.demo?.close();
      this.#lock.release();
    }
    return this.#failure ?? (this.#retired.signal.aborted ? null : this.#uploads.failure);
  }

  /** Serves until the database has been handed over to another server. Rejects if the stack is stopped. */
  async #serve(first: StackSetup): Promise<void> {
    const [options, { signal }] = [this.#options, this.#stop];
    const lockPath = lockPathOf(options.dataDir);
    let setup = first;
    const takeBack = async (): Promise<boolean> => {
      const outcome = tryAcquireLock(lockPath, lockDetailsOf(options));
      if (outcome.kind !== "taken") return false;
      log(
        "the new server exited during the handover, so this one takes the database back; see the new server's log",
      );
      this.#lock = outcome.lock;
      this.#retired = new AbortController();
      setup = await restartAfterHandover(options, setup, this.#starting());
      return true;
    };
    this.#hasStarted = true;
    this.#lock.setNote(lockDetailsOf(options));
    while (!this.#retired.signal.aborted) {
      // oxlint-disable-next-line typescript/no-unsafe-class-instance-assignment -- `process` is an EventEmitter
      await once(process, HANDOVER_SIGNAL, { signal });
      this.#retired.abort();
      this.#status.publish({ replicatedAtMs: null });
      await handOver({ children: this.#children, lock: this.#lock, lockPath, takeBack, signal });
    }
  }

  #starting(): StartupContext {
    const signal = AbortSignal.any([this.#stop.signal, this.#retired.signal]);
    return {
      children: this.#children,
      status: this.#status,
      uploads: this.#uploads,
      // Keep supervising the web process after a handover, because it continues to serve requests.
      watch: (spec, readyUrl) =>
        this.#watch(spec, readyUrl, spec.name === WEB_PROCESS_NAME ? this.#stop.signal : signal),
      fail: (reason) => this.#fail(reason),
      signal,
      retired: this.#retired.signal,
      graceMs: this.#lock.takenOver ? ORPHAN_GRACE_MS : 0,
    };
  }

  async #watch(spec: ChildSpec, readyUrl: string, signal: AbortSignal): Promise<void> {
    const [options, status] = [this.#options, this.#status];
    const reason = await keepRunning({
      start: () => status.run(options.offline ? offlineSpec(spec, peerUrls(options)) : spec),
      readyUrl,
      mayRestart: () =>
        this.#hasStarted &&
        !this.#retired.signal.aborted &&
        // Do not restart the engine if its database file has been deleted. It would create an empty database, bypassing
        // the startup checks for data loss.
        (spec.name !== ENGINE_PROCESS_NAME || existsSync(join(options.dataDir, ENGINE_FILE))),
      // Restart the web process without waiting for disk space, because it must keep responding while the disk is full.
      waitForCause:
        spec.name === WEB_PROCESS_NAME ? undefined : () => waitForDisk(spec, options, status, signal),
      signal,
      log,
    });
    // After a handover, exit without an error. Otherwise a service manager would restart this old server, which would
    // take the database back from the new one.
    if (reason !== null) this.#fail(this.#retired.signal.aborted ? null : reason);
  }

  #fail(reason: string | null): void {
    if (this.#children.stopping) return;
    this.#failure = reason;
    this.#stop.abort();
  }
}

function lockDataDir(options: SupervisorOptions): Lock {
  const lockPath = lockPathOf(options.dataDir);
  const outcome = tryAcquireLock(lockPath, { ...lockDetailsOf(options), isStarting: true });
  if (outcome.kind === "held") {
    if (!isHeldByServer(outcome.owner)) throw copyInProgressError(options.dataDir, outcome.owner);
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
  return waitForDiskSpace(dataDir, signal, (diskFault) => {
    if (name === ENGINE_PROCESS_NAME) status.publish({ diskFault });
    log(
      diskFault === null
        ? `${dataDir} is writable again; restarting ${name}`
        : `${name} is stopped until ${dataDir} is writable: ${diskFault}`,
    );
  });
}

function peerUrls(options: SupervisorOptions): string[] {
  const { engineUrl, emulatorUrl } = lockDetailsOf(options);
  return [localUrl(options.host, options.port), String(engineUrl), String(emulatorUrl)].filter(Boolean);
}

/**
 * Builds the details stored in the lock file, from which `npm run clock`, `npm run backup` and a build find the running
 * stack.
 */
function lockDetailsOf({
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
    apiOnly || standalone || hasRealKindeTenant(process.env) ? "" : `http://${LOOPBACK}:${kindePort}`;
  return {
    testClock,
    engineUrl,
    emulatorUrl,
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
