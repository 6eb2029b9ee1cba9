import { expect, test } from "vitest";
import { applyEdit, findInseparableField } from "../../../../lib/rules/pricing/edit.ts";
import type { FieldValues } from "../../../../lib/rules/pricing/fields.ts";

const cap = (units: number, per = "day") => ({ caps: [{ key: "cap", feature: "tokens", units, per }] });
const pack = (price: string, perUnits: number) => ({ prices: { tokens: { price, perUnits } } });
const tiers = (...prices: string[]) => ({
  prices: { tokens: { tiers: prices.map((price, upTo) => ({ upTo, price })) } },
});
const money = (currency: string, amount: string) => ({ currency, fee: { amount } });
const models = (names: string) => ({ models: names.split(" ") });

/*
 * Columns: the case's name, the customer's current terms, the plan's version that is deferred to the next cycle, the
 * plan's version after an immediate edit, and the customer's resulting terms or the path of the field that is refused.
 */
test.each<[string, FieldValues, FieldValues, FieldValues, FieldValues | string]>([
  ["another field", { maxRunningJobs: 1 }, {}, { jobsPerMinute: 5 }, { maxRunningJobs: 1, jobsPerMinute: 5 }],
  ["another key", { flags: { a: true, b: true } }, { flags: { b: true } }, {}, { flags: { a: true } }],
  ["the same detail", pack("1", 10), pack("2", 10), pack("3", 10), pack("3", 10)],
  ["another detail", pack("1", 10), pack("2", 10), pack("2", 20), "prices.tokens"],
  [
    "another tier, with the deferred one restored",
    tiers("1", "5"),
    tiers("2", "5"),
    tiers("1", "4"),
    tiers("1", "4"),
  ],
  ["an inserted tier", tiers("1", "5"), tiers("2", "5"), tiers("0", "2", "5"), "prices.tokens"],
  ["a cap whose window is deferred", cap(5), cap(5, "week"), cap(9, "week"), "caps.tokens.cap"],
  ["a cap that is not in force yet", {}, cap(5), cap(9), "caps.tokens.cap"],
  ["the removal of a cap whose size is deferred", cap(5), cap(1), {}, { caps: [] }],
  ["a fee in a deferred currency", money("USD", "20"), money("EUR", "18"), money("EUR", "17"), "currency"],
  ["a removed model", models("a b"), models("a b c"), models("a c"), models("a")],
  ["an added model while all are allowed", {}, models("a"), models("a b"), {}],
  ["a removed model while all are allowed", {}, models("a b"), models("a"), "models"],
  ["a list that has a deferred model", models("a"), {}, models("a b"), "models"],
])("an immediate edit of %s", (_, own, before, after, expected) => {
  const termsOf = (fields: FieldValues) => ({ ...fields, limits: {} });
  const edit = { before: termsOf(before), after: termsOf(after) };
  const refused = findInseparableField(termsOf(own), edit);
  expect(refused ? Object.values(refused).join(".") : applyEdit(termsOf(own), edit)).toEqual(
    typeof expected === "string" ? expected : termsOf(expected),
  );
});
