import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { type Backend, createBackend, type StoredRow } from "../../../helpers/backend.ts";
import { ledgerHelpers } from "../../../helpers/ledger.ts";
import { createTenant, type Tenant } from "../../../helpers/tenant.ts";

interface Review {
  readonly id: string;
  readonly kind: string;
  readonly status: string;
  readonly late: { ledgerUnits: number; sentUnits: number; lateUnits: number } | null;
  readonly decidedBy: string | null;
}

/** The end of the tenant's cycle, which is the end of a calendar month. Each test starts a minute before it. */
const CYCLE_END_MS = Date.UTC(2026, 10, 1);

let backend: Backend;
let ledger: ReturnType<typeof ledgerHelpers>;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend({ startMs: CYCLE_END_MS - 60_000 });
  ledger = ledgerHelpers(backend);
  tenant = await createTenant(backend, { cycleAnchor: "2026-01-01" });
});
afterEach(() => backend.close());

const list = async (status: "open" | "decided" = "open"): Promise<Review[]> => {
  const args = { status, cursor: null, limit: 10 };
  return (await ledger.operator.query<{ reviews: Review[] }>("reviews:list", args)).reviews;
};
const decide = (reviewId: string, args: object) =>
  ledger.operator.mutation<{ kind: string; entries?: number; code?: string }>("reviews:decide", {
    reviewId,
    ...args,
  });

/** Reports ten clicks in time, records four more for the same cycle after it ends, and returns the resulting review. */
async function lateReview(): Promise<Review> {
  await ledger.clicks(tenant.accountId, 10);
  await ledger.report();
  await backend.advanceMs(61_000);
  await ledger.clicks(tenant.accountId, 4, { atMs: CYCLE_END_MS - 1 });
  await ledger.report();
  const [review] = await list();
  expect(review).toMatchObject({
    kind: "late_usage",
    late: { ledgerUnits: 14, sentUnits: 10, lateUnits: 4 },
  });
  return review!;
}

