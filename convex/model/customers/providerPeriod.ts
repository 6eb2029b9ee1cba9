import { cycleAt } from "../../../lib/rules/billing/cycle";
import type { ProviderPeriod } from "../../../lib/rules/billing/provider";
import { alignmentFor } from "../../../lib/rules/metering/provider-period";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { canFollowPeriod } from "../ledger/cycleAnchor";
import { queueCustomerRollup } from "../records/customerIndex";
import { setReviewFinding } from "../reviews/findings";
import { moveAnchorAtCycleStart, saveRestartedCycle, withRestartedCycle } from "./planChanges";

/**
 * Aligns the account's cycles with a period that the provider has started, for example at a plan change. Otherwise a
 * total would wait for the next period, which never comes if the plan changes again. Returns whether the cycles changed.
 * The caller must then reassign the entries since the period's start.
 */
export async function followProviderPeriod(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  period: ProviderPeriod,
  nowMs: number,
): Promise<boolean> {
  const { _id: accountId, cycleAnchorSource } = account;
  const { agreementId, startMs } = period;
  const alignment = alignmentFor(account, period, nowMs);
  if (alignment === null || !(await canFollowPeriod(ctx, account, agreementId, startMs))) return false;
  if (alignment.kind === "restart") {
    const restarted = withRestartedCycle(account, alignment.anchorMs, startMs);
    await saveRestartedCycle(ctx, account, { ...restarted, cycleAnchorSource }, startMs);
  } else await moveAnchorAtCycleStart(ctx, account, alignment.anchorMs, cycleAt(account, nowMs), nowMs);
  await setReviewFinding(ctx, "cycle_differs", { subject: accountId, accountId }, null, nowMs);
  await queueCustomerRollup(ctx, accountId, [cycleAt(account, nowMs).name]);
  return true;
}
