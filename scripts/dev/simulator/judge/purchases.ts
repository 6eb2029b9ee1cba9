/** Computes the fees for one cycle's plans and seats, and the included units that they buy. */
import type { Cycle } from "./cycles.ts";
import { amountToCents, type Plan } from "./plans.ts";

/** A plan and seat count that a customer has from `fromMs` on. A correction overwrites `plan` and `seats`. */
export interface Purchase {
  plan: Plan | null;
  seats: number;
  isCorrected?: boolean;
  /** The purchase was made after a fee correction that was itself wrong, and before the correction that replaced it. */
  isReplaced?: boolean;
  /** The purchase came with a correction that lowered a fee and was then replaced, so it is no increase. */
  isWithdrawn?: boolean;
  readonly fromMs: number;
  readonly isEdit?: boolean;
  /** An earlier fee correction is now final, even if this purchase repeats the previous plan and seats. */
  readonly endsCorrection?: boolean;
}

export type Choice = Pick<Purchase, "plan" | "seats">;

/** Returns the fee in cents if the plan charges per this interval (undefined means monthly), and otherwise 0. */
function centsPer(per: "year" | undefined, { plan, seats }: Choice): number {
  return plan?.fee?.per === per
    ? amountToCents(plan?.fee?.amount ?? null) * (plan?.fee?.perSeat ? seats : 1)
    : 0;
}

/** Whether `one` has a higher monthly or yearly fee. A yearly and a monthly fee each count as higher than the other. */
function isHigher(one: Choice, other: Choice): boolean {
  return ([undefined, "year"] as const).some((per) => centsPer(per, one) > centsPer(per, other));
}

/**
 * Whether a change lowers the yearly fee. A plan with a monthly fee, or with no fee, counts as having a yearly fee of
 * 0.
 */
export function lowersYearlyFee(before: Choice, after: Choice): boolean {
  return centsPer("year", after) < centsPer("year", before);
}

export function proratesIncludedUnits(plan: Plan | null): boolean {
  return plan?.prorateIncluded === true || Object.keys(plan?.rollover ?? {}).length > 0;
}

/**
 * Returns a cycle's monthly fees in cents, including fractions of a cent. The first item is the initial fee. A prorated
 * charge follows each time the fee rises above its highest value so far.
 */
export function monthlyFees(purchases: readonly Purchase[], { plannedEndMs, periodMs }: Cycle): number[] {
  const cents = purchases.map((each) => centsPer(undefined, each));
  return purchases.flatMap(({ fromMs }, index) => {
    const rise = cents[index]! - Math.max(0, ...cents.slice(0, index));
    return rise > 0 ? (rise * (plannedEndMs - fromMs)) / periodMs : [];
  });
}

/**
 * Returns a cycle's yearly fees. The full fee is charged at the start of the year. After that, only upgrades and added
 * seats are charged. `paid` is the plan and seats that an earlier cycle already charged.
 */
export function yearlyFees(all: readonly Purchase[], { term }: Cycle, paid: Choice | null): number[] {
  const purchases = all.filter(({ isReplaced }) => !isReplaced);
  return purchases.flatMap((purchase, index) => {
    const before = purchases[index - 1] ?? paid;
    const rise = centsPer("year", purchase) - (before ? centsPer("year", before) : 0);
    // If a plan edit raises a yearly fee, the increase is not charged during the year. It is charged only if the
    // previous plan had no yearly fee. That happens when a correction replaces a mistaken monthly plan.
    const isCharged = rise > 0 && (index === 0 || !purchase.isEdit || !before?.plan?.fee?.per);
    return isCharged ? (rise * (term.endMs - purchase.fromMs)) / (term.endMs - term.startMs) : [];
  });
}

/**
 * A fee correction, made after the cycle's first `count` purchases. `of` is either the corrected plan, or the plan and
 * seats that the customer should have had.
 */
export interface Correction {
  readonly atMs: number;
  readonly count: number;
  readonly of: Plan | Pick<Purchase, "plan" | "seats">;
}

/**
 * Applies corrections to a copy of the purchases. A correction is ignored if, within an hour, another one corrects the
 * same plan or the same mistake.
 */
export function applyCorrections<Each extends Purchase>(
  made: readonly Each[],
  corrections: readonly Correction[],
): Each[] {
  const purchases = made.map((each) => ({ ...each }));
  for (const [index, { atMs, count, of }] of corrections.entries()) {
    const replacements = corrections.slice(index + 1).filter((next) => {
      if (next.atMs > atMs + 3_600_000) return false;
      if ("key" in of) return "key" in next.of && next.of.key === of.key;
      return (
        !("key" in next.of) &&
        made
          .slice(count, next.count)
          .every(
            ({ plan, seats, endsCorrection }) =>
              plan?.key === of.plan?.key && seats === of.seats && !endsCorrection,
          )
      );
    });
    const isMistyped = ({ of: next }: Correction): boolean =>
      !("key" in of) && !("key" in next) && (next.plan?.key !== of.plan?.key || next.seats !== of.seats);
    for (const each of purchases.slice(count, replacements.find(isMistyped)?.count ?? count))
      each.isReplaced = true;
    const reached = purchases.slice(0, count).map((each) => (replacements.length > 0 ? { ...each } : each));
    if ("key" in of) correctPlan(reached, of);
    else if (count > 0) correctCustomer(reached, of);
    if (!("key" in of) && purchases[count] && reached.some((each, at) => isHigher(purchases[at]!, each)))
      purchases[count].isWithdrawn = true;
  }
  return purchases;
}

