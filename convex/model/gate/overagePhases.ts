import {
  lineNameOf,
  overageSince,
  phaseOf,
  withOverage,
  withoutOverage,
} from "../../../lib/rules/gate/overage-phases";
import type { LineKey } from "../../../lib/rules/ledger/lines";
import type { UsageParts } from "../../../lib/rules/ledger/parts";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findBudget } from "../../lib/lookups";
import { meterFinderOf } from "../ledger/meters";
import type { Charge } from "./payment";
import type { GateState } from "./state";

/** Keeps a budget's `overagePhases` up to date. The rules are in lib/rules/gate/overage-phases.ts. */

/** Counts a charge that was just applied, and returns its phase. `sinceMs` is a job's start. */
export async function countInOveragePhase(
  state: GateState,
  { budget, terms }: Charge,
  parts: UsageParts,
  sinceMs?: number,
): Promise<number | undefined> {
  const phase = phaseOf(budget, parts);
  if (phase === 0) return undefined;
  const findMeter = await meterFinderOf(state, state.account, terms.feature);
  const { meter, line } = findMeter(terms, terms.atMs, sinceMs);
  const added = { phase, line: lineNameOf(meter, line), units: parts.units };
  budget.overagePhases = withOverage(budget.overagePhases, added);
  return phase;
}

/** Subtracts the units that a review has written off or carried over. Those are the latest of their line. */
export async function uncountReviewedOverage(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  line: LineKey,
  units: number,
): Promise<void> {
  const budget = await findBudget(ctx, meter.accountId, meter.feature, meter.cycle);
  if (budget?.overagePhases === undefined || units <= 0) return;
  const latest = overageSince(budget.overagePhases, 0, [lineNameOf(meter, line)]).toReversed();
  await ctx.db.patch(budget._id, { overagePhases: withoutOverage(budget.overagePhases, latest, units) });
}
