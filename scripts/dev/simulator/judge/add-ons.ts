/** Computes the fees and units of a customer's add-ons. They depend on its counts and its cycles, and never on its plan. */
import { isDeepStrictEqual } from "node:util";
import type { Cycle } from "./cycles.ts";
import type { AddOnCounts, PlanRequest } from "./operations.ts";
import { amountToCents, applyPlanEdit, nextPlanVersion, type Plan } from "./plans.ts";
import { applyCorrections, type Choice, type Purchase, yearlyFees } from "./purchases.ts";

/** An edit of the add-on, or the count after any change to the customer. */
type Change = { readonly edit: Plan } | ({ readonly count: number } & Cause);

interface Cause {
  /** The request was sent with `correctFee`. */
  readonly correctFee?: boolean;
  /** The request changed the plan, seats or any count. */
  readonly isChange?: boolean;
}
type Event = Change & { readonly fromMs: number; readonly cycle: Cycle | undefined };

/** A count and version that the customer has from `fromMs` on. */
interface Holding {
  readonly fromMs: number;
  readonly count: number;
  readonly version: Plan;
  readonly isEdit?: boolean;
  /** `correctFee` changed the count. */
  readonly isCorrection?: boolean;
  readonly isChange?: boolean;
}

const centsOf = ({ fee }: Plan): number => amountToCents(fee?.amount ?? null);

export class AddOns {
  private readonly events = new Map<string, Event[]>();
  private readonly cycleAt: (atMs: number) => Cycle | undefined;

  /** `cycleAt` returns undefined until the customer exists. */
  constructor(cycleAt: (atMs: number) => Cycle | undefined) {
    this.cycleAt = cycleAt;
  }

  get keys(): string[] {
    return [...this.events.keys()];
  }

  edit(atMs: number, request: PlanRequest): void {
    this.add(request.key, atMs, { edit: nextPlanVersion(undefined, request) });
  }

  setCounts(atMs: number, counts: AddOnCounts, cause: Cause): void {
    for (const key of this.keys) this.add(key, atMs, { count: counts[key] ?? 0, ...cause });
  }

  private add(key: string, atMs: number, change: Change): void {
    const events = this.events.get(key) ?? [];
    const fromMs = Math.max(atMs, events.at(-1)?.fromMs ?? 0);
    this.events.set(key, [...events, { ...change, fromMs, cycle: this.cycleAt(fromMs) }]);
  }

  /**
   * Returns what the customer held in a cycle, from when it first had the add-on. `paidCount` is what earlier cycles of
   * the yearly term paid for.
   */
  private holdings(key: string, cycle: Cycle): { all: Holding[]; paidCount: number } {
    // `ifStayed` is the version that the customer would have if it had never removed the add-on in this term.
    let [listed, own, ifStayed]: (Plan | undefined)[] = [];
    let [count, highest, paidCount] = [0, 0, 0];
    let current: Cycle | undefined;
    let all: Holding[] = [];
    let isFirstChange = true;
    const enter = (next: Cycle): void => {
      if (next.name === current?.name) return;
      const isInTerm = listed?.fee?.per !== undefined && next.term.startMs === current?.term.startMs;
      highest = count;
      own = highest === 0 ? undefined : isInTerm ? own : listed;
      if (!isInTerm) ifStayed = own;
      [current, isFirstChange, paidCount] = [next, true, next.startMs > next.term.startMs ? highest : 0];
      all = own ? [{ fromMs: next.startMs, count: highest, version: own }] : [];
    };
    for (const event of this.events.get(key)!) {
      if (event.cycle && event.cycle.name > cycle.name) break;
      if (event.cycle) enter(event.cycle);
      const { fromMs } = event;
      const cause =
        "edit" in event
          ? { isEdit: true }
          : { isCorrection: event.correctFee && event.count !== count, isChange: event.isChange };
      if ("edit" in event) {
        const edit = { before: listed!, after: event.edit };
        if (own && !event.edit.effective) own = applyPlanEdit(own, edit, 1);
        if (ifStayed && !event.edit.effective) ifStayed = applyPlanEdit(ifStayed, edit, 1);
        listed = event.edit;
      } else {
        ({ count } = event);
        // A change at a cycle's first instant replaces what the customer had.
        if (isFirstChange && fromMs === current!.startMs)
          [all, highest, paidCount] = [[], 0, Math.min(paidCount, count)];
        isFirstChange = false;
        highest = Math.max(highest, count);
        // As for a plan, a return with `correctFee` restores the term's version.
        const restored: Plan | undefined = listed?.fee?.per && event.correctFee ? ifStayed : undefined;
        own = highest === 0 ? undefined : (own ?? restored ?? listed);
        ifStayed ??= own;
      }
      // An edit of a monthly fee charges only the count that the customer still has.
      if (own) all.push({ fromMs, count, version: own, ...cause });
    }
    enter(cycle);
    return { all, paidCount };
  }

