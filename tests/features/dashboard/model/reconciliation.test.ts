import { afterEach, beforeEach, describe, expect, test } from "vitest";

import type { MeterStatusRow } from "../../../../convex/model/metering/meterStatus";
import { type Backend, createBackend, type StoredRow } from "../../../helpers/backend.ts";
import { type KindeLedger, openKindeLedger } from "../../../helpers/kinde-ledger.ts";
import { ledgerHelpers } from "../../../helpers/ledger.ts";
import { createTenant, operatorCaller, type Tenant } from "../../../helpers/tenant.ts";

interface Page {
  readonly accounts: { readonly id: string; readonly name: string; readonly meters: MeterStatusRow[] }[];
  readonly cursor: string | null;
}

interface Running {
  readonly startedAtMs: number;
  readonly progressAtMs: number;
  readonly counts: Record<string, number>;
}

interface Runs {
  readonly running: Running | null;
  readonly lastGoodAtMs: number | null;
  readonly ended: { readonly status: string; readonly counts: Record<string, number> }[];
}

let backend: Backend;
let operator: ReturnType<typeof operatorCaller>;
let ledger: ReturnType<typeof ledgerHelpers>;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend();
  operator = operatorCaller(backend);
  ledger = ledgerHelpers(backend);
  tenant = await createTenant(backend);
});
afterEach(() => backend.close());

/** Matches a time to within half a second, because one engine's clock advances slightly with each transaction. */
const about = (atMs: number): unknown => expect.closeTo(atMs, -3);

const list = (args: object = {}): Promise<Page> =>
  operator.query("dashboard/reconciliation:accounts", { cursor: null, ...args });

async function meterOf(by: ReturnType<typeof operatorCaller>, accountId: string): Promise<MeterStatusRow> {
  const answer = await by.query<Page["accounts"][number]>("dashboard/reconciliation:account", { accountId });
  expect(answer.meters).toHaveLength(1);
  return answer.meters[0]!;
}

