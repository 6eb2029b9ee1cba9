import { describe, expect, test } from "vitest";
import { LimitRefreshTracker, type LimitSnapshot } from "../../app/components/usage/limit-refresh-tracker.ts";

const FRESH = { stale: false };
const OLD = { stale: true };

function page() {
  const asks = new LimitRefreshTracker();
  return (limit: LimitSnapshot["limit"], planKey: string | undefined, nowMs: number, accountId = "ada") =>
    asks.shouldRefresh({ accountId, limit, planKey }, nowMs);
}

test("a page requests an unknown limit at most once a minute per account", () => {
  const take = page();
  const answers = (times: readonly number[], accountId = "ada") =>
    times.map((nowMs) => take(null, "free", nowMs, accountId));
  expect(answers([0, 1, 30_000, 59_999])).toEqual([true, false, false, false]);
  expect(answers([30_000], "bob")).toEqual([true]);
  expect(answers([60_000, 119_999, 120_000])).toEqual([true, false, true]);
});

describe("a stale limit", () => {
  test("is refreshed immediately after a plan change, and then every minute until a fresh limit arrives", () => {
    const take = page();
    expect(take(null, "free", 0)).toBe(true);
    expect(take(FRESH, "free", 1_000)).toBe(false);
    expect(take(OLD, "pro", 2_000)).toBe(true);
    expect([take(OLD, "pro", 2_001), take(OLD, "pro", 61_999), take(OLD, "pro", 62_000)]).toEqual([
      false,
      false,
      true,
    ]);
    expect(take(FRESH, "pro", 63_000)).toBe(false);
    expect(take(OLD, "pro", 999_000)).toBe(false);
  });

  test("is not refreshed if the plan is unchanged, so that an open page does not poll the provider", () => {
    const take = page();
    expect(take(FRESH, "free", 0)).toBe(false);
    expect([60_000, 120_000, 500_000].map((nowMs) => take(OLD, "free", nowMs))).toEqual([
      false,
      false,
      false,
    ]);
  });

  test("is refreshed by a page that has seen no fresh limit, once the plan is known", () => {
    const take = page();
    expect(take(OLD, undefined, 0)).toBe(false);
    expect(take(OLD, "pro", 1)).toBe(true);
  });
});
