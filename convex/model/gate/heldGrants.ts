import { choosePaymentSources, type Payment, type PaymentSources } from "../../../lib/rules/gate/payers";
import { remainingUnits } from "../../../lib/rules/gate/quota";
import { RUNNING_JOBS_LISTED_MAX } from "../../../lib/rules/gate/running";
import { UNITS_MAX } from "../../../lib/shared/units";
import { findRunningJobs } from "../../lib/lookups";
import type { Terms } from "../pricing/terms";
import type { GateState } from "./state";

/**
 * Splits usage between the budget and the grants. While a job that another plan admitted or extended runs, usage without
 * a price takes the rest of its limit before the grants that jobs hold. Otherwise it would leave that job with a bill.
 */
export async function choosePayment(
  state: GateState,
  { feature, planKey, claim }: Terms,
  payers: PaymentSources,
  units: number,
): Promise<Payment> {
  const payment = choosePaymentSources(payers, units);
  if (payment.grants.length === 0 || payers.isPriced || planKey === null || claim !== undefined)
    return payment;
  let unheldUnits = 0;
  for (const grant of payers.grants)
    unheldUnits += Math.max(0, grant.units - ((await state.balance(grant.grantId))?.heldUnits ?? 0));
  const heldFreeUnits = Math.min(
    units - unheldUnits,
    remainingUnits(payers.limitUnits ?? UNITS_MAX, payers.budget),
  );
  if (heldFreeUnits <= payment.budgetUnits) return payment;
  // An expired job needs its grants until it is settled.
  const running = await state.once("jobs beside free usage", () =>
    findRunningJobs(state.ctx, state.account._id, RUNNING_JOBS_LISTED_MAX),
  );
  const spansChange = running.some(
    (job) => job.feature === feature && (job.planKey !== planKey || job.laterHolds !== undefined),
  );
  return spansChange ? choosePaymentSources({ ...payers, heldFreeUnits }, units) : payment;
}
