import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { type Backend, createBackend, type StoredRow } from "../../../helpers/backend.ts";
import { createTenant, operatorCaller, type Tenant } from "../../../helpers/tenant.ts";

interface BudgetRow extends StoredRow {
  readonly cycle: string;
  readonly usedUnits: number;
  readonly heldUnits: number;
}

let backend: Backend;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend();
  tenant = await createTenant(backend, { limitUnits: 100_000 });
});
afterEach(() => backend.close());

async function budget(): Promise<BudgetRow> {
  return (await backend.readAll<BudgetRow>("budgets"))[0]!;
}

async function useAndHold(): Promise<void> {
  const used = await tenant.start({ key: "used", units: 500 });
  await tenant.settle({ jobId: used.id, outcome: "completed", usedUnits: 300 });
  await tenant.start({ key: "held", units: 200 });
}

test("a budget restored to older values is repaired, and the repair is logged", async () => {
  await useAndHold();
  await backend.patchRow((await budget())._id, { usedUnits: 10, heldUnits: 0 });
  const operator = operatorCaller(backend);
  expect(await operator.audit()).toEqual({ budgets: 1, repaired: 1, isWhole: true });
  expect(await budget()).toMatchObject({ usedUnits: 300, heldUnits: 200 });
  const lines = await backend.readAll<StoredRow & { action: string }>("audit");
  expect(lines.filter((line) => line.action === "budget_repaired")).toMatchObject([
    {
      actor: "audit",
      accountId: tenant.accountId,
      details: { usedBefore: 10, usedAfter: 300, heldBefore: 0, heldAfter: 200 },
    },
  ]);
  expect(await operator.audit()).toEqual({ budgets: 1, repaired: 0, isWhole: true });
});

test.each([{ usedUnits: 299 }, { heldUnits: 0 }, { heldUnits: 201 }])(
  "a single wrong counter triggers a repair: %j",
  async (wrong) => {
    await useAndHold();
    await backend.patchRow((await budget())._id, wrong);
    expect(await operatorCaller(backend).audit()).toMatchObject({ budgets: 1, repaired: 1 });
    expect(await budget()).toMatchObject({ usedUnits: 300, heldUnits: 200 });
  },
);

test("a budget row that was lost in a restore is recreated", async () => {
  await useAndHold();
  await backend.patchRow((await budget())._id, { cycle: "2001-01" });
  expect(await operatorCaller(backend).audit()).toMatchObject({ budgets: 2, repaired: 2 });
  const rows = await backend.readAll<BudgetRow>("budgets");
  expect(rows).toMatchObject([
    { cycle: "2001-01", usedUnits: 0, heldUnits: 0 },
    { usedUnits: 300, heldUnits: 200 },
  ]);
});

describe("the start-up audit of open budgets", () => {
  const start = () => operatorCaller(backend).audit({ only: "open" });

  test("does not check more budgets as past months accumulate", async () => {
    await useAndHold();
    const { accountId } = tenant;
    for (let month = 1; month <= 12; month += 1) {
      const cycle = `2025-${String(month).padStart(2, "0")}`;
      const row = { accountId, feature: "tokens", cycle, usedUnits: 0, heldUnits: 0 };
      await backend.mutation("testRows:insert", { table: "budgets", row, times: 1 });
    }
    expect(await start()).toEqual({ budgets: 1, repaired: 0, isWhole: true });
    expect(await operatorCaller(backend).audit()).toEqual({ budgets: 13, repaired: 0, isWhole: true });
  });

  test("recreates an open budget that was lost in a restore", async () => {
    await useAndHold();
    await backend.patchRow((await budget())._id, { cycle: "2001-01" });
    expect(await start()).toEqual({ budgets: 1, repaired: 1, isWhole: true });
    expect((await backend.readAll<BudgetRow>("budgets"))[1]).toMatchObject({
      usedUnits: 300,
      heldUnits: 200,
    });
  });

  test("includes the budget of a running job that was admitted in an earlier cycle", async () => {
    const job = await tenant.start({ key: "crossing", units: 200 });
    await backend.patchRow(job.id, { cycle: "2026-08" });
    await backend.patchRow((await budget())._id, { cycle: "2026-08", heldUnits: 0 });
    expect(await start()).toEqual({ budgets: 1, repaired: 1, isWhole: true });
    expect(await budget()).toMatchObject({ cycle: "2026-08", heldUnits: 200 });
  });
});

test("entries older than a minute and newer ones are both counted", async () => {
  for (const key of ["a", "b", "c"]) {
    const job = await tenant.start({ key, units: 100 });
    await tenant.settle({ jobId: job.id, outcome: "completed", usedUnits: 100 });
    await backend.advanceMs(45_000);
  }
  await backend.patchRow((await budget())._id, { usedUnits: 0 });
  await operatorCaller(backend).audit();
  expect(await budget()).toMatchObject({ usedUnits: 300, heldUnits: 0 });
});

test("an audit during traffic does not change correct budgets", async () => {
  const operator = operatorCaller(backend);
  const traffic = Array.from({ length: 20 }, async (_, index) => {
    const job = await tenant.start({ key: `k${index}`, units: 100 });
    await tenant.charge({ jobId: job.id, step: 1, units: 40, fence: 1 });
    await tenant.settle({ jobId: job.id, outcome: "completed" });
  });
  const audits = Array.from({ length: 5 }, () => operator.audit());
  await Promise.all(traffic);
  for (const audit of audits) expect((await audit).repaired).toBe(0);
  expect(await tenant.usage()).toMatchObject({ usedUnits: 800, heldUnits: 0 });
});

test("the audit runs automatically every hour", { tags: ["slow"] }, async () => {
  await useAndHold();
  await backend.patchRow((await budget())._id, { usedUnits: 0 });
  await backend.advanceMs(3_600_000);
  expect(await budget()).toMatchObject({ usedUnits: 300, heldUnits: 0 });
});
