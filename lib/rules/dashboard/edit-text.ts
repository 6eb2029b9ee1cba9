import type { Value } from "convex/values";
import type { PriceRule } from "../billing/prices.ts";
import type { Cap } from "../gate/types.ts";
import { type Fee, type FieldName, FIELDS } from "../pricing/fields.ts";
import type { CustomerSettings } from "../pricing/requests.ts";
import { capTermsText, ruleText } from "./price-sentence.ts";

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

export function describeValue(field: Part["field"], value: Value | undefined): string {
  if (value === null && field === "limits") return "unlimited";
  if (value === undefined || value === null) return field === "models" ? "all" : "none";
  if (typeof value === "number") return value.toLocaleString("en-US");
  if (typeof value === "boolean") return value ? "on" : "off";
  if (field === "prices") {
    const text = ruleText(value as PriceRule, String);
    return typeof value === "object" && "tiers" in value ? `tiers (${text})` : text;
  }
  if (field === "caps") return capTermsText(value as Cap, String);
  if (field === "fee") {
    const { amount, perSeat, per } = value as Fee;
    return `${amount}${perSeat ? " per seat" : ""}${per ? ` a ${per}` : ""}`;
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
export function describeDifference(part: Part & Record<"before" | "after", Value | undefined>): string {
  const { field, before, after } = part;
  return `the ${describeField(part)} from ${describeValue(field, before)} to ${describeValue(field, after)}`;
}
