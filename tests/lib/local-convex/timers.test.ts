import { beforeEach, describe, expect, test, vi } from "vitest";

import type { EngineClock } from "../../../lib/local-convex/clock.ts";
import { type EngineHost, systemHost } from "../../../lib/local-convex/host.ts";
import { Timers } from "../../../lib/local-convex/timers.ts";

const SECOND_MS = 1_000;
const HOUR_MS = 3_600 * SECOND_MS;

/** A time of day and a timer that go apart: the machine sleeps, or somebody sets its clock. */
let dayMs: number;
let waiting: { run: () => void; ms: number } | null;
let timers: Timers;

beforeEach(() => {
  dayMs = Date.UTC(2026, 9, 1);
  waiting = null;
  const clock: EngineClock = {
    nowMs: () => dayMs,
    realDelayMs: (dueMs) => Math.max(0, dueMs - dayMs),
    onJump: () => () => undefined,
  };
  const host: EngineHost = {
    ...systemHost,
    setTimeout: (run, ms = 0) => (waiting = { run, ms }),
    clearTimeout: () => (waiting = null),
  };
  timers = new Timers(clock, host);
});

/** Lets the timer that is set run out, while the time of day goes on by as much or by `dayGoesMs`. */
function runOut(dayGoesMs = waiting!.ms): void {
  const { run } = waiting!;
  waiting = null;
  dayMs += dayGoesMs;
  run();
}

describe("an alarm", () => {
  test("is late by half a minute at most when the machine slept", () => {
    const fire = vi.fn<() => void>();
    timers.set("daily", dayMs + 8 * HOUR_MS, fire);
    expect(waiting!.ms).toBeLessThanOrEqual(30 * SECOND_MS);
    runOut();
    expect(fire).not.toHaveBeenCalled();
    runOut(8 * HOUR_MS);
    expect(fire).toHaveBeenCalledOnce();
    expect(waiting).toBeNull();
  });

  /** Sets an alarm for in 15 s that may not be further away than that. */
  function setNear(fire: () => void): void {
    const dueMs = dayMs + 15 * SECOND_MS;
    timers.set("interval", dueMs, fire, () => dueMs - dayMs > 15 * SECOND_MS);
  }

  test("that is further away than it may be comes now: the clock was set back", () => {
    const fire = vi.fn<() => void>();
    setNear(fire);
    runOut(-2 * HOUR_MS);
    expect(fire).toHaveBeenCalledOnce();
  });

  test("waits on when the clock was set back by less than that, or when any time is far enough", () => {
    const fire = vi.fn<() => void>();
    setNear(fire);
    runOut(10 * SECOND_MS);
    expect([fire.mock.calls.length, waiting?.ms]).toEqual([0, 5 * SECOND_MS]);
    timers.clear("interval");
    timers.set("daily", dayMs + 15 * SECOND_MS, fire);
    runOut(-2 * HOUR_MS);
    expect(fire).not.toHaveBeenCalled();
  });
});
