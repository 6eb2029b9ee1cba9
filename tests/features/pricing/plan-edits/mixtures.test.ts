// A customer with parts of several versions is compared with twins that each have one version whole. No billing rule is used.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { sizeForRun } from "../../../helpers/size.ts";
import { openSeller, type Seller } from "./seller.ts";

const FIRST_SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);
const SEEDS = Number(process.env["HOLDFAST_TEST_HISTORIES"] ?? sizeForRun(4, 300));

const units = fc.constantFrom<Record<string, number>>(
  { included: 200 },
  { included: 1000 },
  { included: 3000 },
  { includedPerSeat: 500 },
  { includedPerDay: 33 },
  { includedPerDay: 150 },
  { included: 200, includedPerDay: 150 },
  { included: 200, rollover: 1 },
  { included: 1000, includedPerSeat: 100, rollover: 1 },
);
const PRICE_MAX = 0.1;
const PARTS = {
  fee: fc.constantFrom("10", "20", "30"),
  units,
  /** What follows the included units: a price, free usage up to a limit, or a stop. */
  overage: fc.constantFrom<{ prices?: string; limits?: number }>(
    ...["0.01", "0.03", "0.05", String(PRICE_MAX)].map((prices) => ({ prices })),
    { limits: 2500 },
    {},
  ),
};
const version = fc.record(PARTS);
type Version = typeof version extends fc.Arbitrary<infer Value> ? Value : never;

const history = fc.record({
  first: version,
  edits: fc.oneof(
    fc.tuple(version),
    fc.array(fc.record(PARTS, { requiredKeys: [] }), { minLength: 1, maxLength: 4, size: "max" }),
  ),
  seats: fc.constantFrom(1, 1, 3),
  /** The units that a customer wants on each of a cycle's first days. */
  wants: fc.array(fc.constantFrom(100, 1000, 4000), { minLength: 1, maxLength: 3 }),
});

function fileOf({ fee, units: given, overage }: Version, seats: number) {
  const terms = Object.entries({ ...given, ...overage }).map(([name, tokens]) => [name, { tokens }]);
  return {
    name: "Plan",
    currency: "USD",
    fee: { amount: fee, perSeat: seats > 1 },
    ...Object.fromEntries(terms),
  };
}

type Customer = Awaited<ReturnType<Seller["subscriber"]>>;

async function billOf(customer: Customer) {
  const { lines, total } = await customer.statement();
  const charged: { units: number; total: string }[] = lines.filter(
    (line: { total: string | null }) => Number(line.total) > 0,
  );
  return {
    total: Number(total),
    usageTotal: charged.reduce((sum, line) => sum + Number(line.total), 0),
    billedUnits: charged.reduce((sum, line) => sum + line.units, 0),
  };
}

/** Each customer uses what it wants, as far as the gate serves it. */
async function playCycle({ tick }: Seller, customers: Customer[], wants: number[]) {
  const served = customers.map(() => 0);
  for (const wanted of wants) {
    for (const [index, customer] of customers.entries()) {
      const taken = Math.min(wanted, (await customer.room()) ?? Infinity);
      expect(taken === 0 ? "recorded" : await customer.spend(taken)).toBe("recorded");
      served[index]! += taken;
    }
    await tick(DAY_MS);
  }
  const outcomes = [];
  for (const [index, customer] of customers.entries()) {
    const { total, billedUnits } = await billOf(customer);
    outcomes.push({ total, served: served[index]!, free: served[index]! - billedUnits });
  }
  return outcomes;
}

test.each(Array.from({ length: SEEDS }, (_, index) => FIRST_SEED + index))(
  "seed %i: a mixture is no worse than every version, and has no more free units than the best",
  { tags: ["slow"] },
  async (seed) => {
    // The first samples of a seed are biased toward small values.
    const { first, edits, seats, wants } = (await fc.sample(history, { seed, numRuns: 20 })).at(-1)!;
    const versions = [first];
    for (const edit of edits) versions.push({ ...versions.at(-1)!, ...edit });
    const story = JSON.stringify({ versions, seats, wants });
    const seller = await openSeller();
    const { ok, operator, subscriber, onStatements, renew, tick } = seller;
    const push = (key: string, each: Version) =>
      ok(operator("PUT /price-list", { plans: { [key]: fileOf(each, seats) } }));

    await push("edited", first);
    await ok(operator("POST /plans/edited/stripe-sync"));
    const mixed = [
      await subscriber("edited", { seats }),
      await onStatements("edited", { seats }, "invoiced"),
    ];
    const twins = [];
    for (const [index, each] of versions.entries()) {
      await push(`whole${index}`, each);
      twins.push(await onStatements(`whole${index}`, { seats }, `twin${index}`));
    }
    const early = await onStatements("edited", { seats }, "early");
    await early.spend(Math.min(5000, (await early.room()) ?? Infinity) || 1);
    for (const each of versions.slice(1)) {
      const before = await billOf(early);
      await push("edited", each);
      await tick(1000);
      expect((await billOf(early)).usageTotal, `recorded usage in ${story}`).toBeLessThanOrEqual(
        before.usageTotal,
      );
    }

    // The edits can wait in the first cycle. With rollover, the second is idle, so that only its units roll into the third.
    const rolls = versions.some((each) => "rollover" in each.units);
    for (const cycle of [1, rolls ? 3 : 2]) {
      for (let passed = 1; passed < cycle; passed += 1) await renew();
      const outcomes = await playCycle(seller, [...mixed, ...twins], wants);
      const whole = outcomes.slice(mixed.length);
      for (const { total, served, free } of outcomes.slice(0, mixed.length)) {
        const where = `cycle ${cycle} of ${story}: ${JSON.stringify(outcomes)}`;
        // Usage that a version refuses counts at the highest price.
        const totals = whole.map((twin) => twin.total + Math.max(0, served - twin.served) * PRICE_MAX);
        expect(total, `total in ${where}`).toBeLessThanOrEqual(Math.max(...totals) + 0.001);
        expect(served, `served in ${where}`).toBeGreaterThanOrEqual(
          Math.min(...whole.map((twin) => twin.served)),
        );
        expect(free, `free in ${where}`).toBeLessThanOrEqual(Math.max(...whole.map((twin) => twin.free)));
      }
    }
  },
);
