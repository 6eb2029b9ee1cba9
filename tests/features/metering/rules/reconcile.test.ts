import { describe, expect, test } from "vitest";
import {
  MISMATCH_CAUSES,
  decideReconciliation,
  isRepeatedEvidence,
  evaluateRepair,
  evidenceStatusOf,
  statusOfRepair,
  describeRepairWait,
  type Evidence,
  type MeterFacts,
} from "../../../../lib/rules/metering/reconcile.ts";
import { seededRandom } from "../../../helpers/random-values.ts";

type Report = MeterFacts["report"];

const confirmed = (totalUnits: number): Report => ({
  confirmed: { totalUnits, atMs: 1 },
  lastTotalUnits: totalUnits,
  lastOutcome: "confirmed",
});
const attempted = (report: Report, lastTotalUnits: number, lastOutcome: "failed" | "unknown"): Report => ({
  ...report,
  lastTotalUnits,
  lastOutcome,
});
const NEVER: Report = { confirmed: null, lastTotalUnits: null, lastOutcome: "none" };

function facts(
  ledgerUnits: number,
  report: Report,
  providerUnits: number | null,
  isClosed = false,
): MeterFacts {
  const provider =
    providerUnits === null
      ? ({ kind: "unreadable", error: "503" } as const)
      : ({ kind: "read", totalUnits: providerUnits } as const);
  return { ledgerUnits, counterUnits: ledgerUnits, report, provider, isAtProvider: true, isClosed };
}

