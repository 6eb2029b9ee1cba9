// Conservation: every served unit has a source that was open for it, and no source gives more than its size.
// This file knows no order of payment, and imports nothing from the product.

export interface Source {
  readonly units: number;
  /** The source is open from `fromMs`, and closed at `untilMs`. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** Set if only this member's work can use it. */
  readonly member?: string;
  /** Set for a cycle's allowance, which only work that was admitted in that time can use. */
  readonly isOfCycle?: boolean;
}

export interface Work {
  readonly units: number;
  readonly member: string;
  /** When the work was admitted, extended and settled. */
  readonly timesMs: readonly number[];
}

export interface Supply {
  readonly packs: readonly Source[];
  /** A unit that no pack pays for takes one source from each of these lists. */
  readonly plan: readonly (readonly Source[])[];
  /** Every unit takes one source from each of these lists. */
  readonly all: readonly (readonly Source[])[];
}

/** The units that each source has given. */
type Spending = ReadonlyMap<Source, number>;

function isOpenFor({ fromMs, untilMs, member, isOfCycle }: Source, work: Work): boolean {
  const times = isOfCycle ? work.timesMs.slice(0, 1) : work.timesMs;
  return (member ?? work.member) === work.member && times.some((atMs) => fromMs <= atMs && atMs < untilMs);
}

/** Lists each combination of sources that can pay for one unit of the work. */
function waysToPay({ packs, plan, all }: Supply, work: Work): Source[][] {
  const oneOfEach = (lists: readonly (readonly Source[])[]): Source[][] =>
    lists.reduce<Source[][]>(
      (ways, list) =>
        ways.flatMap((way) => list.filter((each) => isOpenFor(each, work)).map((each) => [...way, each])),
      [[]],
    );
  return [...oneOfEach([packs, ...all]), ...oneOfEach([...plan, ...all])];
}

/** Returns every distinct result of paying for the works, starting from each of `before`. */
function spendingsAfter(supply: Supply, works: readonly Work[], before: readonly Spending[] = [new Map()]) {
  const sources = [supply.packs, ...supply.plan, ...supply.all].flat();
  let spendings = before;
  for (const work of works) {
    const ways = waysToPay(supply, work);
    for (let unit = 0; unit < work.units; unit++) {
      const distinct = new Map<string, Spending>();
      for (const spent of spendings)
        for (const way of ways) {
          const next = new Map(spent);
          for (const source of way) next.set(source, (next.get(source) ?? 0) + 1);
          if (way.every((source) => next.get(source)! <= source.units))
            distinct.set(sources.map((source) => next.get(source) ?? 0).join(), next);
        }
      spendings = [...distinct.values()];
    }
  }
  return spendings;
}

export function canPayFor(supply: Supply, works: readonly Work[]): boolean {
  return spendingsAfter(supply, works).length > 0;
}

/** Whether the request fits, whichever sources pay for the other works. */
export function alwaysFits(supply: Supply, others: readonly Work[], request: Work): boolean {
  const spendings = spendingsAfter(supply, others);
  return (
    spendings.length > 0 && spendings.every((spent) => spendingsAfter(supply, [request], [spent]).length > 0)
  );
}
