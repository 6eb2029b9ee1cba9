import { isDeepStrictEqual } from "node:util";
import { planOverageOf, withoutExtraFreeUnits } from "./free-usage.ts";
import type { PlanRequest, PriceSetting } from "./operations.ts";

/** One version of a plan. */
export interface Plan extends PlanRequest {
  /** Features that have had a price above 0. */
  readonly charged: ReadonlySet<string>;
  /**
   * Features whose usage from before they had a price stays free. Each got its first price above 0, in this version or
   * an earlier one, while the plan had or gained included units for it, or by default while it allowed no overage.
   */
  readonly freeSoFar: readonly string[];
  /** Whether the plan's latest price list has any prices. */
  readonly hasPrices: boolean;
  /** The yearly fee that the customer had before the plan's fee was corrected. */
  readonly signedFee?: PlanRequest["fee"];
  /** The listed fee before its latest change. */
  readonly replacedFee?: PlanRequest["fee"];
  /** Counts the changes of the listed fee that were not corrections. */
  readonly feeEditCount: number;
}

export interface PlanEditVersions {
  readonly before: Plan;
  readonly after: Plan;
}

export function nextPlanVersion(before: Plan | undefined, request: PlanRequest): Plan {
  const priced = Object.keys(request.prices ?? {}).filter(
    (feature) => featurePriceOf(request, feature) !== 0,
  );
  const freeSoFar = priced.filter(
    (feature) =>
      !before?.charged.has(feature) &&
      ((request.isDefaultTime && planOverageOf(before, feature) === 0) ||
        [before, request].some(
          (each) =>
            each?.included?.[feature] || each?.includedPerSeat[feature] || each?.includedPerDay?.[feature],
        )),
  );
  const isFeeEdited = !isDeepStrictEqual(before?.fee, request.fee);
  return {
    ...request,
    replacedFee: isFeeEdited ? before?.fee : before?.replacedFee,
    feeEditCount: (before?.feeEditCount ?? 0) + Number(isFeeEdited && !request.correctFee),
    charged: new Set([...(before?.charged ?? []), ...priced]),
    freeSoFar: [...(before?.freeSoFar ?? []), ...freeSoFar],
    hasPrices: Object.keys(request.prices ?? {}).length > 0,
  };
}

export function changesPrices({ before, after }: PlanEditVersions): boolean {
  return !isDeepStrictEqual(before.prices ?? {}, after.prices ?? {});
}

/**
 * Applies an immediate plan edit to a customer's version of the plan. Only the values that the edit changes are copied.
 * The edited plan's other values may include a deferred change, which must not apply yet.
 */
export function applyPlanEdit(plan: Plan, edit: PlanEditVersions, seats: number): Plan {
  const { before, after } = edit;
  const pick = <Value>(own: Value, was: Value, is: Value): Value => (isDeepStrictEqual(was, is) ? own : is);
  const byFeature = <Value>(
    valuesOf: (each: Plan) => Readonly<Record<string, Value>> | null | undefined,
  ): Record<string, Value> => {
    const [own, was, is] = [valuesOf(plan) ?? {}, valuesOf(before) ?? {}, valuesOf(after) ?? {}];
    const values = Object.keys({ ...own, ...was, ...is }).map((key) => [
      key,
      pick(own[key], was[key], is[key]),
    ]);
    return Object.fromEntries(values.filter(([, value]) => value !== undefined)) as Record<string, Value>;
  };
  const mixed = {
    ...after,
    limits: byFeature(({ limits }) => limits),
    prices: byFeature(({ prices }) => prices),
    included: byFeature(({ included }) => included),
    includedPerSeat: byFeature(({ includedPerSeat }) => includedPerSeat),
    includedPerDay: byFeature(({ includedPerDay }) => includedPerDay),
    maxOverage: byFeature(({ maxOverage }) => maxOverage),
    rollover: byFeature(({ rollover }) => rollover),
    prorateIncluded: pick(plan.prorateIncluded, before.prorateIncluded, after.prorateIncluded),
    fee: pick(plan.fee, before.fee, after.fee),
    ...(after.fee?.per && yearlyFeeAfter(plan, after, seats)),
    freeSoFar: [
      ...plan.freeSoFar,
      ...after.freeSoFar.filter((feature) => !before.freeSoFar.includes(feature)),
    ],
    hasPrices: changesPrices(edit) ? after.hasPrices : plan.hasPrices,
  };
  return withoutExtraFreeUnits(mixed, plan, after, seats);
}

/** A customer keeps its yearly fee through an edit. A correction of that same fee replaces it if it is lower. */
function yearlyFeeAfter(own: Plan, after: Plan, seats: number): Pick<Plan, "fee" | "signedFee"> {
  const corrected = own.feeEditCount === after.feeEditCount ? own.signedFee : undefined;
  const hadMistake = corrected !== undefined || isDeepStrictEqual(own.fee, after.replacedFee);
  if (!after.correctFee || !hadMistake) return { fee: own.fee, signedFee: corrected };
  const signedFee = corrected ?? own.fee;
  const centsOf = (fee: Plan["fee"]): number =>
    amountToCents(fee?.amount ?? null) * (fee?.perSeat ? seats : 1);
  return { signedFee, fee: centsOf(after.fee) < centsOf(signedFee) ? after.fee : signedFee };
}

/** A price in a form that can be compared with `===`: cents per unit, or the JSON of a package or tiered price. */
export type Price = number | string;

export function featurePriceOf(plan: PlanRequest | null, feature: string): Price | undefined {
  const price = plan?.prices?.[feature];
  return typeof price === "string" ? amountToCents(price) : JSON.stringify(price);
}

export function amountToCents(amount: string | null): number {
  return Math.round(Number(amount) * 100);
}

/**
 * Returns the price of `units` in cents, adding up one unit at a time. Tiered and package prices also depend on
 * `beforeUnits`, the number of earlier units, and on `allUnits`, the total.
 */
export function priceUnitsInCents(
  price: Price,
  units: number,
  beforeUnits: number,
  allUnits: number,
): number {
  if (typeof price === "number") return price * units;
  const setting = JSON.parse(price) as Exclude<PriceSetting, string>;
  let cents = 0;
  for (let unit = beforeUnits + 1; unit <= beforeUnits + units; unit += 1) {
    if ("tiers" in setting) {
      const count = setting.mode === "volume" ? allUnits : unit;
      cents += amountToCents(setting.tiers.find(({ upTo }) => upTo === null || count <= upTo)!.price);
    } else if ((unit - 1) % setting.perUnits === 0) cents += amountToCents(setting.price);
  }
  return cents;
}
