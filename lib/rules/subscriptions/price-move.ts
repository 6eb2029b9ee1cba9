import { differences } from "../pricing/edit.ts";
import { FIELDS, type PlanTerms } from "../pricing/fields.ts";
import { isOfUnits } from "../pricing/kept-terms.ts";

/* What the preview of a price move says, and how its confirmation names it. */

export const PORTAL_NOTE =
  "While a move is scheduled, Stripe's portal has no Cancel button. Subscribers can cancel on the hosted page or through your app, and you can cancel for them.";

/** Names the fee, prices and units that a move gives, by their FNV-1a hash. Flags and caps are not part of it. */
export function previewIdOf(plan: PlanTerms): string {
  const terms = differences({}, plan)
    .filter((each) => FIELDS[each.field].role === "price" || (isOfUnits(each, plan) && each.after !== null))
    .map(({ path, after }) => JSON.stringify([path, after]));
  let hash = 0xcbf29ce484222325n;
  for (const byte of new TextEncoder().encode(terms.toSorted().join()))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash.toString(16).padStart(16, "0");
}
