import { expect, test } from "vitest";
import { decideRoom, freeUnitsOf } from "../../lib/gate/room.ts";

const budget = { usedUnits: 20, heldUnits: 70 };

test("an unlimited account has no number of free units", () => {
  expect([freeUnitsOf(100, budget), freeUnitsOf(null, budget)]).toEqual([10, null]);
});

test.each([
  [80, 0, "held_by_running_jobs"],
  [81, 0, "limit_reached"],
  [50, 30, "held_by_running_jobs"],
  [51, 30, "limit_reached"],
])("%i more units for a job that holds %i are refused as %s", (requestedUnits, ownUnits, kind) => {
  const question = { limitUnits: 100, budget, requestedUnits, acceptUnits: requestedUnits, ownUnits };
  expect(decideRoom(question)).toEqual({ kind, freeUnits: 10 });
});
