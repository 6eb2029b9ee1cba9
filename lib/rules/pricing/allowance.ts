import { anchorAt, type Cycle, type CycleSchedule, periodOf } from "../billing/cycle.ts";
import { roundAmount } from "../billing/money.ts";
import { getOwnProperty } from "../../shared/own-value.ts";
import { isSameValue } from "../../shared/same-value.ts";
import { UNITS_MAX } from "../../shared/units.ts";
import { hasHigherFee, monthlyFee } from "./fees.ts";
import { type FieldValues, pickFields } from "./fields.ts";
import { chargesPerSeat, type PaidSeats, type SeatBasis, seatsWithUnits, withSeats } from "./seats.ts";
import type { Period, Purchase } from "./timeline.ts";

/*
 * Computes a cycle's included units from its timeline periods (spans with unchanged terms). A "stay" is a run of
 * consecutive timeline periods on one plan. A stay uses its last terms throughout, so an edit of the included units
 * applies in full, and reverting the edit undoes it.
 */

export interface AllowanceScope {
  readonly feature: string;
  /**
   * The full monthly period that contains the billing cycle. It is longer than the cycle if the cycle was ended early,
   * or began when another was ended early.
   */
  readonly month: Omit<Cycle, "name">;
  /**
   * True if the cycle anchor (the time from which cycles are counted) is at or before this cycle's start. In that case,
   * a subscription that restarted the billing cycle has paid for the whole month.
   */
  readonly isAnchorPast: boolean;
  /** The `included` units that are set on the customer. They override the `included` units of every plan. */
  readonly ownUnits?: number;
  /** Counts every plan as if it had `prorateIncluded`. */
  readonly proratesAll?: boolean;
}

/** Returns the scope of a customer without included units of its own. */
export function allowanceScopeOf(schedule: CycleSchedule, cycle: Cycle, feature: string): AllowanceScope {
  const isAnchorPast = (anchorAt(schedule, cycle.startMs) ?? 0) <= cycle.startMs;
  return { feature, month: periodOf(schedule, cycle), isAnchorPast };
}

type Step = Purchase & Pick<Period, "fromMs" | "cause">;
type Stay = readonly [Step, ...Step[]];

/**
 * The included units earned by the end of an unbroken stretch of time on one plan. The customer's `included` override
 * is not counted.
 */
interface Bought {
  readonly last: Step;
  readonly units: number;
  /**
   * `highestUnits` is the highest monthly allowance so far in the cycle. `mostUnitMs` is the highest amount of included
   * units earned so far, multiplied by the month's length in milliseconds.
   */
  readonly highestUnits: bigint;
  readonly mostUnitMs: bigint;
  readonly seatsByPlan: ReadonlyMap<string | null, PaidSeats>;
}

/**
 * Whether included units are prorated. Rollover implies proration, because an upgrade on the last day would otherwise
 * roll over a whole month's units.
 */
export function isProrated(terms: Purchase["terms"]): boolean {
  return terms?.prorateIncluded === true || Object.keys(terms?.rollover ?? {}).length > 0;
}

/** Whether an edit from `before` to `after` can change a customer's included units. */
export function changesIncludedUnits(before: FieldValues, after: FieldValues): boolean {
  const names = ["included", "includedPerSeat", "includedPerDay", "prorateIncluded", "rollover"] as const;
  return !isSameValue(pickFields(names, before), pickFields(names, after));
}

/** The number of cycles for which a feature's unused included units roll over. 0 during a first trial. */
export function rolloverCycles(
  { terms, isTrial, paidSeats }: Pick<Purchase, "terms" | "isTrial" | "paidSeats">,
  feature: string,
): number {
  return isTrial && paidSeats === undefined ? 0 : (getOwnProperty(terms?.rollover, feature) ?? 0);
}

/** The included units of a full month without changes. Null if neither the plan nor the customer sets any. */
export function monthlyAllowance(purchase: SeatBasis, feature: string, ownUnits?: number): number | null {
  const { terms } = purchase;
  const units = ownUnits ?? getOwnProperty(terms?.included, feature);
  const unitsPerSeat = getOwnProperty(terms?.includedPerSeat, feature);
  if (unitsPerSeat === undefined) return units ?? null;
  return Math.min(UNITS_MAX, (units ?? 0) + unitsPerSeat * seatsWithUnits(purchase));
}

/**
 * Returns the cycle's included units as of the last timeline period (a span with unchanged terms). `periods` must begin
 * at the start of the cycle.
 */
export function allowanceOf(periods: readonly Period[], scope: AllowanceScope): number | null {
  const { feature, ownUnits } = scope;
  let bought: Bought | undefined;
  /** Included units from an earlier, higher fee. The customer keeps them, because that fee is still owed. */
  let keptUnits = 0;
  const stays = staysOf(periods, scope.month.startMs);
  for (const [position, stay] of stays.entries()) {
    if (isPaidInFull(stay[0].cause)) bought = undefined;
    for (const [index, step] of stay.entries()) {
      if (index > 0 && step.cause?.kind === "edit" && keepsUnits(stay.slice(index - 1, index), step))
        keptUnits = Math.max(keptUnits, buy([stay[0], ...stay.slice(1, index)], bought, scope).units);
    }
    bought = buy(stay, bought, scope);
    const next = stays[position + 1]?.[0];
    if (next !== undefined && keepsUnits(stay, next)) keptUnits = Math.max(keptUnits, bought.units);
  }
  if (!bought?.last.terms || (keptUnits === 0 && monthlyAllowance(bought.last, feature) === null))
    return ownUnits ?? null;
  return Math.min(UNITS_MAX, (ownUnits ?? 0) + Math.max(keptUnits, bought.units));
}

