import { describe, expect, test } from "vitest";
import {
  differenceUnitsOf,
  needsAttention,
  type LastReconciliation,
  type MeterSyncFacts,
  meterSyncStateOf,
} from "../../../../lib/rules/metering/standing.ts";

const proven: LastReconciliation = {
  meterUnits: 10,
  ledgerUnits: 10,
  status: "proven",
  atMs: 1_000,
  isSeenAgain: false,
};
const facts: MeterSyncFacts = {
  isMetered: true,
  isAtProvider: true,
  ledgerUnits: 10,
  sent: { totalUnits: 10, atMs: 900 },
  sendError: null,
  reading: proven,
  lostWriteAtMs: null,
  review: null,
  isUnsentAccepted: false,
};
const later = { totalUnits: 10, atMs: 2_000 };

describe("a meter's standing", () => {
  test.each<[what: string, change: Partial<MeterSyncFacts>, standing: string]>([
    ["read and equal", {}, "proven"],
    ["repaired a moment ago", { reading: { ...proven, status: "repaired_and_confirmed" } }, "repaired"],
    [
      "repaired, and found right by a later run",
      { reading: { ...proven, status: "repaired_and_confirmed", isSeenAgain: true } },
      "proven",
    ],
    ["the ledger grew, reported", { ledgerUnits: 12, sent: { totalUnits: 12, atMs: 2_000 } }, "confirmed"],
    ["the ledger grew, not reported", { ledgerUnits: 12 }, "on_its_way"],
    ["the report failed", { ledgerUnits: 12, sendError: "503" }, "failing"],
    [
      "a later total was reported and refunded, and the report of the refund failed",
      { sent: { totalUnits: 15, atMs: 2_000 }, sendError: "503" },
      "failing",
    ],
    ["never read, confirmed", { reading: null }, "confirmed"],
    ["never read, never sent", { reading: null, sent: null }, "on_its_way"],
    ["nothing counted", { reading: null, sent: null, ledgerUnits: 0 }, "empty"],
    ["could not be read", { reading: { ...proven, meterUnits: null, status: "unreadable" } }, "unreadable"],
    [
      "could not be read, confirmed since",
      { reading: { ...proven, meterUnits: null, status: "unreadable" }, sent: later },
      "unreadable",
    ],
    ["not repaired", { reading: { ...proven, meterUnits: 17, status: "error" } }, "error"],
    ["not repaired, confirmed since", { reading: { ...proven, status: "error" }, sent: later }, "error"],
    ["closed with unreported usage", { ledgerUnits: 510, review: "open" }, "needs_review"],
    [
      "closed with unreported usage, accepted",
      { ledgerUnits: 510, review: "decided", isUnsentAccepted: true },
      "accepted",
    ],
    ["closed with unreported usage, written off", { reading: null, review: "decided" }, "confirmed"],
    ["reopened after a decision, and used", { ledgerUnits: 12, review: "decided" }, "on_its_way"],
    [
      "accepted while open, and a later report failed",
      {
        reading: { ...proven, meterUnits: 9, status: "needs_review" },
        review: "decided",
        ledgerUnits: 12,
        sendError: "503",
      },
      "failing",
    ],
    [
      "closed and different",
      { reading: { ...proven, meterUnits: 9, status: "needs_review" } },
      "needs_review",
    ],
    [
      "closed, different and accepted",
      { reading: { ...proven, meterUnits: 9, status: "needs_review" }, review: "decided" },
      "accepted",
    ],
    [
      "closed with a difference that a decision took out of the ledger",
      { reading: { ...proven, ledgerUnits: 12, status: "needs_review" }, review: "decided" },
      "proven",
    ],
    ["no agreement", { isMetered: false }, "unmetered"],
    ["the local total matches", { isAtProvider: false }, "kept_here"],
    [
      "the local total was rewritten",
      { isAtProvider: false, reading: { ...proven, status: "repaired_and_confirmed" } },
      "kept_here",
    ],
    ["the local total was written", { isAtProvider: false, reading: null }, "kept_here"],
    ["the local total is behind", { isAtProvider: false, ledgerUnits: 12 }, "kept_here"],
    [
      "the local total was not written",
      { isAtProvider: false, reading: { ...proven, meterUnits: 9, status: "error" } },
      "error",
    ],
    ["no agreement and no provider", { isMetered: false, isAtProvider: false }, "unmetered"],
  ])("%s: %o is %s", (_what, change, standing) => {
    expect(meterSyncStateOf({ ...facts, ...change })).toBe(standing);
  });

  test("a proof of an earlier total does not prove the current one", () => {
    expect(meterSyncStateOf({ ...facts, ledgerUnits: 11 })).not.toBe("proven");
    // The total that was read from the provider earlier happens to equal the ledger's newer total.
    expect(meterSyncStateOf({ ...facts, ledgerUnits: 17, reading: { ...proven, meterUnits: 17 } })).toBe(
      "on_its_way",
    );
  });

  test("an error needs an operator's attention, but a pending report does not", () => {
    expect(needsAttention("error")).toBe(true);
    expect(needsAttention("on_its_way")).toBe(false);
  });
});

test.each<[what: string, change: Partial<MeterSyncFacts>, differenceUnits: number | null]>([
  ["gets 500 more clicks after its check", { ledgerUnits: 510 }, 0],
  ["was never checked", { reading: null }, null],
  ["could not be repaired", { reading: { ...proven, meterUnits: 17, status: "error" } }, 7],
  [
    "closed, and had its late usage written off",
    { reading: { ...proven, ledgerUnits: 600, status: "needs_review" }, review: "decided" },
    0,
  ],
  ["cannot be told of a refund", { ledgerUnits: 0, sendError: "503" }, 10],
  [
    "was written since its check, and then fails",
    { ledgerUnits: 30, sent: { ...later, totalUnits: 25 }, sendError: "503" },
    null,
  ],
  [
    "could not be repaired, and gets 1,000 more clicks",
    { ledgerUnits: 1_010, reading: { ...proven, meterUnits: 5, status: "error" } },
    -1_005,
  ],
  [
    "could not be repaired, and was written since",
    { sent: later, reading: { ...proven, meterUnits: 17, status: "error" } },
    null,
  ],
  ["lost the response to a write", { ledgerUnits: 15, sendError: "lost", lostWriteAtMs: 2_000 }, null],
  [
    "was read while a lost write could still arrive",
    { ledgerUnits: 15, sendError: "lost", lostWriteAtMs: 950 },
    null,
  ],
  [
    "was read long after a lost write",
    { ledgerUnits: 15, sendError: "lost", lostWriteAtMs: 950, reading: { ...proven, atMs: 60_000 } },
    -5,
  ],
  ["was never written", { reading: null, sent: null, sendError: "503" }, -10],
])("the difference of a meter that %s", (_what, change, differenceUnits) => {
  expect(differenceUnitsOf({ ...facts, ...change })).toBe(differenceUnits);
});
