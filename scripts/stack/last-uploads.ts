import { setTimeout as sleep } from "node:timers/promises";
import { callLitestream } from "../../lib/local-convex/litestream-control.ts";
import { SECOND_MS } from "../../lib/shared/durations.ts";

/** The time allowed for Litestream's last uploads at shutdown, in addition to any unused part of --drain-seconds. */
const AFTER_DRAIN_SECONDS = 10;
const RETRY_MS = 250;

/**
 * Confirms during shutdown that the replica has every acknowledged write. Litestream's exit code does not show this,
 * because it is 0 even if uploads are missing.
 */
export class FinalReplicaUploads {
  readonly #stop: AbortSignal;
  readonly #waitMs: number;
  readonly #finished = new AbortController();
  #unconfirmed: { socket: string; path: string; replicating: AbortSignal } | null = null;
  #untilMs: number | null = null;

  constructor(stop: AbortSignal, drainSeconds: number) {
    this.#stop = stop;
    this.#waitMs = (drainSeconds + AFTER_DRAIN_SECONDS) * SECOND_MS;
    stop.addEventListener("abort", () => this.#remainingMs());
  }

  /**
   * Call when Litestream starts to replicate the database at `path`. Keep Litestream running until the returned signal
   * aborts, which is at a handover (`retired`) or after the last uploads.
   */
  track(socket: string, path: string, retired: AbortSignal): AbortSignal {
    const replicating = AbortSignal.any([retired, this.#finished.signal]);
    this.#unconfirmed = { socket, path, replicating };
    return replicating;
  }

  /**
   * Waits for Litestream to upload the last writes. Call this after the web process has stopped, but before stopping
   * the engine, which protects its write-ahead log from Litestream's checkpoints. Returns at once in a handover, because
   * the new server continues the uploads.
   */
  async wait(): Promise<void> {
    if (!this.#stop.aborted) return;
    while (this.#unconfirmed?.replicating.aborted === false) {
      const timeoutMs = this.#remainingMs();
      if (timeoutMs <= 0) break;
      const { socket, path } = this.#unconfirmed;
      const body = { path, wait: true, timeout: Math.ceil(timeoutMs / SECOND_MS) };
      if ((await callLitestream(socket, "/sync", { body, timeoutMs })) === null) await sleep(RETRY_MS);
      else this.#unconfirmed = null;
    }
    this.#finished.abort();
  }

  /** The first call starts the countdown. It can come from `wait`, which an earlier listener of the stop may reach. */
  #remainingMs(): number {
    this.#untilMs ??= performance.now() + this.#waitMs;
    return Math.ceil(this.#untilMs - performance.now());
  }

  get failure(): string | null {
    return (
      this.#unconfirmed &&
      "the last writes may be missing from the replica; keep this data directory, and start again to upload them"
    );
  }
}
