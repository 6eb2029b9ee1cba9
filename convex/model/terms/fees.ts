import { type Cycle, periodOf } from "../../../lib/billing/cycle";
import { type FeeLine, feeLines, type FeeTerms } from "../../../lib/billing/fees";
import type { PriceRow } from "../catalog/history";
import { isSameValue } from "../catalog/pricing";
import { isNextPlanDue } from "./nextPlan";
import type { AccountReader } from "./reader";
import { type AccountRow, accountRows, inOrderOfEffect, planRows } from "./revisions";

/** The fees that a customer owes for a cycle, from the history of its plans and seats and of their edits. */

type Charge = Pick<PriceRow, "fee" | "currency">;

const chargeOf = ({ fee, currency }: Charge = {}): Charge => (fee === undefined ? {} : { fee, currency });

/** False for a customer that was never on a plan with a fee, whose history need not be read. */
export async function mayOweFees(reader: AccountReader): Promise<boolean> {
  const { stored, nowMs } = reader;
  return stored.hadFee ?? (isNextPlanDue(stored, nowMs) || (await reader.plan())?.hadFee === true);
}

export async function feesOf(reader: AccountReader, cycle: Cycle): Promise<FeeLine[]> {
  const { account, nowMs } = reader;
  const { startMs } = cycle;
  const endMs = Math.min(cycle.endMs, account.deletedAtMs ?? Infinity);
  if (startMs > Math.min(nowMs, endMs) || !(await mayOweFees(reader))) return [];
  const own = await accountRows(reader, cycle);
  const isChangedAtStart = own.some(({ fromMs }) => fromMs === startMs);
  // A customer that is deleted at a cycle's first instant owes only for a plan or seats that it took at that instant.
  if (endMs === startMs && !isChangedAtStart) return [];
  const planKeys = new Set(own.flatMap(({ planKey }) => planKey ?? []));
  const edits = await Promise.all([...planKeys].map((planKey) => planRows(reader, planKey, cycle)));
  const rows = [...own, ...edits.flat()].filter(({ fromMs }) => fromMs <= endMs).toSorted(inOrderOfEffect);

  const newest = new Map<string | null, Charge>();
  const history: FeeTerms[] = [];
  let customer: Pick<AccountRow, "planKey" | "seats"> = { planKey: null };
  let charge: Charge = {};
  const note = (fromMs: number): void => {
    const { fee, currency } = charge;
    const { planKey: plan, seats = 1 } = customer;
    if (plan !== null && fee && currency) history.push({ fromMs, plan, seats, fee, currency });
  };
  // A change at the cycle's first instant replaces what the customer had before.
  let isStarted = isChangedAtStart;
  const start = (): void => {
    if (!isStarted) note(startMs);
    isStarted = true;
  };
  for (const row of rows) {
    const isInCycle = row.fromMs >= startMs;
    if (isInCycle) start();
    if (own.includes(row)) {
      if (row.planKey !== customer.planKey) charge = newest.get(row.planKey) ?? {};
      customer = row;
    } else {
      const edit = row as PriceRow;
      const isChanged = !isSameValue(chargeOf(edit), newest.get(edit.planKey) ?? {});
      newest.set(edit.planKey, chargeOf(edit));
      if (edit.planKey !== customer.planKey || !isChanged || (isInCycle && edit.isDeferred)) continue;
      charge = chargeOf(edit);
    }
    if (isInCycle) note(row.fromMs);
  }
  start();
  return feeLines(history, periodOf(account, cycle));
}
