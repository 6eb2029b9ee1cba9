import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { sumUnits } from "../../../lib/rules/gate/audit";
import { remainingUnits } from "../../../lib/rules/gate/quota";
import {
  addLaterWork,
  type FreeStay,
  refundFromStays,
  settleClaim,
  STAYS_MAX,
  staysBefore,
} from "../../../lib/rules/gate/free-stays";
import type { KeptParts } from "../../../lib/rules/ledger/parts";
import type { Doc } from "../../_generated/dataModel";
import { lastKnownUnits } from "../pricing/limits";
import type { Charge } from "./payment";
import type { BudgetRow, GateState } from "./state";

/**
 * Keeps a budget's `freeStays` up to date. The rules are in lib/rules/gate/free-stays.ts, and `regainedUnitsOf` in
 * jobAllowance.ts gives the units to a job.
 */

/** Counts the cycle's included units that a charge has just spent, and returns those that a running job can regain. */
export async function countRegainableUnits(
  state: GateState,
  charge: Charge,
  spentUnits: number,
): Promise<KeptParts["regainable"]> {
  const { budget, terms } = charge;
  const { freeStays } = budget;
  if (freeStays === undefined && (spentUnits === 0 || budget.heldUnits === 0)) return undefined;
  if (hasExternalProvider(state.account)) return undefined;
  const isPriced = await terms.isPriced();
  if (!isPriced && terms.claim === undefined) return await countFreeUsage(state, charge, spentUnits);
  const work = { spentUnits, prepaidUnits: sumUnits(charge.grants), isPriced };
  budget.freeStays &&= terms.claim
    ? settleClaim(budget.freeStays, terms.claim, work)
    : addLaterWork(budget.freeStays, work);
  return undefined;
}

/** Adds usage without a price to the current stay, as far as it would also have fitted after the running jobs. */
async function countFreeUsage(
  state: GateState,
  { budget, terms, grants }: Charge,
  spentUnits: number,
): Promise<KeptParts["regainable"]> {
  const { freeStays = [], heldUnits } = budget;
  const { planChangedAtMs = 0 } = state.account;
  // Spent rollover units take nothing from a job whose plan has no rollover.
  if (terms.hasRollover && budget.rolledUnits) {
    budget.freeStays &&= addLaterWork(freeStays, { spentUnits });
    return undefined;
  }
  const limitUnits = lastKnownUnits(await state.limitUnder(terms));
  const excessUnits = Math.max(0, budget.usedUnits + heldUnits - (limitUnits ?? Infinity));
  const unheldUnits = (await state.grants(terms.feature)).reduce(
    (sum, grant) => sum + remainingUnits(grant.units, grant),
    0,
  );
  const openUnits = Math.max(0, unheldUnits - sumUnits(grants));
  const units = Math.max(0, spentUnits - Math.max(0, excessUnits - openUnits));
  const stays = addLaterWork(staysBefore(freeStays, planChangedAtMs), { spentUnits: spentUnits - units }).map(
    (stay) => ({
      ...stay,
      grantUnits: Math.max(stay.grantUnits, Math.min(openUnits + stay.takenUnits, excessUnits)),
    }),
  );
  const stay = freeStays[stays.length] ?? newStay(Math.max(state.nowMs, planChangedAtMs));
  // Grants pay for all that is not included, except on a plan that has only a limit. See `freeUnitsBeforeGrants`.
  const isLimitFirst = !terms.listsIncluded && limitUnits !== null;
  const grantUnits = Math.min(openUnits + stay.takenUnits, isLimitFirst ? excessUnits : Infinity);
  if (units > 0 || freeStays.includes(stay)) stays.push({ ...stay, units: stay.units + units, grantUnits });
  if (stays.length > 0) budget.freeStays = stays.slice(-STAYS_MAX);
  return units > 0 ? { atMs: stay.atMs, units } : undefined;
}

function newStay(atMs: number): FreeStay {
  return { atMs, units: 0, laterUnits: 0, grantUnits: 0, takenUnits: 0 };
}

/**
 * Reverses `countRegainableUnits` for a refund of the cycle's included `units`, and returns how many of them a job has
 * regained. Those stay spent, and the refund returns free usage in their place.
 */
export function uncountRegainableUnits(
  budget: BudgetRow,
  units: number,
  { regainable, prepaidUnits = 0, sinceMs, atMs }: Doc<"entries">,
): number {
  const freeUnits = Math.min(units, regainable?.units ?? 0);
  const regainedUnits = Math.min(freeUnits, budget.regainedUnits ?? 0);
  budget.regainedUnits &&= budget.regainedUnits - regainedUnits;
  budget.freeStays &&= refundFromStays(budget.freeStays, regainable?.atMs ?? sinceMs ?? atMs, {
    freeUnits: freeUnits - regainedUnits,
    spentUnits: units - freeUnits,
    prepaidUnits,
  });
  return regainedUnits;
}
