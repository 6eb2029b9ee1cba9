/** Fails transactions whose handler's promise can never settle. A single timer checks all of them. */
import type { EngineHost } from "./host.ts";
import type { Invocation } from "./invocation.ts";

/** A handler is considered stuck if it stays pending this long with no syscall in progress. */
const NEVER_SETTLES_MS = 5_000;

interface Watched {
  invocation: Invocation;
  sinceMs: number;
  reject: (error: Error) => void;
}

export class StuckHandlerGuard {
  private readonly watched = new Set<Watched>();
  private readonly timer: unknown;
  private readonly host: EngineHost;
  private readonly neverSettlesMs: number;

  constructor(host: EngineHost, neverSettlesMs = NEVER_SETTLES_MS) {
    this.host = host;
    this.neverSettlesMs = neverSettlesMs;
    this.timer = host.setInterval(() => this.check(), neverSettlesMs / 5);
  }

  /** Returns a promise that settles like `running`, or rejects if the handler is stuck. */
  watch<T>(running: Promise<T>, invocation: Invocation): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const entry: Watched = { invocation, sinceMs: this.host.elapsedMs(), reject };
      this.watched.add(entry);
      running.then(
        (value) => {
          this.watched.delete(entry);
          resolve(value);
        },
        (error: unknown) => {
          this.watched.delete(entry);
          reject(error);
        },
      );
    });
  }

  stop(): void {
    this.host.clearInterval(this.timer);
  }

  private check(): void {
    const nowMs = this.host.elapsedMs();
    for (const entry of this.watched) {
      // Waiting for a nested call or an injected delay counts as progress.
      if (entry.invocation.tail !== null) entry.sinceMs = nowMs;
      else if (nowMs - entry.sinceMs > this.neverSettlesMs) {
        this.watched.delete(entry);
        entry.reject(new Error("Returned promise will never resolve"));
      }
    }
  }
}
