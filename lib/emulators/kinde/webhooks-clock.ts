/**
 * The delivery clock, which schedules webhook attempts. It runs `1 / scale` times as fast as the wall clock, so at a
 * scale of 0.001, 36 hours of retries take 130 s. It persists across restarts, and time that passes while the emulator
 * is stopped also counts.
 */
import type { Storage } from "./storage.ts";

/**
 * The smallest time scale, which gives the fastest clock: 36 hours take 130 ms. A faster clock would exceed the safe
 * integer range within days.
 */
export const TIME_SCALE_MIN = 0.000_001;
export const TIME_SCALE_MAX = 1;

interface Anchor {
  readonly wallMs: number;
  readonly clockMs: number;
  readonly scale: number;
}

export class DeliveryClock {
  private readonly storage: Storage;
  private readonly wallNowMs: () => number;
  private anchor: Anchor;

  private constructor(storage: Storage, wallNowMs: () => number, anchor: Anchor) {
    this.storage = storage;
    this.wallNowMs = wallNowMs;
    this.anchor = anchor;
  }

  static open(storage: Storage, wallNowMs: () => number, scale: number): DeliveryClock {
    const wallMs = wallNowMs();
    const saved = storage.get<Anchor>(
      "SELECT wall_ms AS wallMs, clock_ms AS clockMs, scale FROM webhook_clock",
    );
    const clock = new DeliveryClock(storage, wallNowMs, saved ?? { wallMs, clockMs: wallMs, scale });
    clock.setScale(scale);
    return clock;
  }

  get scale(): number {
    return this.anchor.scale;
  }

  nowMs(): number {
    const { wallMs, clockMs, scale } = this.anchor;
    return Math.floor(clockMs + (this.wallNowMs() - wallMs) / scale);
  }

  /** Changes the clock's speed without changing its current time, so only the remainder of each wait is affected. */
  setScale(scale: number): void {
    this.anchor = { wallMs: this.wallNowMs(), clockMs: this.nowMs(), scale };
    this.storage.run(
      "INSERT OR REPLACE INTO webhook_clock (id, wall_ms, clock_ms, scale) VALUES (1, ?, ?, ?)",
      this.anchor.wallMs,
      this.anchor.clockMs,
      scale,
    );
  }

  /** Returns the real milliseconds until this clock reaches `clockMs`. The result is negative if that time has passed. */
  realMsUntil(clockMs: number): number {
    return (clockMs - this.nowMs()) * this.anchor.scale;
  }
}