describe("the verdict", () => {
  const WRITE = (totalUnits: number) => ({ kind: "write", totalUnits });
  test.each([
    ["equal", facts(100, confirmed(100), 100), "match", null, { kind: "none" }],
    ["equal, though never sent", facts(0, NEVER, 0), "match", null, { kind: "none" }],
    [
      "equal, though the last report had no response",
      facts(9, attempted(NEVER, 9, "unknown"), 9),
      "match",
      null,
      { kind: "none" },
    ],
    ["the ledger grew", facts(110, confirmed(100), 100), "under_billed", "ledger_changed", WRITE(110)],
    ["a correction was recorded", facts(99, confirmed(100), 100), "over_billed", "ledger_changed", WRITE(99)],
    ["never sent yet", facts(7, NEVER, 0), "under_billed", "never_sent", WRITE(7)],
    [
      "never sent, and closed",
      facts(7, NEVER, 0, true),
      "closed_cycle_drift",
      "closed_unsent",
      { kind: "review" },
    ],
    [
      "refused until it closed",
      facts(7, attempted(NEVER, 7, "failed"), 0, true),
      "closed_cycle_drift",
      "closed_unsent",
      { kind: "review" },
    ],
    [
      "closed while its only report had no response",
      facts(7, attempted(NEVER, 7, "unknown"), 0, true),
      "closed_cycle_drift",
      "report_failed",
      { kind: "review" },
    ],
    [
      "never sent, closed and below zero",
      facts(-7, NEVER, 0, true),
      "closed_cycle_drift",
      "ledger_changed",
      { kind: "review" },
    ],
    [
      "the last report failed",
      facts(110, attempted(confirmed(100), 110, "failed"), 100),
      "under_billed",
      "report_failed",
      WRITE(110),
    ],
    [
      "the first report failed",
      facts(5, attempted(NEVER, 5, "failed"), 0),
      "under_billed",
      "report_failed",
      WRITE(5),
    ],
    [
      "the last write and its response were lost",
      facts(110, attempted(confirmed(100), 110, "unknown"), 100),
      "under_billed",
      "report_failed",
      WRITE(110),
    ],
    [
      "the last write arrived without a response, and the ledger grew",
      facts(115, attempted(confirmed(100), 110, "unknown"), 110),
      "under_billed",
      "ledger_changed",
      WRITE(115),
    ],
    ["a report counted twice", facts(100, confirmed(100), 200), "over_billed", "meter_moved", WRITE(100)],
    [
      "a second writer took some away",
      facts(100, confirmed(100), 60),
      "under_billed",
      "meter_moved",
      WRITE(100),
    ],
    [
      "an older report landed late",
      facts(110, confirmed(110), 100),
      "under_billed",
      "meter_moved",
      WRITE(110),
    ],
    ["something wrote to a meter never sent", facts(0, NEVER, 4), "over_billed", "meter_moved", WRITE(0)],
    ["closed and equal", facts(100, confirmed(100), 100, true), "match", null, { kind: "none" }],
    [
      "closed and behind",
      facts(101, confirmed(100), 100, true),
      "closed_cycle_drift",
      "ledger_changed",
      { kind: "review" },
    ],
    [
      "closed and ahead",
      facts(100, confirmed(100), 101, true),
      "closed_cycle_drift",
      "meter_moved",
      { kind: "review" },
    ],
    ["unreadable", facts(100, confirmed(90), null), "unreadable", null, { kind: "none" }],
    ["closed and unreadable", facts(100, confirmed(90), null, true), "unreadable", null, { kind: "none" }],
  ] as const)("%s", (_name, given, verdict, cause, repair) => {
    expect(decideReconciliation(given)).toMatchObject({ verdict, cause, repair });
  });

  test("causes are worded as published", () => {
    expect(MISMATCH_CAUSES).toEqual({
      ledger_changed: "The ledger changed after the last report. A late click or a correction arrived.",
      report_failed: "The last report failed.",
      never_sent: "This meter's usage had not been reported yet.",
      closed_unsent:
        "No total was received before the meter's cycle or agreement ended, and the provider does not accept late reports.",
      meter_moved:
        "The meter changed without a report from this app. A report was counted twice, or another client wrote to the meter.",
    });
  });

  test("a repair always writes the ledger's total, and only to an open meter that differs", () => {
    const random = seededRandom(5);
    const units = () => (random() < 0.2 ? Number.MAX_SAFE_INTEGER : Math.floor(random() * 4));
    for (let round = 0; round < 5_000; round++) {
      const outcome = (["failed", "unknown"] as const)[Math.floor(random() * 3)];
      const report =
        outcome === undefined
          ? confirmed(units())
          : attempted(random() < 0.5 ? NEVER : confirmed(units()), units(), outcome);
      const given = facts(units(), report, random() < 0.1 ? null : units(), random() < 0.3);
      const decision = decideReconciliation(given);
      const written = decision.repair.kind === "write" ? decision.repair.totalUnits : null;
      const differs = given.provider.kind === "read" && given.provider.totalUnits !== given.ledgerUnits;
      expect(written).toBe(differs && !given.isClosed ? given.ledgerUnits : null);
      expect(decision.cause !== null).toBe(differs);
    }
  });

  test("an invalid ledger total throws", () => {
    expect(() => decideReconciliation(facts(-1, NEVER, 0))).toThrow(
      "ledgerUnits is not an amount of units: -1",
    );
    expect(() => decideReconciliation(facts(0.5, NEVER, 0))).toThrow("0.5");
  });

  test("a closed meter with a negative ledger total is ordinary drift", () => {
    const closed = { ...facts(-4, NEVER, 0), isClosed: true };
    expect(decideReconciliation(closed)).toMatchObject({ verdict: "closed_cycle_drift", driftUnits: 4 });
  });
});

/** Simulates one reconciliation of a readable meter: decides, writes any repair, and appends new evidence to `kept`. */
function run(
  meter: { ledgerUnits: number; providerUnits: number; report: Report },
  kept: Evidence[],
  write: (totalUnits: number) => number = (totalUnits) => totalUnits,
) {
  const before = { ...meter };
  const decision = decideReconciliation(facts(meter.ledgerUnits, meter.report, meter.providerUnits));
  let status: Evidence["status"] = "proven";
  let error: string | null = null;
  if (decision.repair.kind === "write") {
    const { totalUnits } = decision.repair;
    meter.providerUnits = write(totalUnits);
    meter.report = confirmed(totalUnits);
    const reading = { kind: "read", totalUnits: meter.providerUnits } as const;
    const result = evaluateRepair(totalUnits, before.providerUnits, { kind: "confirmed" }, reading);
    status = statusOfRepair(result, true);
    error = result.kind === "not_seen" ? result.error : null;
  }
  const evidence: Evidence = {
    ledgerUnits: before.ledgerUnits,
    counterUnits: before.ledgerUnits,
    sentUnits: before.report.confirmed?.totalUnits ?? null,
    providerUnits: before.providerUnits,
    verdict: decision.verdict,
    status,
    isAtProvider: true,
  };
  if (!isRepeatedEvidence(kept.at(-1) ?? null, evidence)) kept.push(evidence);
  return { decision, status, error };
}

