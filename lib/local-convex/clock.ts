/** The engine's clock, which tests and `--test-clock` replace. Timers use it, so that moving the clock fires them. */
export interface EngineClock {
  /** Milliseconds since the epoch, possibly fractional. */
  nowMs(): number;
  /** Returns the real milliseconds to wait until this clock reaches `dueMs`, or 0 if it already has. */
  realDelayMs(dueMs: number): number;
  /** Calls `listener` whenever the clock is moved manually. Returns a function that unsubscribes. */
  onJump(listener: () => void): () => void;
}

export const systemClock: EngineClock = {
  nowMs: () => Date.now(),
  realDelayMs: (dueMs) => Math.max(0, dueMs - Date.now()),
  onJump: () => () => undefined,
};

/** A clock that advances only when it is moved explicitly, so that tests need not wait for real time to pass. */
export class ManualClock implements EngineClock {
  private readonly listeners = new Set<() => void>();
  private currentMs: number;

  constructor(currentMs: number) {
    this.currentMs = currentMs;
  }

  nowMs(): number {
    return this.currentMs;
  }

  realDelayMs(dueMs: number): number {
    return dueMs <= this.currentMs ? 0 : Number.POSITIVE_INFINITY;
  }

  onJump(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  /** Moves the clock forward and notifies the listeners. Throws if `nowMs` is in the past. */
  setMs(nowMs: number): void {
    if (nowMs < this.currentMs)
      throw new RangeError(`the clock cannot go back from ${this.currentMs} to ${nowMs}`);
    this.currentMs = nowMs;
    for (const listener of this.listeners) listener();
  }

  advanceMs(deltaMs: number): void {
    this.setMs(this.currentMs + deltaMs);
  }
}
