import { type Infer, v } from "convex/values";
import { getOwnProperty } from "../../shared/own-value.ts";
import { isSameValue } from "../../shared/same-value.ts";
import { checkUnits } from "../../shared/units.ts";
import { type FeeBasis, isYearly } from "./fees.ts";
import { FIELD_NAMES, type FieldName, type PlanTerms } from "./fields.ts";
import { SEATS_MAX } from "./seats.ts";
import { FEATURE_CLICKS } from "../billing/features.ts";

/* An add-on is a plan that a customer has beside its own. It is billed like a plan per seat, with its count as the seats. */

/** The most kinds of add-on that a customer can have, because an admission reads each one. */
export const ADD_ON_KINDS_MAX = 10;

/** Counts by the add-on's key. */
export const addOnsValidator = v.record(v.string(), v.number());
export type AddOns = Infer<typeof addOnsValidator>;

const ADD_ON_FIELDS: readonly FieldName[] = ["currency", "fee", "included", "limits", "flags"];

export function countOf(addOns: AddOns | null | undefined, key: string): number {
  return getOwnProperty(addOns ?? undefined, key) ?? 0;
}

/** Returns the counts as they are stored: sorted by key, without zeros, and undefined if none is left. */
export function storedAddOns(addOns: AddOns | null | undefined): AddOns | undefined {
  const held = Object.entries(addOns ?? {}).filter(([, count]) => count !== 0);
  return held.length === 0 ? undefined : Object.fromEntries(held.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

export function hasSameAddOns(one: AddOns | null | undefined, other: AddOns | null | undefined): boolean {
  return isSameValue(storedAddOns(one), storedAddOns(other));
}

/** Returns the key of an add-on whose count is lower in `after`, if there is one. */
export function findDecreasedAddOn(
  before: AddOns | undefined,
  after: AddOns | undefined,
): string | undefined {
  return Object.keys(before ?? {}).find((key) => countOf(after, key) < countOf(before, key));
}

export function findIncreasedAddOn(
  before: AddOns | undefined,
  after: AddOns | undefined,
): string | undefined {
  return findDecreasedAddOn(after, before);
}

/** Returns why a request's counts are invalid, or null. `name` is the request's field. */
export function addOnCountsError(name: string, addOns: AddOns | null | undefined): string | null {
  for (const [key, count] of Object.entries(addOns ?? {})) {
    const error = checkUnits(`${name}.${key}`, count, { maximum: SEATS_MAX });
    if (error !== null) return error.message;
  }
  return Object.keys(storedAddOns(addOns) ?? {}).length > ADD_ON_KINDS_MAX
    ? `${name} can have at most ${ADD_ON_KINDS_MAX} kinds of add-on. Combine some of them into one`
    : null;
}

/** Returns why these terms cannot be an add-on's, or null. `quantities` are the keys of the quantity features. */
export function addOnTermsError(terms: PlanTerms, quantities: readonly string[]): string | null {
  if (terms.fee === undefined) return 'An add-on needs a fee. For a free one, use an amount of "0"';
  if (terms.fee.perSeat)
    return "An add-on cannot have fee.perSeat. Its fee is charged for each one, so set its count in addOns";
  const metered = Object.keys(terms.limits).find((feature) => !quantities.includes(feature));
  if (metered === FEATURE_CLICKS)
    return "An add-on cannot have limits.clicks. Set it on a plan or a customer";
  if (metered !== undefined)
    return `An add-on cannot have limits.${metered}, which is metered. Use included.${metered}, which also raises the plan's limit`;
  const other = FIELD_NAMES.find(
    (name) => !ADD_ON_FIELDS.includes(name) && terms[name] !== undefined && !isSameValue(terms[name], {}),
  );
  return other === undefined
    ? null
    : `An add-on cannot have ${other}. It has only a fee, included, flags and the limits of quantities, so set ${other} on the plan`;
}

/** Whether both have a fee, in the same currency and for the same interval. An add-on fits only such a plan. */
export function isBilledAlike(one?: FeeBasis["terms"], other?: FeeBasis["terms"]): boolean {
  return (
    Boolean(one?.fee && other?.fee) && one?.currency === other?.currency && isYearly(one) === isYearly(other)
  );
}

/** Returns an add-on's terms as those of a plan per seat. */
export function asSeatTerms<Terms extends PlanTerms>(terms: Terms): Terms {
  const { fee, included: includedPerSeat } = terms;
  const perSeat = { fee: fee && { ...fee, perSeat: true }, includedPerSeat, prorateIncluded: true };
  return { ...terms, ...perSeat, included: undefined };
}

/** Undoes `asSeatTerms`. */
export function fromSeatTerms({ fee, includedPerSeat, ...terms }: PlanTerms): PlanTerms {
  return {
    ...terms,
    fee: fee && { ...fee, perSeat: undefined },
    included: includedPerSeat,
    prorateIncluded: undefined,
  };
}
