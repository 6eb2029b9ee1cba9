import { v } from "convex/values";
import { marginOf, marginValidator } from "../../lib/rules/dashboard/margin";
import { operatorQuery } from "../lib/functions";
import { findAccount } from "../lib/lookups";
import { readRevenue } from "../model/dashboard/figures";
import { countCalls, totalsWithCalls } from "../model/dashboard/modelCosts";
import { findSummary } from "../model/dashboard/statementRollups";
import { GateState } from "../model/gate/state";
import { findRollup, findRollupState } from "../model/records/customerIndex";
import { readBilledStatement } from "../model/statements/statement";
import { cacheBustingArgs } from "../tables/validators";

export const experimental_reuseContext = true;

/** Model cost and margin. */

/** Returns the margin across all customers, or null until the rollup has computed every customer. */
export const ofAll = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.union(marginValidator, v.null()),
  handler: async (ctx) => {
    const state = await findRollupState(ctx);
    return state?.hasMonths && state.asOfMs !== null ? marginOf(state.totals) : null;
  },
});

/**
 * Returns one customer's current margin: the last rollup plus the calls since then. If there are too many such calls to
 * add up, returns the margin as of the last rollup.
 */
export const ofCustomer = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...cacheBustingArgs },
  returns: v.union(marginValidator.extend({ cycleEndMs: v.number() }), v.null()),
  handler: async (ctx, { accountId }) => {
    const account = await findAccount(ctx, accountId);
    if (account === null) return null;
    const state = new GateState(ctx, account, Date.now());
    const cycleEndMs = state.cycle.endMs;
    const row = await findRollup(ctx, account._id);
    const counted = await countCalls(state, row?.callTally);
    if (counted.isCounting && row?.callTally?.cycle === state.cycle.name)
      return { ...marginOf(row.totals), cycleEndMs };
    const current = await readBilledStatement(ctx, account, undefined, state.nowMs);
    const totals = await readRevenue(state, current);
    return { ...marginOf(totalsWithCalls(current.statement, totals, counted)), cycleEndMs };
  },
});

/** Returns the margin of one of a customer's earlier cycles, as of the last rollup. Null if that has no summary. */
export const ofCycle = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), cycle: v.string() },
  returns: v.nullable(marginValidator),
  handler: async (ctx, { accountId, cycle }) => {
    const account = await findAccount(ctx, accountId);
    const summary = account && (await findSummary(ctx, account._id, cycle));
    return summary && marginOf(summary.totals);
  },
});
