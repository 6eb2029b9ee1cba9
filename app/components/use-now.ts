"use client";

import { useSyncExternalStore } from "react";

/** One clock for the whole page, once a second, while anybody looks at it. */
let nowMs: number | null = null;
let timer: ReturnType<typeof setInterval> | null = null;
const listeners = new Set<() => void>();
/** By how much the reader's clock is ahead of the server's, which stamped all that is compared with it here. */
let leadMs = 0;
let testClockAheadMs = 0;

/** Takes precedence over `correctNow`, which only estimates the difference. */
export function followTestClock(aheadMs: number): void {
  testClockAheadMs = aheadMs;
}

/** The next reading goes by it. */
export function correctNow(aheadMs: number): void {
  leadMs = aheadMs;
}

/** The same clock at this very instant. A tick is a second old, and in a hidden tab up to a minute. */
export function readNow(): number {
  return Date.now() + (testClockAheadMs || -leadMs);
}

function tick(): void {
  nowMs = readNow();
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  timer ??= setInterval(tick, 1000);
  // A clock that stood still tells the time of its last tick.
  nowMs = readNow();
  return () => {
    listeners.delete(listener);
    if (listeners.size > 0 || timer === null) return;
    clearInterval(timer);
    timer = null;
  };
}

/** The reader's clock for ages and countdowns, put right by what is known of the server's. Null before hydration. */
export function useNow(): number | null {
  return useSyncExternalStore(
    subscribe,
    () => nowMs,
    () => null,
  );
}

/** What the clock comes to. It renders again when that has changed, and not with each tick. Null before hydration. */
export function useNowAs<Value extends string | number | boolean | null>(
  derive: (nowMs: number) => Value,
): Value | null {
  return useSyncExternalStore(
    subscribe,
    () => (nowMs === null ? null : derive(nowMs)),
    () => null,
  );
}
