import { type Cycle, periodOf } from "../../../lib/billing/cycle";
import { type FeeLine, feeLines, yearlyFeeLines } from "../../../lib/pricing/fee-lines";
import { withSubscriberFees } from "../../../lib/pricing/subscriber";
import { termAt } from "../../../lib/pricing/term";
import { priceTimeline, subscriberChanges } from "./history";
import { isNextPlanDue } from "./nextPlan";
import type { AccountReader } from "./reader";

/** The fees that a customer owes for a cycle, from the history of its plans and seats and of their edits. */

/** False for a customer that was never on a plan with a fee, whose history need not be read. */
export async function mayOweFees(reader: AccountReader): Promise<boolean> {
  const { stored, nowMs } = reader;
  // A correction can give a fee to a plan that the customer has left.
  const hasMoved = (stored.planChangedAtMs ?? 0) > stored.createdAtMs || isNextPlanDue(stored, nowMs);
  return stored.hadFee ?? (hasMoved || (await reader.plan())?.hadFee === true);
}

export async function feesOf(reader: AccountReader, cycle: Cycle): Promise<FeeLine[]> {
  const { account, nowMs } = reader;
  if (cycle.startMs > Math.min(nowMs, account.deletedAtMs ?? Infinity) || !(await mayOweFees(reader)))
    return [];
  const timeline = await priceTimeline(reader, cycle);
  const periods = withSubscriberFees(timeline, await subscriberChanges(reader, cycle));
  return [
    ...feeLines(periods, periodOf(account, cycle)),
    ...yearlyFeeLines(timeline, termAt(account, cycle.startMs)),
  ];
}

/** Whether a subscription charged a fee that Holdfast cannot express, such as a weekly one. */
export async function hasUnknownFee(reader: AccountReader, cycle: Cycle): Promise<boolean> {
  return (await subscriberChanges(reader, cycle)).some(({ subscriber }) => subscriber?.fee === null);
}
