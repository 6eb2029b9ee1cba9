import { afterEach, expect, test, vi } from "vitest";
import { cycleDays } from "../../app/components/usage/cycle-days.ts";
import { DAY_MS, HOUR_MS } from "../../lib/shared/durations.ts";

afterEach(() => vi.unstubAllEnvs());

/** Returns the label of the day that contains the time `at`. */
function labelOf(days: ReturnType<typeof cycleDays>, at: string): string | undefined {
  return days.labels[Math.floor((Date.parse(at) - days.startMs) / DAY_MS)];
}

const nameOf = (at: string) =>
  new Intl.DateTimeFormat(undefined, { day: "numeric", month: "short" }).format(Date.parse(at));

test.each(["UTC", "Europe/Berlin", "America/Los_Angeles", "Asia/Kolkata"])(
  "in %s, usage is shown under its local date, from the sign-up to the end of the cycle",
  (zone) => {
    vi.stubEnv("TZ", zone);
    const days = cycleDays({
      startMs: Date.parse("2026-11-12T17:40Z"),
      endMs: Date.parse("2026-12-12T17:40Z"),
    });
    expect(new Date(days.startMs).getHours()).toBe(0);
    expect(days.shifted).toBeNull();
    for (const at of ["2026-11-12T17:41Z", "2026-11-13T09:00Z", "2026-11-30T00:30Z", "2026-12-12T17:39Z"]) {
      expect(labelOf(days, at)).toBe(nameOf(at));
    }
    expect(days.labels.at(-1)).toBe(nameOf("2026-12-12T17:39Z"));
  },
);

test.each([
  ["2026-03-12T17:40Z", "2026-04-12T17:40Z", "2026-03-30T12:00Z", 1],
  ["2026-10-12T17:40Z", "2026-11-12T17:40Z", "2026-10-26T12:00Z", 23],
])(
  "after a daylight saving change, the chart gives the hour at which days start: %s",
  (start, end, from, hour) => {
    vi.stubEnv("TZ", "Europe/Berlin");
    const days = cycleDays({ startMs: Date.parse(start), endMs: Date.parse(end) });
    expect(days.shifted?.label).toBe(nameOf(from));
    const time = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit" });
    expect(days.shifted?.time).toBe(time.format(new Date(2026, 0, 1).getTime() + hour * HOUR_MS));
    expect(labelOf(days, from)).toBe(nameOf(from));
    expect(new Set(days.labels).size).toBe(days.labels.length);
  },
);
