import { expect, test } from "vitest";
import { allowanceOf, limitStatusOf, mostUsedLimit } from "../../../../lib/rules/dashboard/limit-status.ts";

const NOTHING = { limitUnits: 0, usedUnits: 0, prepaidUsedUnits: 0, prepaidLeftUnits: 0, hadGrants: false };
const cap = (usedUnits: number, fields: object = {}) => ({
  caps: [{ key: "daily", per: "day", counts: "all" as const, units: 10, usedUnits, heldUnits: 0, ...fields }],
});

// oxfmt-ignore
test.each<[string, object, object, string, string]>([
  ["only images are allowed", {}, { limitUnits: 100, usedUnits: 97 }, "near_limit", "images limit 97/100"],
  ["below 80%", {}, { limitUnits: 100, usedUnits: 79 }, "active", "images limit 79/100"],
  ["exactly at the limit", { limitUnits: 50, usedUnits: 50 }, {}, "at_limit", "tokens limit 50/50"],
  ["the share decides, not the amount", { limitUnits: 9_000, usedUnits: 900 }, { limitUnits: 4, usedUnits: 5 }, "over_limit", "images limit 5/4"],
  ["usage of a feature outside the plan", { limitUnits: 10 }, { usedUnits: 1 }, "over_limit", "images limit 1/0"],
  ["a grant after an overdraft", { limitUnits: 40, usedUnits: 55, prepaidLeftUnits: 45 }, {}, "active", "tokens limit 55/85"],
  ["grants alone", { prepaidUsedUnits: 9, prepaidLeftUnits: 1 }, {}, "near_limit", "tokens prepaid 9/10"],
  ["grants spent in an earlier cycle", { hadGrants: true }, {}, "at_limit", "tokens prepaid 0/0"],
  ["an old trial of another feature", { hadGrants: true }, { limitUnits: 5 }, "active", "images limit 0/5"],
  ["unlimited", { limitUnits: null, usedUnits: 7 }, { limitUnits: 5 }, "active", "tokens limit 7/null"],
  ["an unread limit", { limitUnits: "unknown", usedUnits: 7 }, {}, "active", "tokens unknown 7/null"],
  ["a cap", { limitUnits: null, usedUnits: 10, ...cap(10) }, {}, "at_limit", "tokens cap 10/10"],
  ["both a limit and a cap", { limitUnits: 40, usedUnits: 55, ...cap(55) }, {}, "over_limit", "tokens limit 55/40"],
  ["a cap that grants pass", { limitUnits: 90, usedUnits: 10, prepaidLeftUnits: 10, ...cap(10, { counts: "plan" }) }, {}, "active", "tokens limit 10/100"],
  ["a cap that only requires a member", { limitUnits: 90, ...cap(0, { units: 0, by: "member" }) }, {}, "active", "tokens limit 0/90"],
  ["no allowance", {}, {}, "no_plan", ""],
])("%s", (_name, tokens, images, status, expected) => {
  const gauge = mostUsedLimit([
    { ...NOTHING, caps: [], feature: "images", ...images },
    { ...NOTHING, caps: [], feature: "tokens", ...tokens },
  ]);
  expect(gauge ? `${gauge.feature} ${gauge.kind} ${gauge.usedUnits}/${allowanceOf(gauge)}` : "").toBe(expected);
  expect(limitStatusOf(gauge)).toBe(status);
});

const priced = (usedUnits: number, fields: object = {}) => ({
  limitUnits: null,
  usedUnits,
  included: { units: 1_200, usedUnits: Math.min(usedUnits, 1_200) },
  ...fields,
});

// oxfmt-ignore
test.each<[string, object, object, string, string | undefined]>([
  ["just below 80%", priced(959), {}, "active", "tokens"],
  ["at 80%", priced(960), {}, "near_included", "tokens"],
  ["with one left", priced(1_199), {}, "near_included", "tokens"],
  ["that are spent", priced(1_300), {}, "active", "tokens"],
  ["that are spent, below a limit", priced(1_300, { limitUnits: 9_000 }), {}, "active", undefined],
  ["below a far limit", priced(1_150, { limitUnits: 9_000 }), {}, "near_included", "tokens"],
  ["that end with the limit", priced(1_150, { limitUnits: 1_200 }), {}, "near_limit", undefined],
  ["before a large pack", priced(1_150, { prepaidLeftUnits: 500 }), {}, "active", "tokens"],
  ["that are spent, like most of a pack", priced(1_200, { prepaidUsedUnits: 9_500, prepaidLeftUnits: 500 }), {}, "near_included", "tokens"],
  ["beside a near limit", priced(1_190), { limitUnits: 10, usedUnits: 8 }, "near_limit", undefined],
  ["beside a reached cap", priced(1_190, cap(10)), {}, "at_limit", undefined],
  ["beside another feature's overage", priced(5_000), priced(1_000), "near_included", "images"],
])("included units %s", (_name, tokens, images, status, shown) => {
  const gauge = mostUsedLimit([
    { ...NOTHING, caps: [], feature: "images", ...images },
    { ...NOTHING, caps: [], feature: "tokens", ...tokens },
  ]);
  expect([limitStatusOf(gauge), gauge?.included && gauge.feature]).toEqual([status, shown]);
});
