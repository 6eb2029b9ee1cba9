import { LRUCache } from "lru-cache";
import { HOUR_MS, SECOND_MS } from "../../shared/durations.ts";
import type { LogEvent } from "../deps.ts";
import type { ThrottleSettings } from "./throttle-settings.ts";
import type { StartTimer } from "./timers.ts";

/**
 * The maximum number of (client, link) pairs to track. A client that is flooding a link is never evicted, because its
 * pair is always recently used.
 */
const WINDOWS_MAX = 50_000;
const TALLY_EVERY_MS = 2 * SECOND_MS;

export interface ThrottleOptions extends ThrottleSettings {
  readonly writeTally: (linkId: string, count: number) => Promise<unknown>;
  readonly elapsedMs: () => number;
  readonly after: StartTimer;
  readonly log: (event: LogEvent) => void;
}

export interface ClickThrottle {
  /**
   * Counts a click, and returns false if the client is over its limit. The click then only adds to the link's count of
   * throttled clicks. Unbilled requests have a limit of their own, so that a link preview does not use up the visit's.
   */
  readonly admit: (client: string, linkId: string, isBillable: boolean) => boolean;
  /** Writes the counts of throttled clicks that have not been written yet. */
  close(): Promise<void>;
}

/**
 * Limits how many of one client's clicks on a link are stored and billed. IP addresses stay in memory and are never
 * logged.
 */
export function createClickThrottle({
  clicksPerHour,
  isExempt,
  writeTally,
  elapsedMs,
  after,
  log,
}: ThrottleOptions): ClickThrottle {
  const windows = new LRUCache<string, { endMs: number; clicksLeft: number }>({ max: WINDOWS_MAX });
  let tallies = new Map<string, number>();
  let cancelTimer: (() => void) | null = null;
  let isClosed = false;

  function admit(client: string, linkId: string, isBillable: boolean): boolean {
    if (clicksPerHour === 0) return true;
    const key = `${client} ${linkId} ${isBillable}`;
    const nowMs = elapsedMs();
    let window = windows.get(key);
    if (window === undefined || nowMs >= window.endMs) {
      window = { endMs: nowMs + HOUR_MS, clicksLeft: clicksPerHour };
      windows.set(key, window);
    }
    // Exemptions are looked up only at the limit, which ordinary visitors never reach.
    if (window.clicksLeft === 0) {
      if (isExempt(client)) window.clicksLeft = Infinity;
      else log({ event: "clicks_throttled", linkId, clicksPerHour });
    }
    window.clicksLeft -= 1;
    if (window.clicksLeft < 0) tally(linkId, 1);
    return window.clicksLeft >= 0;
  }

  function tally(linkId: string, count: number): void {
    tallies.set(linkId, (tallies.get(linkId) ?? 0) + count);
    if (!isClosed) cancelTimer ??= after(TALLY_EVERY_MS, () => void flush());
  }

  async function flush(): Promise<void> {
    cancelTimer?.();
    cancelTimer = null;
    const due = tallies;
    tallies = new Map();
    for (const [linkId, count] of due) {
      try {
        await writeTally(linkId, count);
      } catch (error) {
        log({ event: "click_tally_failed", linkId, count, message: String(error) });
        tally(linkId, count);
      }
    }
  }

  return {
    admit,
    close() {
      isClosed = true;
      return flush();
    },
  };
}
