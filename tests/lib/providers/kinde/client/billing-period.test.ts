import { expect, test } from "vitest";
import type { Agreement } from "../../../../../lib/providers/kinde/agreements.ts";
import { judgePeriod, type PeriodVerdict } from "../../../../../lib/providers/kinde/billing-period.ts";
import type { MeterRef } from "../../../../../lib/rules/billing/provider.ts";
import { DAY_MS, MINUTE_MS, SECOND_MS } from "../../../../../lib/shared/durations.ts";

const END = Date.UTC(2026, 10, 1);
const NOW = END - 20 * DAY_MS;
const meter: MeterRef = {
  accountId: "account_1",
  feature: "clicks",
  agreementId: "agreement_1",
  cycle: "2026-10",
  cycleStartMs: Date.UTC(2026, 9, 1),
  cycleEndMs: END,
  hasBegun: false,
};
const until = (endMs: number): PeriodVerdict => ({ kind: "current", startBeforeMs: endMs - SECOND_MS });

test.each<[string, Partial<Agreement>, PeriodVerdict]>([
  ["ends with the cycle", { periodEndMs: END }, until(END)],
  ["ends later", { periodEndMs: END + DAY_MS }, until(END + DAY_MS)],
  ["ends in the last minute", { periodEndMs: END - MINUTE_MS + 1 }, until(END - MINUTE_MS + 1)],
  ["ends a minute early", { periodEndMs: END - MINUTE_MS }, { kind: "deferred", untilMs: END - MINUTE_MS }],
  [
    "began a minute early",
    { periodStartMs: END - MINUTE_MS, periodEndMs: END + DAY_MS },
    until(END + DAY_MS),
  ],
  [
    "began in the last minute",
    { periodStartMs: END - MINUTE_MS + 1, periodEndMs: END + DAY_MS },
    { kind: "deferred", untilMs: END },
  ],
  ["is the agreement's last", { periodEndMs: END - DAY_MS, expiresAtMs: END - DAY_MS }, until(END - DAY_MS)],
  [
    "is the agreement's last, and began with the cycle",
    { periodStartMs: meter.cycleStartMs - SECOND_MS, periodEndMs: END - DAY_MS, expiresAtMs: END - DAY_MS },
    until(END - DAY_MS),
  ],
  [
    "is the agreement's last, but has the previous cycle's total",
    { periodStartMs: meter.cycleStartMs - DAY_MS, periodEndMs: END - DAY_MS, expiresAtMs: END - DAY_MS },
    { kind: "deferred", untilMs: END - DAY_MS },
  ],
  ["should have been renewed", { periodEndMs: NOW }, { kind: "not_renewed" }],
  ["belongs to an ended agreement", { expiresAtMs: NOW }, { kind: "ended" }],
  ["is not reported", {}, until(Infinity)],
  ["belongs to another agreement", { id: "agreement_0", periodEndMs: NOW }, until(Infinity)],
])("judges a total if Kinde's period %s", (_name, fields, verdict) => {
  const agreement = {
    id: "agreement_1",
    planKey: "pro",
    expiresAtMs: null,
    periodStartMs: null,
    periodEndMs: null,
  };
  const agreements = [{ ...agreement, ...fields }];
  expect(judgePeriod({ kind: "read", sentAtMs: NOW, agreements }, meter)).toEqual(verdict);
});