describe("a run", () => {
  test("a meter at 8,031 of 8,457 is under-billed, rewritten and read back, and the next run adds no evidence", () => {
    const meter = { ledgerUnits: 8_457, providerUnits: 8_031, report: confirmed(8_031) };
    const kept: Evidence[] = [];
    const first = run(meter, kept);
    expect(first.decision).toEqual({
      verdict: "under_billed",
      cause: "ledger_changed",
      driftUnits: -426,
      repair: { kind: "write", totalUnits: 8_457 },
    });
    expect([first.status, meter.providerUnits]).toEqual(["repaired_and_confirmed", 8_457]);
    const second = run(meter, kept);
    expect([second.decision.verdict, second.status]).toEqual(["match", "proven"]);
    expect(kept).toHaveLength(1);
  });

  test("a read-back that differs is recorded as an error, not as a repair", () => {
    const meter = { ledgerUnits: 8_457, providerUnits: 8_031, report: confirmed(8_031) };
    const kept: Evidence[] = [];
    const { status, error } = run(meter, kept, () => 8_400);
    expect([status, error]).toEqual(["error", "8457 was written and 8400 was read back"]);
    expect(kept).toMatchObject([{ verdict: "under_billed", status: "error" }]);
    // The next run repairs the meter, which adds new evidence.
    expect(run(meter, kept).status).toBe("repaired_and_confirmed");
    expect(kept).toHaveLength(2);
  });

  test("a proof is stored once, and again only when the total changes", () => {
    const meter = { ledgerUnits: 10, providerUnits: 10, report: confirmed(10) };
    const kept: Evidence[] = [];
    for (let i = 0; i < 5; i++) run(meter, kept);
    expect(kept).toHaveLength(1);
    Object.assign(meter, { ledgerUnits: 11, providerUnits: 11, report: confirmed(11) });
    for (let i = 0; i < 5; i++) run(meter, kept);
    expect(kept).toHaveLength(2);
  });

  test("each outside change to the meter adds evidence", () => {
    const meter = { ledgerUnits: 10, providerUnits: 10, report: confirmed(10) };
    const kept: Evidence[] = [];
    for (let i = 0; i < 3; i++) {
      meter.providerUnits = 13;
      expect(run(meter, kept).decision).toMatchObject({ verdict: "over_billed", cause: "meter_moved" });
      run(meter, kept);
    }
    expect(kept.map(({ status }) => status)).toEqual(
      Array.from({ length: 3 }, () => "repaired_and_confirmed"),
    );
  });
});

describe("an unconfirmed repair", () => {
  const answered503 = { kind: "unknown", retryAfterMs: null, error: "it answered 503" } as const;
  const refused = { kind: "failed", retryAfterMs: null, error: "it answered 429" } as const;
  const read = (totalUnits: number) => ({ kind: "read", totalUnits }) as const;
  const unread = { kind: "unreadable", error: "timeout" } as const;

  test.each([
    ["accepted", { kind: "confirmed" } as const, read(707), "700 was written and 707 was read back"],
    [
      "accepted, and unreadable since",
      { kind: "confirmed" } as const,
      unread,
      "700 was written and the meter could not be read back: timeout",
    ],
    ["refused", refused, null, "700 was not written: it answered 429"],
    [
      "past its start deadline",
      { kind: "not_started" } as const,
      null,
      "700 was not written: the deadline had passed",
    ],
    [
      "failed, with the meter as before",
      answered503,
      read(500),
      "700 was not received: it answered 503; 500 was read back",
    ],
    [
      "failed, with the meter changed",
      answered503,
      read(707),
      "the write of 700 was not confirmed: it answered 503; 707 was read back",
    ],
    [
      "failed, and unreadable since",
      answered503,
      unread,
      "the write of 700 was not confirmed: it answered 503; the meter could not be read back: timeout",
    ],
  ])("%s: the error states the write's outcome and what was read back", (_, outcome, reading, error) => {
    expect(evaluateRepair(700, 500, outcome, reading)).toMatchObject({ kind: "not_seen", error });
  });

  test("a write without a response is confirmed by a matching read-back", () => {
    expect(evaluateRepair(700, 500, answered503, read(700))).toEqual({ kind: "seen", readBackUnits: 700 });
  });

  test("a repair that has to wait says why", () => {
    const state = { notBeforeMs: 5_000, error: "it answered 503", opensAtMs: 0 };
    expect(describeRepairWait(state, 5_000)).toBe(
      "not written: the last attempt failed (it answered 503), and the next can start at 00:00:05 UTC",
    );
    expect(describeRepairWait({ notBeforeMs: 0, error: null, opensAtMs: 0 }, 5_000)).toBe(
      "not written: the meter closes at 00:00:05 UTC, too soon for a write to complete",
    );
    expect(describeRepairWait({ notBeforeMs: 0, error: null, opensAtMs: 60_000 }, 60_000)).toBe(
      "not written: the provider may still be in the previous cycle, so the first report waits until 00:01:00 UTC",
    );
  });
});

