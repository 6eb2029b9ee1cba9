import type { Value } from "convex/values";
import { getOwnProperty } from "../../shared/own-value.ts";
import {
  displayOf,
  formatAmount,
  formatFigure,
  formatNamedAmount,
  nameOfUnit,
  type Unit,
} from "../../shared/unit-text.ts";
import { formatMoney, isCurrency } from "../billing/money.ts";
import type { PriceRule } from "../billing/prices.ts";
import type { Cap } from "../gate/types.ts";
import { planMaxOverageOf } from "../pricing/coverage.ts";
import { type Difference, differences, type TermsEdit } from "../pricing/edit.ts";
import { type Fee, type FieldName, FIELDS, type PlanTerms } from "../pricing/fields.ts";
import type { CustomerSettings } from "../pricing/requests.ts";
import { withoutZeroCents } from "./price-per.ts";
import { capTermsText, ruleText, type UnitName } from "./price-sentence.ts";
import type { Text } from "../../shared/warning.ts";

/* Describes the fields of a plan or a customer in words. */

const CHOICES = { plan: "plan", seats: "seats", addOns: "add-ons", nextPlan: "scheduled change" } as const;

interface Part {
  readonly field: FieldName | keyof typeof CHOICES;
  /** The feature, flag or cap. */
  readonly key?: string;
}

/** Names a field, as in "price of tokens". */
export function describeField({ field, key = "" }: Part): string {
  const label = field in CHOICES ? CHOICES[field as keyof typeof CHOICES] : FIELDS[field as FieldName].label;
  return label.split("#").join(key || "a feature");
}

/** Whether a field's numbers are amounts of a feature. Those of `rollover` are cycles. */
export const isAmountField = (field: string): boolean =>
  Object.hasOwn(FIELDS, field) && FIELDS[field as FieldName].amount !== undefined;

/** Writes a text that has amounts: in whole units as the API's `message`, and as screens show them in `summary`. */
export function withAmounts(unitOf: UnitName, write: (unitOf: UnitName) => string, advice?: string): Text {
  const [whole, summary] = [write(String), write(unitOf)];
  if (advice !== undefined) return { message: `${whole}. ${advice}`, summary };
  return summary === whole ? { message: whole } : { message: whole, summary };
}

/** An amount for `withAmounts`: "1,500 units of credits" in the API's message, and "1.5 credits" on a screen. */
export function describeAmount(units: number, unit: Unit): string {
  return formatNamedAmount(units, typeof unit === "string" ? `units of ${unit}` : unit);
}

export function describeValue(
  { field, key = "" }: Part,
  value: Value | undefined,
  unitOf: UnitName,
  money: (amount: string) => string = String,
): string {
  const display = isAmountField(field) || field === "prices" ? displayOf(unitOf(key)) : undefined;
  if (value === null && field === "limits") return "unlimited";
  if (value === undefined || value === null) return field === "models" ? "all" : "none";
  if (typeof value === "number") return formatFigure(value, display);
  if (typeof value === "boolean") return value ? "on" : "off";
  if (field === "prices") {
    const text = ruleText(value as PriceRule, money, display);
    return typeof value === "object" && "tiers" in value ? `tiers (${text})` : text;
  }
  if (field === "caps") return capTermsText(value as Cap, unitOf);
  if (field === "fee") {
    const { amount, perSeat, per } = value as Fee;
    return `${money(amount)}${perSeat ? " per seat" : ""}${per ? ` a ${per}` : ""}`;
  }
  if (field === "nextPlan") {
    const { plan, seats, at } = value as NonNullable<CustomerSettings["nextPlan"]>;
    return `${plan ?? "no plan"}${seats ? ` with a seat count of ${seats}` : ""} on ${at}`;
  }
  if (typeof value === "string") return value;
  const parts = Array.isArray(value)
    ? (value as string[])
    : Object.entries(value).map((each) => each.join(" × "));
  return parts.join(" and ") || "none";
}

