import type { ObjectType } from "convex/values";
import { isEmptyStatement } from "../../../lib/rules/statements/statement";
import { usedShareOf } from "../../../lib/rules/dashboard/limit-status";
import {
  sortLargestFirst,
  sumByKey,
  type Totals,
  withoutEmptyTotals,
} from "../../../lib/rules/dashboard/totals";
import { usageOf } from "../../../lib/rules/ledger/parts";
import type { figureFields } from "../../tables/business";
import type { BilledStatement } from "../statements/statement";
import { boughtVersionOf } from "../catalog/keptTerms";
import { mayHaveWaitingEdit } from "../catalog/termStart";
import type { GateState } from "../gate/state";
import { readCustomerStatus, readStage } from "./customerStatus";
import { chargesOf, planRevenueOf, revenuePartsOf } from "./revenue";

/** Computes one customer's dashboard figures, with the same code that its statement and the gate use. */

export type Figures = ObjectType<typeof figureFields>;

/** Reads the totals that a margin needs. It reads no refusals, so a live query does not rerun after each refusal. */
export async function readRevenue(state: GateState, { statement, billed }: BilledStatement): Promise<Totals> {
  return {
    charges: chargesOf(statement, billed),
    prepaid: {},
    counts: billed.some(({ amount }) => amount === null) ? { unpriced: "1" } : {},
    ...(await revenuePartsOf(state, statement)),
  };
}

/**
 * Reads a customer's figures. `dueAtMs` is when they will next change without any write, such as at the end of a cycle.
 * It is null for a customer with no usage, block or expiring grant.
 */
export async function readFigures(
  state: GateState,
  current: BilledStatement,
): Promise<Figures & { dueAtMs: number | null }> {
  const { statement } = current;
  const { status, gauge, balances, endsMs } = await readCustomerStatus(state);
  const revenue = await readRevenue(state, current);
  const prepaid = sumByKey(balances.map((each) => [each.feature, String(each.prepaidLeftUnits)]));
  const counts = { [status]: "1", ...revenue.counts };
  const [largest] = sortLargestFirst(revenue.charges);
  const hasActivity = balances.some((each) => each.usedUnits + each.prepaidUsedUnits > 0 || each.isExhausted);
  const plan = await state.plan();
  const isEditPending = mayHaveWaitingEdit(state.account, plan, state.cycle.startMs);
  const changesMs =
    hasActivity || !isEmptyStatement(statement) || isEditPending || revenue.packs
      ? [...endsMs, state.cycle.endMs]
      : endsMs;
  return {
    status,
    stage: await readStage(state),
    planVersion: plan ? boughtVersionOf(state.account, plan) : undefined,
    gauge,
    totals: { ...revenue, prepaid, counts, ...withoutEmptyTotals({ plans: await planRevenueOf(state) }) },
    currency: largest?.[0] ?? null,
    amount: Number(largest?.[1] ?? 0),
    usedUnits: statement.lines.reduce((total, line) => total + usageOf(line) - line.correctionUnits, 0),
    share: usedShareOf(gauge),
    dueAtMs: changesMs.length === 0 ? null : changesMs.reduce((a, b) => Math.min(a, b)),
  };
}
