import { expect, test } from "vitest";
import {
  earlierFeeOf,
  type PricingHistory,
  suspectedMistakeOf,
} from "../../app/ops/product/plan/mistakes.ts";
import { describeMoves } from "../../app/ops/product/plan/move-text.ts";
import { mistakeQuestion } from "../../app/ops/product/plan-terms.tsx";
import type { PriceRule } from "../../lib/rules/billing/prices.ts";
import { DAY_MS } from "../../lib/shared/durations.ts";

const terms = (amount: number) => ({
  currency: "USD",
  fee: amount === 0 ? null : { amount: String(amount) },
});

/** `fees` has the plan's fee after each edit, oldest first. */
function historyOf(fees: number[], isLatestDeferred = false): PricingHistory {
  const recent = fees.map(terms).toReversed();
  return {
    current: recent[0]!,
    beforeLatest: recent[1] ?? null,
    isLatestDeferred,
    latestAgeMs: 0,
    correctedPrices: [],
    recent,
  };
}

const LATER = { effective: "next_cycle" } as const;
const CORRECT = { correct: true };
const PRICED = { prices: { tokens: "0.05" } };

test.each<[string, number[], number, object, [number, string] | null]>([
  ["the first fee falls", [2000], 20, {}, [2000, "correct"]],
  ["the latest edit raised the fee", [30, 2000], 20, {}, [2000, "correct"]],
  ["the fee is removed", [0, 2000], 0, {}, [2000, "correct"]],
  ["another edit followed the rise", [20, 2000, 2000], 20, {}, [2000, "correctFee"]],
  ["the fee falls a second time", [2000, 200], 20, {}, [200, "correctFee"]],
  ["the right fee is saved, and called a mistake", [2000, 20], 20, CORRECT, [2000, "correctFee"]],
  ["an edit is replaced from the next cycle", [2000, 20], 20, { ...CORRECT, ...LATER }, null],
  ["the rise itself is replaced", [20, 2000], 25, CORRECT, null],
  // `correct` would also backdate the new price, and `correctFee` would leave the mistaken edit's price in place.
  ["the first fee falls and a price is added", [2000], 20, PRICED, [2000, "correctFee"]],
  ["an edit is replaced to change its price", [2000, 20], 20, { ...CORRECT, ...PRICED }, null],
  ["the form sends an empty field", [2000], 20, { included: null, limits: {} }, [2000, "correct"]],
  ["the currency changes", [20], 20, { currency: "EUR" }, null],
  ["the fee becomes yearly", [20], 20, { fee: { amount: "200", per: "year" } }, null],
  ["the fee rises", [20], 25, {}, null],
  ["the fee stays", [2000, 20], 20, {}, null],
  ["the lower fee is deferred", [20, 30], 25, LATER, null],
])("the question and its correction if %s", (_name, fees, amount, options, expected) => {
  expect(suspectedMistakeOf(historyOf(fees), { ...terms(amount), ...options })).toEqual(
    expected && { terms: terms(expected[0]), option: expected[1] },
  );
});

test("a deferred rise is replaced by a deferred correction", () => {
  const suspected = suspectedMistakeOf(historyOf([20, 2500], true), { ...terms(25), ...LATER });
  expect(suspected?.option).toBe("correct");
});

test("a fee that stops being per seat falls, even if its amount rises", () => {
  const current = { currency: "USD", fee: { amount: "20", perSeat: true } };
  expect(suspectedMistakeOf({ ...historyOf([20]), current }, terms(25))?.terms).toEqual(current);
});

test.each<[number[], boolean, number | null]>([
  [[2000, 20], false, 2000],
  [[2000, 20, 20], false, 2000],
  [[20, 2000], false, null],
  [[30, 20], true, null],
])("after the fees %j (deferred: %s), the editor offers to correct %s", (fees, isDeferred, amount) => {
  expect(earlierFeeOf(historyOf(fees, isDeferred))).toEqual(amount === null ? undefined : terms(amount));
});

test("a fee in an earlier currency is not offered for correction, because nobody owes it", () => {
  const current = { ...terms(20), currency: "EUR" };
  expect(earlierFeeOf({ ...historyOf([20]), current, recent: [current, terms(20)] })).toBeUndefined();
});

const tiered = (price: string) => ({
  tiers: [
    { upTo: 5000, price: "0.01" },
    { upTo: null, price },
  ],
});
const priced = (tokens: PriceRule, amount = 20) => ({ ...terms(amount), prices: { images: "1", tokens } });

