import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { CONFLICT_TRIES_MAX } from "../../lib/rules/gate/conflict-retry.ts";
import { ConflictError } from "../../lib/local-convex/errors.ts";
import { type Backend, createBackend } from "../helpers/backend.ts";
import { ledgerHelpers } from "../helpers/ledger.ts";
import { createTenant, operatorCaller, type Tenant } from "../helpers/tenant.ts";

/*
 * A transaction that conflicts on every one of the engine's retries changes nothing. An action runs many transactions,
 * so instead of failing as a whole, the action retries the transaction that conflicted.
 */

/** How many times the engine tries a mutation before it fails. */
const ENGINE_TRIES = 5;
const CONFLICT = "changed while this mutation was being run and on every subsequent retry";

let backend: Backend;
let tenant: Tenant;
/** Makes the next `times` transactions that write to `table` conflict. */
let conflicting: { table: string; times: number } | null;
/**
 * Like `conflicting`, but each conflict fails the mutation at once, as if the engine had used up its retries. This
 * skips the waits between retries.
 */
let exhausted: { table: string; times: number } | null;
let writtenTable: string | null;
beforeEach(async () => {
  conflicting = exhausted = writtenTable = null;
  backend = await createBackend({
    beforeWrite: (table) => {
      writtenTable = table;
      if (exhausted === null || exhausted.table !== table || exhausted.times === 0) return;
      exhausted.times -= 1;
      throw new ConflictError(table);
    },
    conflict: () => {
      if (conflicting === null || conflicting.table !== writtenTable || conflicting.times === 0) return false;
      conflicting.times -= 1;
      return true;
    },
  });
  tenant = await createTenant(backend, { limitUnits: 100 });
});
afterEach(() => backend.close());

interface RunRow {
  readonly _id: string;
  readonly _creationTime: number;
  readonly name: string;
  readonly status: string;
}

const statusOf = async (name: string): Promise<string | undefined> =>
  (await backend.readAll<RunRow>("runs")).find((run) => run.name === name)?.status;

describe("an action's transaction that conflicts on every engine retry", () => {
  test("is retried, and the report succeeds", async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 5);
    conflicting = { table: "marks", times: ENGINE_TRIES };
    expect(await ledger.report()).toMatchObject({ keptHere: 1, failed: 0, unknown: 0 });
    expect(conflicting.times).toBe(0);
    expect(await ledger.fixedTotals()).toEqual([5]);
    expect(await statusOf("reporter")).toBe("good");
  });

  test("is retried for a customer who is about to change plans", { tags: ["slow"] }, async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 5);
    await backend.patchRow(tenant.accountId, { kindeUserId: "kp_owner" });
    conflicting = { table: "marks", times: ENGINE_TRIES };
    await backend.as({ subject: "kp_owner" }).action("reporter:sendOwn", {});
    expect(conflicting.times).toBe(0);
    expect(await ledger.fixedTotals()).toEqual([5]);
  });

  test("is also retried in a cron run", async () => {
    await tenant.start({ key: "k", units: 60, leaseMs: 10_000 });
    conflicting = { table: "runs", times: ENGINE_TRIES };
    await backend.advanceMs(10_000 + 15_000);
    expect(conflicting.times).toBe(0);
    expect(await tenant.usage()).toMatchObject({ heldUnits: 0 });
    expect(await statusOf("sweeper")).toBe("good");
  });
});

describe(
  "an action's transaction that still conflicts after the action's own retries",
  { tags: ["slow"] },
  () => {
    test("leaves the job to the next sweep, opens no review, and does not block other jobs", async () => {
      for (const key of ["a", "b"]) await tenant.start({ key, units: 30, leaseMs: 10_000 });
      await backend.advanceMs(10_001);
      // Make the sweep conflict on every attempt to expire both jobs as a batch, and then on every attempt to expire the
      // first job alone.
      exhausted = { table: "budgets", times: 2 * CONFLICT_TRIES_MAX };
      await expect(operatorCaller(backend).sweep()).rejects.toThrow(CONFLICT);
      expect(await backend.readAll("budgets")).toMatchObject([{ heldUnits: 30 }]);
      expect(await statusOf("sweeper")).toBe("failed");
      expect(await backend.readAll("reviews")).toEqual([]);
      expect(await operatorCaller(backend).sweep()).toMatchObject({ expired: 1, broken: 0 });
      expect(await tenant.usage()).toMatchObject({ heldUnits: 0 });
      expect(await statusOf("sweeper")).toBe("good");
    });

    test("leaves the meter to the reconciler's next try, and opens no review", async () => {
      const ledger = ledgerHelpers(backend);
      await ledger.clicks(tenant.accountId, 5);
      await ledger.report();
      exhausted = { table: "evidence", times: CONFLICT_TRIES_MAX };
      expect(await operatorCaller(backend).action("ops:reconcile", {})).toMatchObject({
        status: "failed",
        counts: { errors: 1 },
      });
      expect(await backend.readAll("reviews")).toEqual([]);
      await backend.advanceMs(60_000);
      expect(await statusOf("reconciler")).toBe("good");
      expect(await backend.readAll("evidence")).toHaveLength(1);
    });
  },
);
