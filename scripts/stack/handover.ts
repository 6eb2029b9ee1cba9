// `holdfast start --handover` replaces a running server without failing its calls:
// 1. The new supervisor signals the old one.
// 2. The old web process keeps accepting requests, but pauses their database calls.
// 3. The old supervisor stops its other processes and unlocks the data directory. The new server starts on it.
// 4. The old web process then uses the new engine, until the operator points the proxy at the new server and stops the
//    old one.
// 5. If the new server exits before it has finished starting, the old one takes the data directory back.
// The two servers use different ports. Sharing a port would require the proxy to retry requests, and Caddy up to 2.11.1
// loses a POST's body when it retries.
import { sleep } from "../../lib/sdk/transport.ts";
import { MINUTE_MS, SECOND_MS } from "../../lib/shared/durations.ts";
import { type Lock, type LockOwner, lockOwner } from "../../lib/shared/file-lock.ts";
import { CliError } from "../support/cli.ts";
import type { ChildProcesses } from "./children.ts";
import { isHeldByServer } from "./data-dir.ts";
import { WEB_PROCESS_NAME } from "./processes.ts";
import { probeHealth, HEALTH_POLL_MS } from "./wait-healthy.ts";

export const HANDOVER_SIGNAL = "SIGUSR2";
/** How long each server waits for the other. */
const WAIT_MS = MINUTE_MS;
const CHECK_EVERY_MS = 20;
/** If the new server has not taken the released lock within this time, it is assumed to have exited. */
const LOCK_WAIT_MS = 5 * SECOND_MS;
/**
 * The longest time that database calls stay paused while the new engine responds but its server is not healthy yet.
 * That server may still exit, which would fail calls in progress.
 */
const HEALTHY_WAIT_MS = 5 * SECOND_MS;

/**
 * The new server's side of a handover. Returns when the lock is free. `prepare` runs before the old server is
 * signalled.
 */
export async function requestHandover(
  lockPath: string,
  { engineUrl, replicates, testClock }: LockOwner["note"],
  prepare: (predecessor: LockOwner["note"]) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const owner = lockOwner(lockPath);
  if (owner === null || !isHeldByServer(owner) || signal.aborted) return;
  const running = `the running server (process ${owner.pid})`;
  if (owner.note["handsOver"] !== true)
    throw new CliError(`${running} does not support --handover; stop it first`);
  if (owner.note["engineUrl"] !== engineUrl) {
    const port = /\d+$/.exec(String(owner.note["engineUrl"]))?.[0] ?? "CONVEX_URL";
    throw new CliError(`--handover needs the same --convex-port as ${running}, which uses ${port}`);
  }
  if (owner.note["replicates"] === true && !replicates)
    throw new CliError(`--handover needs --replica-url, because ${running} has a replica`);
  // Refuse to add --test-clock. The data directory would require that flag from then on, so the old server, which lacks
  // it, could not be started again.
  if (testClock === true && owner.note["testClock"] !== true)
    throw new CliError(`--handover cannot add --test-clock, because ${running} uses the real time`);
  await prepare(owner.note);
  const untilMs = performance.now() + WAIT_MS;
  while (lockOwner(lockPath)?.pid === owner.pid && !signal.aborted) {
    if (performance.now() > untilMs)
      throw new CliError(`${running} did not hand over within a minute; see its log`);
    // Repeat the signal, because a server ignores it until it has finished starting.
    sendRequest(owner.pid);
    await sleep(CHECK_EVERY_MS, signal);
  }
}

function sendRequest(pid: number): void {
  try {
    process.kill(pid, HANDOVER_SIGNAL);
  } catch (error) {
    // A server that has just exited needs no request.
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

interface Predecessor {
  readonly children: ChildProcesses;
  readonly lock: Lock;
  readonly lockPath: string;
  /** Takes the lock and restarts the stopped processes. Returns false if another process got the lock first. */
  readonly takeBack: () => Promise<boolean>;
  readonly signal: AbortSignal;
}

/**
 * The old server's side of a handover. Returns once the new server has started, or the old server has taken the
 * database back.
 */
export async function handOver({ children, lock, lockPath, takeBack, signal }: Predecessor): Promise<void> {
  const calls = databaseCalls(children);
  try {
    await calls.pause();
    await children.stopExcept(WEB_PROCESS_NAME);
    lock.release();
    const untilMs = performance.now() + LOCK_WAIT_MS;
    while (lockOwner(lockPath) === null && performance.now() < untilMs && !signal.aborted)
      await sleep(CHECK_EVERY_MS, signal);
    while (!(await followSuccessor(lockPath, calls, signal))) {
      await calls.pause();
      if (signal.aborted || (await takeBack())) return;
      await sleep(HEALTH_POLL_MS, signal);
    }
    console.log("handed over the database; move the traffic to the new server, then stop this one");
  } finally {
    calls.resume();
  }
}

interface DatabaseCalls {
  /** Holds back new database calls for up to `WAIT_MS`. Resolves when the calls in flight have finished. */
  pause(): Promise<void>;
  resume(): void;
}

function databaseCalls(children: ChildProcesses): DatabaseCalls {
  let limit: NodeJS.Timeout | undefined;
  return {
    async pause() {
      if (limit !== undefined) return;
      limit = setTimeout(() => children.send(WEB_PROCESS_NAME, "resume"), WAIT_MS);
      await children.request(WEB_PROCESS_NAME, "pause");
    },
    resume() {
      clearTimeout(limit);
      limit = undefined;
      children.send(WEB_PROCESS_NAME, "resume");
    },
  };
}

/**
 * Resumes database calls while the new engine can handle them. Returns true once the new server has started, and false
 * if that server exits.
 */
async function followSuccessor(
  lockPath: string,
  calls: DatabaseCalls,
  signal: AbortSignal,
): Promise<boolean> {
  let engineDownAtMs = performance.now();
  for (
    let owner;
    !signal.aborted && (owner = lockOwner(lockPath)) !== null;
    await sleep(HEALTH_POLL_MS, signal)
  ) {
    const { engineUrl, webUrl, isStarting } = owner.note;
    if ((await probeHealth(`${String(engineUrl)}/version`, signal)) !== "healthy") {
      await calls.pause();
      engineDownAtMs = performance.now();
      continue;
    }
    const isHealthy = (await probeHealth(`${String(webUrl)}/api/health`, signal)) === "healthy";
    if (isHealthy && isStarting !== true) return true;
    if (isHealthy || performance.now() - engineDownAtMs > HEALTHY_WAIT_MS) calls.resume();
  }
  return false;
}
