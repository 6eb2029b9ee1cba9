import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { sizeForRun } from "../../../helpers/size.ts";
import { histories, type History } from "./histories.ts";
import type { MarketName } from "./markets.ts";
import { bracket, lateness, LOCAL_PROPERTIES, PROPERTIES, type Property, spendingCap } from "./properties.ts";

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

/** Histories that have shown a fault, and that a few hundred random ones can miss. */
test.for([
  ["intro", "metered", 400],
  ["intro", "small", 900],
  ["metered", "small", 3000],
] as const)("a job across a change from %s to %s costs what a twin's does", ([plan, nextPlan, units]) => {
  expect.hasAssertions();
  const during: History["during"] = [{ kind: "change", plan: nextPlan }];
  const rest = { capUnits: null, before: [], after: [], renewsAfter: null, form: "settled" } as const;
  return bracket("local", { plan, during, units, ...rest });
});

test.for([
  ["flat", "free"],
  ["flat", "limited"],
  ["flat", "unlimited"],
] as const)("at Kinde, a free job across a change from %s to %s spends no pack", ([plan, nextPlan]) => {
  expect.hasAssertions();
  const before: History["before"] = [{ kind: "pack", units: 100 }];
  const during: History["during"] = [{ kind: "change", plan: nextPlan }];
  const rest = { capUnits: null, after: [], renewsAfter: null, form: "settled" } as const;
  return bracket("Kinde", { plan, units: 1500, before, during, ...rest });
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
    const before: History["before"] = [{ kind: "pack", units: 100 }];
    const during: History["during"] = [{ kind: "change", plan: nextPlan }];
    const rest = { capUnits: null, after: [], renewsAfter: null, form: "settled" } as const;
    return lateness("Kinde", { plan, units, before, during, ...rest });
  },
);
