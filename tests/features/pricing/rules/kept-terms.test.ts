import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { PlanTerms } from "../../../../lib/rules/pricing/fields.ts";
import { withKeptTerms } from "../../../../lib/rules/pricing/kept-terms.ts";
import { sizeForRun } from "../../../helpers/size.ts";

const tokens = <Value>(...values: Value[]) =>
  fc.constantFrom(undefined, ...values.map((value) => ({ tokens: value })));
const prices = tokens("0", "0.01", "0.05");
const terms = fc.record({
  currency: fc.constant("USD"),
  fee: fc.constantFrom(undefined, { amount: "10" }, { amount: "20" }, { amount: "10", perSeat: true }),
  limits: tokens(null, 0, 500, 2500, 100_000).map((each) => each ?? {}),
  prices,
  included: tokens(0, 200, 1000, 3000),
  includedPerSeat: fc.oneof(fc.constant(undefined), tokens(100, 500)),
  includedPerDay: fc.oneof(fc.constant(undefined), tokens(33, 2000)),
  rollover: tokens(1, 3),
  maxOverage: fc.oneof(fc.constant(undefined), tokens(0, 400)),
  keptFree: fc.constantFrom<PlanTerms["keptFree"]>(
    undefined,
    {},
    {},
    { tokens: null },
    { tokens: 0 },
    { tokens: 500 },
  ),
});

// The gate mixes the terms on each request, so a failed assertion there would refuse a subscriber.
test("any stored plan and version mix, and the units come whole from one of them", async () => {
  const unitsOf = ({ included, includedPerSeat, includedPerDay, rollover }: PlanTerms) =>
    [included, includedPerSeat, includedPerDay, rollover].map((each) => each?.["tokens"]);
  await fc.assert(
    fc.asyncProperty(terms, terms, prices, fc.constantFrom(1, 3), async (plan, kept, paidPrices, seats) => {
      const mixed = withKeptTerms(plan, { ...kept, paidPrices }, seats);
      expect([unitsOf(plan), unitsOf(kept)]).toContainEqual(unitsOf(mixed));
    }),
    { seed: 1, numRuns: sizeForRun(2000, 200_000) },
  );
});