function correctPlan(purchases: readonly Purchase[], { key, fee }: Plan): void {
  for (const purchase of purchases) {
    const plan = purchase.plan && { ...purchase.plan, fee };
    if (plan?.key === key && isHigher(purchase, { ...purchase, plan })) purchase.plan = plan;
  }
}

function correctCustomer(purchases: readonly Purchase[], intended: Pick<Purchase, "plan" | "seats">): void {
  const first = purchases.findLastIndex(
    (each, index) =>
      index === 0 ||
      each.isCorrected ||
      (!each.isEdit &&
        !each.isWithdrawn &&
        isHigher(each, purchases[index - 1]!) &&
        isHigher(each, intended)),
  );
  purchases[first]!.isCorrected = true;
  for (const purchase of purchases.slice(first))
    if (purchase.plan !== null && (isHigher(purchase, intended) || !isHigher(intended, purchase)))
      Object.assign(purchase, intended);
}

/**
 * Returns the included units after the last purchase. If the fee was lowered during the cycle, the customer keeps the
 * earlier included units when they are higher.
 */
export function computeIncludedUnits(
  purchases: readonly Purchase[],
  feature: string,
  cycle: Cycle,
  ownUnits: number | undefined,
): number | undefined {
  const unitsOf = (count: number): number =>
    boughtUnits(purchases.slice(0, count), feature, cycle, ownUnits === undefined);
  const kept = purchases.map((next, index) => {
    const earlier = purchases.slice(0, index);
    const key = earlier.at(-1)?.plan?.key;
    if (key === next.plan?.key && !next.isEdit) return 0;
    const paid = earlier.slice(
      key === next.plan?.key ? -1 : earlier.findLastIndex(({ plan }) => plan?.key !== key) + 1,
    );
    return paid.some((each) => isHigher(each, next)) ? unitsOf(index) : 0;
  });
  const { plan } = purchases.at(-1)!;
  const isSet = feature in { ...plan?.included, ...plan?.includedPerSeat } || Math.max(...kept) > 0;
  return plan !== null && isSet ? (ownUnits ?? 0) + Math.max(unitsOf(purchases.length), ...kept) : ownUnits;
}

function boughtUnits(
  purchases: readonly Purchase[],
  feature: string,
  { periodMs, plannedEndMs }: Cycle,
  countsIncluded: boolean,
): number {
  const seatsByPlan = new Map<string | undefined, { count: number; ms: number }>();
  let joined: Plan | null = null;
  let [highest, earned, units] = [0, 0, 0];
  for (const [index, purchase] of purchases.entries()) {
    const [{ seats }, key, previous] = [purchase, purchase.plan?.key, purchases[index - 1]];
    // Use the last version of this plan that the customer had before switching to another plan.
    const { plan } = purchases.find(
      (_, at) => at >= index && (at === purchases.length - 1 || purchases[at + 1]!.plan?.key !== key),
    )!;
    const leftMs = Math.max(0, plannedEndMs - purchase.fromMs);
    const isMove = previous === undefined || previous.plan?.key !== key;
    const carried =
      previous === undefined ? seats : previous.plan?.fee?.perSeat ? Math.min(seats, previous.seats) : 1;
    const moved = {
      count: carried,
      ms: Math.min(carried * periodMs, seatsByPlan.get(previous?.plan?.key)?.ms ?? Infinity),
    };
    const paid = [isMove ? moved : [], seatsByPlan.get(key) ?? []]
      .flat()
      .map(({ count, ms }) => ({
        count: Math.max(count, seats),
        ms: ms + Math.max(0, seats - count) * leftMs,
      }))
      .reduce((best, each) => (each.ms > best.ms ? each : best));
    seatsByPlan.set(key, paid);

    const [base, perSeat] = [
      countsIncluded ? (plan?.included?.[feature] ?? 0) : 0,
      plan?.includedPerSeat[feature] ?? 0,
    ];
    const cents = centsPer(undefined, purchase) + centsPer("year", purchase) / 12;
    const paysAll = isMove && cents > 0 && Math.round((cents * leftMs) / periodMs) === Math.round(cents);
    if (isMove) joined = purchase.plan;
    if (proratesIncludedUnits(joined) && proratesIncludedUnits(plan)) {
      earned += Math.max(0, base + perSeat * seats - highest) * (paysAll ? periodMs : leftMs);
      units = Math.min(earned, (base + perSeat * paid.count) * periodMs);
    } else units = base * periodMs + perSeat * paid.ms;
    earned = Math.max(earned, units);
    highest = Math.max(highest, base + perSeat * seats);
  }
  return Math.ceil(units / periodMs);
}