/** Describes a difference, as in "the price of tokens from 0.05 each to 5 each". */
export function describeDifference(
  part: Part & Record<"before" | "after", Value | undefined>,
  unitOf: UnitName,
): string {
  return `the ${describeField(part)} from ${describeValue(part, part.before, unitOf)} to ${describeValue(part, part.after, unitOf)}`;
}

type Priced = Pick<PlanTerms, "currency" | "fee">;

/** Names a field with its feature's name, as in "included credits". */
export function describeShownField({ field, key = "" }: Part, unitOf: UnitName): string {
  const isOfFeature = isAmountField(field) || field === "prices" || field === "rollover";
  return describeField({ field, key: isOfFeature ? nameOfUnit(unitOf(key)) : key });
}

/** Like `describeValue`, but a fee or a price has the currency of `terms`. */
function describeShownValue(
  part: Part,
  value: Value | undefined,
  { currency = "" }: Priced,
  unitOf: UnitName,
): string {
  const money = (amount: string): string => withoutZeroCents(formatMoney(amount, currency));
  return describeValue(part, value, unitOf, isCurrency(currency) ? money : String);
}

/** Describes both sides of a change, as in ["$20", "$30"]. */
export function describeChange(change: Difference, edit: TermsEdit, unitOf: UnitName): [string, string] {
  const { field, key } = change;
  const describe = (side: "before" | "after"): string => {
    const terms = edit[side];
    const isStopped = field === "limits" && change[side] === null && planMaxOverageOf(terms, key) === 0;
    const value = field === "maxOverage" ? planMaxOverageOf(terms, key) : change[side];
    return isStopped ? "the included units" : describeShownValue(change, value, terms, unitOf);
  };
  return [describe("before"), describe("after")];
}

/** Describes the value that `terms` have where `change` is. */
export function describeValueIn(terms: PlanTerms, change: Difference, unitOf: UnitName): string {
  const { after } = differences({}, terms).find(({ path }) => path === change.path) ?? {};
  return describeChange({ ...change, after }, { before: terms, after: terms }, unitOf)[1];
}

/** Returns the differences that a reader would see. A subscription can write "20.00" for "20", which is none. */
export function visibleChanges(before: PlanTerms, after: PlanTerms, unitOf: UnitName): Difference[] {
  return differences(before, after).filter((change) => {
    const [was, is] = describeChange(change, { before, after }, unitOf);
    // A first fee or price shows its currency, and a cap does not show its overrides.
    return change.field === "currency"
      ? Boolean(before.currency && after.currency)
      : was !== is || change.field === "caps";
  });
}

/** Describes an edit, as in "fee: $20 -> $30, included credits: 2,000 -> 3,000". */
export function describeChanges(before: PlanTerms, after: PlanTerms, unitOf: UnitName): string {
  const textOf = (change: Difference): string =>
    `${describeShownField(change, unitOf)}: ${describeChange(change, { before, after }, unitOf).join(" -> ")}`;
  return visibleChanges(before, after, unitOf).map(textOf).join(", ");
}

/** Describes a fee, price or units of `terms`, as in "$20" or "2,000 credits". Undefined for a value that they lack. */
export function describeKept(
  { field, key }: Pick<Difference, "field" | "key">,
  terms: PlanTerms,
  unitOf: UnitName,
): string | undefined {
  if (field === "fee") return terms.fee ? describeShownValue({ field }, terms.fee, terms, unitOf) : "no fee";
  const value = getOwnProperty(terms[field] as Record<string, Value> | undefined, key);
  const name = nameOfUnit(unitOf(key));
  if (value === undefined || value === null) return undefined;
  if (field === "prices") return `${name} at ${describeShownValue({ field, key }, value, terms, unitOf)}`;
  if (field === "rollover") return `a rollover of ${formatAmount(value as number, "cycles")} for ${name}`;
  const amount = formatNamedAmount(value as number, unitOf(key));
  return field === "includedPerSeat"
    ? `${amount} per seat`
    : field === "includedPerDay"
      ? `${amount} a day`
      : amount;
}
