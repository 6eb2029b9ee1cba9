import { expect, test } from "vitest";
import { chooseCatalogue, defaultCatalogue, findPlan } from "../../../../lib/emulators/kinde/catalogue.ts";
import { configuredKindePlans, DEFAULT_KINDE_PLANS } from "../../../../lib/providers/kinde/plans.ts";
import { serverSettingsErrors } from "../../../../lib/server/web-environment.ts";

const OWN = { key: "own", name: "Own", fee: "19.99", tokens: 500 };
const FREE = { key: "free", name: "Free", fee: "0", tokens: 5 };
const setting = (plans: unknown) => ({
  HOLDFAST_KINDE_PLANS: typeof plans === "string" ? plans : JSON.stringify(plans),
});

test.each([
  ["", null],
  [" ", null],
  [[OWN], [OWN]],
  [
    [{ ...OWN, fee: 19.99, clickPrice: 1e-7, tokens: null }],
    [{ ...OWN, clickPrice: "0.0000001", tokens: null }],
  ],
])("HOLDFAST_KINDE_PLANS accepts %j", (plans, expected) => {
  expect(configuredKindePlans(setting(plans))).toEqual(expected);
});

test.each([
  ["own=10", /is not valid JSON/],
  ['[{"key":"own",}]', /is not valid JSON: .*position 14/],
  [OWN, /must be a JSON array/],
  [[], /1 to 20 plans/],
  [Array.from({ length: 21 }, (_, index) => ({ ...OWN, key: `p${index}` })), /1 to 20 plans/],
  [[OWN, OWN], /key own twice/],
  [[OWN, { ...OWN, key: "a b" }], /plan 2: key must/],
  [[{ ...OWN, name: " " }], /plan 1: name must/],
  [[{ ...OWN, fee: "9,50" }], /plan 1: fee must be a decimal/],
  [[{ ...OWN, fee: -1 }], /plan 1: fee must be a decimal/],
  [[{ ...OWN, fee: "9.001" }], /plan 1: fee must have at most two/],
  [[{ ...OWN, tokens: undefined }], /plan 1: tokens must .* null for unlimited/],
  [[{ ...OWN, price: "1" }], /plan 1: .*"price"/],
])("the server does not start with the plans %j", (plans, cause) => {
  expect(serverSettingsErrors(setting(plans))).toContainEqual({
    variable: "HOLDFAST_KINDE_PLANS",
    message: expect.stringMatching(cause),
  });
});

test("the default plans are those of the emulator's own catalogue", () => {
  expect(chooseCatalogue(undefined, setting(DEFAULT_KINDE_PLANS))).toMatchObject(
    chooseCatalogue(undefined, {}),
  );
});

test("the emulator sells the configured plans, and assigns the first at sign-up", () => {
  expect(chooseCatalogue(undefined, setting([FREE, { ...OWN, clickPrice: "0.007" }]))).toMatchObject({
    signUpPlan: "free",
    plans: [
      { name: "Free" },
      { name: "Own", monthlyPriceCents: 1999, features: [{ limit: 500 }, { unitAmountCents: 0.7 }] },
    ],
  });
});

test("customers who signed up before the plans were configured keep their built-in plans", () => {
  const catalogue = chooseCatalogue(undefined, setting([FREE, { ...OWN, key: "customer_pro_plan" }]));
  const limits = DEFAULT_KINDE_PLANS.map(({ key }) => findPlan(catalogue, key)?.features[0]?.limit);
  expect(limits).toEqual([10_000, 30_000, 500]);
  expect(catalogue.plans).toHaveLength(2);
});

test("a catalogue keeps the plans that are no longer listed", () => {
  expect(
    chooseCatalogue("lib/emulators/kinde/catalogue.json", setting(DEFAULT_KINDE_PLANS.slice(1))),
  ).toEqual(defaultCatalogue());
});

test.each([
  [{ key: "own" }, /offers own .* has no such plan/],
  [{ fee: "30" }, /for 3000 cents.* for 2900 cents/],
  [{ tokens: null }, /unlimited tokens.* has 100000 tokens/],
  [{ clickPrice: "0.01" }, /clicks at 1 cents.* at 0.1 cents/],
])("a catalogue that disagrees with the listed %j is rejected", (change, cause) => {
  const env = setting([{ ...DEFAULT_KINDE_PLANS[2], ...change }]);
  expect(() => chooseCatalogue("lib/emulators/kinde/catalogue.json", env)).toThrow(cause);
});
