/**
 * Named alarms on the engine's clock. There is at most one alarm per name, and the earlier time wins. Alarms are
 * rescheduled when the clock jumps.
 */
import type { EngineClock } from "./clock.ts";
import type { EngineHost } from "./host.ts";

/**
 * Longer waits are split into timers of this length, because Node's timers do not count time that the machine spends
 * asleep.
 */
const TIMER_MAX_MS = 30_000;

interface Alarm {
  dueMs: number;
  fire: () => void;
  isTooFar: () => boolean;
  timer: unknown;
}

export class Timers {
  private readonly alarms = new Map<string, Alarm>();
  private readonly stopListening: () => void;
  private readonly clock: EngineClock;
  private readonly host: EngineHost;

  constructor(clock: EngineClock, host: EngineHost) {
    this.clock = clock;
    this.host = host;
    this.stopListening = clock.onJump(() => {
      for (const [name, alarm] of this.alarms) this.arm(name, alarm);
    });
  }

  /**
   * Calls `fire` once when the clock reaches `dueMs`, replacing any later alarm of the same name. The alarm also fires
   * if `isTooFar` returns true, which means that the clock was set back.
   */
  set(name: string, dueMs: number, fire: () => void, isTooFar: () => boolean = () => false): void {
    const existing = this.alarms.get(name);
    if (existing !== undefined) {
      if (existing.dueMs <= dueMs) return;
      this.disarm(existing);
    }
    const alarm: Alarm = { dueMs, fire, isTooFar, timer: null };
    this.alarms.set(name, alarm);
    this.arm(name, alarm);
  }

  /** Fires the alarms that are due now, without waiting for their timers. */
  fireDue(): void {
    const due = [...this.alarms].filter(([, { dueMs }]) => this.clock.realDelayMs(dueMs) === 0);
    for (const [name] of due) this.clear(name);
    for (const [, { fire }] of due) fire();
  }

  clear(name: string): void {
    const alarm = this.alarms.get(name);
    if (alarm !== undefined) this.disarm(alarm);
    this.alarms.delete(name);
  }

  stop(): void {
    this.stopListening();
    for (const name of this.alarms.keys()) this.clear(name);
  }

  private arm(name: string, alarm: Alarm): void {
    this.disarm(alarm);
    const delayMs = this.clock.realDelayMs(alarm.dueMs);
    if (!Number.isFinite(delayMs)) return;
    alarm.timer = this.host.setTimeout(
      () => {
        if (this.clock.realDelayMs(alarm.dueMs) > 0 && !alarm.isTooFar()) {
          this.arm(name, alarm);
          return;
        }
        this.alarms.delete(name);
        alarm.fire();
      },
      Math.min(Math.ceil(delayMs), TIMER_MAX_MS),
    );
  }

  private disarm(alarm: Alarm): void {
    if (alarm.timer !== null) this.host.clearTimeout(alarm.timer);
    alarm.timer = null;
  }
}
