// The plans of the conservation check, each with the sources that its manual promises.
import type { Source } from "./sources.ts";

export const MEMBERS = ["ann", "bob"];

export interface Calendar {
  readonly cycles: readonly Pick<Source, "fromMs" | "untilMs">[];
  readonly days: readonly Pick<Source, "fromMs" | "untilMs">[];
}

type Allowance = (calendar: Calendar) => Source[];

export interface Shape {
  readonly settings: object;
  readonly customer?: object;
  /** What restricts the units that no pack pays for. */
  readonly plan: readonly Allowance[];
  /** A usage cap on those units, and one on all units. */
  readonly planCap?: Allowance;
  readonly cap?: Allowance;
  /** Set if the customer pays for usage. Any other must never get a bill. */
  readonly isBilled?: true;
  /** The manual's exception: usage can pass the usage cap by the units of the packs. */
  readonly canPassCap?: true;
  /** The manual's exception: until they end, these running jobs can keep up to the packs' units from other work. */
  readonly keepsRoom?: "last cycle's jobs" | "all jobs";
}

const perCycle =
  (units: number, openCycles = 1): Allowance =>
  ({ cycles }) =>
    cycles.map(({ fromMs }, index) => {
      const { untilMs } = cycles[index + openCycles - 1] ?? cycles.at(-1)!;
      return { units, fromMs, untilMs, isOfCycle: true };
    });
const perDay =
  (units: number): Allowance =>
  ({ days }) =>
    days.map((day) => ({ units, ...day }));
const perMember =
  (allowance: Allowance): Allowance =>
  (calendar) =>
    MEMBERS.flatMap((member) => allowance(calendar).map((source) => ({ ...source, member })));

const tokens = (value: unknown) => ({ tokens: value });
const limit = (units: number | null) => ({ limits: tokens(units) });
const capOf = (units: number, fields: object) => ({ caps: [{ key: "cap", units, per: "day", ...fields }] });
const PRICE = { ...limit(null), currency: "USD", prices: tokens("1") };
const NO_OVERAGE = { maxOverage: tokens(0) };
const ON_PLAN = { counts: "plan" };

export const SHAPES = {
  limit: { settings: limit(2), plan: [perCycle(2)] },
  included: { settings: { ...PRICE, included: tokens(2) }, customer: NO_OVERAGE, plan: [perCycle(2)] },
  daily: { settings: { ...PRICE, ...NO_OVERAGE, includedPerDay: tokens(2) }, plan: [perDay(2)] },
  rollover: {
    settings: { ...PRICE, ...NO_OVERAGE, included: tokens(2), rollover: tokens(1) },
    plan: [perCycle(2, 2)],
  },
  dailyCap: { settings: { ...limit(null), ...capOf(2, ON_PLAN) }, plan: [], planCap: perDay(2) },
  memberCap: {
    settings: { ...limit(null), ...capOf(2, { ...ON_PLAN, by: "member" }) },
    plan: [],
    planCap: perMember(perDay(2)),
  },
  limitAndMemberCap: {
    settings: { ...limit(3), ...capOf(2, { ...ON_PLAN, by: "member" }) },
    plan: [perCycle(3)],
    planCap: perMember(perDay(2)),
    keepsRoom: "all jobs",
  },
  pricedLimit: {
    settings: { ...PRICE, ...limit(2) },
    plan: [perCycle(2)],
    isBilled: true,
    keepsRoom: "last cycle's jobs",
  },
  spendingCap: {
    settings: { ...PRICE, included: tokens(2) },
    customer: { maxOverage: tokens(1) },
    plan: [perCycle(3)],
    isBilled: true,
    keepsRoom: "last cycle's jobs",
  },
  pricedCap: {
    settings: { ...PRICE, ...capOf(2, ON_PLAN) },
    plan: [],
    planCap: perDay(2),
    isBilled: true,
    canPassCap: true,
  },
  capOnAll: {
    settings: { ...limit(1), ...capOf(2, {}) },
    plan: [perCycle(1)],
    cap: perDay(2),
    canPassCap: true,
  },
} satisfies Record<string, Shape>;
