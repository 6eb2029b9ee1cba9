import { type Cycle, cycleAt } from "../billing/cycle.ts";
import { getOwnProperty } from "../../shared/own-value.ts";
import { asSeatTerms, countOf, findDecreasedAddOn } from "./add-ons.ts";
import { allowanceOf, type AllowanceScope } from "./allowance.ts";
import { isYearly } from "./fees.ts";
import { SEATS_MAX } from "./seats.ts";
import {
  type Change,
  type CustomerChange,
  type Period,
  type Purchase,
  splitAtCycle,
  type TermSoFar,
} from "./timeline.ts";

/* Gives each add-on a timeline of its own, in which it is the plan and its count is the seats. */

/**
 * Keeps a customer's `correctFee` only where it is about the add-on `key`, or without `key` about the plan. On statements
 * it is about each yearly add-on whose count it changes, and about the plan unless it only lowers add-ons. For a
 * subscriber, which has no `correct`, it is about what changed last, other than an increase of add-ons.
 */
export function withOwnFeeCorrections(sorted: readonly Change[], key?: string): Change[] {
  const isPlan = key === undefined;
  const hasYearlyFee = isYearly(sorted.findLast((change) => change.kind === "edit")?.terms);
  let [before, wasLowered]: [CustomerChange | undefined, boolean] = [undefined, isPlan];
  return sorted.map((change) => {
    if (change.kind === "edit") return change;
    const { planKey, seats, addOns } = before ?? change;
    const isMoved = planKey !== change.planKey || seats !== change.seats;
    const hasDecrease = findDecreasedAddOn(addOns, change.addOns) !== undefined;
    const rise = isPlan ? 0 : countOf(change.addOns, key) - countOf(addOns, key);
    if (isMoved || hasDecrease) wasLowered = isPlan ? isMoved : rise < 0;
    const isOwnOnStatements = isPlan ? isMoved || !hasDecrease : hasYearlyFee && rise !== 0;
    before = change;
    return (change.subscribedMeters ? wasLowered : isOwnOnStatements)
      ? change
      : { ...change, correctsFee: undefined };
  });
}

/**
 * Maps a customer's changes and the add-on's edits to the input of `timelineOf`. `sorted` comes from `withOwnFeeCorrections`.
 * A customer that removes the add-on stays on it with no seats until the cycle ends, so adding it again brings neither a
 * second fee nor a newer version. That also holds in the earlier cycles of the term, which decide this cycle's version.
 */
export function addOnChanges(
  sorted: readonly Change[],
  key: string,
  cycle: Cycle,
  term: TermSoFar,
): Change[] {
  const keeping = new Set<Change>(changesAfterStart(sorted, cycle));
  const { before } = splitAtCycle(sorted, cycle);
  let endMs = term.startMs;
  for (const { kind, fromMs } of before) {
    if (kind === "edit" || fromMs < endMs) continue;
    const earlier = cycleAt(term.schedule, fromMs);
    const own = changesAfterStart(before, earlier);
    // A removal that lasted until its cycle ended is final.
    const lastHeld = own.findLastIndex(({ addOns }) => countOf(addOns, key) > 0);
    for (const change of own.slice(0, lastHeld + 1)) keeping.add(change);
    ({ endMs } = earlier);
  }
  let isHeld = false;
  return sorted.map((change) => {
    if (change.kind === "edit") return { ...change, terms: asSeatTerms(change.terms) };
    const seats = countOf(change.addOns, key);
    isHeld = seats > 0 || (isHeld && keeping.has(change));
    // Free time cannot add any, so the whole count was paid for.
    const paidSeats = change.paidSeats && SEATS_MAX;
    return { ...change, planKey: isHeld ? key : null, seats: isHeld ? seats : 1, paidSeats };
  });
}

/** Returns a customer's changes in a cycle, except one at its first instant, which replaces what the customer had. */
function changesAfterStart(sorted: readonly Change[], cycle: Cycle): CustomerChange[] {
  const own = splitAtCycle(sorted, cycle).during.filter((change) => change.kind === "customer");
  return own.slice(own[0]?.fromMs === cycle.startMs ? 1 : 0);
}

/** The add-on's count in a period of its timeline. */
function countIn({ planKey, seats }: Purchase): number {
  return planKey === null ? 0 : seats;
}

/**
 * Returns the included units that an add-on has brought by the last of its `periods`. A decrease takes none back, except
 * from a subscriber, because Stripe can credit its fee. If that count rises again, the time in between brings no units.
 */
export function addOnAllowanceOf(periods: readonly Period[], scope: AllowanceScope): number {
  const [last, { feature, month }] = [periods.at(-1), scope];
  let [seats, subscribedSeats, creditedSeatMs] = [0, 0, 0];
  const paid = periods.map((period, index) => {
    const { billed, fromMs } = period;
    if (!billed?.planKey) return period;
    const count = last && billed.subscribedMeters ? Math.min(billed.seats, countIn(last)) : billed.seats;
    if (billed.subscribedMeters) {
      subscribedSeats = Math.max(subscribedSeats, count);
      creditedSeatMs += (subscribedSeats - count) * ((periods[index + 1]?.fromMs ?? fromMs) - fromMs);
    }
    seats = Math.max(seats, count);
    return { ...period, billed: { ...billed, seats } };
  });
  const unitsPerSeat = getOwnProperty(last?.terms?.includedPerSeat, feature) ?? 0;
  const creditedUnits = Math.floor((unitsPerSeat * creditedSeatMs) / (month.endMs - month.startMs));
  return Math.max(0, (allowanceOf(paid, { ...scope, ownUnits: undefined }) ?? 0) - creditedUnits);
}

/** Returns what an add-on adds to the limit of a quantity in one period. Infinity makes it unlimited. */
export function addedQuantityLimit(period: Purchase, feature: string): number {
  const limit = getOwnProperty(period.terms?.limits, feature);
  return limit === undefined || countIn(period) === 0 ? 0 : (limit ?? Infinity) * countIn(period);
}
