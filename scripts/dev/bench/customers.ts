// `npm run bench:customers`: the time of the first page of each filter of the customer list, on the embedded engine.
// One customer in 50 is in each group. The groups are written into the rollup's rows, because that many subscriptions
// would take the Stripe emulator far longer than the measurement. So this times the list, and not what fills it.
import assert from "node:assert/strict";
import { decodeId } from "../../../lib/local-convex/values/doc-id.ts";
import type { JsonObject } from "../../../lib/local-convex/values/json.ts";
import { runCommand } from "../../support/cli.ts";
import { measureInRounds } from "./measure.ts";
import { reportBench, ROUNDS_OPTION } from "./results.ts";
import { type LargeBenchBusiness, withLargeBenchBusiness } from "./workers-business.ts";

const OPTIONS = {
  customers: { type: "integer", minimum: 50, maximum: 100_000, help: "one size instead of 2,500 and 25,000" },
  rounds: { ...ROUNDS_OPTION, default: 21 },
  json: { type: "boolean", help: "print the result as JSON on the last line" },
  save: { type: "boolean", help: "write the result to test-reports/runs" },
} as const;

const SIZES = [2_500, 25_000];
const GROUP_EVERY = 50;
const PAGE = 20;
/** Each filter, and what the rollup stores for the customers that it finds. */
const GROUPS: Readonly<Record<string, readonly [filter: JsonObject, stored: JsonObject]>> = {
  plan: [{ plan: "pro" }, {}],
  trial: [{ only: "trial" }, { stage: "trial" }],
  canceled: [{ only: "canceled" }, { stage: "canceling" }],
  overdue: [{ only: "overdue" }, { status: "overdue" }],
  stopped: [{ only: "stopped" }, { status: "stopped" }],
  "running out": [{ only: "running_out" }, { status: "near_included" }],
  version: [{ plan: "pro", version: 1 }, { planVersion: 1 }],
};

const USAGE = "npm run bench:customers -- [options]: times the filters of the customer list";

await runCommand("bench:customers", USAGE, OPTIONS, async (options) => {
  const figures: Record<string, object> = {};
  for (const size of options.customers === undefined ? SIZES : [options.customers])
    figures[`${size} customers`] = await withLargeBenchBusiness(size, 0, (each) =>
      measure(each, options.rounds),
    );
  reportBench("customers", figures, options);
  return 0;
});

async function measure(business: LargeBenchBusiness, rounds: number): Promise<object> {
  const { local, service } = business;
  const startMs = performance.now();
  let isComplete = false;
  while (!isComplete)
    ({ isComplete } = await local.action<{ isComplete: boolean }>("rollups:refresh", local.operator));
  const rollupMs = performance.now() - startMs;
  await storeGroups(business);
  const timesOf = (path: string, argsOf: (round: number) => JsonObject): Promise<object> => {
    const timed = Object.entries(GROUPS).map(([name, [filter]]) => {
      const time = async (round: number): Promise<number> => {
        const beforeMs = performance.now();
        const page = await local.query<{ customers: unknown[] }>(path, {
          ...argsOf(round),
          ...filter,
          cursor: null,
        });
        assert.ok(page.customers.length > 0, `the filter "${name}" found nobody`);
        return 1_000 * (performance.now() - beforeMs);
      };
      return [name, time] as const;
    });
    return measureInRounds(rounds, Object.fromEntries(timed));
  };
  // Each round has other arguments with the same meaning, so that no cache answers it.
  return {
    "first rollup, ms": Math.round(rollupMs),
    "dashboard, µs": await timesOf("dashboard/customerList:list", (round) => ({
      ...local.operator,
      text: " ".repeat(round),
    })),
    "API, µs": await timesOf("customers:list", (round) => ({ ...service, limit: PAGE, afterMs: round })),
  };
}

async function storeGroups({ local }: LargeBenchBusiness): Promise<void> {
  const { catalog, executor, storage } = local.engine.runtime;
  const table = catalog.findOrCreate("customerRollups");
  const groups = Object.values(GROUPS);
  const rows = storage.scanDocuments(table.number, "", null, "asc", OPTIONS.customers.maximum);
  for (const [index, [, { value }]] of rows.entries()) {
    const [, stored] = groups[index % GROUP_EVERY] ?? [];
    if (stored === undefined) continue;
    const { internal } = decodeId(value["_id"] as string)!;
    await executor.mutation(async (tx) =>
      tx.update(table, internal, tx.get(table, internal), { ...value, ...stored }),
    );
  }
}
