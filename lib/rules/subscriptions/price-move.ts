import fnv1a from "@sindresorhus/fnv1a";
import { differences } from "../pricing/edit.ts";
import { FIELDS, type PlanTerms } from "../pricing/fields.ts";
import { isOfUnits } from "../pricing/kept-terms.ts";

/* What the preview of a price move says, and how its confirmation names it. */

export const PORTAL_NOTE =
  "While a move is scheduled, Stripe's portal has no Cancel button. Subscribers can cancel on the hosted page or through your app, and you can cancel for them.";

/** Names the fee, prices and units that a move gives, by their hash. Flags and caps are not part of it. */
export function previewIdOf(plan: PlanTerms): string {
  const terms = differences({}, plan)
    .filter((each) => FIELDS[each.field].role === "price" || (isOfUnits(each, plan) && each.after !== null))
    .map(({ path, after }) => JSON.stringify([path, after]));
  return fnv1a(terms.toSorted().join(), { size: 64 }).toString(16).padStart(16, "0");
}
