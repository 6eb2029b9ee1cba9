import { describe, expect, test } from "vitest";

import {
  applyFailedLimitRead,
  applyLimitRead,
  withRefreshLease,
  evaluateLimit,
  isRefreshExpected,
} from "../../../../lib/rules/gate/limit-cache.ts";
import { makeLimitRow, NOW_MS } from "./fixtures.ts";

const MINUTE_MS = 60_000;
const AHEAD_MS = NOW_MS + 60 * MINUTE_MS;
const neverRead = { limitUnits: null, readAtMs: null };
const leased = { refreshFence: 1, refreshLeaseExpiresAtMs: NOW_MS + 5_000 };
const failed = { refreshFailedAtMs: NOW_MS - 1_000 };

describe("evaluateLimit", () => {
  test.each([
    ["read now", {}, "use", false],
    ["read 59.999 s ago", { readAtMs: NOW_MS - 59_999 }, "use", false],
    ["read a minute ago", { readAtMs: NOW_MS - MINUTE_MS }, "refresh", null],
    ["read a minute ago, refreshing", { readAtMs: NOW_MS - MINUTE_MS, ...leased }, "use", true],
    ["read 9 min 59 s ago, refresh failed", { readAtMs: NOW_MS - 599_000, ...failed }, "use", true],
    ["read 10 min 01 s ago, refresh failed", { readAtMs: NOW_MS - 601_000, ...failed }, "unknown", null],
    ["read 10 min ago to the millisecond", { readAtMs: NOW_MS - 600_000, ...failed }, "unknown", null],
    ["never read", neverRead, "refresh", null],
    ["never read, refreshing", { ...neverRead, ...leased }, "pending", null],
    [
      "never read, the refresher died",
      { ...neverRead, ...leased, refreshLeaseExpiresAtMs: NOW_MS },
      "refresh",
      null,
    ],
    ["never read, refresh failed a second ago", { ...neverRead, ...failed }, "unknown", null],
    [
      "never read, refresh failed 5 s ago",
      { ...neverRead, refreshFailedAtMs: NOW_MS - 5_000 },
      "refresh",
      null,
    ],
    [
      "fresh, but the plan changed since",
      { readAtMs: NOW_MS - 10, refreshRequiredAtMs: NOW_MS - 5 },
      "refresh",
      null,
    ],
    ["read an hour from now, by a clock that was set back", { readAtMs: AHEAD_MS }, "refresh", null],
    ["read an hour from now, refresh failed", { readAtMs: AHEAD_MS, ...failed }, "use", true],
    [
      "never read, with a refresh lease from before the clock was set back",
      { ...neverRead, refreshLeaseExpiresAtMs: AHEAD_MS },
      "refresh",
      null,
    ],
    [
      "never read, with a failed refresh from before the clock was set back",
      { ...neverRead, refreshFailedAtMs: AHEAD_MS },
      "refresh",
      null,
    ],
    ["read at the plan change", { readAtMs: NOW_MS - 5, refreshRequiredAtMs: NOW_MS - 5 }, "use", false],
  ] as const)("%s", (_name, fields, kind, stale) => {
    const judged = evaluateLimit(makeLimitRow(fields), NOW_MS);
    expect([judged.kind, judged.kind === "use" ? judged.limit.stale : null]).toEqual([kind, stale]);
  });

  test("a missing row needs a refresh", () => {
    expect(evaluateLimit(null, NOW_MS)).toEqual({ kind: "refresh", usable: null });
  });

  test("a failed refresh is retried after 5 s, and the refusal says when", () => {
    expect(evaluateLimit(makeLimitRow({ ...neverRead, ...failed }), NOW_MS)).toEqual({
      kind: "unknown",
      refusal: { code: "limit_unknown", retryAfterMs: 4_000 },
    });
  });

  test("the refresh lease goes to one caller", () => {
    const row = withRefreshLease(makeLimitRow(neverRead), NOW_MS);
    expect(row.refreshFence).toBe(1);
    expect(evaluateLimit(row, NOW_MS).kind).toBe("pending");
  });
});

describe("applyRead", () => {
  const read = { fence: 1, sentAtMs: NOW_MS, limitUnits: 500, planKey: "pro" };
  const storedAtMs = NOW_MS + 100;

  test("stores the limit with the time the read was sent, and releases the lease", () => {
    expect(applyLimitRead(makeLimitRow({ ...neverRead, ...leased, ...failed }), read, storedAtMs)).toEqual({
      limitUnits: 500,
      planKey: "pro",
      readAtMs: NOW_MS,
      refreshLeaseExpiresAtMs: null,
      refreshFailedAtMs: null,
      refreshFailure: null,
      refreshRequiredAtMs: null,
    });
  });

  test("a read sent before a plan change does not satisfy the refresh that the change requires", () => {
    const row = makeLimitRow({ ...leased, readAtMs: NOW_MS - 10, refreshRequiredAtMs: NOW_MS + 1 });
    expect(applyLimitRead(row, read, storedAtMs)).toMatchObject({
      readAtMs: NOW_MS,
      refreshRequiredAtMs: NOW_MS + 1,
    });
  });

  test("a read sent before the stored read does not change the limit", () => {
    expect(applyLimitRead(makeLimitRow({ ...leased, readAtMs: NOW_MS + 1 }), read, storedAtMs)).toEqual({
      refreshLeaseExpiresAtMs: null,
    });
  });

  test("after the clock is set back a new read is stored, and the next read satisfies an earlier plan change", () => {
    const row = makeLimitRow({ ...leased, readAtMs: AHEAD_MS, refreshRequiredAtMs: AHEAD_MS + 1 });
    const first = applyLimitRead(row, read, storedAtMs);
    expect(first).toMatchObject({ limitUnits: 500, readAtMs: NOW_MS, refreshRequiredAtMs: storedAtMs });
    const next = { ...read, sentAtMs: storedAtMs + 1 };
    expect(applyLimitRead({ ...row, ...first }, next, storedAtMs + 9)).toMatchObject({
      refreshRequiredAtMs: null,
    });
  });

  test("a caller that lost its lease cannot release the next caller's lease", () => {
    const row = makeLimitRow({ ...neverRead, ...leased, refreshFence: 2 });
    expect(applyLimitRead(row, read, storedAtMs)).not.toHaveProperty("refreshLeaseExpiresAtMs");
    expect(applyFailedLimitRead(row, { fence: 1, atMs: NOW_MS, reason: "down" })).toEqual({});
  });
});

test.each([
  ["nobody is refreshing", {}, false],
  ["another caller is refreshing", leased, true],
  ["that caller died", { ...leased, refreshLeaseExpiresAtMs: NOW_MS }, false],
  ["the refresh before it failed", { ...leased, ...failed }, false],
])("whether a read waits for a refresh if %s", (_title, change, expected) => {
  expect(isRefreshExpected(makeLimitRow(change), NOW_MS)).toBe(expected);
});
