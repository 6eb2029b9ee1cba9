import { isSameValue } from "../../../lib/shared/same-value";
import { describeFields } from "../../../lib/rules/pricing/requests";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { writeAuditLog } from "../records/auditLog";
import { lastRowBefore, planSubject, recordPlanEdit } from "./history";
import { withdrawFromSale } from "./hostedPage";
import { customersOfPlan, findCustomerMovingToPlan } from "./pendingEdits";
import { decidePlanEdit, type PlanDecision } from "./planDecision";
import type { PlanRequest } from "./planMerge";
import { listPlans, type LocalPlan, requireStoredPlan, viewPlan } from "./plans";
import { writePlan } from "./planWrites";

/** Saves or deletes a plan. The gate reads plans directly, so new limits apply to the next request. */

/** Changes fields that are not terms, such as a plan's Stripe prices. */
export async function patchPlan(
  ctx: MutationCtx,
  patch: Pick<PlanRequest, "key" | "stripePriceIds" | "isDefault">,
  actor: string,
  nowMs: number,
): Promise<void> {
  await savePlan(ctx, await decidePlanEdit(ctx, { ...patch, form: "patch" }, nowMs), actor, nowMs);
}

export async function savePlan(
  ctx: MutationCtx,
  decision: PlanDecision,
  actor: string,
  nowMs: number,
): Promise<void> {
  const { row, plan, latest, given, isDeferred, correctsFee } = decision;
  if (plan.isDefault && !row?.isDefault) {
    const previous = (await listPlans(ctx)).find(({ isDefault }) => isDefault);
    if (previous !== undefined) await patchPlan(ctx, { key: previous.key, isDefault: false }, actor, nowMs);
  }
  const isNewCorrection = correctsFee
    ? !(await lastRowBefore(ctx, planSubject(plan.key), Infinity))?.correctsFee
    : latest?.earlier && (latest.earlier.correctsFee ?? isDeferred !== (latest.earlier.isDeferred ?? false));
  // Skip the write if nothing changed, because every request from the plan's customers reads this row and would
  // conflict with it.
  if (row !== null && !isNewCorrection && given.length === 0 && isSameValue(viewPlan(row), plan)) return;
  await writePlan(ctx, decision, nowMs);
  const details = {
    ...auditDetails(plan),
    ...(isDeferred && { effective: "next_cycle" }),
    ...(decision.isForAllVersions && { subscribers: "all" }),
    ...(latest && { correct: true }),
    ...(correctsFee && { correctFee: true }),
  };
  const before = row && auditDetails(row);
  await writeAuditLog(ctx, { actor, action: "plan_saved", accountId: null, details, before, nowMs });
}

/** Deletes a plan. Earlier statements keep their prices, which are stored separately from the plan. */
export async function deletePlan(ctx: MutationCtx, key: string, actor: string, nowMs: number): Promise<void> {
  const plan = await requireStoredPlan(ctx, key);
  if (plan.isAddOn && plan.hadAddOns)
    refuse(
      "plan_in_use",
      "Customers have had or scheduled this add-on, so it cannot be deleted. To stop selling it, remove it from their addOns",
    );
  const [customer] = await customersOfPlan(ctx, key, 1);
  if (customer !== undefined)
    refuse(
      "plan_in_use",
      `Move the plan's customers to another plan first, such as ${JSON.stringify(customer.externalId)}`,
    );
  const joining = await findCustomerMovingToPlan(ctx, key);
  if (joining !== null)
    refuse(
      "plan_in_use",
      `This plan is the nextPlan of customers, such as ${JSON.stringify(joining.externalId)}`,
    );
  await recordPlanEdit(ctx, plan, null, { nowMs });
  await ctx.db.delete(plan._id);
  await withdrawFromSale(ctx, "plans", key);
  const before = auditDetails(plan);
  await writeAuditLog(ctx, {
    actor,
    action: "plan_deleted",
    accountId: null,
    details: { key },
    before,
    nowMs,
  });
}

function auditDetails(plan: LocalPlan): Doc<"audit">["details"] {
  const { key, name, description, order, trialDays, stripePriceIds, isDefault, isAddOn } = plan;
  return {
    key,
    name,
    ...(description && { description }),
    ...(order !== undefined && { order }),
    ...(trialDays !== undefined && { trialDays }),
    ...describeFields(plan),
    ...(stripePriceIds && { stripePriceIds: stripePriceIds.join(", ") }),
    ...(isDefault && { isDefault }),
    ...(isAddOn && { isAddOn }),
  };
}
