// Seeded walks of ordinary edits. The expectations come from the seller's file alone, and use none of the product's rules.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { sizeForRun } from "../../../helpers/size.ts";
import { openSeller, type Seller } from "./seller.ts";

/** A plan as its seller would write it, with one feature. */
interface File {
  readonly fee?: string;
  readonly included?: number;
  readonly price?: string;
  readonly limit?: number;
  readonly maxOverage?: number;
  readonly jobsPerMinute?: number;
}

const STARTS: Record<string, File> = {
  starter: { fee: "20", included: 1000, price: "0.05" },
  flat: { fee: "20", included: 2000 },
  capped: { fee: "20", limit: 1000 },
};
const VALUES = {
  fee: ["10", "20", "30", "200", undefined],
  included: [400, 1000, 2000, 20_000, undefined],
  price: ["0.02", "0.05", "0.10", undefined],
  limit: [0, 500, 5000, 100_000, undefined],
  maxOverage: [0, 400, undefined],
  jobsPerMinute: [30, undefined],
};
const PROBE_UNITS = 200_000;
const SEED = Number(process.env["HOLDFAST_TEST_SEED"] ?? 1);
const WALKS = Number(process.env["HOLDFAST_TEST_HISTORIES"] ?? sizeForRun(14, 100));

const change = fc.oneof(
  ...Object.entries(VALUES).map(([name, values]) =>
    fc.constantFrom<unknown>(...values).map((value) => ({ [name]: value })),
  ),
);
const step = fc.record({
  changes: fc.array(change, { minLength: 1, maxLength: 2 }),
  isPush: fc.boolean(),
  subscribers: fc.constantFrom(undefined, undefined, undefined, "all"),
  renews: fc.integer({ min: 0, max: 9 }).map((each) => each === 5),
});
const walk = fc.record({
  key: fc.constantFrom(...Object.keys(STARTS)),
  steps: fc.array(step, { minLength: 8, maxLength: 8 }),
});

const tokens = (value: unknown) => (value === undefined ? undefined : { tokens: value });

function bodyOf({ fee, included, price, limit, maxOverage, jobsPerMinute }: File) {
  const units = {
    included: tokens(included),
    prices: tokens(price),
    limits: tokens(limit),
    maxOverage: tokens(maxOverage),
  };
  return { name: "Plan", currency: "USD", fee: fee && { amount: fee }, ...units, jobsPerMinute };
}

/** A `PATCH` cannot remove a limit, so it writes what the file means without one. */
function patchOf(before: File, after: File) {
  const [was, is] = [bodyOf(before), bodyOf(after)] as Record<string, unknown>[];
  const changed = Object.keys(is!).filter((name) => JSON.stringify(was![name]) !== JSON.stringify(is![name]));
  const isSold = (file: File) => (file.included ?? file.price) !== undefined;
  const limits =
    after.limit === undefined && (before.limit !== undefined || isSold(before) !== isSold(after));
  return {
    ...Object.fromEntries(changed.map((name) => [name, is![name] ?? null])),
    ...(limits && { limits: { tokens: isSold(after) ? null : 0 } }),
  };
}

/** The units that a file gives without billing them, by the manual. */
function freeUnitsOf({ included = 0, price, limit, maxOverage }: File) {
  const overage = price === undefined ? (maxOverage ?? (limit === undefined ? 0 : Infinity)) : 0;
  return Math.min(limit ?? Infinity, included + (included === 0 && limit === undefined ? 0 : overage));
}

type Customer = Awaited<ReturnType<Seller["subscriber"]>>;

/** Uses all that the gate serves, and returns the units for which the statement charges nothing. */
async function freeUsageOf(customer: Customer) {
  const units = Math.min((await customer.room()) ?? Infinity, PROBE_UNITS);
  expect(units === 0 ? "recorded" : await customer.spend(units)).toBe("recorded");
  const { lines } = await customer.statement();
  return lines.reduce(
    (free: number, line: { units: number; total: string | null }) =>
      free - (Number(line.total) > 0 ? line.units : 0),
    units,
  );
}

const walks = await fc.sample(walk, { seed: SEED, numRuns: WALKS });
const counts = { edits: 0, refused: 0 };

test.each(walks.map((each, index) => [index, each] as const))(
  "walk %i gives no usage that nobody wrote, and ends as on a fresh server",
  { tags: ["slow"] },
  async (_index, { key, steps }) => {
    const { operator, ok, subscriber, onStatements, renew, tick } = await openSeller();
    const [subscribed, invoiced] = [await subscriber(key), await onStatements(key, {}, "invoiced")];
    const files = [STARTS[key]!];
    const push = (plan: string, file: File, subscribers?: string) =>
      operator("PUT /price-list", { plans: { [plan]: bodyOf(file) }, subscribers });
    for (const { changes, isPush, subscribers, renews } of steps) {
      const before = files.at(-1)!;
      let file: File = Object.assign({}, before, ...changes);
      const save = (more: object = {}) =>
        isPush
          ? push(key, file, subscribers)
          : operator(`PATCH /plans/${key}`, { ...patchOf(before, file), subscribers, ...more });
      const { status, detail } = await save();
      counts.edits += 1;
      const isAdvised = String(detail).includes("Set limits.tokens to a number");
      expect(status).toBe(isAdvised ? 400 : 200);
      if (isAdvised) {
        counts.refused += 1;
        file = { ...file, limit: 3000 };
        await ok(save({ limits: { tokens: 3000 } }));
      }
      files.push(file);
      await ok(operator(`POST /plans/${key}/stripe-sync`));
      await (renews ? renew() : tick(1000));
    }

    const history = JSON.stringify({ files, steps });
    for (const customer of [subscribed, invoiced])
      expect(await freeUsageOf(customer), `after ${history}`).toBeLessThanOrEqual(
        Math.max(...files.map(freeUnitsOf)),
      );
    const { fees, total } = await subscribed.statement();
    // The card pays the usage that the statement shows.
    expect(
      (await renew()).reduce((sum, each) => sum + each, 0),
      `${history} ${JSON.stringify(fees)}`,
    ).toBe(Number(total));

    await ok(push(key, files.at(-1)!));
    await ok(push("fresh", files.at(-1)!));
    const outcomes = [];
    for (const plan of [key, "fresh"]) {
      const joined = await onStatements(plan, {}, `new-${plan}`);
      outcomes.push([await joined.room(), await freeUsageOf(joined), await joined.total()]);
    }
    expect(outcomes[0], `after ${history}`).toEqual(outcomes[1]);
    expect(outcomes[0]![1], `after ${history}`).toBe(freeUnitsOf(files.at(-1)!));
  },
);

test("at most 4% of those edits are refused", { tags: ["slow"] }, () => {
  expect(counts.edits).toBeGreaterThan(0);
  expect(counts.refused / counts.edits, `${counts.refused} of ${counts.edits}`).toBeLessThanOrEqual(0.04);
});