describe("late usage", () => {
  test("that is carried over is billed once in the current cycle, linked and audited", async () => {
    const { id } = await lateReview();
    expect(await decide(id, { decision: "carry_over" })).toMatchObject({ kind: "decided", entries: 2 });
    expect(await decide(id, { decision: "carry_over" })).toMatchObject({ kind: "decided", entries: 0 });
    await ledger.report();
    expect(await ledger.fixedTotals()).toEqual([10, 4]);
    const { meters } = await ledger.reconcile(tenant.accountId);
    expect(meters).toMatchObject([
      { cycle: "2026-10", ledgerUnits: 10, meterUnits: 10, verdict: "match" },
      { cycle: "2026-11", ledgerUnits: 4, meterUnits: 4, verdict: "match" },
    ]);
    const entries = await backend.readAll<StoredRow & { key: string; units: number; origin: object }>(
      "entries",
    );
    expect(entries.filter(({ key }) => key.startsWith("late:"))).toMatchObject([
      { units: -4, origin: { kind: "carry_over", reviewId: id } },
      { units: 4, origin: { kind: "carry_over", reviewId: id } },
    ]);
    expect(await backend.readAll("audit")).toContainEqual(
      expect.objectContaining({ action: "review_decided", actor: "operator key" }),
    );
    expect(await list()).toEqual([]);
    expect(await list("decided")).toMatchObject([{ id, status: "decided", decidedBy: "operator key" }]);
  });

  test("that is written off leaves the ledger equal to the sent total", async () => {
    const { id } = await lateReview();
    expect(await decide(id, { decision: "write_off" })).toMatchObject({ kind: "decided", entries: 1 });
    expect((await ledger.reconcile(tenant.accountId)).meters).toMatchObject([
      { ledgerUnits: 10, meterUnits: 10, verdict: "match" },
    ]);
    expect(await decide(id, { decision: "accept" })).toMatchObject({ code: "decided_otherwise" });
  });

  test("that is written off stays in its meter when the agreement is later found to have ended earlier", async () => {
    await ledger.clicks(tenant.accountId, 10);
    await ledger.report();
    await backend.advanceMs(61_000);
    await ledger.clicks(tenant.accountId, 4, { atMs: CYCLE_END_MS - 50_000 });
    await ledger.report();
    const [review] = await list();
    await decide(review!.id, { decision: "write_off" });
    const [known] = await backend.readAll<StoredRow & { agreementId: string }>("agreements");
    await backend.mutation("agreements:learn", {
      accountId: tenant.accountId,
      anchorMs: null,
      sentAtMs: backend.nowMs(),
      listed: [
        { agreementId: known!.agreementId, planKey: null, untilMs: CYCLE_END_MS - 30_000 },
        { agreementId: "next", planKey: null, untilMs: null },
      ],
    });
    await backend.advanceMs(0);
    expect((await ledger.reconcile(tenant.accountId)).meters).toMatchObject([
      { agreementId: known!.agreementId, ledgerUnits: 10, meterUnits: 10, verdict: "match" },
    ]);
    expect(await list()).toEqual([]);
  });

  test("that moves to another agreement after a decision is reviewed again, and is billed once in the end", async () => {
    await backend.advanceMs(61_000);
    await ledger.clicks(tenant.accountId, 4, { atMs: CYCLE_END_MS - 50_000 });
    await ledger.report();
    const [settled] = await list();
    expect(await decide(settled!.id, { decision: "carry_over" })).toMatchObject({ entries: 2 });
    await ledger.report();
    const [known] = await backend.readAll<StoredRow & { agreementId: string }>("agreements");
    await backend.mutation("agreements:learn", {
      accountId: tenant.accountId,
      anchorMs: null,
      sentAtMs: backend.nowMs(),
      listed: [
        { agreementId: known!.agreementId, planKey: null, untilMs: CYCLE_END_MS - 55_000 },
        { agreementId: "next", planKey: null, untilMs: null },
      ],
    });
    await backend.advanceMs(0);
    // The carry-over subtracted four units from the old meter. The four original clicks have now also moved to the next
    // billing agreement, so the old meter's total is -4.
    await ledger.report();
    // A negative total does not count as a failure for a closed meter.
    for (const { _id: meterId } of await ledger.meters())
      await backend.mutation("model/metering/brokenMeters:review", { meterId });
    expect(await list()).not.toContainEqual(expect.objectContaining({ kind: "repeated_failure" }));
    const reviews = await list();
    expect(reviews).toEqual(
      expect.arrayContaining([
        expect.objectContaining({
          kind: "late_usage",
          detail: expect.stringContaining(
            "the ledger has -4: previously settled usage now belongs to another meter",
          ),
          late: { ledgerUnits: -4, sentUnits: 0, lateUnits: -4, maybeSentUnits: null },
        }),
        expect.objectContaining({
          late: { ledgerUnits: 4, sentUnits: 0, lateUnits: 4, maybeSentUnits: null },
        }),
      ]),
    );
    expect((await ledger.reconcile(tenant.accountId)).status).toBe("good");
    const shown = await ledger.operator.query<{ meters: object[] }>("dashboard/reconciliation:account", {
      accountId: tenant.accountId,
    });
    expect(shown.meters).toContainEqual(expect.objectContaining({ ledgerUnits: -4 }));
    // Carry over the positive difference first, so that the negative difference has usage to offset.
    const lateReviews = reviews.filter((one) => one.late !== null);
    for (const { id, late } of lateReviews.toSorted((a, b) => b.late!.lateUnits - a.late!.lateUnits)) {
      expect(await decide(id, { decision: "carry_over" })).toMatchObject({ kind: "decided" });
      expect(late).not.toBeNull();
    }
    await ledger.report();
    const units = new Map<string, number>();
    for (const { meterId, units: added } of await backend.readAll<
      StoredRow & { meterId: string; units: number }
    >("entries")) {
      units.set(meterId, (units.get(meterId) ?? 0) + added);
    }
    expect([...units.values()].filter((sum) => sum !== 0)).toEqual([4]);
    expect(await ledger.fixedTotals()).toContain(4);
    expect(await list()).toEqual([]);
  });

  test("of a customer who has cancelled cannot be carried over, because no agreement would bill it", async () => {
    const { id } = await lateReview();
    const [known] = await backend.readAll<StoredRow & { agreementId: string }>("agreements");
    const listed = [{ agreementId: known!.agreementId, planKey: null, untilMs: backend.nowMs() }];
    const { accountId } = tenant;
    await backend.mutation("agreements:learn", {
      accountId,
      sentAtMs: backend.nowMs(),
      listed,
      anchorMs: null,
    });
    await backend.advanceMs(1_000);
    const shown = { status: "open", cursor: null };
    expect(await ledger.operator.query("dashboard/reviews:list", shown)).toMatchObject({
      reviews: [{ id, carryOverObstacles: [{ reason: expect.stringContaining("no active agreement") }] }],
    });
    expect(await decide(id, { decision: "carry_over" })).toMatchObject({ code: "no_agreement" });
    expect(await ledger.meters()).toHaveLength(1);
    expect(await decide(id, { decision: "write_off" })).toMatchObject({ kind: "decided", entries: 1 });
  });

  test("that is accepted creates no entries, and is not reviewed again", async () => {
    const { id } = await lateReview();
    expect(await decide(id, { decision: "accept" })).toMatchObject({ kind: "decided", entries: 0 });
    const { meters } = await ledger.reconcile(tenant.accountId);
    expect(meters).toMatchObject([{ verdict: "closed_cycle_drift", ledgerUnits: 14, meterUnits: 10 }]);
    await ledger.reconcile();
    await ledger.report();
    expect(await list()).toEqual([]);
    expect(await ledger.evidence()).toHaveLength(1);
  });

  test("is shown again when its numbers change, and is decided on the current numbers", async () => {
    const { id } = await lateReview();
    await ledger.clicks(tenant.accountId, 1, { atMs: CYCLE_END_MS - 1 });
    expect(await decide(id, { decision: "carry_over" })).toMatchObject({ code: "numbers_changed" });
    await ledger.report();
    expect(await list()).toMatchObject([{ id, late: { ledgerUnits: 15, lateUnits: 5 } }]);
    // A decision that was made on the older numbers is refused.
    const seen = { decision: "carry_over", ledgerUnits: 14 };
    expect(await decide(id, seen)).toMatchObject({ kind: "refused", code: "numbers_changed" });
    expect(await decide(id, { decision: "carry_over" })).toMatchObject({ kind: "decided" });
  });
});