describe("a meter on the screen", () => {
  let kinde: KindeLedger;
  beforeEach(async () => {
    kinde = await openKindeLedger();
  });
  afterEach(() => kinde.close());
  const clicks = (count: number) => kinde.ledger.clicks(kinde.accountId, count);
  const meterThere = () => meterOf(operatorCaller(kinde.backend), kinde.accountId);

  test.each([
    ["status_503", false],
    ["status_503", true],
    ["forbidden", true],
  ] as const)(
    "is listed with its difference if a refund's report gets %s (verified: %s)",
    async (fault, isVerified) => {
      const differences = async (): Promise<Page["accounts"]> =>
        (await operatorCaller(kinde.backend).query<Page>("dashboard/reconciliation:differences", {}))
          .accounts;
      await kinde.ledger.clicks(kinde.accountId, 1, { units: 5_000 });
      await kinde.ledger.report();
      if (isVerified) await kinde.ledger.reconcile();
      await kinde.ledger.clicks(kinde.accountId, 1, { units: -5_000 });
      expect(await differences()).toEqual([]);
      await kinde.fault(fault);
      await kinde.ledger.report();
      const meter = {
        standing: "failing",
        ledgerUnits: 0,
        sent: { totalUnits: 5_000 },
        differenceUnits: isVerified ? 5_000 : null,
      };
      expect(await differences()).toMatchObject([{ id: kinde.accountId, meters: [meter] }]);
      for (const only of ["trouble", "differs"])
        expect(
          await operatorCaller(kinde.backend).query("dashboard/reconciliation:accounts", {
            only,
            cursor: null,
          }),
        ).toMatchObject({ accounts: [{ meters: [meter] }] });
      await kinde.advance(2 * 60_000);
      expect(await differences()).toEqual([]);
    },
  );

  test.each([
    ["status_503", { differenceUnits: -1_005, hasLostWrite: false }],
    ["lost_reply", { differenceUnits: null, hasLostWrite: true }],
  ] as const)("after a failed repair and 1,000 more clicks, %s leaves %o", async (fault, shown) => {
    await kinde.signIn();
    await clicks(5);
    await kinde.fault("status_503", { count: 100 });
    await kinde.ledger.reconcile(kinde.accountId);
    await kinde.endFaults();
    await kinde.fault(fault, { count: 100 });
    await kinde.ledger.clicks(kinde.accountId, 1, { units: 1_000 });
    await kinde.advance(10_000);
    await kinde.ledger.report();
    expect(await meterThere()).toMatchObject({ standing: "error", isProblem: true, ...shown });
  });

  test("that closes with unreported usage needs a review, and is then accepted by every run", async () => {
    const there = operatorCaller(kinde.backend);
    await kinde.signIn();
    await kinde.ledger.clicks(kinde.accountId, 1, { units: 500 });
    await kinde.advance(1);
    await kinde.changePlan("customer_pro_plan");
    await kinde.backend.action("model/providers/syncAgreements:run", { accountId: kinde.accountId });
    await kinde.ledger.report();
    const listed = async () => (await there.query<Page>("dashboard/reconciliation:differences", {})).accounts;
    expect(await listed()).toMatchObject([{ meters: [{ standing: "needs_review", differenceUnits: -500 }] }]);
    const [review] = await kinde.ledger.reviews();
    // Newer reviews of another kind do not hide the meter.
    const { _id: reviewId, _creationTime, ...fields } = review!;
    const row = { ...fields, kind: "dead_event", subject: "event", late: null };
    await kinde.backend.mutation("testRows:insert", { table: "reviews", row, times: 100 });
    expect(await listed()).toHaveLength(1);
    await there.mutation("reviews:decide", { reviewId, decision: "accept" });
    expect(await meterThere()).toMatchObject({ standing: "accepted" });
    expect(await kinde.ledger.reconcile()).toMatchObject({
      counts: { accepted_closed_cycle_drift: 1 },
      meters: [{ isAccepted: true }],
    });
    expect(await listed()).toEqual([]);
  });

  test("goes from pending to reported to proven, and shows when it was read", async () => {
    await kinde.signIn();
    await clicks(5);
    expect(await meterThere()).toMatchObject({
      standing: "on_its_way",
      isAtProvider: true,
      ledgerUnits: 5,
      sent: null,
      reading: null,
    });
    await kinde.ledger.report();
    const reported = { standing: "confirmed", sent: { totalUnits: 5 }, reading: null };
    expect(await meterThere()).toMatchObject(reported);
    await kinde.ledger.reconcile();
    const provenAtMs = kinde.backend.nowMs();
    expect(await meterThere()).toMatchObject({
      standing: "proven",
      reading: { meterUnits: 5, atMs: about(provenAtMs) },
    });
    await kinde.advance(10_000);
    await kinde.ledger.reconcile();
    const seenAtMs = about(kinde.backend.nowMs());
    expect(await meterThere()).toMatchObject({ standing: "proven", reading: { atMs: seenAtMs } });
    await clicks(1);
    expect(await meterThere()).toMatchObject({
      standing: "on_its_way",
      ledgerUnits: 6,
      reading: { ledgerUnits: 5 },
    });
  });

  test("shows as repaired until a later run proves it, and the evidence records when", async () => {
    const there = operatorCaller(kinde.backend);
    await kinde.signIn();
    await clicks(5);
    await kinde.ledger.report();
    await kinde.write(9);
    await kinde.ledger.reconcile();
    expect(await meterThere()).toMatchObject({ standing: "repaired", reading: { meterUnits: 5 } });
    for (const only of ["repaired", "at_provider"])
      expect(await there.query("dashboard/reconciliation:accounts", { cursor: null, only })).toMatchObject({
        accounts: [{ id: kinde.accountId }],
      });
    await kinde.advance(10_000);
    await kinde.ledger.reconcile();
    expect(await meterThere()).toMatchObject({ standing: "proven" });
    const args = { accountId: kinde.accountId, cursor: null, limit: 10 };
    const { evidence } = await there.query<{ evidence: { atMs: number; seenAtMs: number }[] }>(
      "evidence:list",
      args,
    );
    expect(evidence).toHaveLength(1);
    expect(evidence[0]).toMatchObject({ isAtProvider: true });
    expect(evidence[0]!.seenAtMs - evidence[0]!.atMs).toEqual(about(10_000));
  });
});

