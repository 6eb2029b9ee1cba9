import { RUNNING_JOBS_MAX } from "../../../lib/rules/billing/access";
import { type Cycle, cycleByName } from "../../../lib/rules/billing/cycle";
import { cyclesBetween } from "../../../lib/rules/dashboard/months";
import { capIdentity, capUnits } from "../../../lib/rules/gate/caps";
import { JOB_MS_MAX } from "../../../lib/rules/gate/lease";
import { type CapWindow, excessUnits, owedAfter } from "../../../lib/rules/gate/quota";
import type { Cap } from "../../../lib/rules/gate/types";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import { lastKnownUnits } from "../pricing/limits";
import { termsAt } from "../pricing/terms";
import type { BudgetRow, GateState } from "./state";

/*
 * Grants are shared with running jobs of ended cycles and of other cap windows. This file reads their counters and not
 * the jobs, because every step of a job would then conflict with an admission.
 */

/** The names of the cycles whose jobs can still run in `cycle`, oldest first. */
export function earlierCyclesOf(state: GateState, cycle: Cycle): string[] {
  const first = state.cycleAt(Math.max(state.account.createdAtMs, cycle.startMs - JOB_MS_MAX) - 1);
  return cyclesBetween(state.account, first.name, cycle.name).slice(0, -1);
}

/** Returns what the holds outside the current budget and `ownWindows` lack there, and so need from the grants. */
export async function otherExcessUnitsOf(
  state: GateState,
  feature: string,
  ownWindows: readonly CapWindow[],
): Promise<number> {
  let { heldUnits } = await state.budget(feature);
  let units = 0;
  for (const name of earlierCyclesOf(state, state.cycle)) {
    const budget = await state.budget(feature, name);
    if (budget.heldUnits === 0) continue;
    const { endMs } = must(cycleByName(state.account, name), `cycle ${name} does not exist`);
    const limit = await state.limitUnder(await termsAt(state, feature, endMs - 1));
    units += excessUnits(lastKnownUnits(limit) ?? Infinity, budget);
    heldUnits += budget.heldUnits;
  }
  for (const own of ownWindows) {
    // A hold in such a window is also one in a budget, so the counters show whether another window has any.
    if (own.cap.counts !== "plan" || own.heldUnits >= heldUnits) continue;
    for (const window of await heldWindowsOf(state, own.cap))
      if (window._id !== own.id) units += excessUnits(capUnits(own.cap, window.value), window);
  }
  return units;
}

/** Counts usage beyond an ended cycle's limit against the current one. A refund passes negative `units`. */
export async function addOwedUnits(state: GateState, feature: string, units: number): Promise<void> {
  const budget = await state.budget(feature);
  const owedUnits = owedAfter(budget, units) || undefined;
  if (owedUnits !== budget.owedUnits) state.changedBudgets.add(Object.assign(budget, { owedUnits }));
}

/**
 * Whether a job of this budget can have added to the current cycle's `owedUnits`. Without this check, refunding 500 units
 * of April would free the 500 that June owes for a job of May.
 */
export function mayHaveLeftDebt({ account, cycle }: GateState, budget: BudgetRow): boolean {
  const { endMs } = must(cycleByName(account, budget.cycle), `cycle ${budget.cycle} does not exist`);
  const gapMs = cycle.startMs - endMs;
  // After a restart, a cycle can be so short that a job outlasts it.
  return gapMs === 0 || (gapMs > 0 && gapMs < JOB_MS_MAX && Boolean(budget.nextCycleUnits));
}

/** Includes the windows that this transaction has changed, which the index does not show yet. */
async function heldWindowsOf(state: GateState, cap: Cap): Promise<Set<Doc<"capWindows">>> {
  const [{ feature }, identity] = [cap, capIdentity(cap)];
  const stored = await state.once(`held windows ${feature} ${identity}`, async () => {
    const rows = await state.ctx.db
      .query("capWindows")
      .withIndex("by_held", (q) =>
        q.eq("accountId", state.account._id).eq("feature", feature).eq("cap", identity).gt("heldUnits", 0),
      )
      .order("desc")
      .take(RUNNING_JOBS_MAX);
    return await Promise.all(rows.map((row) => state.track(row)));
  });
  const changed = [...state.changedBalances].flatMap((row) =>
    "cap" in row && row.feature === feature && row.cap === identity ? row : [],
  );
  return new Set([...stored, ...changed]);
}
