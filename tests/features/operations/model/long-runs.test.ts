import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { MINUTE_MS } from "../../../../lib/shared/durations.ts";
import { type Backend, createBackend, type StoredRow } from "../../../helpers/backend.ts";
import { ledgerHelpers } from "../../../helpers/ledger.ts";
import { createTenant, operatorCaller, type Tenant } from "../../../helpers/tenant.ts";

/*
 * A Convex action can run for at most ten minutes. Longer work is split across actions, at whatever point the time runs
 * out.
 */

/** If set, each write to `table` takes `ms` milliseconds. */
let slow: { table: string; ms: number } | null;
let aheadMs: number;
let backend: Backend;
let ledger: ReturnType<typeof ledgerHelpers>;
let tenant: Tenant;
beforeEach(async () => {
  slow = null;
  aheadMs = 0;
  backend = await createBackend({
    aheadMs: () => aheadMs,
    beforeWrite: (table) => {
      if (slow?.table === table) aheadMs += slow.ms;
    },
  });
  ledger = ledgerHelpers(backend);
  tenant = await createTenant(backend);
});
afterEach(() => backend.close());

interface RunRow extends StoredRow {
  readonly name: string;
  readonly status: string;
  readonly counts: Record<string, number>;
}

async function lastRun(name: string): Promise<RunRow | undefined> {
  return (await backend.readAll<RunRow>("runs")).find((run) => run.name === name);
}

async function partsOf(name: string): Promise<number> {
  const jobs = await backend.readAll<StoredRow & { name: string }>("_scheduled_functions");
  return jobs.filter((job) => job.name === name).length;
}

/** Adds 9,000 old entries to the meter and shard of the existing entry. */
async function addEntries(): Promise<void> {
  const [entry] = await backend.readAll<StoredRow & { meterId: string; shard: number }>("entries");
  const { meterId, shard } = entry!;
  const from = { accountId: tenant.accountId, meterId, shard };
  for (let batch = 0; batch < 6; batch += 1) {
    await backend.mutation("testLedger:fill", { ...from, prefix: `fill-${batch}`, count: 1_500 });
  }
  await backend.advanceMs(2 * MINUTE_MS);
}

test.each([
  { operation: "reconcile", table: "evidence", counts: { accounts: 21, meters: 20 } },
  { operation: "report", table: "fixedTotals", counts: { keptHere: 20 } },
  { operation: "audit", table: "budgets", counts: { budgets: 20, repaired: 20 } },
])(
  "a requested $operation spans several actions and counts everything once",
  async ({ operation, table, counts }) => {
    for (let index = 0; index < 20; index += 1) {
      const owner = await createTenant(backend, { limitUnits: 100 });
      const job = await owner.start({ key: "k", units: 10 });
      await owner.settle({ jobId: job.id, outcome: "completed", usedUnits: 10 });
    }
    for (const { _id } of await backend.readAll("budgets")) await backend.patchRow(_id, { usedUnits: 3 });
    slow = { table, ms: 2 * MINUTE_MS };
    const operator = operatorCaller(backend);
    const runId = await operator.mutation<string>("ops:startRun", { operation });
    await backend.advanceMs(0);
    expect(await operator.query("ops:getRun", { runId })).toMatchObject({ status: "completed", counts });
    expect(await partsOf("ops.js:runStep")).toBeGreaterThan(1);
  },
);

describe("a reconciliation that exceeds an action's time limit", () => {
  const onwards = "reconciler.js:goOn";

  test("continues in a new action from the middle of a page of accounts, and checks each meter once", async () => {
    for (let index = 0; index < 20; index += 1) {
      const { accountId } = await createTenant(backend);
      await ledger.clicks(accountId, 2);
    }
    slow = { table: "evidence", ms: 2 * MINUTE_MS };
    expect(await ledger.reconcile()).toMatchObject({ status: "running" });
    await backend.advanceMs(0);
    const counts = { accounts: 21, meters: 20, kept_here: 20, rows: 40, errors: 0 };
    expect(await lastRun("reconciler")).toMatchObject({ status: "good", counts });
    expect(await partsOf(onwards)).toBeGreaterThan(2);
  });

  test(
    "continues in a new action from the middle of a counter, and sums no row twice",
    { tags: ["slow"] },
    async () => {
      await ledger.clicks(tenant.accountId, 1);
      await addEntries();
      slow = { table: "entrySums", ms: 6 * MINUTE_MS };
      expect(await ledger.reconcile()).toMatchObject({ status: "running" });
      await backend.advanceMs(0);
      const counts = { accounts: 1, meters: 1, rows: 9_001, rebuilt: 1 };
      expect(await lastRun("reconciler")).toMatchObject({ status: "good", counts });
      expect(await partsOf(onwards)).toBe(4);
      expect(await ledger.fixedTotals()).toEqual([9_001]);
    },
  );
});

describe("an audit that exceeds a run's time limit", () => {
  interface BudgetRow extends StoredRow {
    readonly usedUnits: number;
  }
  const usedUnits = async () => (await backend.readAll<BudgetRow>("budgets")).map((row) => row.usedUnits);

  /** Creates an account that has used ten units, but whose budget says three. */
  async function wrongBudget(): Promise<void> {
    const owner = await createTenant(backend, { limitUnits: 100 });
    const job = await owner.start({ key: "k", units: 10 });
    await owner.settle({ jobId: job.id, outcome: "completed", usedUnits: 10 });
    const budgets = await backend.readAll("budgets");
    await backend.patchRow(budgets.at(-1)!._id, { usedUnits: 3 });
  }

  test("resumes with the next accounts an hour later, and starts over after the last", async () => {
    const [{ _id, _creationTime, ...row }] = (await backend.readAll("accounts")) as [StoredRow];
    await backend.mutation("testRows:insert", { table: "accounts", row, times: 250 });
    await wrongBudget();
    slow = { table: "runs", ms: 3 * MINUTE_MS };
    await backend.action("audit:run", {});
    expect(await usedUnits()).toEqual([3]);
    await backend.action("audit:run", {});
    expect(await usedUnits()).toEqual([10]);
    expect(await lastRun("audit")).toMatchObject({ status: "good", counts: { repaired: 1 }, goOnAfter: 0 });
  });

  test("returns early to start-up or an operator, and reports that it is incomplete", async () => {
    await wrongBudget();
    await wrongBudget();
    const operator = operatorCaller(backend);
    slow = { table: "budgets", ms: MINUTE_MS };
    expect(await operator.audit({ only: "open" })).toEqual({ budgets: 1, repaired: 1, isWhole: false });
    expect(await usedUnits()).toEqual([10, 3]);
    expect(await operator.audit()).toEqual({ budgets: 2, repaired: 1, isWhole: true });
  });

  test("sums a budget with many entries over as many runs as needed", { tags: ["slow"] }, async () => {
    tenant = await createTenant(backend, { limitUnits: 100 });
    const job = await tenant.start({ key: "k", units: 1 });
    await tenant.settle({ jobId: job.id, outcome: "completed", usedUnits: 1 });
    await addEntries();
    slow = { table: "entrySums", ms: 6 * MINUTE_MS };
    for (let hour = 0; hour < 4; hour += 1) {
      expect(await usedUnits()).toEqual([1]);
      await backend.action("audit:run", {});
    }
    await backend.action("audit:run", {});
    expect(await usedUnits()).toEqual([9_001]);
  });
});
