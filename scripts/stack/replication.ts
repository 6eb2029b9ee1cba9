// Keeps Litestream running. Unlike the other processes, Litestream never stops the stack by crashing: its failures
// appear as replication lag.
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { callLitestream } from "../../lib/local-convex/litestream-control.ts";
import { backoffMs } from "../../lib/shared/backoff.ts";
import { MINUTE_MS, SECOND_MS } from "../../lib/shared/durations.ts";
import { parseJson } from "../../lib/shared/json.ts";
import { type ChildExit, describeExit } from "./children.ts";

const POLL_MS = SECOND_MS;
/** A frozen Litestream could keep the database's write lock, so it is killed after this many polls without a response. */
const MISSED_POLLS_MAX = 5;
const DELAY_FIRST_MS = 100;
const DELAY_MAX_MS = 10 * SECOND_MS;

const listShape = z.object({ databases: z.array(z.object({ last_sync_at: z.string().optional() })) });

export interface Replication {
  /** Starts Litestream and resolves when it exits. */
  readonly start: () => Promise<ChildExit>;
  /** Runs before each restart, and repairs whatever the crash has damaged. */
  readonly repair: () => Promise<void>;
  readonly kill: () => void;
  readonly socket: string;
  /** Called with the time at which the replica was last up to date. */
  readonly onSynced: (atMs: number) => void;
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
}

/** Resolves once `signal` has aborted and Litestream has exited. */
export async function keepReplicating(replication: Replication): Promise<void> {
  const { start, signal, log } = replication;
  for (let crashes = 1; !signal.aborted; crashes++) {
    const startedAtMs = performance.now();
    const exited = new AbortController();
    const [exit] = await Promise.all([
      start().finally(() => exited.abort()),
      poll(replication, AbortSignal.any([signal, exited.signal])),
    ]);
    if (signal.aborted) return;
    if (performance.now() - startedAtMs > MINUTE_MS) crashes = 1;
    const delayMs = backoffMs(crashes, DELAY_FIRST_MS, DELAY_MAX_MS);
    log(`${exit.name} crashed (${describeExit(exit)}); restarting in ${delayMs} ms`);
    if (await pause(delayMs, signal)) await replication.repair().catch((error: Error) => log(error.message));
  }
}

async function poll({ socket, kill, onSynced, log }: Replication, signal: AbortSignal): Promise<void> {
  const call = (path: string): Promise<string | null> => callLitestream(socket, path, { timeoutMs: POLL_MS });
  let previous: string | undefined;
  for (let missed = 0; await pause(POLL_MS, signal);) {
    // Use /info to check that Litestream responds. Before version 0.5.13, /list waits for any sync in progress.
    missed = (await call("/info")) === null ? missed + 1 : 0;
    if (missed >= MISSED_POLLS_MAX && !signal.aborted) {
      log("litestream is not responding; killing it");
      return kill();
    }
    const list = missed === 0 ? await call("/list") : null;
    const syncedAt = list && listShape.safeParse(parseJson(list)).data?.databases[0]?.last_sync_at;
    if (!syncedAt || syncedAt === previous) continue;
    // Report the end time of the previous upload, not of the latest one. An upload contains only the commits from
    // before it started. The latest upload started after the previous one ended, so every commit up to that time is in
    // the replica.
    if (previous !== undefined) onSynced(Date.parse(previous));
    previous = syncedAt;
  }
}

/** Sleeps for `ms`. Returns false if `signal` aborted the sleep. */
function pause(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(ms, true, { signal }).catch(() => false);
}
