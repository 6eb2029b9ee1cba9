import type { EngineClock } from "../../../lib/local-convex/clock.ts";
import type { SimulatedEventLoop } from "./event-loop.ts";

/** The simulated wall clock. It follows the event loop's virtual time, and can also be moved forward or back. */
export class SimClock implements EngineClock {
  private offsetMs = 0;
  private readonly listeners = new Set<() => void>();
  private readonly turns: SimulatedEventLoop;
  private readonly startMs: number;

  constructor(turns: SimulatedEventLoop, startMs: number) {
    this.turns = turns;
    this.startMs = startMs;
  }

  nowMs(): number {
    return this.startMs + this.turns.elapsedMs + this.offsetMs;
  }

  realDelayMs(dueMs: number): number {
    return Math.max(0, dueMs - this.nowMs());
  }

  onJump(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** Moves the clock forward, or back if `ms` is negative. */
  step(ms: number): void {
    this.offsetMs += ms;
    for (const listener of this.listeners) listener();
  }
}
