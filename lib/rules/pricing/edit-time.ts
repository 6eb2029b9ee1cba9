import { getOwnProperty } from "../../shared/own-value.ts";
import { isFreePlan } from "../billing/prices.ts";
import {
  featuresOf,
  freeUnitsOf,
  hasPrice,
  includedUnitsOf,
  isBilled,
  keptFreeOf,
  usagePatternsOf,
} from "./coverage.ts";
import {
  applyChanges,
  applyEdit,
  type Difference,
  differences,
  type TermsEdit,
  withFeatureOf,
} from "./edit.ts";
import { raisesFee, type ValueChange } from "./effects.ts";
import { hasFee } from "./fees.ts";
import { FIELDS, type PlanTerms } from "./fields.ts";
import { offers } from "./kept-terms.ts";
import { SEAT_EXTREMES } from "./seats.ts";

/* Decides which changes of an edit wait for a customer's next cycle. `terms` are those that the customer has. */

export const canBeControl = ({ field }: Difference): boolean =>
  field === "limits" || FIELDS[field].role === "control";

/** Whether a change applies at once, although the rest of its edit waits. `listed` is the plan after the edit. */
function isControl(change: Difference, terms: PlanTerms, listed: PlanTerms, seats: number): boolean {
  const { field, key, before, after } = change;
  if (field !== "limits" && field !== "maxOverage") return FIELDS[field].role === "control";
  if (field === "limits" && (before === 0 || after === 0)) return true;
  if (field === "limits" && after === undefined && hasFee(terms)) return false;
  // A ceiling is a control as long as it moves no units that a fee buys.
  const freeIn = (each: PlanTerms): number => freeUnitsOf(each, key, seats);
  const [own, changed] = [freeIn(terms), freeIn(applyChanges(terms, [change]))];
  if (changed > own) return !hasFee(terms) && !hasFee(listed);
  return changed >= (field === "limits" && hasFee(terms) ? own : Math.min(own, freeIn(listed)));
}

/** Returns the changes from `before` to `after` that take something from a customer. */
export function lossesOf(before: PlanTerms, after: PlanTerms, quantities: readonly string[]): Difference[] {
  return differences(before, after).filter(({ field, key, before: was, after: is }) =>
    FIELDS[field].isWorse({
      key,
      isQuantity: quantities.includes(key),
      was,
      is,
      before,
      after,
    } as ValueChange),
  );
}

/**
 * Whether an edit must wait: it makes a fee, a price or units worse, or it gives units to a customer that still waits for
 * the higher fee that they come with, or it cannot be mixed with the terms that a customer still has.
 */
export function mustWait(terms: PlanTerms, edit: TermsEdit, quantities: readonly string[]): boolean {
  const after = applyAtOnce(terms, edit, 1);
  if (isFreePlan(terms) && isFreePlan(edit.after)) return false;
  const canWait = (change: Difference): boolean =>
    SEAT_EXTREMES.some((seats) => !isControl(change, terms, edit.after, seats));
  if (lossesOf(terms, after, quantities).some(canWait)) return true;
  if (isOutsideBoth(after, terms, edit.after)) return true;
  return (
    raisesFee({ before: after, after: edit.after }) &&
    differences(terms, after).some(
      (change) => FIELDS[change.field].role === "units" && offers(terms, change.key) && canWait(change),
    )
  );
}

/** Whether a mixture includes more units than both versions, or loses its overage before it gets the listed units. */
function isOutsideBoth(mixed: PlanTerms, own: PlanTerms, listed: PlanTerms): boolean {
  const all = [mixed, own, listed];
  return [...new Set(all.flatMap(featuresOf))].some((feature) => {
    const losesOverage = isBilled(own, feature) && !hasPrice(mixed, feature);
    return usagePatternsOf(all, feature).some((pattern) =>
      SEAT_EXTREMES.some((seats) => {
        const [units = 0, ownUnits = 0, listedUnits = 0] = all.map((each) =>
          includedUnitsOf(each, feature, seats, pattern),
        );
        return units > Math.max(ownUnits, listedUnits) || (losesOverage && units < listedUnits);
      }),
    );
  });
}

/** Returns `terms` with every value that an edit changes. */
export function applyAtOnce(terms: PlanTerms, edit: TermsEdit, seats: number): PlanTerms {
  const [own, was, is] = [keptFreeOf(terms), keptFreeOf(edit.before), keptFreeOf(edit.after)];
  const keptFree: Record<string, number | null> = {};
  for (const key of Object.keys({ ...own, ...is })) {
    const isSame =
      getOwnProperty(was, key) === getOwnProperty(is, key) &&
      isBilled(edit.before, key) === isBilled(edit.after, key);
    const units = getOwnProperty(isSame ? own : is, key);
    if (units !== undefined) keptFree[key] = units;
  }
  return withoutGifts({ ...applyEdit(terms, edit), keptFree }, terms, edit.after, seats);
}

/** Returns `terms` with only the controls of an edit. */
export function applyControls(terms: PlanTerms, edit: TermsEdit, seats: number): PlanTerms {
  const changes = differences(terms, applyEdit(terms, edit));
  const controls = changes.filter((change) => isControl(change, terms, edit.after, seats));
  return withoutGifts(applyChanges(terms, controls), terms, edit.after, seats);
}

/**
 * Values of two versions can give more together than either does, such as the old version's missing price and the new
 * one's limit of 100,000. Such a feature keeps its own ceilings, or takes the listed ones if it has lost its price.
 */
function withoutGifts(mixed: PlanTerms, own: PlanTerms, listed: PlanTerms, seats: number): PlanTerms {
  return [...new Set([mixed, own].flatMap(featuresOf))].reduce((terms, feature) => {
    const freeIn = (each: PlanTerms): number => freeUnitsOf(each, feature, seats);
    const mostUnits = Math.max(freeIn(own), freeIn(listed), includedUnitsOf(terms, feature, seats));
    if (freeIn(terms) <= mostUnits) return terms;
    const source = isBilled(own, feature) ? listed : own;
    const bounded = withFeatureOf(terms, source, feature, ({ field }) => FIELDS[field].amount === "ceiling");
    // Without included units, an unlimited feature would have no end.
    return freeIn(bounded) <= mostUnits
      ? bounded
      : { ...terms, limits: { ...terms.limits, [feature]: mostUnits } };
  }, mixed);
}
