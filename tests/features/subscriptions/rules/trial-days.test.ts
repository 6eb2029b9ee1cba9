import { expect, test } from "vitest";
import { offerPlan } from "../../../../lib/providers/stripe/offers.ts";
import { type Shopper, trialDaysFor, type TrialRequest } from "../../../../lib/providers/stripe/shopper.ts";
import { planTrialError } from "../../../../lib/rules/catalog/trial-days.ts";

const TEAM = {
  key: "team",
  name: "Team",
  currency: "USD",
  fee: { amount: "10", perSeat: true },
  limits: {},
  stripePriceIds: ["price_1"],
  trialDays: 14,
};
const shopper = (fields: object = {}, customer: object = {}): Shopper => ({
  currentPlan: null,
  dormantIds: [],
  customer: { limits: {}, seats: 1, nextPlan: null, ...customer },
  ...fields,
});
const [RETURNING, SSO] = [shopper({ hadTrial: true }), { addOns: { sso: 1 } }];

test.each<[string, Shopper, TrialRequest, number | undefined]>([
  ["a new customer", shopper(), {}, 14],
  ["a request for other days", shopper(), { trialDays: 30 }, 30],
  ["a request for 0 days", shopper(), { trialDays: 0 }, undefined],
  ["a customer that has had a trial", RETURNING, {}, undefined],
  ["a request for a second trial", RETURNING, { trialDays: 30 }, undefined],
  ["a second trial that the seller allows", RETURNING, { firstTrialOnly: false }, 14],
  ["a stopped debtor", shopper({ hasNoCredit: true }), { trialDays: 7, firstTrialOnly: false }, undefined],
  ["a subscriber", shopper({}, { subscription: { status: "active" } }), {}, undefined],
  ["a purchase of add-ons", shopper(), SSO, undefined],
  ["a purchase of 0 add-ons", shopper(), { addOns: { sso: 0 } }, 14],
  ["a customer that keeps its add-ons", shopper({}, SSO), {}, undefined],
  ["a customer that drops its add-ons", shopper({}, SSO), { addOns: {} }, 14],
])("the days of a plan's 14-day trial for %s", (_, buyer, request, days) => {
  expect(trialDaysFor(buyer, TEAM, request)).toBe(days);
});

test.each([
  ["10 seats", shopper(), 10, 14, undefined],
  ["25 seats", shopper(), 25, 14, 10],
  ["25 seats after a trial", RETURNING, 25, undefined, undefined],
])(
  "a hosted offer of %s states its trial, and the seats that count in it",
  (_, buyer, seats, trialDays, trialSeats) => {
    expect(offerPlan(buyer, TEAM, { seats })).toMatchObject({ trialDays, trialSeats });
  },
);

test.each<[string, object, RegExp | null]>([
  ["a plan with a fee", {}, null],
  ["a plan with only a price", { fee: undefined, prices: { tokens: "0.01" } }, null],
  ["a free plan without a trial", { fee: undefined, trialDays: undefined }, null],
  ["Stripe's longest trial", { trialDays: 730 }, null],
  ["a longer trial", { trialDays: 731 }, /0 to 730/],
  ["half a day", { trialDays: 0.5 }, /whole number/],
  ["a free plan", { fee: { amount: "0" } }, /without a fee or price/],
  ["an add-on", { isAddOn: true }, /add-on/],
])("the error for the trialDays of %s", (_, fields, error) => {
  expect(planTrialError({ ...TEAM, ...fields }) ?? "none").toMatch(error ?? /^none$/);
});
