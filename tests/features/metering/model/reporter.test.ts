import { afterEach, beforeEach, describe, expect, test } from "vitest";

import type { ReportState } from "../../../../lib/rules/metering/report-state.ts";
import { HOUR_MS } from "../../../../lib/shared/durations.ts";
import { type Backend, createBackend, type StoredRow } from "../../../helpers/backend.ts";
import { ledgerHelpers } from "../../../helpers/ledger.ts";
import { createTenant, type Tenant } from "../../../helpers/tenant.ts";

let backend: Backend;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend();
  tenant = await createTenant(backend);
});
afterEach(() => backend.close());

describe("a marked meter", () => {
  test("is sent to the provider's meter as one absolute total", async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 8);
    await ledger.clicks(tenant.accountId, 3);
    expect(await ledger.report()).toMatchObject({ meters: 1, keptHere: 1, sent: 0, failed: 0 });
    expect(await ledger.fixedTotals()).toEqual([11]);
    expect(await ledger.marks()).toEqual([]);
    expect(await ledger.report()).toMatchObject({ meters: 0, keptHere: 0 });
  });

  test("keeps its place in the queue when more usage is recorded", async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 1);
    const marks = await ledger.marks();
    await backend.advanceMs(10_000);
    await ledger.clicks(tenant.accountId, 1);
    expect(await ledger.marks()).toEqual(marks);
    expect(marks).toHaveLength(1);
  });

  test("stays marked when usage is recorded during its read-back", async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 5);
    await ledger.report();
    const [report] = await backend.readAll<StoredRow & { state: ReportState }>("reports");
    const nowMs = backend.nowMs();
    const unsure = { sinceMs: nowMs - 100_000, readNotBeforeMs: 0, seenAtMs: nowMs - 50_000 };
    await backend.patchRow(report!._id, { state: { ...report!.state, unsure } });
    const [meter] = await ledger.meters();
    const meterId = meter!._id;
    const claimed = await backend.mutation("model/metering/reports:claim", { meterId });
    expect(claimed).toMatchObject({ kind: "read_back", version: 1 });
    await ledger.clicks(tenant.accountId, 3);
    const reading = { kind: "read", totalUnits: 5 };
    const read = { meterId, version: 1, sentAtMs: nowMs, reading };
    expect(await backend.mutation("model/metering/reports:settleReadBack", read)).toBe(true);
    expect(await ledger.states()).toMatchObject([{ unsure: null }]);
    expect(await ledger.marks()).toHaveLength(1);
    await ledger.report();
    expect(await ledger.fixedTotals()).toEqual([8]);
  });

  test("is due as soon as its sender finishes, even if another sender had to wait meanwhile", async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 5);
    const meterId = await ledger.leaseAsOlderRelease(5);
    const claim = () => backend.mutation("model/metering/reports:claim", { meterId });
    await ledger.clicks(tenant.accountId, 3);
    expect(await claim()).toEqual({ kind: "wait" });
    const sent = { meterId, version: 1, outcome: { kind: "confirmed" } };
    expect(await backend.mutation("model/metering/reports:settleSend", sent)).toBe(true);
    await backend.patchRow(tenant.accountId, { kindeUserId: "kp_owner" });
    await backend.as({ subject: "kp_owner" }).action("reporter:sendOwn", {});
    expect(await ledger.fixedTotals()).toEqual([8]);
  });

  test("shares its end-of-cycle flushes with meters that close in the same second", async () => {
    const ledger = ledgerHelpers(backend);
    const endMs = Math.ceil(backend.nowMs() / 1_000) * 1_000 + 130_000;
    const scheduled = async () => (await backend.readAll("_scheduled_functions")).length;
    const plan = async () => {
      const before = await scheduled();
      await backend.mutation("model/metering/reportRounds:start", { isPeriodic: true });
      return (await scheduled()) - before;
    };
    const closeAt = async (cycleEndMs: number) => {
      const { accountId } = await createTenant(backend);
      await ledger.clicks(accountId, 1);
      const meter = (await ledger.meters()).find((row) => row.accountId === accountId);
      await backend.patchRow(meter!._id, { cycleEndMs });
    };
    await closeAt(endMs);
    const flushes = await plan();
    expect(flushes).toBeGreaterThan(10);
    for (const offsetMs of [1, 250, 999]) await closeAt(endMs + offsetMs);
    expect(await plan()).toBe(flushes);
  });

  test("does not wait for a time or a dead sender's lease from before the clock was set back", async () => {
    const ledger = ledgerHelpers(backend);
    const aheadMs = 6 * HOUR_MS;
    const other = await createTenant(backend);
    await ledger.clicks(other.accountId, 7);
    await ledger.leaseAsOlderRelease(7, backend.nowMs() + aheadMs);
    await ledger.clicks(tenant.accountId, 5);
    const [mark] = await ledger.marks();
    await backend.patchRow(mark!._id, { dueAtMs: backend.nowMs() + aheadMs, isOwnCopy: undefined });
    await backend.advanceMs(3 * 60_000);
    expect((await ledger.fixedTotals()).toSorted((one, other) => one - other)).toEqual([5, 7]);
    expect(await ledger.marks()).toEqual([]);
  });

  test("is sent before its owner changes plan, without sending other meters or recording a run", async () => {
    const ledger = ledgerHelpers(backend);
    const other = await createTenant(backend);
    await ledger.clicks(tenant.accountId, 5);
    await ledger.clicks(other.accountId, 7);
    const runs = await backend.readAll("runs");
    await backend.patchRow(tenant.accountId, { kindeUserId: "kp_owner" });
    await backend.as({ subject: "kp_owner" }).action("reporter:sendOwn", {});
    expect(await ledger.fixedTotals()).toEqual([5]);
    expect(await ledger.marks()).toHaveLength(1);
    expect(await backend.readAll("runs")).toEqual(runs);
  });

  test("is sent ten times a minute at most at its owner's request", async () => {
    const ledger = ledgerHelpers(backend);
    await backend.patchRow(tenant.accountId, { kindeUserId: "kp_owner" });
    const owner = backend.as({ subject: "kp_owner" });
    for (let clicks = 1; clicks <= 12; clicks += 1) {
      await ledger.clicks(tenant.accountId, 1);
      await owner.action("reporter:sendOwn", {});
    }
    expect(await ledger.fixedTotals()).toEqual([10]);
    await backend.advanceMs(60_000);
    await owner.action("reporter:sendOwn", {});
    expect(await ledger.fixedTotals()).toEqual([12]);
  });

  test("that cannot be summed fails the run, but does not block other meters", async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 4);
    const [counter] = await backend.readAll("shards");
    await backend.patchRow(counter!._id, { units: -4 });
    const others = 12;
    for (let index = 0; index < others; index += 1) {
      const other = await createTenant(backend);
      await ledger.clicks(other.accountId, 7);
    }
    await expect(ledger.report()).rejects.toThrow("the counters add up to -4");
    expect(await ledger.fixedTotals()).toEqual(Array.from({ length: others }, () => 7));
    expect(await backend.readAll("runs")).toContainEqual(
      expect.objectContaining({ name: "reporter", status: "failed" }),
    );
  });

  test("with a negative total opens one review, and another only if the numbers change", async () => {
    const ledger = ledgerHelpers(backend);
    await ledger.clicks(tenant.accountId, 4);
    const [counter] = await backend.readAll("shards");
    await backend.patchRow(counter!._id, { units: -4 });
    const [meter] = await ledger.meters();
    for (let runs = 0; runs < 3; runs += 1)
      await expect(ledger.report()).rejects.toThrow("the counters add up to");
    const found = { kind: "repeated_failure", subject: meter!._id, status: "open" };
    const reviews = await ledger.reviews();
    expect(reviews).toMatchObject([{ ...found, detail: expect.stringContaining("-4 units") }]);
    const args = { reviewId: reviews[0]!._id, decision: "accept", note: "somebody takes care of it" };
    await ledger.operator.mutation("reviews:decide", args);
    await expect(ledger.report()).rejects.toThrow("the counters add up to");
    expect(await ledger.reviews()).toMatchObject([{ status: "decided" }]);
    await backend.patchRow(counter!._id, { units: -5 });
    await expect(ledger.report()).rejects.toThrow("the counters add up to");
    expect(await ledger.reviews()).toMatchObject([
      { status: "decided" },
      { ...found, detail: expect.stringContaining("-5 units") },
    ]);
    // Reporting resumes after an operator's decision or, as here, after reconciliation rebuilds the counter.
    await ledger.reconcile();
    expect(await ledger.report()).toMatchObject({ failed: 0 });
    expect(await ledger.fixedTotals()).toEqual([4]);
  });

  test("of a temporary lab account is counted but never sent", async () => {
    const ledger = ledgerHelpers(backend);
    const [agreement] = await backend.readAll("agreements");
    await backend.mutation("testLedger:deleteRow", { id: agreement!._id });
    await backend.patchRow(tenant.accountId, { source: "lab" });
    await ledger.clicks(tenant.accountId, 5);
    expect(await ledger.report()).toMatchObject({ meters: 1, keptHere: 0, sent: 0, unmetered: 1 });
    expect(await ledger.marks()).toEqual([]);
  });

  test("of an account that predates stored agreements gets an agreement with the fixed provider", async () => {
    const ledger = ledgerHelpers(backend);
    const [agreement] = await backend.readAll("agreements");
    await backend.mutation("testLedger:deleteRow", { id: agreement!._id });
    await ledger.clicks(tenant.accountId, 5);
    await ledger.report();
    await ledger.report();
    expect(await ledger.fixedTotals()).toEqual([5]);
    expect(await ledger.meters()).toMatchObject([
      { agreementId: null },
      { agreementId: `fixed:${tenant.accountId}` },
    ]);
  });

  test("of a settled job is sent as tokens", async () => {
    const ledger = ledgerHelpers(backend);
    const other = await createTenant(backend, { limitUnits: 100 });
    const job = await other.start({ key: "k", units: 10 });
    await other.settle({ jobId: job.id, outcome: "completed", usedUnits: 6, fence: job.fence });
    expect(await ledger.report(other.accountId)).toMatchObject({ keptHere: 1 });
    expect(await ledger.fixedTotals()).toEqual([6]);
  });

  test("of one account is sent without touching the others", async () => {
    const ledger = ledgerHelpers(backend);
    const other = await createTenant(backend);
    await ledger.clicks(tenant.accountId, 5);
    await ledger.clicks(other.accountId, 6);
    expect(await ledger.report(other.accountId)).toMatchObject({ meters: 1, keptHere: 1 });
    expect(await ledger.fixedTotals()).toEqual([6]);
  });
});

test("1,000 accounts marked at once are all sent in one run, oldest first", { tags: ["slow"] }, async () => {
  const ledger = ledgerHelpers(backend);
  await backend.mutation("testLedger:manyMeters", { accountId: tenant.accountId, count: 1_000 });
  expect(await ledger.report()).toMatchObject({ meters: 1_000, keptHere: 1_000 });
  expect(await ledger.marks()).toEqual([]);
  const totals = await ledger.fixedTotals();
  expect(totals).toHaveLength(1_000);
  // Ten sends run concurrently, so the order can differ slightly from the order in which the meters became due.
  for (const [index, units] of totals.entries()) expect(Math.abs(units - (index + 1))).toBeLessThan(100);
});
