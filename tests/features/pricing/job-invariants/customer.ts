import type { Action } from "./histories.ts";

/** The units of a statement. `pricedUnits` are the part of the billable `units` that costs money. */
export type Totals = Record<"units" | "includedUnits" | "prepaidUnits" | "pricedUnits", number>;

/** One customer, of the model or of the API. A refused request returns false or null. */
export interface Customer<Job = unknown> {
  switchTo(plan: string): Promise<void>;
  buyPack(units: number): Promise<void>;
  use(units: number, enforce: boolean): Promise<boolean>;
  hold(units: number): Promise<Job | null>;
  extend(job: Job, units: number): Promise<boolean>;
  settle(job: Job, units: number): Promise<void>;
  totals(): Promise<Totals>;
}

export interface Work {
  /** The admitted actions, with an unenforced event in the place of each settlement. */
  readonly asEvents: Action[];
  readonly usedUnits: number;
}

/** Plays the actions, and then settles the jobs that still run, oldest first. */
export async function play(customer: Customer, actions: readonly Action[]): Promise<Work> {
  const running: { job: unknown; units: number }[] = [];
  const asEvents: Action[] = [];
  let usedUnits = 0;
  const record = (units: number): void => {
    usedUnits += units;
    if (units > 0) asEvents.push(["record", units]);
  };
  const settle = async (held: (typeof running)[number] | undefined, share: number): Promise<void> => {
    if (held === undefined) return;
    await customer.settle(held.job, Math.floor(share * held.units));
    record(Math.floor(share * held.units));
  };
  for (const action of actions) {
    const newest = running.at(-1);
    if (action[0] === "switch") {
      await customer.switchTo(action[1]);
      asEvents.push(action);
    } else if (action[0] === "settle") {
      await settle(action[1] === "oldest" ? running.shift() : running.pop(), action[2]);
    } else if (action[0] === "pack") {
      await customer.buyPack(action[1]);
      asEvents.push(action);
    } else if (action[0] === "hold") {
      const job = await customer.hold(action[1]);
      if (job !== null) running.push({ job, units: action[1] });
    } else if (action[0] === "extend") {
      if (newest && (await customer.extend(newest.job, action[1]))) newest.units += action[1];
    } else if (await customer.use(action[1], action[0] === "use")) record(action[1]);
  }
  for (const held of running) await settle(held, 1);
  return { asEvents, usedUnits };
}
