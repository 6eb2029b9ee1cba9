import {
  type Difference,
  differences,
  findInseparableField,
  type TermsEdit,
} from "../../../lib/rules/pricing/edit";
import { mustWait } from "../../../lib/rules/pricing/edit-time";
import type { PlanTerms } from "../../../lib/rules/pricing/fields";
import { withKeptTerms } from "../../../lib/rules/pricing/kept-terms";
import { isSameValue } from "../../../lib/shared/same-value";
import { withAdvice } from "../../../lib/shared/warning";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { quantityFeatures } from "./features";
import {
  endsVersion,
  findReturnedVersion,
  followsPlan,
  type GivenUnits,
  versionsGivenUnits,
  earlierVersionsOf,
  type KeptTerms,
} from "./keptTerms";
import { type LatestEdit, latestEditOf } from "./latestEdit";
import {
  checkImmediateEdit,
  findCustomerMovingToPlan,
  hasCustomers,
  refuseIfWaiting,
  someVersionInForce,
  termsBesideFee,
} from "./pendingEdits";
import { checkPlan } from "./planChecks";
import { type MergedPlan, mergePlanRequest, type PlanRequest } from "./planMerge";
import { findLocalPlan, viewPlan } from "./plans";
import { checkYearlyPlan } from "./yearlyPlans";

/** Decides what a request for a plan saves, and when that applies. It writes nothing. */

type Reader = Pick<QueryCtx, "db">;

export interface PlanDecision extends MergedPlan {
  readonly row: Doc<"plans"> | null;
  /** The edit that `correct` replaces. */
  readonly latest: LatestEdit | undefined;
  readonly correctsFee: boolean;
  /** The earlier versions whose stored units change. */
  readonly given: readonly GivenUnits[];
  /** The request was sent with `subscribers: "all"`. */
  readonly isForAllVersions: boolean;
  readonly isDeferred: boolean;
  /** The request left the time to Holdfast, so the controls of an edit that waits apply at once. */
  readonly isDefaultTime: boolean;
}

/** Throws `invalid` or `not_found`. */
export async function decidePlanEdit(
  ctx: Reader,
  request: PlanRequest,
  nowMs: number,
): Promise<PlanDecision> {
  const { key, form, effective, subscribers, correct = false, correctFee: correctsFee = false } = request;
  checkOptions(request);
  const row = await findLocalPlan(ctx, key);
  if (row === null && form === "patch") refuse("not_found", `No such plan: ${JSON.stringify(key)}`);
  if (row === null && correct)
    refuse("not_found", `"correct" needs an existing plan, and there is no ${JSON.stringify(key)}`);
  const latest = correct && row !== null ? await latestEditOf(ctx, row) : undefined;
  const base = latest?.base ?? row;
  const { plan, isStated, isOmitted } = await mergePlanRequest(ctx, base, request);
  await checkPlan(ctx, row, plan);

  const isDefaultTime = effective === undefined && !correctsFee && latest?.earlier !== null;
  const merged = {
    row,
    plan,
    isStated,
    isOmitted,
    latest,
    correctsFee,
    isDefaultTime,
    isForAllVersions: subscribers === "all",
  };
  if (row === null || base === null) {
    await checkYearlyPlan(ctx, null, plan, true);
    return { ...merged, given: [], isDeferred: false };
  }
  const edit = { before: base, after: plan, correct, correctFee: correctsFee };
  const edited = new Set(differences(base, plan).map(({ path }) => path));
  const isGiven = (change: Difference): boolean => edited.has(change.path) || isStated(change);
  const given = await versionsGivenUnits(ctx, row, edit, subscribers && isGiven);
  const isDeferred = isDefaultTime
    ? await harmsCustomers(ctx, row, edit, given, nowMs)
    : effective === "next_cycle";
  if (isDeferred && latest?.earlier === null)
    refuse(
      "invalid",
      withAdvice(
        "This would correct the plan's first terms, so customers have no earlier ones to keep. Apply it now instead",
        'Omit either "correct" or "effective"',
      ),
    );
  await checkYearlyPlan(ctx, row, plan, !(correct || correctsFee || isDeferred));
  if (!isDeferred) await checkImmediateEdit(ctx, row, edit, nowMs);
  // A price list repeats every plan, so its unchanged ones ask for nothing.
  const isRepeat = form !== "file" && !correct && !correctsFee && given.length === 0;
  if (effective === "now" && isRepeat && isSameValue(viewPlan(row), plan))
    await refuseIfWaiting(ctx, row, isStated, nowMs);
  return { ...merged, given, isDeferred };
}

function checkOptions({ effective, correct, correctFee }: PlanRequest): void {
  if (correctFee && effective === "next_cycle")
    refuse(
      "invalid",
      withAdvice(
        "A correction of the fee changes the open cycle, so it cannot be deferred",
        'Omit either correctFee or "effective": "next_cycle"',
      ),
    );
  if (correct && correctFee) refuse("invalid", "Send either correct or correctFee");
}

/**
 * Whether an edit that applied at once would be worse for a customer, on whichever terms it is. Lowering a deferred
 * price from $0.50 to $0.06 is a rise for the customers that still pay $0.05.
 */
async function harmsCustomers(
  ctx: Reader,
  row: Doc<"plans">,
  edit: TermsEdit & { readonly correct: boolean },
  given: readonly GivenUnits[],
  nowMs: number,
): Promise<boolean> {
  if (differences(edit.before, edit.after).length + given.length === 0) return false;
  // A correction also reaches customers that have left the plan. A scheduled move can be due before it is stored.
  const isUsed =
    edit.correct || (await hasCustomers(ctx, row)) || (await findCustomerMovingToPlan(ctx, row.key));
  if (!isUsed) return false;
  const quantities = await quantityFeatures(ctx);
  const isWorse = (before: PlanTerms, after: PlanTerms): boolean =>
    mustWait(before, { before, after }, quantities);
  if (isWorse(edit.before, edit.after) || given.some(({ before, terms }) => isWorse(before, terms)))
    return true;
  // A return to an earlier version reaches the subscribers that kept its units.
  const earlier = endsVersion(row, edit.after) ? await earlierVersionsOf(ctx, row) : [];
  const returned = findReturnedVersion(earlier, edit.after);
  if (returned && !followsPlan(returned, row) && isWorse(withKeptTerms(edit.after, returned, 1), edit.after))
    return true;
  // A version that stops following the plan returns to the units that it bought, unless the edit stores others.
  const returnsToOwn = (kept: KeptTerms): boolean =>
    followsPlan(kept, row) &&
    !followsPlan(kept, edit.after) &&
    !given.some(({ version }) => version === kept.version);
  if (earlier.some((kept) => returnsToOwn(kept) && isWorse(row, withKeptTerms(edit.after, kept, 1))))
    return true;
  return await someVersionInForce(
    ctx,
    row,
    nowMs,
    edit.correct,
    ({ terms }) =>
      mustWait(terms, edit, quantities) || findInseparableField(termsBesideFee(terms, edit), edit) !== null,
  );
}
