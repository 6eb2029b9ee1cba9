// `holdfast start --handover` replaces a running server without failing its calls:
// 1. The new supervisor signals the old one.
// 2. The old web process keeps accepting requests, and holds back their database calls.
// 3. The old supervisor stops its other processes and releases the data directory, on which the new one starts.
// 4. Once the new engine responds, the old web process uses it, until the operator has moved the proxy and stops it.
// The two have different ports. Sharing one would need the proxy to retry, and Caddy up to 2.11.1 loses a POST's body then.
import { sleep } from "../../lib/sdk/transport.ts";
import { MINUTE_MS } from "../../lib/shared/durations.ts";
import { type Lock, lockOwner } from "../../lib/shared/file-lock.ts";
import { CliError } from "../support/cli.mjs";
import type { Children } from "./children.ts";
import { isStack } from "./data-dir.ts";
import { WEB } from "./processes.ts";
import { waitHealthy } from "./wait-healthy.ts";

export const HANDOVER_SIGNAL = "SIGUSR2";
/** How long each server waits for the other. */
const WAIT_MS = MINUTE_MS;
const CHECK_EVERY_MS = 20;

/** The new server's part. Returns when the lock is free. `prepare` runs while the old server is still undisturbed. */
export async function requestHandover(
  lockPath: string,
  engineUrl: string,
  prepare: () => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  await prepare();
  const owner = lockOwner(lockPath);
  if (owner === null || !isStack(owner) || signal.aborted) return;
  const running = `the running server (process ${owner.pid})`;
  if (owner.note["handsOver"] !== true)
    throw new CliError(`${running} does not support --handover; stop it first`);
  if (owner.note["engineUrl"] !== engineUrl)
    throw new CliError(`--handover needs the same --convex-port as ${running}`);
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

/** The old server's part. */
export async function handOver(
  children: Children,
  lock: Lock,
  engineUrl: string,
  signal: AbortSignal,
): Promise<void> {
  try {
    await children.request(WEB, "pause");
    await children.stopExcept(WEB);
    lock.release();
    if (await waitHealthy("the new server's engine", `${engineUrl}/version`, { timeoutMs: WAIT_MS, signal }))
      console.log("handed over the database; move the traffic to the new server, then stop this one");
  } finally {
    children.send(WEB, "resume");
  }
}
