import { type Cycle, periodOf } from "../../../lib/billing/cycle";
import { type FeeLine, feeLines, type FeeTerms } from "../../../lib/pricing/fees";
import { isSameValue } from "../../../lib/shared/same-value";
import type { PriceRow } from "../catalog/history";
import { isNextPlanDue } from "./nextPlan";
import type { AccountReader } from "./reader";
import { type AccountRow, accountRows, inOrderOfEffect, planRows } from "./revisions";

/** The fees that a customer owes for a cycle, from the history of its plans and seats and of their edits. */

type Charge = Pick<PriceRow, "fee" | "currency">;
type Row = AccountRow & Charge & Pick<PriceRow, "isDeferred">;

const chargeOf = ({ fee, currency }: Charge): Charge => (fee === undefined ? {} : { fee, currency });

/** False for a customer that was never on a plan with a fee, whose history need not be read. */
export async function mayOweFees(reader: AccountReader): Promise<boolean> {
  const { stored, nowMs } = reader;
  return stored.hadFee ?? (isNextPlanDue(stored, nowMs) || (await reader.plan())?.hadFee === true);
}

export async function feesOf(reader: AccountReader, cycle: Cycle): Promise<FeeLine[]> {
  const { account, nowMs } = reader;
  const { startMs } = cycle;
  if (startMs > Math.min(nowMs, account.deletedAtMs ?? Infinity) || !(await mayOweFees(reader))) return [];
  const own = await accountRows(reader, cycle);
  const planKeys = new Set(own.flatMap(({ planKey }) => planKey ?? []));
  const edits = await Promise.all([...planKeys].map((planKey) => planRows(reader, planKey, cycle)));
  const all = [...own, ...edits.flat()].toSorted(inOrderOfEffect);
  // In the millisecond of a deletion, an edit counts only if the customer changed after it.
  const lastOwn = all.findLastIndex((row) => own.includes(row));
  const rows = all.filter(
    ({ fromMs }, index) => index <= lastOwn || fromMs < (account.deletedAtMs ?? Infinity),
  );
  const { before, during } = split(rows, cycle);

  const newest = new Map<string | null, Charge>();
  let customer: Pick<AccountRow, "planKey" | "seats" | "isTrial"> = { planKey: null };
  let charge: Charge = {};
  /** Returns whether the row changes the customer's terms. */
  const apply = (row: Row, isInCycle: boolean): boolean => {
    if (own.includes(row)) {
      if (row.planKey !== customer.planKey) charge = newest.get(row.planKey) ?? {};
      customer = row;
      return true;
    }
    const isChanged = !isSameValue(chargeOf(row), newest.get(row.planKey) ?? {});
    newest.set(row.planKey, chargeOf(row));
    if (row.planKey !== customer.planKey || !isChanged || (isInCycle && row.isDeferred)) return false;
    charge = chargeOf(row);
    return true;
  };
  const termsFrom = (fromMs: number): FeeTerms[] => {
    const [{ planKey: plan, seats = 1, isTrial }, { fee, currency }] = [customer, charge];
    return plan !== null && !isTrial && fee && currency ? [{ fromMs, plan, seats, fee, currency }] : [];
  };

  for (const row of before) apply(row, false);
  // A change or deletion at the cycle's first instant replaces what the customer had before.
  const isReplaced =
    account.deletedAtMs === startMs ||
    during.some((row) => own.includes(row) && (row.restart !== undefined || row.fromMs === startMs));
  let history = isReplaced ? [] : termsFrom(startMs);
  let fromMs = startMs;
  for (const row of during) {
    fromMs = Math.max(fromMs, row.fromMs);
    if (!apply(row, true)) continue;
    const [terms] = termsFrom(fromMs);
    if (terms === undefined) continue;
    // Fees in two currencies cannot be compared, so an edit of the currency restates the plan's fee, as it does its prices.
    const { plan, fee, currency } = terms;
    history = history.map((each) =>
      each.plan === plan && each.currency !== currency ? { ...each, fee, currency } : each,
    );
    history.push(terms);
  }
  return feeLines(history, periodOf(account, cycle));
}

/** Rows in the millisecond of a restart belong to the cycle in which they were written. */
function split(rows: readonly Row[], { name, startMs, endMs }: Cycle): { before: Row[]; during: Row[] } {
  const indexOf = (matches: (row: Row) => boolean): number | undefined => {
    const index = rows.findIndex(matches);
    return index < 0 ? undefined : index;
  };
  const start =
    indexOf(({ restart }) => restart?.began === name) ?? indexOf(({ fromMs }) => fromMs >= startMs);
  const end = indexOf(({ restart }) => restart?.ended === name) ?? indexOf(({ fromMs }) => fromMs >= endMs);
  return { before: rows.slice(0, start), during: start === undefined ? [] : rows.slice(start, end) };
}
