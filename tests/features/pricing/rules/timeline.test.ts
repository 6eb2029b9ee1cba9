import { expect, test } from "vitest";
import type { Change } from "../../../../lib/rules/pricing/timeline.ts";
import { billOf, planEditOn, planChangeOn, makePlanTerms } from "./history.ts";

const team = makePlanTerms(0, 0, { fee: { amount: "4", perSeat: true }, includedPerSeat: { tokens: 30 } });
const before = [
  planEditOn(-9, "small", makePlanTerms(30, 100)),
  planEditOn(-9, "large", makePlanTerms(90, 900)),
  planEditOn(-9, "team", team),
  planChangeOn(-5, "small"),
];
const deferred = { isDeferred: true };
const released = { ruleset: undefined };
const threeSeats = (more: object) => [
  planChangeOn(-1, "team"),
  ...[2, 3, 4].map((seats) => planChangeOn(20, "team", { seats, ...more })),
];

test.each<[string, Change[], number, number | null, number?]>([
  ["no change", [], 30, 100],
  ["a change at the cycle's end belongs to the next", [planChangeOn(30, "large")], 30, 100],
  ["a change at its start replaces what the previous cycle left", [planChangeOn(0, null)], 0, null],
  ["a second change at its start does not", [planChangeOn(0, "large"), planChangeOn(0, null)], 90, null],
  ["an edit of another plan", [planEditOn(5, "large", makePlanTerms(900))], 30, 100],
  ["a deferred edit of the previous cycle", [planEditOn(-1, "small", makePlanTerms(60, 5), deferred)], 60, 5],
  [
    "a deferred edit reaches a customer that joins again",
    [
      planEditOn(1, "small", makePlanTerms(60, 500), deferred),
      planChangeOn(15, null),
      planChangeOn(15, "small"),
    ],
    45,
    500,
  ],
  [
    "a change that is dated before an earlier one follows it",
    [planEditOn(15, "large", makePlanTerms(60, 600)), planChangeOn(14, "large")],
    45,
    600,
  ],
  [
    "a scheduled change that is written late precedes an edit",
    [planEditOn(15, "large", makePlanTerms(600), deferred), planChangeOn(15, "large", { isScheduled: true })],
    60,
    900,
  ],
  [
    "a cycle restart ends the cycle's changes",
    [planChangeOn(9, "large", { restart: { ended: "now", began: "next" } })],
    30,
    100,
  ],
  ["an edit after a deletion", [planEditOn(9, "small", makePlanTerms(600))], 30, 100, 9],
  ["a deletion at the cycle's start", [], 0, null, 0],
  [
    "a correction gives no units for time without a plan",
    [
      planEditOn(-1, "free", makePlanTerms(0, 300, { prorateIncluded: true })),
      planChangeOn(-1, null),
      planChangeOn(20, "free", { correctsFee: true }),
    ],
    0,
    100,
  ],
  ...([3, 4] as const).map((ruleset): [string, Change[], number, number] => [
    `a correction of seats under version ${ruleset} of the rules, after a return that bought a deferred edit`,
    [
      planChangeOn(-1, "team"),
      planEditOn(0.5, "team", { ...team, fee: { amount: "40", perSeat: true } }, deferred),
      planChangeOn(15, null),
      planChangeOn(15, "team", { seats: 3 }),
      planChangeOn(15, "team", { seats: 2, correctsFee: true, ruleset }),
    ],
    ruleset === 3 ? 6 : 42,
    45,
  ]),
  ["seats are rounded together", threeSeats({}), 8, 60],
  ["seats from version 0.3 are rounded one by one", threeSeats(released), 7.99, 60],
  [
    "a downgrade from version 0.3 keeps no units",
    [planChangeOn(-1, "large"), planChangeOn(1, "small", released)],
    90,
    100,
  ],
  [
    "a move from version 0.3 keeps its whole seats",
    [planChangeOn(-1, null, { seats: 10 }), planChangeOn(15, "team", { seats: 10, ...released })],
    20,
    300,
  ],
])("%s", (_, changes, fees, units, deletedOnDay) => {
  expect(billOf([...before, ...changes], deletedOnDay)).toEqual({ fees, units });
});