/** Such a stay counts from the month's start, in place of the earlier stays. */
const isPaidInFull = (cause: Period["cause"]): boolean =>
  cause?.kind === "customer" && cause.isPaidInFull === true;

function staysOf(periods: readonly Period[], monthStartMs: number): Stay[] {
  const stays: [Step, ...Step[]][] = [];
  // Once the trial has ended, its seats count in full. Stripe then charges all of them for the whole cycle, even if the
  // change is recorded after the cycle's start.
  const isInTrial = periods.at(-1)?.isTrial;
  for (const { billed, fromMs, cause } of periods) {
    if (billed === null) continue;
    const seats = isInTrial ? seatsWithUnits(billed) : billed.seats;
    const [step, stay] = [{ ...billed, seats, fromMs, cause }, stays.at(-1)];
    if (isPaidInFull(cause)) stays.push([{ ...step, fromMs: monthStartMs }]);
    else if (stay?.[0].planKey === step.planKey && stay[0].isTrial === step.isTrial) stay.push(step);
    else stays.push([step]);
  }
  return stays;
}

/**
 * Whether the fee falls at `next` while the customer keeps the included units of the earlier, higher fee. A Stripe
 * subscriber does not keep them, because Stripe can credit the higher fee.
 */
function keepsUnits(earlier: readonly Step[], next: Step): boolean {
  if (next.cause?.ruleset === undefined || earlier.at(-1)?.subscribedMeters !== undefined) return false;
  return earlier.some((step) => hasHigherFee(step, next));
}

function buy(stay: Stay, before: Bought | undefined, scope: AllowanceScope): Bought {
  const { feature, month, ownUnits } = scope;
  const last = stay.at(-1) ?? stay[0];
  const monthMs = BigInt(month.endMs - month.startMs);
  const baseUnits = BigInt(ownUnits === undefined ? (getOwnProperty(last.terms?.included, feature) ?? 0) : 0);
  const unitsPerSeat = BigInt(getOwnProperty(last.terms?.includedPerSeat, feature) ?? 0);
  const paid = stay.reduce(
    (each, { seats, fromMs }) => withSeats(each, seats, fromMs, month),
    seatsAtPlanChange(stay[0], before, month),
  );
  const seatsByPlan = new Map(before?.seatsByPlan).set(last.planKey, paid);
  // An edit that turns proration on does not take back units that the customer already has.
  const prorates =
    (scope.proratesAll === true || (isProrated(stay[0].terms) && isProrated(last.terms))) && !last.isTrial;
  let { highestUnits = 0n, mostUnitMs = 0n } = before ?? {};
  for (const step of stay) {
    const addedUnits = baseUnits + unitsPerSeat * BigInt(step.seats) - highestUnits;
    if (addedUnits <= 0n) continue;
    highestUnits += addedUnits;
    const isWholeMonth = prorates && step === stay[0] && paysWholeFee(step, scope);
    if (prorates)
      mostUnitMs += addedUnits * (isWholeMonth ? monthMs : BigInt(Math.max(0, month.endMs - step.fromMs)));
  }
  let unitMs =
    baseUnits * monthMs + unitsPerSeat * (prorates ? BigInt(paid.count) * monthMs : BigInt(paid.seatMs));
  if (unitMs > mostUnitMs) {
    if (prorates) unitMs = mostUnitMs;
    else mostUnitMs = unitMs;
  }
  return { last, seatsByPlan, highestUnits, mostUnitMs, units: Number((unitMs + monthMs - 1n) / monthMs) };
}

/**
 * Whether a plan that starts after the beginning of the month still costs the whole month's fee. That happens if the
 * plan starts slightly after Stripe's billing period does, or slightly after a cycle start that the seller's backend
 * computed.
 */
function paysWholeFee(step: Step, { month: { startMs, endMs }, isAnchorPast }: AllowanceScope): boolean {
  const { cause, subscribedMeters, terms, fromMs } = step;
  if (cause?.kind === "customer" && cause.restart && subscribedMeters && isAnchorPast) return true;
  const [fee, currency] = [monthlyFee(step), terms?.currency];
  if (currency === undefined || fromMs <= startMs || fromMs >= endMs) return false;
  const owed = roundAmount(fee, currency, endMs - fromMs, endMs - startMs);
  return Number(owed) > 0 && owed === roundAmount(fee, currency);
}

/**
 * Returns the seats that count as paid when the customer changes to the plan of `step`. If the previous plan did not
 * charge per seat, all seats but the first count as added at the time of the change.
 */
function seatsAtPlanChange(
  step: Step,
  before: Bought | undefined,
  month: AllowanceScope["month"],
): PaidSeats {
  const { planKey, seats, fromMs, cause } = step;
  const monthMs = month.endMs - month.startMs;
  if (before === undefined) return { count: seats, seatMs: seats * monthMs };
  const { last, seatsByPlan } = before;
  const count = chargesPerSeat(last) || cause?.ruleset === undefined ? Math.min(seats, last.seats) : 1;
  const seatMs = Math.min(count * monthMs, seatsByPlan.get(last.planKey)?.seatMs ?? 0);
  const moved = withSeats({ count, seatMs }, seats, fromMs, month);
  // A customer that returns to a plan still has the seats that it paid for on that plan. No seats are paid for during a
  // trial.
  const earlier = last.isTrial ? undefined : seatsByPlan.get(planKey);
  const resumed = withSeats(earlier ?? moved, seats, fromMs, month);
  return resumed.seatMs > moved.seatMs ? resumed : moved;
}
