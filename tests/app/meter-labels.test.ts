import { expect, test } from "vitest";
import {
  agreementLabel,
  describeDifferences,
  describeFailedMeters,
  describeRunCounts,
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

const differing = (differenceUnits: number | null) => ({
  differenceUnits,
  price: { unitPrice: "0.001", currency: "USD" },
});

test.each([
  [[], /every meter equaled/],
  [[differing(-500)], /^1 meter .*: \$0.50 under-billed\.$/],
  [
    [differing(-500), differing(1_000), differing(null)],
    /^3 meters .*: \$0.50 under-billed, \$1.00 over-billed\. .* 1 meter is not known/,
  ],
])("Reconciliation sums the money of %j", (meters, text) => {
  expect(describeDifferences(meters, false, "good")).toMatch(text);
});

test.each([
  [{ closed_cycle_drift: 1 }, "1 difference"],
  [{ closed_cycle_drift: 1, accepted_closed_cycle_drift: 1 }, undefined],
  [{ still_under_billed: 2, accepted_under_billed: 1 }, "1 difference"],
])("a run with the counts %j warns of %s", (counts, warning) => {
  expect(describeRunCounts(counts).warning).toBe(warning);
});
