import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { MISMATCH_CAUSES } from "../../../../lib/rules/metering/reconcile.ts";
import { type Backend, createBackend, type StoredRow } from "../../../helpers/backend.ts";
import { ledgerHelpers, type MeterResult } from "../../../helpers/ledger.ts";
import { createTenant, type Tenant } from "../../../helpers/tenant.ts";

let backend: Backend;
let ledger: ReturnType<typeof ledgerHelpers>;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend();
  ledger = ledgerHelpers(backend);
  tenant = await createTenant(backend);
});
afterEach(() => backend.close());

async function reconcileOnlyMeter(): Promise<MeterResult> {
  const { meters } = await ledger.reconcile(tenant.accountId);
  expect(meters).toHaveLength(1);
  return meters[0]!;
}

async function setFixedTotal(totalUnits: number): Promise<void> {
  const [row] = await backend.readAll("fixedTotals");
  await backend.patchRow(row!._id, { totalUnits });
}

describe("a meter that is reported while the reconciler reads it", () => {
  test("is inspected again, instead of being compared during the claim or with an older inspection", async () => {
    await ledger.clicks(tenant.accountId, 5);
    const [meter] = await ledger.meters();
    const meterId = meter!._id;
    const look = await backend.query<{ version: number }>("model/metering/reconcile:inspect", {
      nowMs: backend.nowMs(),
      meterId,
    });
    const reading = { kind: "read", totalUnits: 0 };
    const judge = (version: number) =>
      backend.mutation("model/metering/reconcile:compare", {
        meterId,
        version,
        wasClosed: false,
        rebuiltUnits: 0,
        reading,
      });
    await ledger.leaseAsOlderRelease(5);
    const claimed = await backend.query<{ version: number }>("model/metering/reconcile:inspect", {
      nowMs: backend.nowMs(),
      meterId,
    });
    expect(claimed).toMatchObject({ version: look.version + 1, isBusy: true });
    expect(await judge(look.version)).toEqual({ kind: "changed" });
    expect(await judge(claimed.version)).toEqual({ kind: "changed" });
    const sent = { meterId, version: claimed.version, outcome: { kind: "confirmed" } };
    await backend.mutation("model/metering/reports:settleSend", sent);
    expect(await judge(look.version)).toEqual({ kind: "changed" });
    expect(await judge(claimed.version)).toMatchObject({ kind: "repair", version: claimed.version + 1 });
    expect(await ledger.evidence()).toEqual([]);
  });
});

describe("a meter that matches the ledger", () => {
  test("after 5,000 clicks, the ledger, the sent total and the meter match without corrections", async () => {
    for (let batch = 0; batch < 50; batch += 1) await ledger.clicks(tenant.accountId, 100);
    await ledger.report();
    const expected = { ledgerUnits: 5_000, sentUnits: 5_000, meterUnits: 5_000, verdict: "match" };
    const kept = { status: "kept_here", isAtProvider: false, cause: null };
    expect(await reconcileOnlyMeter()).toMatchObject({ ...expected, ...kept });
    expect(await ledger.evidence()).toHaveLength(1);
    expect((await ledger.reconcile()).counts).toMatchObject({
      kept_here: 1,
      evidence: 0,
      rows: 5_000,
      rebuilt: 0,
    });
    expect(await backend.readAll("entries")).toHaveLength(5_000);
  });

  test("an account without usage has no meters to reconcile", async () => {
    expect(await ledger.reconcile(tenant.accountId)).toMatchObject({ status: "good", meters: [] });
  });

  test("an unknown account is not found", async () => {
    expect(await ledger.reconcile("nobody")).toEqual({ kind: "not_found" });
  });
});

describe("an account without a customer at the provider", () => {
  test("is never reported as billed, repaired or proven, and its local total is updated first and shown as kept_here", async () => {
    await ledger.clicks(tenant.accountId, 1, { units: 8_031 });
    await ledger.report();
    await ledger.clicks(tenant.accountId, 426);
    const written = {
      ledgerUnits: 8_457,
      sentUnits: 8_457,
      meterUnits: 8_457,
      readBackUnits: null,
      verdict: "match",
      status: "kept_here",
      isAtProvider: false,
    };
    expect(await reconcileOnlyMeter()).toMatchObject({ ...written, accountName: "tenant" });
    expect(await ledger.fixedTotals()).toEqual([8_457]);
    expect(await reconcileOnlyMeter()).toMatchObject({
      verdict: "match",
      status: "kept_here",
      sentUnits: 8_457,
    });
    expect(await ledger.evidence()).toHaveLength(1);
    expect(await ledger.report()).toMatchObject({ keptHere: 0 });
  });

  test("has its local total rewritten after each outside change, with evidence", async () => {
    await ledger.clicks(tenant.accountId, 10);
    await ledger.report();
    for (const [index, totalUnits] of [17, 3].entries()) {
      await setFixedTotal(totalUnits);
      expect(await reconcileOnlyMeter()).toMatchObject({
        verdict: "copy_differed",
        cause: MISMATCH_CAUSES.meter_moved,
      });
      expect(await ledger.fixedTotals()).toEqual([10]);
      const { counts, meters } = await ledger.reconcile();
      expect([counts["kept_here"], counts["repaired"], meters]).toEqual([1, 0, []]);
      expect(await ledger.evidence()).toHaveLength(index + 1);
    }
  });
});

