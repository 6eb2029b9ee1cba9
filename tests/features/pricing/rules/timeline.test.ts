import { expect, test } from "vitest";
import type { Change } from "../../../../lib/rules/pricing/timeline.ts";
import { billOf, edit, move, plan } from "./history.ts";

const team = plan(0, 0, { fee: { amount: "4", perSeat: true }, includedPerSeat: { tokens: 30 } });
const before = [
  edit(-9, "small", plan(30, 100)),
  edit(-9, "large", plan(90, 900)),
  edit(-9, "team", team),
  move(-5, "small"),
];
const deferred = { isDeferred: true };
const released = { ruleset: undefined };
const threeSeats = (more: object) => [
  move(-1, "team"),
  ...[2, 3, 4].map((seats) => move(20, "team", { seats, ...more })),
];

test.each<[string, Change[], number, number | null, number?]>([
  ["no change", [], 30, 100],
  ["a change at the cycle's end belongs to the next", [move(30, "large")], 30, 100],
  ["a change at its start replaces what the previous cycle left", [move(0, null)], 0, null],
  ["a second change at its start does not", [move(0, "large"), move(0, null)], 90, null],
  ["an edit of another plan", [edit(5, "large", plan(900))], 30, 100],
  ["a deferred edit of the previous cycle", [edit(-1, "small", plan(60, 5), deferred)], 60, 5],
  [
    "a deferred edit reaches a customer that joins again",
    [edit(1, "small", plan(60, 500), deferred), move(15, null), move(15, "small")],
    45,
    500,
  ],
  [
    "a change that is dated before an earlier one follows it",
    [edit(15, "large", plan(60, 600)), move(14, "large")],
    45,
    600,
  ],
  [
    "a scheduled change that is written late precedes an edit",
    [edit(15, "large", plan(600), deferred), move(15, "large", { isScheduled: true })],
    60,
    900,
  ],
  [
    "a cycle restart ends the cycle's changes",
    [move(9, "large", { restart: { ended: "now", began: "next" } })],
    30,
    100,
  ],
  ["an edit after a deletion", [edit(9, "small", plan(600))], 30, 100, 9],
  ["a deletion at the cycle's start", [], 0, null, 0],
  [
    "a correction gives no units for time without a plan",
    [
      edit(-1, "free", plan(0, 300, { prorateIncluded: true })),
      move(-1, null),
      move(20, "free", { correctsFee: true }),
    ],
    0,
    100,
  ],
  ["seats are rounded together", threeSeats({}), 8, 60],
  ["seats from version 0.3 are rounded one by one", threeSeats(released), 7.99, 60],
  ["a downgrade from version 0.3 keeps no units", [move(-1, "large"), move(1, "small", released)], 90, 100],
  [
    "a move from version 0.3 keeps its whole seats",
    [move(-1, null, { seats: 10 }), move(15, "team", { seats: 10, ...released })],
    20,
    300,
  ],
])("%s", (_, changes, fees, units, deletedOnDay) => {
  expect(billOf([...before, ...changes], deletedOnDay)).toEqual({ fees, units });
});
