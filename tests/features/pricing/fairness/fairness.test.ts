import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { sizeForRun } from "../../../helpers/size.ts";
import { bracket } from "./bracket.ts";
import { histories, type History, type Step } from "./histories.ts";
import type { MarketName } from "./markets.ts";
import { lateness, LOCAL_PROPERTIES, PROPERTIES, type Property, spendingCap, undoing } from "./properties.ts";

const SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);
/** A test keeps the servers of its histories until it ends, so a long run is divided into several tests. */
const HISTORIES_PER_TEST = 25;

/** A history at a provider takes seconds, so the short run checks only one property there. */
function historyCountOf(market: MarketName, property: Property): number {
  const shortCount = market === "local" || property === spendingCap ? 1 : 0;
  return Number(
    process.env["HOLDFAST_TEST_HISTORIES"] ?? sizeForRun(shortCount, market === "local" ? 100 : 10),
  );
}

const cases = (["local", "Stripe", "Kinde"] as const).flatMap((market) =>
  Object.entries({ ...PROPERTIES, ...(market === "local" && LOCAL_PROPERTIES) }).flatMap(
    ([title, property], index) => {
      const count = historyCountOf(market, property);
      return Array.from({ length: Math.ceil(count / HISTORIES_PER_TEST) }, (_, batch) => {
        const numRuns = Math.min(HISTORIES_PER_TEST, count - batch * HISTORIES_PER_TEST);
        return [market, title, SEED + batch, { property, index, numRuns }] as const;
      });
    },
  ),
);

test.for(cases)(
  "%s: %s (seed %i)",
  { timeout: 10 * MINUTE_MS },
  ([market, , seed, { property, index, numRuns }]) => {
    expect.hasAssertions();
    return fc.assert(
      fc.asyncProperty(histories(market), fc.gen(), (history, pick) => property(market, history, pick)),
      // Each property gets other histories from the same seed.
      { seed: 100 * seed + index, numRuns, unbiased: true },
    );
  },
);

const PLAIN = { capUnits: null, before: [], after: [], renewsAfter: null, form: "settled" } as const;
const change = (plan: string, when?: "restart" | "cycle_end"): Step => ({ kind: "change", plan, when });
const usage = (units: number): Step => ({ kind: "use", units, form: "enforced" });
const pack = (units: number): Step => ({ kind: "pack", units });

/** Histories that have shown a fault or needed an exception, and that a few hundred random ones can miss. */
test.for<[plan: string, units: number, during: Step[], more?: Partial<History>]>([
  ["intro", 400, [change("metered")]],
  ["intro", 900, [change("small")]],
  ["metered", 3000, [change("small")]],
  ["intro", 900, [change("metered")], { capUnits: 1000, after: [usage(400)] }],
  ["tiered", 100, [change("team"), pack(100)], { after: [usage(900)] }],
  ["intro", 1500, [change("free"), usage(100), change("rolling")]],
  ["metered", 3000, [change("free"), pack(100)]],
  ["daily", 3000, [change("yearly", "cycle_end")], { renewsAfter: 1 }],
  ["zero", 100, [change("daily", "restart"), usage(900)], { capUnits: 0, before: [pack(3000)] }],
  ["team", 1500, [change("starter", "restart"), usage(1500), usage(100)], { before: [pack(1500)] }],
  ["team", 400, [change("free"), usage(400)]],
  ["team", 400, [change("free"), usage(400), change("metered")]],
  ["starter", 400, [change("free"), usage(400), change("metered"), usage(600)]],
  ["metered", 3000, [change("free", "cycle_end")], { renewsAfter: 1 }],
  ["tiered", 900, [change("metered", "restart"), pack(400)], { after: [usage(900)] }],
  ["daily", 1500, [change("capped", "cycle_end"), change("free")], { renewsAfter: 1, after: [usage(1500)] }],
  ["metered", 3000, [change("gift")], { renewsAfter: 0, before: [pack(3000)], after: [usage(100)] }],
  ["tiered", 1500, [change("metered", "restart"), usage(100)], { before: [pack(900)] }],
  ["gift", 900, [change("intro"), usage(400)]],
  [
    "capped",
    1500,
    [change("team", "restart"), usage(400), { kind: "change", seats: 3 }],
    { before: [pack(400)] },
  ],
  ["free", 3000, [change("yearly", "restart"), usage(1500)], { before: [pack(3000)] }],
  ["gift", 900, [change("yearly"), usage(400)], { before: [pack(900)] }],
  ["small", 1500, [change("team", "cycle_end"), { kind: "change", plan: null }], { renewsAfter: 1 }],
  [
    "intro",
    900,
    [change("zero"), usage(3000), change("metered")],
    { before: [pack(900)], after: [usage(3000)] },
  ],
])("on %s, a job of %i across %j costs what a twin's does", ([plan, units, during, more]) => {
  expect.hasAssertions();
  return bracket("local", { ...PLAIN, plan, during, units, ...more });
});

test("usage that is refunded at once leaves the overage from before more seats", () => {
  expect.hasAssertions();
  const before: Step[] = [usage(1500), { kind: "change", seats: 4 }];
  return undoing("local", { ...PLAIN, plan: "team", units: 900, before, during: [] });
});

test.for(["metered", "small"])(
  "at Kinde, a job from %s costs what an event beyond the new plan's limit does",
  (plan) => {
    expect.hasAssertions();
    return bracket("Kinde", { ...PLAIN, plan, units: 3000, during: [change("limited")] });
  },
);

test.for([
  ["flat", "free"],
  ["flat", "limited"],
  ["flat", "unlimited"],
] as const)("at Kinde, a free job across a change from %s to %s spends no pack", ([plan, nextPlan]) => {
  expect.hasAssertions();
  return bracket("Kinde", { ...PLAIN, plan, units: 1500, before: [pack(100)], during: [change(nextPlan)] });
});

test.for([
  ["flat", "free", 1500],
  ["free", "flat", 1500],
  ["free", "metered", 500],
  ["metered", "free", 500],
] as const)(
  "at Kinde, an event that arrives after a change from %s to %s spends a pack as it would have on time",
  ([plan, nextPlan, units]) => {
    expect.hasAssertions();
    return lateness("Kinde", { ...PLAIN, plan, units, before: [pack(100)], during: [change(nextPlan)] });
  },
);
