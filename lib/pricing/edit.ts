import type { Value } from "convex/values";
import { isSameValue } from "../shared/same-value.ts";
import { FIELD_NAMES, type FieldName, FIELDS, mapFields, type PlanTerms } from "./fields.ts";

/* An immediate edit is made to a plan's newest version, but customers who await a deferred edit have an older one. */

export interface Edit {
  readonly before: PlanTerms;
  readonly after: PlanTerms;
}

/** Applies to `terms` what the edit changed, and nothing else. */
export function applyEdit(terms: PlanTerms, edit: Edit): PlanTerms {
  const { before, after } = edit;
  const merged = mapFields(FIELD_NAMES, (name) => mergeField(name, terms, edit)) as PlanTerms;
  // A fee is an amount of its currency, so the two change together.
  const [was, is] = [before, after].map(({ fee, currency }) => fee && { fee, currency });
  if (!isSameValue(was, is)) return { ...merged, fee: after.fee, currency: after.currency };
  return merged.fee === undefined ? merged : { ...merged, currency: terms.currency };
}

function mergeField(name: FieldName, terms: PlanTerms, { before, after }: Edit): Value | undefined {
  if (isSameValue(before[name], after[name])) return terms[name];
  const { merge } = FIELDS[name];
  if (merge === "value" || isSameValue(terms[name], before[name])) return after[name];
  const [parts, was, is] = [partsOf(name, terms), partsOf(name, before), partsOf(name, after)];
  for (const key of was.keys()) if (!is.has(key)) parts.delete(key);
  for (const [key, part] of is) if (!isSameValue(was.get(key), part)) parts.set(key, part);
  return Object.fromEntries(parts);
}

function partsOf(name: FieldName, terms: PlanTerms): Map<string, Value> {
  return new Map(Object.entries(terms[name] ?? {}));
}
