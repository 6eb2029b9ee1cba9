import { expect, test } from "vitest";
import {
  type MeterVerification,
  describeMeterVerification,
  type ReconciledReading,
  wasAwaitingReport,
} from "../../../../lib/rules/metering/proof.ts";

const formatTime = (ms: number): string => new Date(ms).toISOString().slice(0, 16);
const AT = Date.parse("2026-11-19T03:00:00Z");

const reading = (change: Partial<ReconciledReading> = {}): ReconciledReading => ({
  foundUnits: 300,
  meterUnits: 300,
  ledgerUnits: 300,
  status: "proven",
  atMs: AT,
  isSeenAgain: false,
  ...change,
});
const text = (change: Partial<MeterVerification>): string =>
  describeMeterVerification(
    {
      feature: "tokens",
      ledgerUnits: 300,
      isAtProvider: true,
      standing: "proven",
      reading: reading(),
      ...change,
    },
    formatTime,
  );

test("a proof states its time, the provider's total and the ledger's total", () => {
  expect(text({})).toBe("Verified on 2026-11-19T03:00: the provider showed 300 and the ledger had 300.");
});

test("a proof of an older total says that the ledger has grown since", () => {
  expect(text({ ledgerUnits: 301, standing: "confirmed" })).toMatch(
    /^Verified .* 300.* 301 tokens.*next check/,
  );
});

test("a proof of an older total says when reporting the new one is failing, and what happens next", () => {
  expect(text({ ledgerUnits: 301, standing: "failing" })).toMatch(
    /^Verified .* 300.* 301 tokens.*failed.*Retries.*operator/,
  );
});

test("a total that was only sent is not described as verified", () => {
  for (const standing of ["confirmed", "on_its_way", "empty"] as const) {
    expect(text({ reading: null, standing })).toMatch(/not verified yet/);
  }
});

test("a mismatch states both totals and what happens next", () => {
  const error = reading({ status: "error", foundUnits: 307, meterUnits: null });
  const differed = "did not match on 2026-11-19T03:00: provider 307, ledger 300";
  expect(text({ reading: error, standing: "error" })).toBe(`The meter ${differed}. A repair is in progress.`);
  expect(text({ reading: error, standing: "needs_review" })).toBe(
    `The meter ${differed}. An operator will review the difference.`,
  );
  const repaired = reading({ status: "repaired_and_confirmed", foundUnits: 307 });
  expect(text({ reading: repaired, standing: "repaired" })).toBe(
    `The meter ${differed}. After the repair it showed 300.`,
  );
  expect(text({ reading: { ...repaired, isSeenAgain: true } })).toMatch(/^Verified on/);
  const closed = reading({ status: "needs_review", foundUnits: 307, meterUnits: 307 });
  expect(text({ reading: closed, standing: "needs_review" })).toContain("will review");
  const settled = text({ reading: closed, standing: "proven", ledgerUnits: 307 });
  expect(settled).toMatch(/adjusted the ledger.* 307/);
  expect(settled).not.toContain("since changed");
  expect(text({ reading: closed, standing: "accepted" })).toContain("accepted");
});

test("usage that had not reached the meter yet is described as pending", () => {
  const behind = reading({ status: "repaired_and_confirmed", foundUnits: 250 });
  expect(
    [behind, reading({ foundUnits: 307 }), reading({ foundUnits: null })].map(wasAwaitingReport),
  ).toEqual([true, false, false]);
  expect(text({ reading: behind, standing: "repaired" })).toMatch(
    /2026-11-19T03:00.* 250.* 50 not yet reported.* 300/,
  );
});

test("a repair whose read-back differs states both readings, in order", () => {
  const error = reading({ status: "error", foundUnits: 0, meterUnits: 307 });
  expect(text({ reading: error, standing: "error" })).toMatch(
    /provider 0, ledger 300.* 300 was sent.* 307.*in progress/,
  );
});

test("an unreadable meter and a meter without a provider are not described as verified", () => {
  const unread = reading({ status: "unreadable", foundUnits: null, meterUnits: null });
  expect(text({ reading: unread, standing: "unreadable" })).toContain(
    "could not be read on 2026-11-19T03:00",
  );
  expect(text({ standing: "kept_here", isAtProvider: false, reading: null })).toContain("no meter to verify");
  expect(text({ standing: "unmetered", reading: null })).toContain("No agreement");
});
