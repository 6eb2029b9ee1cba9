import * as fc from "fast-check";
import type { StripeEmulator } from "../../../../lib/emulators/stripe/emulator.ts";

/* What a seller, one customer and its bank do. Any step may be refused, as a downgrade is without a subscription. */

export const PLAN_KEYS = ["solo", "crew", "large", "year"] as const;
export type PlanKey = (typeof PLAN_KEYS)[number];

export interface Sale {
  readonly trialDays?: number;
  readonly endTrial?: true;
  /** The customer pays Checkout by bank debit, if that is offered. */
  readonly byDebit?: true;
}

export type Step =
  /** `seats` applies only to the plan `crew`. */
  | readonly ["attach", PlanKey, seats: number, options: Sale]
  | readonly ["change", { seats: number } | { addOns: { boost: number } } | { resume: true }]
  /** Multiplies the plan's fee, included units and usage price. */
  | readonly ["edit", PlanKey, fee: number, included: number, price: number]
  | readonly ["move", PlanKey]
  /** Sets `trial_end` in Stripe to this many days after the period's end, or for 0 to now. */
  | readonly ["putOff", days: number]
  | readonly ["wait", days: number]
  /** Asks for this many units, and then for half as many, down to a few. That exhausts any limit below it. */
  | readonly ["use", units: number]
  /** The seller creates the subscription in Stripe. With `daysUntilDue`, Stripe sends its invoices. */
  | readonly ["contract", PlanKey, seats: number, options: { trialDays?: number; daysUntilDue?: number }]
  | readonly ["settings", StripeEmulator["failedPayments"], keepsPastDue: boolean]
  | readonly ["coupon", percentOff: number, months?: number]
  /** Settles the oldest debt, or starts a bank debit for it. */
  | readonly ["oldest", "pay" | "debit" | "void" | "forgive"]
  /** Later payments are bank debits, which stay in progress until they `clear` or `bounce`. */
  | readonly ["bank", "debits" | "clear" | "bounce"]
  /** Stripe's events during this step never arrive. */
  | readonly ["lost", Step]
  /** `newCard` pays later invoices, and `pay` also every debt. */
  | readonly ["cancel" | "endNow" | "pack" | "decline" | "newCard" | "pay" | "refund"];

const { constant, constantFrom: anyOf, tuple } = fc;
const plan = anyOf(...PLAN_KEYS);
const seats = anyOf(1, 2, 5, 25);
const trial = fc.record({ trialDays: anyOf(3, 14, 30, 45, 90) });
const attach = (options: fc.Arbitrary<Sale>) => tuple(constant("attach"), plan, seats, options);
const factor = anyOf(0.5, 1, 1.5);

const contract = tuple(
  constant("contract"),
  plan,
  seats,
  anyOf({ daysUntilDue: 7 }, { daysUntilDue: 30 }, { trialDays: 45 }, { trialDays: 100 }),
);
const failedPayments = fc.record({
  days: anyOf(7, 21),
  subscription: anyOf("canceled", "unpaid", "paused", "past_due", "past_due", "past_due"),
  invoice: anyOf(undefined, "uncollectible" as const),
});

const WEIGHTS: [number, fc.Arbitrary<Step>][] = [
  [10, tuple(constant("use"), anyOf(300, 1500, 6000, 40_000))],
  [12, tuple(constant("wait"), anyOf(1 / 48, 2, 9, 16, 31, 31))],
  [3, attach(fc.oneof(constant({}), trial, anyOf<Sale[]>({ endTrial: true }, { byDebit: true })))],
  [1, tuple(constant("change"), fc.record({ seats }))],
  [1, tuple(constant("change"), fc.record({ addOns: fc.record({ boost: anyOf(0, 1, 4) }) }))],
  [3, tuple(constant("edit"), plan, factor, factor, factor)],
  [1, tuple(constant("move"), plan)],
  [2, tuple(constant("putOff"), anyOf(0, 7, 20, 35, 70))],
  [1, anyOf<Step[]>(["cancel"], ["cancel"], ["endNow"], ["change", { resume: true }])],
  [5, anyOf<Step[]>(["decline"], ["decline"], ["decline"], ["newCard"], ["pay"], ["pack"])],
  [2, constant<Step>(["refund"])],
  [1, anyOf<Step[]>(["coupon", 20], ["coupon", 50, 2])],
  [2, tuple(constant("oldest"), anyOf("pay", "debit", "debit", "void", "forgive"))],
  [2, tuple(constant("bank"), anyOf("debits", "clear", "bounce"))],
  [1, tuple(constant("lost"), anyOf<Step[]>(["wait", 31], ["pay"], ["oldest", "void"], ["bank", "bounce"]))],
];

const step = fc.oneof(...WEIGHTS.map(([weight, arbitrary]) => ({ weight, arbitrary })));
const history = tuple(
  tuple(constant("wait"), anyOf(1, 21, 110, 123)),
  tuple(constant("settings"), fc.option(failedPayments, { freq: 3 }), fc.boolean()),
  fc.oneof(attach(constant({})), attach(constant({})), attach(trial), contract),
  fc.array(step, { minLength: 24, maxLength: 24 }),
).map(([wait, settings, start, steps]): Step[] => [wait, settings, start, ...steps]);

/** A history starts with a subscription, on a day that can be a month's last or in February. */
export async function historyOf(seed: number): Promise<Step[]> {
  return (await fc.sample<Step[]>(history, { seed, numRuns: 1, plugins: [fc.unbiased()] }))[0]!;
}
