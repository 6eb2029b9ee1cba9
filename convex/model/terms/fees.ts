import { type Cycle, periodOf } from "../../../lib/billing/cycle";
import { type FeeLine, feeLines } from "../../../lib/pricing/fees";
import { priceTimeline } from "./history";
import { isNextPlanDue } from "./nextPlan";
import type { AccountReader } from "./reader";

/** The fees that a customer owes for a cycle, from the history of its plans and seats and of their edits. */

/** False for a customer that was never on a plan with a fee, whose history need not be read. */
export async function mayOweFees(reader: AccountReader): Promise<boolean> {
  const { stored, nowMs } = reader;
  return stored.hadFee ?? (isNextPlanDue(stored, nowMs) || (await reader.plan())?.hadFee === true);
}

export async function feesOf(reader: AccountReader, cycle: Cycle): Promise<FeeLine[]> {
  const { account, nowMs } = reader;
  if (cycle.startMs > Math.min(nowMs, account.deletedAtMs ?? Infinity) || !(await mayOweFees(reader)))
    return [];
  return feeLines(await priceTimeline(reader, cycle), periodOf(account, cycle));
}
