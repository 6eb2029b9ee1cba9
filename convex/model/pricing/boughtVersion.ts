import type { PlanChoice, PlanEdit } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import { findKeptVersion, FIRST_VERSION, keptHistoryOf, termsOfVersion } from "../catalog/keptTerms";
import type { AccountReader } from "./reader";

/** Shows a plan or an add-on to a subscriber as the version that it bought. The rule is in lib/rules/pricing/kept-terms.ts. */

function chosenVersionOf({ subscribedMeters, versions }: PlanChoice, key: string): number | undefined {
  return subscribedMeters && (versions ? getOwnProperty(versions, key) : FIRST_VERSION);
}

/** Returns the newest terms of the bought version. It reads nothing if that is the listed one. */
export async function planAsBought(
  reader: AccountReader,
  plan: Doc<"plans">,
  choice: PlanChoice,
): Promise<Doc<"plans">> {
  const version = chosenVersionOf(choice, plan.key);
  if (version === undefined || version === plan.version) return plan;
  const kept = await reader.once(`kept ${plan.key} ${version}`, () =>
    findKeptVersion(reader.ctx, plan, version),
  );
  return kept ? termsOfVersion(plan, kept, choice.seats) : plan;
}

/** Returns the plan's edits with the terms of the bought version, wherever the plan had gone on to another version. */
export async function editsAsBought(
  reader: AccountReader,
  plan: Doc<"plans">,
  choice: PlanChoice,
  edits: PlanEdit[],
): Promise<PlanEdit[]> {
  const version = chosenVersionOf(choice, plan.key);
  if (version === undefined) return edits;
  const rows = await reader.once(`kept history ${plan.key} ${version}`, () =>
    keptHistoryOf(reader.ctx, plan, version),
  );
  return edits.map((edit) => {
    const kept = rows.find(({ priceRevision = 0 }) => priceRevision < (edit.terms.priceRevision ?? 0));
    return kept ? { ...edit, terms: termsOfVersion(edit.terms, kept, choice.seats) } : edit;
  });
}