describe("repeated evidence", () => {
  const evidence = (change: Partial<Evidence> = {}): Evidence => ({
    ledgerUnits: 12,
    counterUnits: 12,
    sentUnits: 10,
    providerUnits: 10,
    verdict: "closed_cycle_drift",
    status: "needs_review",
    isAtProvider: true,
    ...change,
  });

  test("the first evidence is never a repeat", () => {
    expect(isRepeatedEvidence(null, evidence())).toBe(false);
  });

  test("closed-cycle drift and an unreadable meter are stored once", () => {
    expect(isRepeatedEvidence(evidence(), evidence())).toBe(true);
    const unreadable = evidence({ providerUnits: null, verdict: "unreadable", status: "unreadable" });
    expect(isRepeatedEvidence(unreadable, unreadable)).toBe(true);
    expect(isRepeatedEvidence(evidence(), unreadable)).toBe(false);
    expect(evidenceStatusOf("unreadable", true)).toBe("unreadable");
    expect(evidenceStatusOf("closed_cycle_drift", true)).toBe("needs_review");
    expect(evidenceStatusOf("match", true)).toBe("proven");
  });

  test("a local total is never proven, billed or repaired, and a match after its rewrite is a repeat", () => {
    expect(evidenceStatusOf("match", false)).toBe("kept_here");
    const differs = { ...facts(12, confirmed(10), 10), isAtProvider: false };
    expect(decideReconciliation(differs)).toMatchObject({
      verdict: "copy_differed",
      repair: { kind: "write" },
    });
    const status = statusOfRepair({ kind: "seen", readBackUnits: 12 }, false);
    expect(status).toBe("kept_here");
    const written = evidence({ verdict: "copy_differed", status, isAtProvider: false });
    const agrees = { ...written, sentUnits: 12, providerUnits: 12, verdict: "match" } as const;
    expect(isRepeatedEvidence(written, agrees)).toBe(true);
    expect(isRepeatedEvidence(written, { ...agrees, status: "proven" })).toBe(false);
  });

  test("a repair that fails the same way is stored once, and a successful one is stored again", () => {
    const failed = evidence({ verdict: "under_billed", status: "error" });
    expect(isRepeatedEvidence(failed, failed)).toBe(true);
    expect(isRepeatedEvidence(failed, { ...failed, status: "repaired_and_confirmed" })).toBe(false);
  });

  test.each([
    { ledgerUnits: 13, counterUnits: 13 },
    { counterUnits: 11 },
    { sentUnits: 11 },
    { sentUnits: null },
    { providerUnits: 11 },
    { providerUnits: null },
  ])("a changed number is not a repeat: %j", (change) => {
    expect(isRepeatedEvidence(evidence(), evidence(change))).toBe(false);
  });

  test("a correct counter after a rebuild is a repeat, but a second rebuild is not", () => {
    const rebuilt = evidence({
      counterUnits: 11,
      verdict: "match",
      status: "proven",
      sentUnits: 12,
      providerUnits: 12,
    });
    expect(isRepeatedEvidence(rebuilt, { ...rebuilt, counterUnits: 12 })).toBe(true);
    expect(isRepeatedEvidence(rebuilt, rebuilt)).toBe(false);
  });
});