describe("a closed meter that shows less than was sent", () => {
  const show = async (totalUnits: number) => {
    const [total] = await backend.readAll("fixedTotals");
    await backend.patchRow(total!._id, { totalUnits });
  };
  const drifts = async () => (await list()).filter(({ kind }) => kind === "closed_cycle_drift");

  test("gets a drift review in addition to its late-usage review", async () => {
    await lateReview();
    await show(2);
    await ledger.reconcile();
    expect(await drifts()).toHaveLength(1);
  });

  test("gets one drift review after its late usage is accepted", async () => {
    const { id } = await lateReview();
    await show(2);
    await decide(id, { decision: "accept" });
    await ledger.reconcile();
    const [drift, ...others] = await drifts();
    expect(others).toEqual([]);
    expect(drift).toMatchObject({ detail: expect.stringContaining("the meter shows 2, the ledger 14") });
    await decide(drift!.id, { decision: "accept", note: "credited by hand" });
    await ledger.reconcile();
    expect(await list()).toEqual([]);
  });

  test("gets a drift review if an operator accepted a different total, even though nothing has changed since", async () => {
    const { id } = await lateReview();
    const [report] = await backend.readAll<StoredRow & { state: object }>("reports");
    await backend.patchRow(report!._id, {
      state: { ...report!.state, lastOutcome: "unknown", lastTotalUnits: 12 },
    });
    await ledger.clicks(tenant.accountId, 1, { atMs: CYCLE_END_MS - 1 });
    await ledger.report();
    await ledger.reconcile();
    expect(await drifts()).toEqual([]);
    await decide(id, { decision: "accept", billedUnits: 12 });
    await ledger.reconcile();
    expect(await drifts()).toHaveLength(1);
  });
});

test("drift of a closed meter opens one review, which an operator can accept with a note", async () => {
  await ledger.clicks(tenant.accountId, 10);
  await ledger.report();
  await backend.advanceMs(61_000);
  const [total] = await backend.readAll("fixedTotals");
  await backend.patchRow(total!._id, { totalUnits: 12 });
  await ledger.reconcile();
  await ledger.reconcile();
  const [review, ...others] = await list();
  expect(others).toEqual([]);
  expect(review).toMatchObject({ kind: "closed_cycle_drift" });
  expect(await decide(review!.id, { decision: "carry_over" })).toMatchObject({ code: "not_late" });
  const noteless = decide(review!.id, { decision: "accept" });
  await expect(noteless).rejects.toMatchObject({ data: { code: "invalid" } });
  expect(await decide(review!.id, { decision: "accept", note: "credited by hand" })).toMatchObject({
    kind: "decided",
  });
  await ledger.reconcile();
  expect(await list()).toEqual([]);
  const evidence = await ledger.operator.query<{ evidence: object[] }>("evidence:list", {
    accountId: tenant.accountId,
    cursor: null,
    limit: 10,
  });
  expect(evidence.evidence).toMatchObject([
    { verdict: "closed_cycle_drift", meterUnits: 12, ledgerUnits: 10 },
  ]);
  expect(await ledger.fixedTotals()).toEqual([12]);
});

test("an unknown review is not found", async () => {
  expect(await decide("nothing", { decision: "accept", note: "x" })).toEqual({ kind: "not_found" });
});
