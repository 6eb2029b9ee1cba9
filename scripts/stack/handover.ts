// `holdfast start --handover` replaces a running server without failing its calls:
// 1. The new supervisor signals the old one.
// 2. The old web process keeps accepting requests, and holds back their database calls.
// 3. The old supervisor stops its other processes and releases the data directory, on which the new one starts.
// 4. Once the new engine responds, the old web process uses it, until the operator has moved the proxy and stops it.
// The two have different ports. Sharing one would need the proxy to retry, and Caddy up to 2.11.1 loses a POST's body then.
import { sleep } from "../../lib/sdk/transport.ts";
import { MINUTE_MS, SECOND_MS } from "../../lib/shared/durations.ts";
import { type Lock, type LockOwner, lockOwner } from "../../lib/shared/file-lock.ts";
import { CliError } from "../support/cli.mjs";
import type { Children } from "./children.ts";
import { isStack } from "./data-dir.ts";
import { WEB } from "./processes.ts";
import { ask, ASK_EVERY_MS } from "./wait-healthy.ts";

export const HANDOVER_SIGNAL = "SIGUSR2";
/** How long each server waits for the other. */
const WAIT_MS = MINUTE_MS;
const CHECK_EVERY_MS = 20;
/** A new server that has not taken the free lock by then has exited. */
const LOCK_WAIT_MS = 5 * SECOND_MS;

/** The new server's part. Returns when the lock is free. `prepare` runs while the old server is still undisturbed. */
export async function requestHandover(
  lockPath: string,
  { engineUrl, replicates, testClock }: LockOwner["note"],
  prepare: (predecessor: LockOwner["note"]) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const owner = lockOwner(lockPath);
  if (owner === null || !isStack(owner) || signal.aborted) return;
  const running = `the running server (process ${owner.pid})`;
  if (owner.note["handsOver"] !== true)
    throw new CliError(`${running} does not support --handover; stop it first`);
  if (owner.note["engineUrl"] !== engineUrl)
    throw new CliError(`--handover needs the same --convex-port as ${running}`);
  if (owner.note["replicates"] === true && !replicates)
    throw new CliError(`--handover needs --replica-url, because ${running} has a replica`);
  // The directory would need --test-clock from then on, so the running server could not be started again.
  if (testClock === true && owner.note["testClock"] !== true)
    throw new CliError(`--handover cannot add --test-clock, because ${running} uses the real time`);
  await prepare(owner.note);
  const untilMs = performance.now() + WAIT_MS;
  while (lockOwner(lockPath)?.pid === owner.pid && !signal.aborted) {
    if (performance.now() > untilMs)
      throw new CliError(`${running} did not hand over within a minute; see its log`);
    // Repeated, because a server ignores it until its own start has ended.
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

/** The old server's part. Returns when the new server is healthy, and throws CliError if it exits before that. */
export async function handOver(
  children: Children,
  lock: Lock,
  lockPath: string,
  signal: AbortSignal,
): Promise<void> {
  const resume = (): void => children.send(WEB, "resume");
  const pauseLimit = setTimeout(resume, WAIT_MS);
  try {
    await children.request(WEB, "pause");
    await children.stopExcept(WEB);
    lock.release();
    const untilMs = performance.now() + LOCK_WAIT_MS;
    while (lockOwner(lockPath) === null && performance.now() < untilMs && !signal.aborted)
      await sleep(CHECK_EVERY_MS, signal);
    await waitForSuccessor(lockPath, "engineUrl", "/version", signal);
  } finally {
    clearTimeout(pauseLimit);
    resume();
  }
  await waitForSuccessor(lockPath, "webUrl", "/api/health", signal);
  if (!signal.aborted)
    console.log("handed over the database; move the traffic to the new server, then stop this one");
}

async function waitForSuccessor(
  lockPath: string,
  part: "engineUrl" | "webUrl",
  path: string,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    const owner = lockOwner(lockPath);
    if (owner === null)
      throw new CliError("the new server exited during the handover; see its log, and start either version");
    if ((await ask(`${String(owner.note[part])}${path}`, signal)) === "healthy") return;
    await sleep(ASK_EVERY_MS, signal);
  }
}
