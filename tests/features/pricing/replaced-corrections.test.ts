import { expect, test } from "vitest";
import { isWithdrawnCorrection } from "../../../lib/rules/pricing/corrections.ts";
import type { Change, Period } from "../../../lib/rules/pricing/timeline.ts";
import { ADD_ON_PLANS } from "./add-on-story.ts";
import { CORRECT_FEE, day, expectTotal, fee, runStory, type Story, updateCustomer } from "./story.ts";

/* A correction that replaces another reaches as far back as it would have alone. */

const PLANS = { ...ADD_ON_PLANS, seat: { ...ADD_ON_PLANS.pro, ...fee("10", true) } };
const correctTo = (fields: object) => updateCustomer({ ...fields, ...CORRECT_FEE });

test.each<Story>([
  [
    "a second correction does not bring back a yearly fee",
    { plan: "annual" },
    [day(15), correctTo({ plan: "pro" }), expectTotal("199.00"), correctTo({ plan: null }), expectTotal("0")],
  ],
  [
    "a second correction does not bring back seats that were already removed",
    { plan: "seat", seats: 500 },
    [
      day(15),
      updateCustomer({ seats: 5 }),
      correctTo({ seats: 60 }),
      expectTotal("600.00"),
      correctTo({ seats: 6 }),
      expectTotal("60.00"),
    ],
  ],
  [
    "a correction that lowered nothing is an ordinary increase",
    { plan: "seat", seats: 10 },
    [day(15), correctTo({ seats: 80 }), correctTo({ seats: 8 }), expectTotal("100.00")],
  ],
])("%s", (title, customer, steps) => runStory([title, customer, steps, PLANS]));

test.each([
  [2, false],
  [3, true],
])("a replaced correction from version %i of the rules is withdrawn: %s", (ruleset, isWithdrawn) => {
  const terms = { limits: {}, currency: "USD", fee: { amount: "10", perSeat: true } } as const;
  const withSeats = (seats: number) => ({ planKey: "seat", seats, terms });
  const periods = [{ billed: withSeats(500) }] as unknown as Period[];
  expect(isWithdrawnCorrection(periods, { correctsFee: true, ruleset } as Change, withSeats(5))).toBe(
    isWithdrawn,
  );
});
