import * as fc from "fast-check";

/* Generates what one customer does within a cycle. All of its work is enforced. */

export interface TestPlan {
  readonly limit?: number;
  readonly included?: number;
  readonly maxOverage?: number;
  readonly price?: string;
  /** The units in a first tier with the price "0". */
  readonly freeTier?: number;
  readonly fee?: string;
  readonly perDay?: number;
  readonly cap?: { readonly units: number; readonly counts: "all" | "plan" };
}

/** Plans that the model in `model.ts` supports too. */
export const BASIC_PLANS: Record<string, TestPlan> = {
  free: { limit: 1000 },
  roomy: { limit: 2000 },
  gift: { included: 1000, maxOverage: 0 },
  over: { maxOverage: 1000 },
  planCapped: { cap: { units: 400, counts: "plan" } },
  flat: { fee: "30", limit: 3000 },
  zero: { price: "0", limit: 1500 },
  metered: { price: "0.05" },
  small: { price: "0.01", limit: 2000 },
  intro: { price: "0.04", included: 1000 },
  large: { price: "0.03", included: 3000 },
  tiered: { price: "0.08", freeTier: 1000 },
};

export const ALL_PLANS: Record<string, TestPlan> = {
  ...BASIC_PLANS,
  starter: { fee: "20", price: "0.05", included: 1000 },
  daily: { price: "0.07", perDay: 400 },
  freeDaily: { perDay: 400, maxOverage: 0 },
  flatCapped: { fee: "30", cap: { units: 400, counts: "all" } },
};

export type Action =
  | readonly [kind: "switch", plan: string]
  /** `use` is an enforced event, and `record` an unenforced one. `extend` adds to the newest running job. */
  | readonly [kind: "hold" | "extend" | "use" | "record" | "pack", units: number]
  /** Settles the oldest or the newest running job, with this share of its hold. */
  | readonly [kind: "settle", job: "oldest" | "newest", share: number];

export interface History {
  readonly plan: string;
  /** The customer's own `maxOverage`. */
  readonly capUnits: number | null;
  readonly before: readonly Action[];
  readonly units: number;
  /** What happens while a job of `units` runs. */
  readonly during: readonly Action[];
}

export function histories(plans: Record<string, TestPlan>): fc.Arbitrary<History> {
  const plan = fc.constantFrom(...Object.keys(plans));
  const units = fc.constantFrom(1, 400, 500, 1000, 1500, 3000);
  const withUnits = <Kind extends string>(kind: Kind) => fc.tuple(fc.constant(kind), units);
  const change = fc.tuple(fc.constant("switch" as const), plan);
  const settle = fc.tuple(
    fc.constant("settle" as const),
    fc.constantFrom("oldest" as const, "newest" as const),
    fc.constantFrom(1, 1, 0.5, 0),
  );
  const [use, pack] = [withUnits("use"), withUnits("pack")];
  const any = fc.oneof(change, change, use, use, pack, withUnits("hold"), withUnits("extend"), settle);
  const some = (action: fc.Arbitrary<Action>, maxLength: number) => fc.array(action, { maxLength });
  return fc.record({
    plan,
    capUnits: fc.constantFrom(null, null, 0, 1000),
    before: some(fc.oneof(use, pack, change), 2),
    units,
    during: fc
      .tuple(some(any, 2), change, some(any, 4))
      .map(([early, first, late]) => [...early, first, ...late]),
  });
}
