import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { sumUnits } from "../../../lib/rules/gate/audit";
import {
  addFreeWork,
  addLaterWork,
  type Counted,
  settleClaim,
  type StayShare,
  staysSince,
  withOpenStay,
  withStayHold,
} from "../../../lib/rules/gate/free-stays";
import { grantEndMs } from "../../../lib/rules/gate/grants";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import { type HoldPortion, remainingUnits, takeUnitsInOrder } from "../../../lib/rules/gate/quota";
import { wholeHoldUnits } from "../../../lib/rules/gate/slices";
import type { Doc } from "../../_generated/dataModel";
import { lastKnownUnits } from "../pricing/limits";
import { type Terms, termsAt } from "../pricing/terms";
import type { Charge } from "./payment";
import type { BudgetRow, GateState } from "./state";

/**
 * Keeps a budget's `freeStays` up to date. The rules are in lib/rules/gate/free-stays.ts, and `regainedUnitsOf` in
 * jobAllowance.ts gives the units to a job.
 */

/** Opens a stay before a hold without a price, because the job can be settled after the next plan change. */
export async function openStayForHold(state: GateState, budget: BudgetRow, terms: Terms): Promise<void> {
  const { account, nowMs } = state;
  if (budget.heldUnits === 0 || !terms.includedUnits || hasExternalProvider(account)) return;
  if (!(await terms.isPriced()))
    budget.freeStays = withOpenStay(budget.freeStays, nowMs, account.planChangedAtMs);
}

/** Returns a job's `stayHolds` after an extension by `portions`. */
export async function stayHoldsAfter(
  state: GateState,
  job: Doc<"jobs">,
  portions: readonly HoldPortion[],
): Promise<Doc<"jobs">["stayHolds"]> {
  const { freeStays } = await state.budget(job.feature, job.cycle);
  const stay = staysSince(freeStays, termsStartMs(job)).at(-1);
  if (stay === undefined || (await (await termsAt(state, job.feature)).isPriced())) return job.stayHolds;
  const fromUnits = wholeHoldUnits(job);
  return withStayHold(job.stayHolds, {
    atMs: stay.atMs,
    fromUnits,
    untilUnits: fromUnits + sumUnits(portions),
  });
}

/** Counts the cycle's included units that a charge has just spent. */
export async function countInStays(
  state: GateState,
  charge: Charge,
  spentUnits: number,
): Promise<StayShare[] | undefined> {
  const { budget, terms } = charge;
  const { freeStays = [] } = budget;
  if (freeStays.length === 0 && (spentUnits === 0 || budget.heldUnits === 0)) return undefined;
  if (hasExternalProvider(state.account)) return undefined;
  const work = { spentUnits, prepaidUnits: sumUnits(charge.grants), isPriced: await terms.isPriced() };
  // Spent rollover units take nothing from a job whose plan has no rollover.
  const isRegainable = !work.isPriced && !(terms.hasRollover && budget.rolledUnits);
  const { stays, shares } = terms.claim
    ? settleClaim(freeStays, terms.claim, work)
    : isRegainable
      ? await countFreeUsage(state, charge, spentUnits)
      : addLaterWork(freeStays, Infinity, work);
  if (stays.length > 0) budget.freeStays = stays;
  return shares.length > 0 ? shares : undefined;
}

/** Adds usage without a price to the open stay, as far as it would also have fitted after the running jobs. */
async function countFreeUsage(
  state: GateState,
  { budget, terms, grants }: Charge,
  spentUnits: number,
): Promise<Counted> {
  const limitUnits = lastKnownUnits(await state.limitUnder(terms));
  const roomUnits = (limitUnits ?? Infinity) - budget.usedUnits;
  const excessUnits = Math.max(0, budget.heldUnits - roomUnits);
  let unheldUnits = 0;
  for (const grant of await state.grants(terms.feature))
    if (grantEndMs(grant) > state.nowMs) unheldUnits += remainingUnits(grant.units, grant);
  const openUnits = Math.max(0, unheldUnits - sumUnits(grants));
  // Without a hold, only the late usage of an expired job can regain units, and its size is not known yet.
  const jobUnits = budget.heldUnits || sumUnits(budget.freeStays ?? []) + spentUnits;
  const units = Math.max(0, spentUnits - Math.max(0, jobUnits - roomUnits - openUnits));

  const opened = withOpenStay(budget.freeStays, state.nowMs, state.account.planChangedAtMs);
  const { atMs } = opened.at(-1)!;
  // Grants pay for all that is not included, except on a plan that has only a limit. See `freeUnitsBeforeGrants`.
  const wantedUnits = !terms.listsIncluded && limitUnits !== null ? excessUnits : Infinity;
  const stays = addLaterWork(opened, atMs, { spentUnits: spentUnits - units }).stays.map((stay) => {
    const leftUnits = openUnits + stay.takenUnits;
    // A grant that only a later hold has reserved would still have paid for the earlier usage.
    const earlierUnits = grants.length > 0 ? Math.min(stay.grantUnits, leftUnits) : stay.grantUnits;
    const grantUnits = Math.min(leftUnits, stay.atMs === atMs ? wantedUnits : excessUnits);
    return { ...stay, grantUnits: Math.max(earlierUnits, grantUnits) };
  });
  const lowered = stays
    .map((stay, index) => ({
      atMs: stay.atMs,
      units: 0,
      grantUnits: opened[index]!.grantUnits - stay.grantUnits,
    }))
    .filter(({ grantUnits }) => grantUnits > 0);
  const shares = units > 0 ? [{ atMs, units }, ...lowered] : lowered;
  return { stays: addFreeWork(stays, shares), shares };
}

/**
 * Reverses `countInStays` for a refund of the cycle's included `units`, and returns how many of them a job has
 * regained. Those stay spent, and the refund returns free usage in their place.
 */
export function uncountFromStays(
  budget: BudgetRow,
  units: number,
  { stayShares: shares = [], prepaidUnits = 0, sinceMs, atMs }: Doc<"entries">,
): number {
  if (budget.freeStays === undefined) return 0;
  const share = shares.find(({ laterUnits }) => laterUnits !== undefined);
  const freeUnits = Math.min(units, sumUnits(shares));
  const laterUnits = Math.min(units - freeUnits, share?.laterUnits ?? 0);
  const regainedUnits = Math.min(freeUnits, budget.regainedUnits ?? 0);
  budget.regainedUnits &&= budget.regainedUnits - regainedUnits;
  const removed = takeUnitsInOrder(shares, freeUnits - regainedUnits);
  const stays = addFreeWork(budget.freeStays, removed, -1).map((stay) => {
    const { grantUnits = 0 } = shares.findLast(({ atMs }) => atMs === stay.atMs) ?? {};
    return { ...stay, grantUnits: stay.grantUnits + grantUnits };
  });
  const later = addLaterWork(stays, (share?.atMs ?? -1) + 1, {
    spentUnits: -laterUnits,
    prepaidUnits: -prepaidUnits,
  });
  budget.freeStays = addLaterWork(later.stays, sinceMs ?? atMs, {
    spentUnits: freeUnits + laterUnits - units,
  }).stays;
  return regainedUnits;
}
