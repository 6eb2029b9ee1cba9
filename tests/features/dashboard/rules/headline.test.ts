import { expect, test } from "vitest";
import { availableUnitsOf, headlineOf } from "../../../../lib/rules/dashboard/headline.ts";

const allowance = (units: number, usedUnits: number) => ({ units, usedUnits });
const limit = (limitUnits: number | null) => ({ limitUnits });
/** 1,000 included units, a price and a limit of 9,000. */
const STATE = {
  usedUnits: 370,
  prepaidUsedUnits: 0,
  remainingUnits: 8_630,
  limit: limit(9_000),
  included: allowance(1_000, 370),
  grants: [],
  isPriced: true,
};
const SPENT = { usedUnits: 1_200, included: allowance(1_000, 1_000), remainingUnits: 7_800 };
const UNLIMITED = { limit: limit(null), remainingUnits: null };
const PREPAID = { usedUnits: 0, limit: limit(0), included: null };

// oxfmt-ignore
test.each<[string, object, string]>([
  ["included units and a price", {}, "630 left, billed"],
  ["the same without a price", { isPriced: false }, "8630 left"],
  ["a pack", { grants: [allowance(500, 0)], remainingUnits: 9_130 }, "1130 left, billed"],
  ["daily units", { included: { ...allowance(1_000, 300), today: allowance(100, 70) } }, "730 left, billed"],
  ["a usage cap below the included units", { remainingUnits: 30 }, "30 left, billed"],
  ["a usage cap that is reached", { remainingUnits: 0 }, "0 left, billed"],
  ["a limit below the included units", { limit: limit(500), remainingUnits: 130 }, "130 left"],
  ["no limit", UNLIMITED, "630 left, billed"],
  ["no limit and no price", { ...UNLIMITED, isPriced: false }, "370 used"],
  ["spent included units", SPENT, "1200 used, billed"],
  ["a spent pack", { ...SPENT, prepaidUsedUnits: 500, grants: [allowance(500, 500)] }, "1700 used, billed"],
  ["a pack after billed usage", { ...SPENT, grants: [allowance(500, 20)] }, "480 left, billed"],
  ["a limit that is reached", { ...SPENT, usedUnits: 9_000, remainingUnits: 0 }, "9000 used"],
  ["a price from the first unit", { included: null }, "370 used, billed"],
  ["no overage", { limit: limit(1_000), remainingUnits: 630 }, "630 left"],
  ["no overage and nothing left", { ...SPENT, usedUnits: 1_000, limit: limit(1_000), remainingUnits: 0 }, "0 left"],
  ["daily units without overage", { usedUnits: 200, included: { ...allowance(0, 0), today: allowance(100, 100) }, limit: limit(200), remainingUnits: 0 }, "0 left"],
  ["a prepaid plan", { ...PREPAID, grants: [allowance(500, 20)], remainingUnits: 480 }, "480 left"],
  ["a prepaid plan without a pack", { ...PREPAID, remainingUnits: 0 }, "0 left"],
  ["no plan", { ...PREPAID, limit: null, remainingUnits: 0 }, "0 left"],
  ["a provider's unknown limit", { included: null, limit: null, remainingUnits: null }, "370 used, billed"],
])("the headline for %s", (_name, state, expected) => {
  const { units, kind, canBeBilled } = headlineOf({ ...STATE, ...state });
  expect(`${units} ${kind}${canBeBilled ? ", billed" : ""}`).toBe(expected);
});

test.each([
  ["a job holds 9,000 of 10,000", { kind: "left", units: 10_000 }, 1_000, 1_000],
  ["no job runs", { kind: "left", units: 10_000 }, 10_000, null],
  ["a price pays for more than is left", { kind: "left", units: 630 }, 8_630, null],
  ["a job holds the rest of a limit on overage", { kind: "used", units: 5 }, 0, 0],
  ["nothing limits the feature", { kind: "used", units: 5 }, null, null],
] as const)("if %s, the headline adds what is available", (_name, headline, freeUnits, available) => {
  expect(availableUnitsOf({ ...headline, canBeBilled: false }, { freeUnits, remainingUnits: 8_630 })).toBe(
    available,
  );
});
