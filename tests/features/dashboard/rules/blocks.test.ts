import { expect, test } from "vitest";
import { portalStatusOf, subscriptionNotice } from "../../../../app/billing/usage/status.ts";
import { featureBlockOf, ownFeatures } from "../../../../lib/rules/dashboard/blocks.ts";

const STATE = {
  feature: "tokens",
  cycle: { endMs: 30 },
  usedUnits: 10,
  freeUnits: 0,
  limit: { limitUnits: 100 },
  grants: [],
  caps: [],
};
const cap = (resetsAtMs: number, fields: object = {}) => ({
  key: "c",
  per: "day",
  counts: "all",
  units: 10,
  usedUnits: 10,
  heldUnits: 0,
  resetsAtMs,
  ...fields,
});
const grants = [{ units: 5, usedUnits: 4 }];

// oxfmt-ignore
test.each<[string, object, string | null]>([
  ["holds alone", {}, null],
  ["a spent limit", { usedUnits: 100 }, "limit 30"],
  ["an overdrawn limit with prepaid units", { usedUnits: 120, grants }, null],
  ["no plan", { limit: null }, "no_allowance null"],
  ["a provider's unknown limit", { limit: null, freeUnits: null }, null],
  ["two caps", { caps: [cap(1), cap(7)] }, "cap 7"],
  ["a cap and a spent limit", { usedUnits: 100, caps: [cap(1)] }, "limit 30"],
  ["a cap that outlasts the cycle", { usedUnits: 100, caps: [cap(33)] }, "cap 33"],
  ["a cap that counts prepaid units", { grants, caps: [cap(1)] }, "cap 1"],
  ["a cap that prepaid units pass", { grants, caps: [cap(1, { counts: "plan" })] }, null],
  ["a member's longer cap", { caps: [cap(7, { by: "member" }), cap(1)] }, "cap 1"],
  ["a cap of 0", { caps: [cap(1, { units: 0 })] }, "cap null"],
])("the reason for a block and its end time: %s", (_name, state, expected) => {
  const block = featureBlockOf({ ...STATE, ...state });
  expect(block && `${block.reason} ${block.untilMs}`).toBe(expected);
});

test.each([
  [null, "bad"],
  ["flags-only", "good"],
])("the status without metered features, on the plan %s", (plan, tone) => {
  const seller = { name: null, logo: null, returnUrl: null };
  expect(
    portalStatusOf(
      { plan, features: [], isPaused: false, overdue: null, debt: {}, allowBilling: false, seller },
      String,
    ).tone,
  ).toBe(tone);
});

test.each<[string, object, RegExp]>([
  ["a spent limit", { usedUnits: 100 }, /limit is reached New requests/],
  [
    "half of a limit",
    { usedUnits: 50, isExhausted: true },
    /Too little of this period's limit.* Requests of that size/,
  ],
  [
    "a small prepaid balance",
    { limit: null, grants, isExhausted: true },
    /Too little of your prepaid balance/,
  ],
  ["half of a cap", { caps: [cap(1, { usedUnits: 1, isExhausted: true })] }, /Too little of the usage cap/],
  ["a spent cap", { isExhausted: true, caps: [cap(33)] }, /The usage cap of .* is reached/],
])("the hosted page says whether anything is left of %s", (_name, state, expected) => {
  const usage = {
    plan: "pro",
    isPaused: false,
    overdue: null,
    seller: {},
    features: [{ ...STATE, ...state }],
  };
  const [notice] = portalStatusOf(usage as never, String).notices;
  expect(`${notice?.title} ${notice?.text}`).toMatch(expected);
});

test.each([
  ["a renewal", null, null, /^null$/],
  ["a trial", 7, null, /trial ends on 7.*\$200\.00 a year/],
  ["a canceled trial", 7, 7, /^[^$]*ends on 7[^$]*$/],
  ["a trial that is charged before the cancellation", 7, 9, /\$200\.00.*ends on 9/],
  ["a cancellation", null, 9, /^[^$]*ends on 9[^$]*$/],
])(
  "the hosted page announces a charge only if one is coming: %s",
  (_name, trialEndMs, cancelAtMs, expected) => {
    const subscription = {
      trialEndMs,
      cancelAtMs,
      canCancel: true,
      periodEndMs: 9,
      fee: { amount: "200", currency: "USD", months: 12 },
    };
    expect(JSON.stringify(subscriptionNotice({ subscription, features: [] }, String))).toMatch(expected);
  },
);

test("the hosted page announces a cancellation that follows a scheduled change", () => {
  const subscription = {
    trialEndMs: null,
    cancelAtMs: 9,
    canCancel: true,
    periodEndMs: 9,
    fee: null,
    change: { planName: "Max", atMs: 7 },
  };
  expect(JSON.stringify(subscriptionNotice({ subscription, features: [] }, String))).toMatch(
    /Max on 7.*ends on 9/,
  );
});

// oxfmt-ignore
test.each<[string, object[], object, string[]]>([
  ["a limit", [{ limit: { limitUnits: 5 } }, {}], { tokens: 5, credits: 0 }, ["tokens"]],
  ["earlier usage", [{}, { prepaidUsedUnits: 1 }], {}, ["credits"]],
  ["a prepaid plan before the first pack", [{}, {}], { credits: 0 }, ["credits"]],
  ["a prepaid plan with a pack of another feature", [{ grants }, {}], { credits: 0 }, ["tokens", "credits"]],
  ["a prepaid plan with unlimited clicks", [{}, {}], { credits: 0, clicks: null }, ["credits"]],
  ["a plan that sells only clicks", [{}, {}, { limit: { limitUnits: 9 } }], { tokens: 0, clicks: 9 }, ["clicks"]],
  ["no plan", [{ limit: null }, { limit: null }], {}, []],
])("the features that a page shows for %s", (_name, states, planLimits, expected) => {
  const unused = { ...STATE, usedUnits: 0, heldUnits: 0, prepaidUsedUnits: 0, limit: { limitUnits: 0 } };
  const all = [
    ...["tokens", "credits"].map((feature, index) => ({ ...unused, feature, ...states[index] })),
    { ...unused, feature: "clicks", limit: { limitUnits: null }, ...states[2] },
  ];
  expect(ownFeatures(all, { ...planLimits }).map(({ feature }) => feature)).toEqual(expected);
});
