import { SumsByKey } from "../sums.ts";

/** The included units that usage without a price has spent beside running jobs, by feature and cycle. */
export class RegainableUnits {
  private readonly left = new SumsByKey();
  private readonly regained = new SumsByKey();

  /** Returns the units that a job can still regain. */
  of(budget: string): number {
    return this.left.of(budget);
  }

  /** Returns the units that jobs have regained. They count as usage without a price. */
  regainedOf(budget: string): number {
    return this.regained.of(budget);
  }

  add(budget: string, units: number): void {
    this.left.add(budget, units);
  }

  /** Priced work leaves only the units that the running jobs lacked before it. */
  trim(budget: string, lackingUnits: number): void {
    this.left.add(budget, -Math.max(0, this.of(budget) - Math.max(0, lackingUnits)));
  }

  regain(budget: string, units: number): void {
    this.left.add(budget, -units);
    this.regained.add(budget, units);
  }

  /** Removes refunded usage, and returns how many of its units stay spent because a job has them. */
  refund(budget: string, units: number): number {
    const spentUnits = Math.min(units, this.regainedOf(budget));
    this.regained.add(budget, -spentUnits);
    this.left.add(budget, -Math.min(this.of(budget), units - spentUnits));
    return spentUnits;
  }
}