test("an account without a provider customer has only a local meter, which is never shown as proven", async () => {
  await ledger.clicks(tenant.accountId, 5);
  const kept = { standing: "kept_here", isAtProvider: false, ledgerUnits: 5 };
  const shown = () => meterOf(operator, tenant.accountId);
  expect(await shown()).toMatchObject(kept);
  await ledger.report();
  expect(await shown()).toMatchObject(kept);
  expect((await ledger.reconcile()).counts).toMatchObject({ kept_here: 1 });
  expect((await ledger.reconcile()).counts).not.toHaveProperty("match");
  expect(await shown()).toMatchObject(kept);
  const args = { accountId: tenant.accountId, cursor: null, limit: 10 };
  const found = { verdict: "match", status: "kept_here", isAtProvider: false };
  expect(await operator.query("evidence:list", args)).toMatchObject({ evidence: [found] });
  for (const only of ["unproven", "at_provider"]) expect((await list({ only })).accounts).toEqual([]);
});

describe("the account list", () => {
  test("has only accounts with a meter, newest first, and filters by text and status", async () => {
    const other = await createTenant(backend);
    await createTenant(backend);
    await ledger.clicks(tenant.accountId, 1);
    await ledger.clicks(other.accountId, 1);
    const all = await list();
    expect(all.accounts.map(({ id }) => id)).toEqual([other.accountId, tenant.accountId]);
    expect((await list({ text: tenant.accountId })).accounts).toMatchObject([{ id: tenant.accountId }]);
    expect((await list({ text: "TENANT" })).accounts).toHaveLength(2);
    expect((await list({ text: "nobody" })).accounts).toEqual([]);
    expect((await list({ only: "trouble" })).accounts).toEqual([]);
  });

  test("returns each account once across pages", async () => {
    const ids = [];
    for (let count = 0; count < 12; count += 1) {
      const { accountId } = await createTenant(backend);
      await ledger.clicks(accountId, 1);
      ids.unshift(accountId);
    }
    const first = await list();
    const second = await list({ cursor: first.cursor });
    expect([...first.accounts, ...second.accounts].map(({ id }) => id)).toEqual(ids);
    expect(second.cursor).toBeNull();
  });
});

test("the newest 50 runs are kept, and listed newest first", { tags: ["slow"] }, async () => {
  const read = () => operator.query<Runs>("dashboard/reconciliation:runs", { name: "reconciler" });
  expect(await read()).toEqual({ running: null, lastGoodAtMs: null, ended: [] });
  await ledger.clicks(tenant.accountId, 3);
  await ledger.reconcile();
  await ledger.reconcile();
  const runs = await read();
  expect(runs.lastGoodAtMs).toEqual(about(backend.nowMs()));
  expect(runs.ended.map(({ counts }) => counts["evidence"])).toEqual([0, 1]);
  for (let count = 0; count < 50; count += 1) await ledger.reconcile();
  const rows = await backend.readAll<StoredRow & { name: string }>("runHistory");
  expect(rows.filter(({ name }) => name === "reconciler")).toHaveLength(50);
});

test("a run in progress shows the time of its last progress update, however long ago it started", async () => {
  const running = async () =>
    (await operator.query<Runs>("dashboard/reconciliation:runs", { name: "reconciler" })).running;
  const startedAtMs = backend.nowMs();
  await backend.mutation("lib/runs:begin", { name: "reconciler" });
  expect(await running()).toEqual({
    startedAtMs: about(startedAtMs),
    progressAtMs: about(startedAtMs),
    counts: {},
  });
  await backend.advanceMs(3_600_000);
  await backend.mutation("lib/runs:progress", { name: "reconciler", counts: { accounts: 7 } });
  expect(await running()).toEqual({
    startedAtMs: about(startedAtMs),
    progressAtMs: about(startedAtMs + 3_600_000),
    counts: { accounts: 7 },
  });
});