describe("counters", () => {
  interface ShardRow extends StoredRow {
    readonly units: number;
  }

  test("a counter that differs from its entries is rebuilt from them, and the meter follows", async () => {
    await ledger.clicks(tenant.accountId, 40);
    await ledger.clicks(tenant.accountId, 60);
    const [shard] = await backend.readAll<ShardRow>("shards");
    await backend.patchRow(shard!._id, { units: shard!.units + 5 });
    await ledger.report();
    expect(await ledger.fixedTotals()).toEqual([105]);
    const run = await ledger.reconcile();
    expect(run).toMatchObject({ status: "good", counts: { rebuilt: 1, kept_here: 1 } });
    expect(await ledger.fixedTotals()).toEqual([100]);
    expect(await ledger.evidence()).toMatchObject([{ ledgerUnits: 100, counterUnits: 105, sentUnits: 105 }]);
    const lines = await backend.readAll<StoredRow & { action: string }>("audit");
    expect(lines.filter(({ action }) => action === "counter_rebuilt")).toHaveLength(1);
    expect((await ledger.reconcile()).counts).toMatchObject({ rebuilt: 0, kept_here: 1, evidence: 0 });
  });

  test("a missing counter is recreated", async () => {
    await ledger.clicks(tenant.accountId, 40);
    const [shard] = await backend.readAll("shards");
    await backend.mutation("testLedger:deleteRow", { id: shard!._id });
    expect((await ledger.reconcile()).counts).toMatchObject({ rebuilt: 1, kept_here: 1 });
    expect(await backend.readAll("shards")).toMatchObject([{ units: 40 }]);
  });

  test(
    "a shard with more rows than one function can read is summed in pages, each row once",
    { tags: ["slow"] },
    async () => {
      await ledger.clicks(tenant.accountId, 1);
      const [entry] = await backend.readAll<StoredRow & { meterId: string; shard: number }>("entries");
      const [shard] = await backend.readAll<StoredRow & { units: number }>("shards");
      const { meterId, shard: number } = entry!;
      const from = { accountId: tenant.accountId, meterId, shard: number };
      for (let batch = 0; batch < 6; batch += 1) {
        await backend.mutation("testLedger:fill", { ...from, prefix: `fill-${batch}`, count: 1_500 });
      }
      await backend.advanceMs(5 * 60_000);
      await backend.mutation("testLedger:fill", { ...from, prefix: "tail", count: 10 });
      expect((await ledger.reconcile()).counts).toMatchObject({ rows: 9_011, rebuilt: 1 });
      expect(await backend.readAll("shards")).toMatchObject([{ _id: shard!._id, units: 9_011 }]);
      const again = await ledger.reconcile();
      expect(again.counts).toMatchObject({ rebuilt: 0, kept_here: 1 });
      expect(again.counts["rows"]).toBeLessThan(2_100);
    },
  );

  test("a shard with more rows in one minute than a function can read opens a review and blocks nothing else", async () => {
    await ledger.clicks(tenant.accountId, 1);
    const [entry] = await backend.readAll<StoredRow & { meterId: string; shard: number }>("entries");
    const { meterId, shard } = entry!;
    const from = { accountId: tenant.accountId, meterId, shard };
    for (let batch = 0; batch < 3; batch += 1) {
      await backend.mutation("testLedger:fill", { ...from, prefix: `fill-${batch}`, count: 1_500 });
    }
    expect(await ledger.reconcile()).toMatchObject({ status: "good", counts: { rebuilt: 0, meters: 1 } });
    expect(await ledger.reviews()).toMatchObject([{ kind: "audit_too_large", status: "open" }]);
  });
});

test("temporary lab accounts are not reconciled", async () => {
  await backend.patchRow(tenant.accountId, { source: "lab" });
  await ledger.clicks(tenant.accountId, 5);
  expect((await ledger.reconcile()).counts).toMatchObject({ accounts: 0, meters: 0 });
});

test("60 accounts are reconciled in pages, and the run records the counts", { tags: ["slow"] }, async () => {
  const tenants: Tenant[] = [];
  for (let index = 0; index < 60; index += 1) tenants.push(await createTenant(backend));
  for (const { accountId } of tenants) await ledger.clicks(accountId, 2);
  const run = await ledger.reconcile();
  expect(run).toMatchObject({ status: "good", counts: { accounts: 61, meters: 60, kept_here: 60 } });
  const runs = await backend.readAll<StoredRow & { name: string }>("runs");
  expect(runs.find(({ name }) => name === "reconciler")).toMatchObject({
    status: "good",
    counts: run.counts,
  });
});

test("the nightly run also reconciles meters", async () => {
  await ledger.clicks(tenant.accountId, 5);
  await backend.action("reconciler:run", {});
  expect(await ledger.evidence()).toMatchObject([{ verdict: "match", ledgerUnits: 5, providerUnits: 5 }]);
});