test.each<[string, object | null, object, object, object | null]>([
  ["the first price falls", null, priced("2"), priced("0.02"), { prices: { tokens: "2" } }],
  ["the latest edit raised it", priced("0.01"), priced("2"), priced("0.02"), { prices: { tokens: "2" } }],
  [
    "a later tier falls",
    null,
    priced(tiered("2")),
    priced(tiered("0.02")),
    { prices: { tokens: tiered("2") } },
  ],
  ["the fee falls too", null, priced("2", 2000), priced("0.02"), { ...terms(2000), prices: { tokens: "2" } }],
  ["a package becomes dearer per unit", null, priced({ price: "10", perUnits: 1000 }), priced("0.05"), null],
  ["the latest edit lowered it", priced("2"), priced("0.3"), priced("3"), { prices: { tokens: "0.3" } }],
  [
    "the latest edit removed it",
    priced("2"),
    { ...terms(20), prices: { images: "1" } },
    priced("3"),
    { prices: { tokens: "0" } },
  ],
  ["it rises a second time", priced("1"), priced("2"), priced("3"), null],
  ["it rises after another edit", priced("2"), priced("2"), priced("3"), null],
  ["the price rises", null, priced("2"), priced("3"), null],
  ["another edit followed the rise", priced("2"), priced("2"), priced("0.02"), null],
  ["the fee rises with it", null, priced("2"), priced("0.02", 25), null],
  ["included units change with it", null, priced("2"), { ...priced("0.02"), included: { tokens: 5 } }, null],
  ["the lower price is deferred", null, priced("2"), { ...priced("0.02"), ...LATER }, null],
  ["the edit is already a correction", null, priced("2"), { ...priced("0.02"), ...CORRECT }, null],
])("the question about a price if %s", (_name, beforeLatest, current, edit, expected) => {
  const history = { ...historyOf([]), current, beforeLatest };
  expect(suspectedMistakeOf(history, edit)).toEqual(
    expected && { terms: { currency: "USD", ...expected }, option: "correct" },
  );
});

test.each<[string, object | null, PriceRule, string, boolean]>([
  ["rises from the first terms", null, "3", "tokens", true],
  ["rises further", priced("0.1"), "3", "tokens", true],
  ["falls further", priced("5"), "0.03", "tokens", true],
  ["becomes tiers that are partly higher", null, tiered("2"), "tokens", true],
  ["rises, but another price was corrected", null, "3", "images", false],
])("after a correction, the question about a price that %s", (_name, beforeLatest, price, key, isAsked) => {
  const history = { ...historyOf([20]), current: priced("0.3"), beforeLatest, correctedPrices: [key] };
  expect(suspectedMistakeOf(history, priced(price))).toEqual(
    isAsked ? { terms: { currency: "USD", prices: { tokens: "0.3" } }, option: "correct" } : null,
  );
});

test.each<[string, number, string, string[], boolean]>([
  ["rises soon after a cut", 30, "4", [], true],
  ["rises long after a cut", 32, "4", [], false],
  ["rises long after a correction", 32, "4", ["tokens"], false],
  ["falls long after a correction", 32, "2", ["tokens"], true],
])("the question about a price that %s", (_name, days, price, correctedPrices, isAsked) => {
  const prices = { current: priced("3"), beforeLatest: priced("4"), correctedPrices };
  const history = { ...historyOf([20]), ...prices, latestAgeMs: days * DAY_MS };
  expect(suspectedMistakeOf(history, priced(price)) !== null).toBe(isAsked);
});

test.each<[object, string]>([
  [terms(20), "Was the fee of $20.00 a month a mistake?"],
  [{ prices: { tokens: "0.00003" } }, "Was the price of $30.00 per million tokens a mistake?"],
  [{ prices: { tokens: tiered("2") } }, "Was the tiered price of tokens a mistake?"],
  [
    { ...terms(20), prices: { tokens: "2" } },
    "Were the fee of $20.00 a month and the price of $2.00 each for tokens mistakes?",
  ],
])("the question names the suspected terms %j", (suspected, question) => {
  expect(mistakeQuestion({ currency: "USD", ...suspected }, String)).toBe(question);
});

const [MOVED, TRIAL] = [{ status: "scheduled" }, { status: "skipped", isOnTrial: true }] as const;

test.each<[Parameters<typeof describeMoves>[0], string]>([
  [[MOVED, MOVED], "2 will move"],
  [[MOVED, TRIAL, MOVED], "2 will move. 1 is on a trial"],
  [[TRIAL, TRIAL, { status: "skipped" }], "0 will move. 2 are on a trial. 1 cannot move now"],
  [[MOVED, { ...MOVED, isLeaving: true }], "1 will move. 1 is leaving the plan"],
  [[{ status: "current" }], "0 will move. 1 will stay on the listed prices"],
])("a price move of %j is summed up as %j", (subscribers, text) => {
  expect(describeMoves(subscribers)).toBe(text);
});
