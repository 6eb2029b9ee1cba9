import { hasExternalProvider } from "../../../lib/rules/billing/provider";
import { sumUnits } from "../../../lib/rules/gate/audit";
import { type Room, roomAfterRefund } from "../../../lib/rules/gate/crowding";
import {
  addFreeWork,
  addLaterWork,
  type Counted,
  settleClaim,
  type StayShare,
  staysSince,
  withGrantIds,
  withOpenStay,
  withStayHold,
} from "../../../lib/rules/gate/free-stays";
import { termsStartMs } from "../../../lib/rules/gate/lease";
import { type HoldPortion, remainingUnits, takeUnitsInOrder } from "../../../lib/rules/gate/quota";
import { wholeHoldUnits } from "../../../lib/rules/gate/slices";
import type { GrantId } from "../../../lib/rules/gate/types";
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
  if (hasExternalProvider(state.account)) return undefined;
  const room = await crowdedRoomOf(state, charge, charge.budgetUnits - spentUnits);
  if (freeStays.length === 0 && !room && (spentUnits === 0 || budget.heldUnits === 0)) return undefined;
  const work = { spentUnits, prepaidUnits: sumUnits(charge.grants), isPriced: await terms.isPriced() };
  // Spent rollover units take nothing from a job whose plan has no rollover.
  const isRegainable = !work.isPriced && !(terms.hasRollover && budget.rolledUnits);
  const { stays, shares } = terms.claim
    ? settleClaim(freeStays, terms.claim, work)
    : isRegainable
      ? await countFreeUsage(state, charge, spentUnits, room)
      : addLaterWork(freeStays, Infinity, work);
  if (stays.length > 0) budget.freeStays = stays;
  return shares.length > 0 ? shares : undefined;
}

/** Returns the grants' units that neither a job holds nor the charge takes, and the grants that have some. */
async function openGrantsOf(
  state: GateState,
  { terms, grants }: Charge,
): Promise<{ openUnits: number; grantIds: GrantId[] }> {
  const open = (await state.activeGrants(terms.feature)).map((grant) => ({
    grantId: grant._id,
    units:
      remainingUnits(grant.units, grant) - sumUnits(grants.filter(({ grantId }) => grantId === grant._id)),
  }));
  const grantIds = open.flatMap(({ grantId, units }) => (units > 0 ? grantId : []));
  return { openUnits: Math.max(0, sumUnits(open)), grantIds };
}

/** Returns the room in a free plan's limit, if a grant could have paid for `units` that took what jobs hold there. */
async function crowdedRoomOf(state: GateState, charge: Charge, units: number): Promise<Room | undefined> {
  const { budget, terms } = charge;
  if (units === 0 || budget.heldUnits === 0 || terms.listsIncluded || terms.claim) return undefined;
  if ((await openGrantsOf(state, charge)).openUnits === 0 || (await terms.isPriced())) return undefined;
  const limitUnits = lastKnownUnits(await state.limitUnder(terms)) ?? Infinity;
  const leftUnits = limitUnits - budget.usedUnits;
  if (leftUnits >= budget.heldUnits) return undefined;
  const isOverage = limitUnits < (lastKnownUnits(await terms.limit()) ?? Infinity);
  return {
    planKey: terms.planKey,
    beforeUnits: Math.max(0, leftUnits + units),
    afterUnits: Math.max(0, leftUnits),
    isOverage,
  };
}

/** Adds usage without a price to the open stay, as far as it would also have fitted after the running jobs. */
async function countFreeUsage(
  state: GateState,
  charge: Charge,
  spentUnits: number,
  room?: Room,
): Promise<Counted> {
  const { budget, terms, grants } = charge;
  const limitUnits = lastKnownUnits(await state.limitUnder(terms));
  const roomUnits = (limitUnits ?? Infinity) - budget.usedUnits;
  const excessUnits = Math.max(0, budget.heldUnits - roomUnits);
  const { openUnits, grantIds } = await openGrantsOf(state, charge);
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
    const counted = { ...stay, grantUnits: Math.max(earlierUnits, grantUnits) };
    if (stay.atMs !== atMs || openUnits === 0) return counted;
    const beforeUnits = Math.max(room?.beforeUnits ?? 0, stay.room?.beforeUnits ?? 0);
    return {
      ...counted,
      grantIds: withGrantIds(stay.grantIds, wantedUnits > 0 ? grantIds : []),
      room: room ? { ...room, beforeUnits } : stay.room,
    };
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
export function uncountFromStays(budget: BudgetRow, units: number, entry: Doc<"entries">): number {
  if (budget.freeStays === undefined) return 0;
  const { stayShares: shares = [], includedUnits = 0, prepaidUnits = 0 } = entry;
  const startMs = entry.sinceMs ?? entry.atMs;
  const share = shares.find(({ laterUnits }) => laterUnits !== undefined);
  const freeUnits = Math.min(units, sumUnits(shares));
  const laterUnits = Math.min(units - freeUnits, share?.laterUnits ?? 0);
  const regainedUnits = Math.min(freeUnits, budget.regainedUnits ?? 0);
  budget.regainedUnits &&= budget.regainedUnits - regainedUnits;
  const removed = takeUnitsInOrder(shares, freeUnits - regainedUnits);
  // The entry used room only in its own stay, and in those that followed it.
  const ownMs = share
    ? Math.min(share.atMs + 1, entry.sinceMs ?? Infinity)
    : (budget.freeStays.findLast(({ atMs }) => atMs <= startMs)?.atMs ?? 0);
  const usage = { units: entry.units + includedUnits, includedUnits };
  const stays = addFreeWork(budget.freeStays, removed, -1).map((stay) => {
    const { grantUnits = 0 } = shares.findLast(({ atMs }) => atMs === stay.atMs) ?? {};
    const room = stay.room && stay.atMs >= ownMs ? roomAfterRefund(stay.room, usage) : stay.room;
    return { ...stay, grantUnits: stay.grantUnits + grantUnits, room };
  });
  const later = addLaterWork(stays, (share?.atMs ?? -1) + 1, {
    spentUnits: -laterUnits,
    prepaidUnits: -prepaidUnits,
  });
  budget.freeStays = addLaterWork(later.stays, startMs, {
    spentUnits: freeUnits + laterUnits - units,
  }).stays;
  return regainedUnits;
}