  /** Returns an add-on's first fee in a cycle and each increase, in unrounded cents. */
  feesOf(key: string, cycle: Cycle): number[] {
    const { all, paidCount } = this.holdings(key, cycle);
    if (all[0]?.version.fee?.per)
      return yearlyFees(correctedYear(all), cycle, asChoice({ ...all[0], count: paidCount }));
    const [startMs, endMs] = [cycle.plannedEndMs - cycle.periodMs, cycle.plannedEndMs];
    let paidCents = 0;
    return all.flatMap(({ fromMs, count, version }) => {
      const rise = count * centsOf(version) - paidCents;
      paidCents += Math.max(0, rise);
      return rise > 0 ? (rise * (endMs - fromMs)) / (endMs - startMs) : [];
    });
  }

  /** Returns the units that all add-ons have brought to a cycle by `atMs`. */
  unitsOf(feature: string, cycle: Cycle, atMs: number = Infinity): number {
    return this.keys.reduce((sum, key) => {
      const { all } = this.holdings(key, cycle);
      const corrected = all[0]?.version.fee?.per ? correctedYear(all) : [];
      // Corrected time takes the count and the version that the customer had at the correction.
      const held = all
        .map((each, index) => ({
          ...each,
          count: corrected[index]?.seats ?? each.count,
          version: corrected[index]?.plan ?? each.version,
        }))
        .filter(({ fromMs }) => fromMs <= atMs);
      // An edit that lowers the fee takes back no units, because the higher fee is still owed.
      const kept = held.flatMap(({ isEdit, version }, index) =>
        isEdit && index > 0 && centsOf(version) < centsOf(held[index - 1]!.version) ? index : [],
      );
      return (
        sum +
        Math.max(...[...kept, held.length].map((end) => boughtUnits(held.slice(0, end), feature, cycle)))
      );
    }, 0);
  }
}

function asChoice({ version, count }: Holding): Choice {
  return { plan: { ...version, fee: version.fee && { ...version.fee, perSeat: true } }, seats: count };
}

/** `correctFee` treats a yearly add-on like a plan per seat. Any other change of the customer makes a correction final. */
function correctedYear(held: readonly Holding[]): Purchase[] {
  const purchases = held.map((each) => ({
    ...asChoice(each),
    fromMs: each.fromMs,
    isEdit: each.isEdit,
    endsCorrection: each.isChange && !each.isCorrection,
  }));
  const corrections = held.flatMap((each, count) =>
    each.isCorrection ? { atMs: each.fromMs, count, of: asChoice(each) } : [],
  );
  return applyCorrections(purchases, corrections);
}

export function hasLowerCount(before: AddOnCounts = {}, after: AddOnCounts = {}): boolean {
  return Object.entries(before).some(([key, count]) => (after[key] ?? 0) < count);
}

/** Each one brings units from when it was first held in the cycle, however often it is removed and added again. */
function boughtUnits(held: readonly Holding[], feature: string, { plannedEndMs, periodMs }: Cycle): number {
  let [highest, heldMs] = [0, 0];
  for (const [index, { fromMs, count, version }] of held.entries()) {
    const leftMs = plannedEndMs - fromMs;
    const cents = (count * centsOf(version)) / (version.fee?.per ? 12 : 1);
    const paysAll = index === 0 && Math.round((cents * leftMs) / periodMs) === Math.round(cents);
    heldMs += Math.max(0, count - highest) * (paysAll ? periodMs : leftMs);
    highest = Math.max(highest, count);
  }
  return Math.ceil(((held.at(-1)?.version.included?.[feature] ?? 0) * heldMs) / periodMs);
}

export function hasSameCounts(one: AddOnCounts = {}, other: AddOnCounts = {}): boolean {
  return isDeepStrictEqual(one, other);
}
