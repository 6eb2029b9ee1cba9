import { expect, test } from "vitest";

import { formatInstant } from "../../app/components/ui/format.ts";
import { unitLookup } from "../../lib/rules/billing/features.ts";
import { detailsText } from "../../lib/rules/dashboard/audit-details.ts";
import { planNameLookup } from "../../app/components/billing/plans.ts";
import { DEFAULT_KINDE_PLANS } from "../../lib/providers/kinde/plans.ts";

const names = {
  planName: planNameLookup(DEFAULT_KINDE_PLANS),
  addOnName: (key: string) => key.toUpperCase(),
  unitOf: unitLookup([{ key: "credits", name: "Credits", display: { decimals: 3 } }]),
  formatTime: formatInstant,
};

test("audit details show known codes as readable labels, and other text unchanged", () => {
  const details = { kind: "missed_webhooks", after: "customer_pro_plan", missedEvent: true, used: 1_200 };
  expect(detailsText(details, names)).toBe(
    "kind: missed webhooks, after: Pro, missed event: yes, used: 1,200",
  );
  const sinceMs = Date.UTC(2026, 11, 17, 9);
  expect(detailsText({ overdueSinceMs: sinceMs }, names)).toBe(`overdue since: ${formatInstant(sinceMs)}`);
  expect(detailsText({ name: "snake_Case", key: null }, names)).toBe("name: snake_Case, key: none");
});

test.each([
  [{ addOns: '{"sso":1}', addOnsBefore: null }, "add-ons: (SSO × 1), add-ons before: none"],
  [{ nextPlan: '{"plan":"pro","addOns":{"sso":2}}' }, "next plan: (plan pro, add-ons (SSO × 2))"],
  [{ isAddOn: true }, "is add-on: yes"],
])("the details %j name the add-ons", (details, text) => {
  expect(detailsText(details, names)).toBe(text);
});

test.each([
  [{ correctFee: true, correctFeeBefore: null, planBefore: null }, "correct fee: yes, plan before: none"],
  [{ limits: '{"tokens":1000,"apiCalls":null}' }, "limits: (tokens 1,000, apiCalls unlimited)"],
  [{ limits: '{"credits":1500}', rollover: '{"credits":2}' }, "limits: (credits 1.5), rollover: (credits 2)"],
  [{ prices: 'USD {"credits":"0.00001"}' }, "prices: USD (credits 0.01 each)"],
  [{ caps: '[{"feature":"credits","units":500}]' }, "caps: (feature credits, amount 0.5 credits)"],
  [{ feature: "credits", limitUnits: 2000 }, "feature: credits, limit: 2 credits"],
  [
    { feature: "credits", before: 100, after: 2000 },
    "feature: credits, before: 0.1 credits, after: 2 credits",
  ],
  [{ name: "my_model", keyBefore: "pro_plus" }, "name: my_model, key before: pro_plus"],
  [{ limitsBefore: "{}", models: '["a_b","c"]' }, "limits before: none, models: (a_b, c)"],
  [{ caps: '[{"key":"a","units":5},{"key":"b","units":6}]' }, "caps: (key a, units 5) and (key b, units 6)"],
  [{ fee: 'USD {"amount":"20","perSeat":true}' }, "fee: USD (amount 20, per seat yes)"],
  [
    { prices: 'EUR {"tokens":{"tiers":[{"upTo":null,"price":"0.1"}]}}' },
    "prices: EUR (tokens (tiers (up to any amount, price 0.1)))",
  ],
  [
    { nextPlan: '{"plan":null,"at":"2027-01-01T00:00:00Z"}' },
    "next plan: (plan none, at 2027-01-01T00:00:00Z)",
  ],
  [{ name: '{"a":1}', limits: "{broken" }, 'name: {"a":1}, limits: {broken'],
])("the details %j are shown as %s", (details, text) => {
  expect(detailsText(details, names)).toBe(text);
});
