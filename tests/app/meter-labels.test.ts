import { expect, test } from "vitest";
import {
  agreementLabel,
  describeDifferences,
  describeFailedMeters,
  differenceOf,
  failedRunAdvice,
} from "../../app/ops/reconciliation/labels.ts";
import { planNameLookup } from "../../app/components/billing/plans.ts";
import { DEFAULT_KINDE_PLANS } from "../../lib/providers/kinde/plans.ts";

const names = planNameLookup(DEFAULT_KINDE_PLANS);

const meter = (agreementId: string | null, cycle = "2026-12", feature = "clicks") => ({
  feature,
  cycle,
  agreementId,
});

test("the only meter of a feature and cycle needs no extra label", () => {
  const own = meter("agreement_0001abcdef");
  const others = [meter("agreement_0002", "2026-11"), meter("agreement_0003", "2026-12", "tokens")];
  expect(agreementLabel(own, [own, ...others], names)).toBeNull();
});

test("after a plan change, the meters are labelled with their agreements", () => {
  const both = [meter("agreement_0001abcdef"), meter("agreement_0002fedcba"), meter(null)];
  expect(both.map((one) => agreementLabel(one, both, names))).toEqual([
    "agreement …abcdef",
    "agreement …fedcba",
    "no agreement",
  ]);
});

test("meters are also labelled with their plans, if the plans are known", () => {
  const both = [
    { ...meter("agreement_0001abcdef"), planKey: "customer_pro_plan" },
    { ...meter("agreement_0002fedcba"), planKey: null },
  ];
  expect(both.map((one) => agreementLabel(one, both, names))).toEqual([
    "Pro, agreement …abcdef",
    "agreement …fedcba",
  ]);
});

test("the text of a failed run counts the unfinished meters, and says that they will be repaired", () => {
  expect(describeFailedMeters({ meters: 5, errors: 1, unread: 0 })).toMatch(/^1 meter .*repaired$/);
  expect(describeFailedMeters({ errors: 2, unread: 3 })).toMatch(/^2 meters.*repaired, 3 meters.*read$/);
  expect(describeFailedMeters({ meters: 5 })).toBeNull();
  expect(failedRunAdvice({ errors: 1 })).toContain("next retry time");
  expect(failedRunAdvice({ errors: 0, unread: 1 })).toContain("not changed");
});

const checked = (meterUnits: number | null, ledgerUnits: number) => ({
  ledgerUnits,
  reading: { meterUnits, ledgerUnits, status: "proven" as const },
  price: { unitPrice: "0.001", currency: "USD" },
});

test("a reconciled meter that gets 500 more clicks has no difference", () => {
  const later = { ...checked(100, 100), ledgerUnits: 600 };
  expect(differenceOf(later)).toBe(0);
});

test("a closed meter whose late usage was written off has no difference", () => {
  const reading = { meterUnits: 100, ledgerUnits: 600, status: "needs_review" } as const;
  expect(differenceOf({ ledgerUnits: 100, reading })).toBe(0);
});

test.each([
  [[], /^Every meter/],
  [[checked(100, 600)], /^1 meter .*: \$0.50 under-billed\.$/],
  [
    [checked(100, 600), checked(1_100, 100), checked(null, 5)],
    /^3 meters .*: \$0.50 under-billed, \$1.00 over-billed\.$/,
  ],
])("Reconciliation sums the money of %j", (meters, text) => {
  expect(describeDifferences(meters, false, true)).toMatch(text);
});
