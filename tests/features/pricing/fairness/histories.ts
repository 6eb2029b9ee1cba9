import * as fc from "fast-check";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { type Choice, type MarketName, MARKETS } from "./markets.ts";

/* Generates what happens to a customer before, during and after one piece of work. */

export type UsageForm = "event" | "enforced" | "job" | "run";
export type JobForm = "settled" | "run" | "typical run" | "expired";

export type Step =
  | ({ readonly kind: "change" } & Choice)
  | { readonly kind: "use"; readonly units: number; readonly form: UsageForm; readonly datedMs?: number }
  | { readonly kind: "pack"; readonly units: number }
  /** Refunds the latest usage, if it was admitted. */
  | { readonly kind: "refund" }
  | { readonly kind: "start"; readonly units: number; readonly form: JobForm }
  | { readonly kind: "end"; readonly units: number }
  | { readonly kind: "request"; readonly fields: object }
  | { readonly kind: "edit"; readonly plan: string; readonly fields: object };

/** A step and its time, counted from the end of the customer's first cycle. */
export type Timed = Step & { readonly atMs: number };

export interface History {
  readonly plan: string | null;
  /** The customer's own `maxOverage`. */
  readonly capUnits: number | null;
  readonly before: readonly Step[];
  readonly during: readonly Step[];
  readonly after: readonly Step[];
  /** How many steps of `during` precede the cycle's end. Null if the work is in the middle of the cycle. */
  readonly renewsAfter: number | null;
  readonly units: number;
  readonly form: JobForm;
}

export const use = (atMs: number, units: number, form: UsageForm): Timed => ({
  kind: "use",
  units,
  form,
  atMs,
});

export const someUnits = (): fc.Arbitrary<number> => fc.constantFrom(100, 400, 900, 1500, 3000);

export function histories(market: MarketName): fc.Arbitrary<History> {
  const plan = fc.constantFrom(...MARKETS[market].plans);
  const kind = <Kind extends string>(name: Kind) => fc.constant(name);
  const when = fc.constantFrom(undefined, undefined, "cycle_end" as const, "restart" as const);
  const change = fc.record({ kind: kind("change"), plan, when });
  const others = [
    fc.record({ kind: kind("use"), units: someUnits(), form: fc.constantFrom<UsageForm>("enforced", "job") }),
    fc.record({ kind: kind("pack"), units: someUnits() }),
    fc.record({ kind: kind("change"), seats: fc.integer({ min: 1, max: 4 }) }),
  ] as const;
  const [usage] = others;
  const step = fc.oneof(usage, usage, change, ...others);
  return fc
    .record({
      plan,
      capUnits: fc.constantFrom(null, null, 0, 1000),
      before: fc.array(step, { maxLength: 2 }),
      // Every history has a change during the work. Faults hide in that case, and it would otherwise be rare.
      change,
      more: fc.array(step, { maxLength: 2 }),
      after: fc.array(usage, { maxLength: 2 }),
      renewsAfter: fc.constantFrom(null, null, null, 0, 1),
      units: someUnits(),
      form: fc.constantFrom<JobForm>("settled", "run", "typical run", "expired"),
    })
    .map(({ change: first, more, ...history }) => ({
      ...history,
      during: [first, ...more],
      renewsAfter: first.when === "cycle_end" ? 1 : history.renewsAfter,
    }));
}

/** Returns an instant that follows the first `count` steps of `during`. The work starts at 0. */
export function instantOf({ renewsAfter }: History, count: number): number {
  const startMs = renewsAfter === null ? -15 * DAY_MS : -renewsAfter * HOUR_MS - 10 * MINUTE_MS;
  return startMs + count * HOUR_MS;
}

/** The instant at which the work ends. */
export const endOf = (history: History): number => instantOf(history, history.during.length + 1);

/** Returns the history's steps without the work. */
export function backgroundOf(history: History): Timed[] {
  const { before, during, after } = history;
  return [
    ...before.map((step, index) => ({ ...step, atMs: (index - 25) * DAY_MS })),
    ...during.map((step, index) => ({ ...step, atMs: instantOf(history, index) + HOUR_MS / 2 })),
    ...after.map((step, index) => ({ ...step, atMs: endOf(history) + (index + 1) * HOUR_MS })),
  ];
}

/** Returns the work as a job that runs through all steps of `during`. */
export function spanningJobOf(history: History, heldUnits = history.units, units = history.units): Timed[] {
  return [
    { kind: "start", units: heldUnits, form: history.form, atMs: instantOf(history, 0) },
    { kind: "end", units, atMs: endOf(history) },
  ];
}
