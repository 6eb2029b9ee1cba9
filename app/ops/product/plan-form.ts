import type { LocalPlan } from "../../../convex/model/catalog/plans.ts";
import { type Feature, KEY_PATTERN, KEY_RULE } from "../../../lib/billing/features.ts";
import { CURRENCY_PATTERN } from "../../../lib/billing/money.ts";
import { type PricePer, unitPriceOf } from "../../../lib/business/price-per.ts";
import { parseUnits } from "../../components/parse-units.ts";

/** Reads the feature and plan forms by the backend's rules, so that an invalid one is never sent. */

type Errors = Record<string, string>;
type PlanFields = Pick<LocalPlan, "key" | "name" | "limits" | "currency" | "prices"> & {
  included: LocalPlan["included"] | null;
};

/** A disabled or absent field is empty. */
const textOf = (form: FormData, name: string): string => ((form.get(name) as string | null) ?? "").trim();

/** `taken` has the keys of the other features or plans. */
export function readKeyAndName(form: FormData, taken: readonly string[]): Feature & { errors: Errors } {
  const [key, name] = [textOf(form, "key"), textOf(form, "name")];
  const errors: Errors = {};
  if (!KEY_PATTERN.test(key)) errors["key"] = `The key ${KEY_RULE}.`;
  if (taken.includes(key)) errors["key"] = "This key is already in use.";
  if (name === "") errors["name"] = "Enter a name.";
  return { key, name, errors };
}

export function readPlanForm(
  form: FormData,
  features: readonly Feature[],
  taken: readonly string[],
  stored?: LocalPlan,
): { plan: PlanFields; errors: Errors } {
  const { errors, ...named } = readKeyAndName(form, taken);
  const unitsIn = (field: string): number | undefined => {
    const parsed = parseUnits(textOf(form, field));
    if (parsed.kind === "invalid") errors[field] = parsed.message;
    return parsed.kind === "units" ? parsed.units : undefined;
  };
  const limits: LocalPlan["limits"] = {};
  const included: Record<string, number> = {};
  // The form has no fields for tiers and packages, so it keeps them.
  const prices = Object.fromEntries(
    Object.entries(stored?.prices ?? {}).filter(([, rule]) => typeof rule === "object"),
  );
  for (const { key } of features) {
    const limit = form.has(`unlimited:${key}`) ? null : unitsIn(`limit:${key}`);
    if (limit !== undefined) limits[key] = limit;
    const units = unitsIn(`included:${key}`);
    if (units !== undefined) included[key] = units;
    const typed = textOf(form, `price:${key}`);
    const price = unitPriceOf(typed, (textOf(form, `per:${key}`) || "unit") as PricePer);
    if (price !== null) prices[key] = price;
    else if (typed !== "")
      errors[`price:${key}`] = "Enter a number such as 2.50, with at most 14 decimal places per unit.";
  }
  const hasPrices = Object.keys(prices).length > 0;
  const currency = textOf(form, "currency").toUpperCase() || undefined;
  if (currency === undefined ? hasPrices : !CURRENCY_PATTERN.test(currency))
    errors["currency"] = "Enter the three-letter currency code of the prices, such as USD.";
  const terms = {
    included: Object.keys(included).length > 0 ? included : null,
    prices: hasPrices ? prices : undefined,
  };
  return { plan: { ...named, limits, currency, ...terms }, errors };
}
