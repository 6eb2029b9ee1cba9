/**
 * Sends one connection's transitions, which are the messages that carry new query results. Each transition moves the
 * client from its current version to a newer version, with results from a single snapshot. Changes that occur while a
 * transition is in progress go into the next transition.
 */
import { nextTurn } from "../host.ts";
import type { Runtime } from "../runtime.ts";
import type { LiveQueries } from "./live-queries.ts";
import type { Outbox } from "./outbox.ts";
import { transitionText, type StateVersion } from "./protocol.ts";
import type { QuerySet } from "./query-set.ts";

/**
 * A transition is delayed by this multiple of the time that the previous transition's queries took. A transition that
 * the client is waiting for is not delayed.
 */
const THROTTLE_FACTOR = 3;
const THROTTLE_MAX_MS = 2_000;

export interface TransitionHost {
  readonly runtime: Runtime;
  readonly live: LiveQueries;
  readonly queries: QuerySet;
  readonly outbox: Outbox;
  /** Checked before queries run. Returns false if the user's token has expired. */
  mayRun(): boolean;
  onFailure(error: unknown): void;
}

export class TransitionSender {
  /** The latest query set and identity versions that the client has requested. */
  readonly requested = { querySet: 0, identity: 0 };
  /** How far the client's clock is ahead of the server's. */
  clockSkewMs = 0;
  private sent: StateVersion = { querySet: 0, identity: 0, ts: 0n };
  private isSending = false;
  private isStopped = false;
  /** Something may have changed since the last transition. */
  private isDirty = false;
  /** The client is waiting for a transition, so one must be sent even if nothing changed. */
  private isAwaited = false;
  private throttledUntilMs = 0;
  private endThrottle: (() => void) | null = null;
  private readonly host: TransitionHost;

  constructor(host: TransitionHost) {
    this.host = host;
  }

  /** The identity version of the last transition that was sent. */
  get sentIdentity(): number {
    return this.sent.identity;
  }

  /** Schedules a transition. With `isAwaited`, it is sent even if no result changed. */
  update(isAwaited: boolean): void {
    if (this.isStopped) return;
    this.isDirty = true;
    this.isAwaited ||= isAwaited;
    if (isAwaited) this.endThrottle?.();
    if (!this.isSending) void this.sendAll();
  }

  stop(): void {
    this.isStopped = true;
    this.endThrottle?.();
  }

  private async sendAll(): Promise<void> {
    const { outbox, queries } = this.host;
    this.isSending = true;
    try {
      while (this.isDirty && !this.isStopped) {
        await outbox.ready();
        await this.throttle();
        if (this.isStopped) return;
        this.isDirty = false;
        if (!queries.isCurrent && !this.host.mayRun()) return;
        await this.sendOne();
      }
    } catch (error) {
      this.host.onFailure(error);
    } finally {
      this.isSending = false;
    }
  }

  /**
   * Delays the next transition, so that a screen with expensive queries cannot starve writers. Even under constant
   * commits, the screen's queries then run only a quarter of the time. A transition that the client is waiting for is
   * not delayed.
   */
  private async throttle(): Promise<void> {
    const { host } = this.host.runtime;
    const delayMs = Math.min(THROTTLE_MAX_MS, this.throttledUntilMs - host.elapsedMs());
    if (delayMs <= 0 || this.isAwaited || this.isStopped) return;
    await new Promise<void>((resolve) => {
      const timer = host.setTimeout(resolve, delayMs);
      this.endThrottle = () => {
        host.clearTimeout(timer);
        resolve();
      };
    });
    this.endThrottle = null;
  }

  private async sendOne(): Promise<void> {
    const { live, queries, runtime, outbox } = this.host;
    const startMs = runtime.host.elapsedMs();
    const taken = await live.capture(
      () => queries.queries(),
      () => {
        const changes = queries.takeChanges();
        const isNeeded = this.isAwaited || changes.length > 0;
        this.isAwaited = false;
        return isNeeded ? { changes, end: { ...this.requested, ts: runtime.executor.timestamp } } : null;
      },
    );
    const endMs = runtime.host.elapsedMs();
    this.throttledUntilMs = endMs + (endMs - startMs) * THROTTLE_FACTOR;
    if (taken === null) return;
    // Wait for the flush, because a client must not see a commit that a crash could still undo.
    await runtime.executor.flushed();
    // Let the responses to this transition's mutations go out first. Otherwise the client would show a mutation's
    // effects and its optimistic update at the same time.
    await nextTurn(runtime.host);
    if (this.isStopped) return;
    outbox.sendTransition(transitionText(this.sent, taken.end, taken.changes, this.clockSkewMs));
    this.sent = taken.end;
  }
}
