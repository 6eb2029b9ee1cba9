import { expect, test } from "vitest";
import { feeName } from "../../app/components/statements/statement-lines.tsx";
import { nextPlanWithCounts, readAddOnCounts } from "../../app/ops/accounts/[accountId]/add-on-counts.ts";
import { NEW_ADD_ON, toPlanDraft } from "../../app/ops/product/plan/draft.ts";
import { parsePlanDraft } from "../../app/ops/product/plan/read-draft.ts";

test.each([
  [{ a: "2", b: "0", c: "" }, { a: 2 }],
  [{ a: "1k" }, { a: 1_000 }],
  [{}, {}],
  [{ a: "-1" }, null],
  [{ a: "1.5" }, null],
  [{ a: "1b" }, null],
])("the typed counts %j are read as %j", (typed, counts) => {
  const form = new FormData();
  form.set("seats", "7");
  for (const [key, text] of Object.entries(typed)) form.set(`addOn ${key}`, text);
  expect(readAddOnCounts(form)).toEqual(counts);
});

const at = "2027-01-01T00:00:00.000Z";
const BOTH = { premium: 3, sso: 1 };

test.each([
  ["no scheduled change", null, true, undefined],
  ["another plan", { plan: "big", addOns: { premium: 2, sso: 1 } }, true, { plan: "big", addOns: BOTH }],
  ["another add-on's end", { plan: "pro", addOns: { premium: 2 } }, true, { addOns: { premium: 3 } }],
  ["fewer seats", { plan: "pro", seats: 2, addOns: { sso: 1 } }, true, { seats: 2, addOns: BOTH }],
  ["only this add-on's end", { plan: "pro", addOns: { sso: 1 } }, true, null],
  ["a plan that it does not fit", { plan: "free", addOns: {} }, false, { plan: "free", addOns: {} }],
])("an edited count is merged with %s", (_title, next, fits, expected) => {
  const customer = {
    plan: "pro",
    seats: 5,
    addOns: { premium: 2, sso: 1 },
    nextPlan: next && { ...next, at },
  };
  expect(nextPlanWithCounts(customer, BOTH, () => fits)).toEqual(
    expected && { plan: "pro", at, ...expected },
  );
});

test("a fee line is an increase only after a line of the plan, or of the same add-on", () => {
  const line = { fromMs: 0, untilMs: 1, currency: "USD", monthlyAmount: "1", amount: "1" };
  const ofAddOn = (plan: string, seats: number) => ({ ...line, plan, seats, isAddOn: true as const });
  const fees = [
    { ...line, plan: "pro", seats: null },
    { ...line, plan: "team", seats: 2 },
    ofAddOn("premium", 2),
    ofAddOn("premium", 3),
    ofAddOn("sso", 1),
  ];
  expect(fees.map((fee) => feeName(fee, fees, String))).toEqual([
    "pro plan",
    "Fee increase: team plan, 2 seats",
    "premium add-on × 2",
    "Fee increase: premium add-on × 3",
    "sso add-on",
  ]);
});

test.each([
  ["39", []],
  ["0", []],
  ["", ["fee"]],
])("an add-on with the fee %j needs no limit for its units, and is not prorated", (fee, errors) => {
  const empty = toPlanDraft(NEW_ADD_ON, [{ key: "tokens", name: "Tokens" }]);
  const features = empty.features.map((each) => ({ ...each, included: "3900" }));
  const read = parsePlanDraft(
    { ...empty, key: "a", name: "A", currency: "USD", fee, features },
    NEW_ADD_ON,
    [],
  );
  expect(Object.keys(read.errors)).toEqual(errors);
  expect(read.plan).toMatchObject({ isAddOn: true, included: { tokens: 3900 }, prorateIncluded: null });
});
