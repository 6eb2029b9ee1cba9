import { expect } from "vitest";
import { type Customer, play, type Totals, type Work } from "./customer.ts";
import { type Action, ALL_PLANS, type History, type TestPlan } from "./histories.ts";

/* The invariants of a job's price, as listed in lib/rules/gate/README.md. They compare customers and know no rule. */

export type NewCustomer = (history: History) => Promise<Customer>;
type Invariant = (newCustomer: NewCustomer, history: History) => Promise<void>;

const paidUnitsOf = ({ pricedUnits, prepaidUnits }: Totals): number => pricedUnits + prepaidUnits;
const only = (actions: readonly Action[], ...kinds: Action[0][]): Action[] =>
  actions.filter(([kind]) => kinds.includes(kind));

async function playNew(
  newCustomer: NewCustomer,
  history: History,
  actions: Action[],
): Promise<Work & Totals> {
  const customer = await newCustomer(history);
  return { ...(await play(customer, actions)), ...(await customer.totals()) };
}

function playJob(
  newCustomer: NewCustomer,
  history: History,
  during = history.during,
): Promise<Work & Totals> {
  return playNew(newCustomer, history, [...history.before, ["hold", history.units], ...during]);
}

const costsWhatAnEventDoes: Invariant = async (newCustomer, history) => {
  const during = history.during.filter(([kind]) => kind !== "switch");
  const jobs = await playJob(newCustomer, history, during);
  expect(jobs).toEqual(await playNew(newCustomer, history, jobs.asEvents));
};

const changeRaisesNothing: Invariant = async (newCustomer, history) => {
  const changed = await playJob(newCustomer, history, only(history.during, "switch", "pack"));
  const unchanged = await playJob(newCustomer, history, only(history.during, "pack"));
  expect(paidUnitsOf(changed)).toBeLessThanOrEqual(paidUnitsOf(unchanged));
};

const staysBilled: Invariant = async (newCustomer, history) => {
  const moves = history.during.filter(
    ([kind, plan]) => kind === "switch" && !ALL_PLANS[plan]!.price && !ALL_PLANS[plan]!.fee,
  );
  const moved = await playJob(newCustomer, history, [...moves, ["switch", "free"]]);
  expect(moved.pricedUnits).toBe((await playJob(newCustomer, history, [])).pricedUnits);
};

const keepsSpendingCap: Invariant = async (newCustomer, history) => {
  const capUnits = history.capUnits ?? 0;
  const { pricedUnits } = await playJob(newCustomer, { ...history, capUnits });
  expect(pricedUnits).toBeLessThanOrEqual(capUnits);
};

function allowanceOf({
  price,
  limit = 0,
  included = 0,
  maxOverage = 0,
  freeTier = 0,
  perDay = 0,
  cap,
}: TestPlan): number {
  return (Number(price) > 0 ? 0 : limit) + included + maxOverage + freeTier + perDay + (cap?.units ?? 0);
}

/**
 * Small rounds need more than five repetitions to spend their plans' allowances. An allowance can count twice, because a
 * job keeps the free units that it held when other usage spends the last of them.
 */
const repeatsNoFreeUnits: Invariant = async (newCustomer, history) => {
  const customer = await newCustomer(history);
  const round: Action[] = [["switch", history.plan], ["hold", history.units], ...history.during];
  const plans = new Set(round.flatMap(([kind, plan]) => (kind === "switch" ? ALL_PLANS[plan]! : [])));
  const allowedUnits = [...plans].reduce((sum, plan) => sum + allowanceOf(plan), 0);
  let usedUnits = 0;
  const freeUnitsAfter = async (count: number): Promise<number> => {
    for (let index = 0; index < count; index++) usedUnits += (await play(customer, round)).usedUnits;
    return usedUnits - paidUnitsOf(await customer.totals());
  };
  const [afterFive, afterTwentyFive] = [await freeUnitsAfter(5), await freeUnitsAfter(20)];
  expect(afterTwentyFive).toBeLessThanOrEqual(Math.max(afterFive, 2 * allowedUnits));
};

const partsAddUp: Invariant = async (newCustomer, history) => {
  const { units, includedUnits, prepaidUnits, usedUnits } = await playJob(newCustomer, history);
  expect(units + includedUnits + prepaidUnits).toBe(usedUnits);
};

export const INVARIANTS: Record<string, Invariant> = {
  "a job without a change costs what an event at its settlement does": costsWhatAnEventDoes,
  "without other usage, a change never raises the units that money or grants pay for": changeRaisesNothing,
  "units held at a price stay billed after a move to a plan that sells nothing": staysBilled,
  "enforced work never passes a spending cap": keepsSpendingCap,
  "once the allowances are spent, repeating a round gives no more free units": repeatsNoFreeUnits,
  "billable, included and prepaid units add up to the usage": partsAddUp,
};
