import { expect, test } from "vitest";
import { ClockSkewEstimator } from "../../app/components/usage/clock-skew.ts";

const LEASE_MS = 10_000;

/** Builds a job whose lease was renewed at `atMs` on the server's clock. */
const renewed = (atMs: number, id = "job") => ({ id, leaseMs: LEASE_MS, leaseExpiresAtMs: atMs + LEASE_MS });

test.each([
  ["10 s ahead, enough to make every lease look expired,", 10_000],
  ["correct", 0],
  ["a minute behind", -60_000],
])("the offset of a clock that is %s is measured from an observed lease renewal", (_name, aheadMs) => {
  const lead = new ClockSkewEstimator();
  // The first observation gives no offset, because the estimator cannot tell how long ago that lease was renewed.
  expect(lead.observe([renewed(1_000)], 4_000 + aheadMs)).toBe(0);
  expect(lead.observe([renewed(5_000)], 5_040 + aheadMs)).toBe(aheadMs + 40);
});

test("a lease that was renewed while the page was not watching gives no offset", () => {
  const lead = new ClockSkewEstimator();
  lead.observe([renewed(0)], 0);
  lead.forgetLeases();
  expect(lead.observe([renewed(60_000)], 110_000)).toBe(0);
  expect(lead.observe([renewed(120_000)], 120_030)).toBe(30);
});

test("a delayed or repeated update does not change the offset", () => {
  const lead = new ClockSkewEstimator();
  lead.observe([renewed(0), renewed(0, "other")], 0);
  expect(lead.observe([renewed(1_000), renewed(0, "other")], 1_020)).toBe(20);
  expect(lead.observe([renewed(1_000), renewed(0, "other")], 9_000)).toBe(20);
  expect(lead.observe([renewed(10_000), renewed(0, "other")], 13_000)).toBe(20);
  expect(lead.observe([], 20_000)).toBe(20);
});
