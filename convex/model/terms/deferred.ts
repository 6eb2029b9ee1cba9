import type { Value } from "convex/values";
import { isSameValue } from "../../../lib/shared/same-value";
import { type PlanTerms, planSubject, planTermsOf } from "../catalog/history";
import type { AccountReader } from "./reader";
import { accountRows, inOrderOfEffect } from "./revisions";

/** A deferred edit reaches a customer at its next cycle, or when it joins the plan. Immediate edits reach it at once. */

export type EffectiveTerms = PlanTerms & { readonly baseRevision?: number };
type Fields = Readonly<Record<string, Value | undefined>>;

/** The fields that have one value for each feature or flag. */
const KEYED = ["limits", "included", "includedPerSeat", "prices", "flags", "lowBalance"];

/** `newest` is the plan as it was at `atMs`. Returns the same object if no deferred edit is pending for the customer. */
export async function withoutDeferredEdits(
  reader: AccountReader,
  planKey: string,
  newest: PlanTerms,
  atMs: number,
): Promise<EffectiveTerms> {
  const cycle = reader.cycleAt(atMs);
  const untilMs = atMs >= reader.nowMs ? Infinity : atMs;
  // Each row has the terms that an edit replaced.
  const ofCycle = await reader.once(`edits of ${planKey} ${cycle.name}`, () =>
    reader.ctx.db
      .query("earlierTerms")
      .withIndex("by_subject", (q) =>
        q.eq("subject", planSubject(planKey)).gte("untilMs", cycle.startMs).lt("untilMs", cycle.endMs),
      )
      .collect(),
  );
  const edits = ofCycle.filter((edit) => edit.untilMs <= untilMs);
  if (!edits.some(({ isDeferred }) => isDeferred)) return newest;
  const rows = (await accountRows(reader, cycle)).filter(({ fromMs }) => fromMs <= untilMs);
  const joined = rows.findLast(
    (row, index) =>
      row.restart?.began === cycle.name || (row.planKey === planKey && rows[index - 1]?.planKey !== planKey),
  );
  const first = edits.findIndex(
    ({ isDeferred, untilMs: fromMs, _creationTime }) =>
      isDeferred && (joined === undefined || inOrderOfEffect(joined, { fromMs, _creationTime }) < 0),
  );
  const base = edits[first];
  if (base === undefined) return newest;

  let terms: Fields = planTermsOf(base);
  for (const [index, edit] of edits.entries()) {
    if (index > first && !edit.isDeferred)
      terms = withEdit(terms, planTermsOf(edit), planTermsOf(edits[index + 1] ?? newest), KEYED);
  }
  const { priceRevision = 0 } = base;
  const baseRevision = priceRevision === (newest.priceRevision ?? 0) ? undefined : priceRevision;
  return { ...planTermsOf(terms as PlanTerms), priceRevision: newest.priceRevision, baseRevision };
}

/** Applies to `base` what changed from `before` to `after`, and nothing else. */
function withEdit(base: Fields, before: Fields, after: Fields, keyed: readonly string[]): Fields {
  const [result, was, is] = [
    new Map(Object.entries(base)),
    new Map(Object.entries(before)),
    new Map(Object.entries(after)),
  ];
  for (const name of new Set([...was.keys(), ...is.keys()])) {
    if (isSameValue({ value: was.get(name) }, { value: is.get(name) })) continue;
    const [own = {}, from = {}, to = {}] = [result, was, is].map(
      (terms) => terms.get(name) as Fields | undefined,
    );
    const value = keyed.includes(name) ? withEdit(own, from, to, []) : is.get(name);
    if (value === undefined) result.delete(name);
    else result.set(name, value);
  }
  return Object.fromEntries(result);
}
