import * as fc from "fast-check";

/* What a seller, one customer and its bank do. Any step may be refused, as a downgrade is without a subscription. */

export const PLAN_KEYS = ["solo", "crew", "large"] as const;
export type PlanKey = (typeof PLAN_KEYS)[number];

export type Step =
  /** `seats` applies only to the plan `crew`. */
  | readonly ["attach", PlanKey, seats: number, options: { trialDays?: number; endTrial?: true }]
  | readonly ["change", { seats: number } | { addOns: { boost: number } } | { resume: true }]
  /** Multiplies the plan's fee, included units and usage price. */
  | readonly ["edit", PlanKey, fee: number, included: number, price: number]
  | readonly ["move", PlanKey]
  /** Sets `trial_end` in Stripe to this many days after the period's end, or for 0 to now. */
  | readonly ["putOff", days: number]
  | readonly ["wait", days: number]
  /** Asks for this many units, and then for half as many, down to a few. That exhausts any limit below it. */
  | readonly ["use", units: number]
  | readonly ["cancel" | "endNow" | "pack" | "decline" | "pay"];

const { constant, constantFrom: anyOf, tuple } = fc;
const plan = anyOf(...PLAN_KEYS);
const seats = anyOf(1, 2, 5, 25);
const trial = fc.record({ trialDays: anyOf(3, 14, 30, 45, 90) });
const attach = (options: fc.Arbitrary<{ trialDays?: number; endTrial?: true }>) =>
  tuple(constant("attach"), plan, seats, options);
const factor = anyOf(0.5, 1, 1.5);

const WEIGHTS: [number, fc.Arbitrary<Step>][] = [
  [10, tuple(constant("use"), anyOf(300, 1500, 6000, 40_000))],
  [9, tuple(constant("wait"), anyOf(1 / 48, 2, 9, 16, 31))],
  [3, attach(fc.oneof(constant({}), trial, constant({ endTrial: true } as const)))],
  [1, tuple(constant("change"), fc.record({ seats }))],
  [1, tuple(constant("change"), fc.record({ addOns: fc.record({ boost: anyOf(0, 1, 4) }) }))],
  [3, tuple(constant("edit"), plan, factor, factor, factor)],
  [1, tuple(constant("move"), plan)],
  [2, tuple(constant("putOff"), anyOf(0, 7, 20, 35, 70))],
  [1, anyOf<Step[]>(["cancel"], ["cancel"], ["endNow"], ["change", { resume: true }])],
  [3, anyOf<Step[]>(["decline"], ["decline"], ["pay"], ["pack"])],
];

const step = fc.oneof(...WEIGHTS.map(([weight, arbitrary]) => ({ weight, arbitrary })));
const history = tuple(
  tuple(constant("wait"), anyOf(1, 21, 110, 123)),
  attach(fc.oneof(constant({}), trial)),
  fc.array(step, { minLength: 24, maxLength: 24 }),
).map(([wait, checkout, steps]): Step[] => [wait, checkout, ...steps]);

/** A history starts with a Checkout, on a day that can be a month's last or in February. */
export async function historyOf(seed: number): Promise<Step[]> {
  return (await fc.sample<Step[]>(history, { seed, numRuns: 1, plugins: [fc.unbiased()] }))[0]!;
}
