/** The included units that usage without a price has spent beside running jobs, in one feature and cycle. */
export class RegainableUnits {
  /** The units that jobs have regained. They count as usage without a price. */
  regainedUnits: number = 0;
  /** What grants would have paid of that usage, had the jobs come first, and what priced work has taken since. */
  private spared: { units: number; takenUnits: number } | undefined;
  private openUnits = 0;
  /** The units from before priced work, which began at `atMs` and has `spentUnits` of the included units. */
  private closed: { units: number; atMs: number; heldUnits: number; spentUnits: number } | undefined;

  /**
   * Returns how many of a job's `units` beyond its `freeUnits` it regains. Its plan's included units are overspent by
   * `overUnits`.
   */
  of(startMs: number, units: number, freeUnits: number, overUnits: number): number {
    const { openUnits, closed } = this;
    const ofClosed =
      closed === undefined || startMs >= closed.atMs
        ? 0
        : Math.min(
            Math.min(units, closed.heldUnits) - closed.spentUnits - freeUnits,
            openUnits + closed.units - overUnits,
          );
    return Math.max(0, ofClosed, Math.min(units - freeUnits, openUnits - overUnits));
  }

  /** Call it before a hold, or after usage has spent included units. */
  begin(atMs: number, heldUnits: number, costsMoney: boolean): void {
    if (!this.isCounting()) this.spared = undefined;
    if (!costsMoney || !this.isCounting()) return;
    this.closed ??= { units: 0, atMs, heldUnits, spentUnits: 0 };
    this.closed.units += this.openUnits;
    this.openUnits = 0;
    if (heldUnits === 0) this.spared = this.closed = undefined;
  }

  /** Call it when usage has paid. `isSpanning` is set for a job that spans a change. */
  pay(
    startMs: number,
    budgetUnits: number,
    prepaidUnits: number,
    isSpanning: boolean,
    costsMoney: boolean,
  ): void {
    if (isSpanning && (this.closed === undefined || startMs < this.closed.atMs)) {
      if (this.closed) this.closed.heldUnits -= Math.min(this.closed.heldUnits, budgetUnits);
      if (this.spared) this.spared.units -= Math.min(this.spared.units, prepaidUnits);
    } else if (this.spared && costsMoney) this.spared.takenUnits += prepaidUnits;
  }

  /** Call it for usage without a price, which would have taken up to `wantedUnits` of the `grantUnits` after the jobs. */
  spare(grantUnits: number, wantedUnits: number): void {
    const { takenUnits = 0 } = this.spared ?? {};
    const units = Math.min(grantUnits + takenUnits, wantedUnits);
    this.spared = units > 0 ? { units, takenUnits } : undefined;
  }

  /** Returns the spared units that are left after a job has taken its `restUnits` from the `prepaidUnits`. */
  grantUnitsAfter(restUnits: number, prepaidUnits: number): number {
    const { units = 0, takenUnits = 0 } = this.spared ?? {};
    const ownUnits = Math.max(0, restUnits - (this.closed?.spentUnits ?? 0));
    return Math.min(units, Math.max(0, prepaidUnits + takenUnits - ownUnits));
  }

  isCounting(): boolean {
    return this.openUnits > 0 || this.closed !== undefined;
  }

  /** Counts included `units` of work that began at `startMs`, of which jobs can regain `regainableUnits`. */
  spend(startMs: number, units: number, regainableUnits: number): void {
    this.openUnits += regainableUnits;
    if (this.closed && startMs >= this.closed.atMs) this.closed.spentUnits += units - regainableUnits;
  }

  regain(units: number): void {
    this.remove(units);
    this.regainedUnits += units;
  }

  /** Reverses `spend`, and returns how many of the units stay spent because a job has them. */
  refund(startMs: number, units: number, regainableUnits: number, prepaidUnits: number): number {
    if (this.spared) this.spared.takenUnits -= Math.min(this.spared.takenUnits, prepaidUnits);
    const spentUnits = Math.min(regainableUnits, this.regainedUnits);
    this.regainedUnits -= spentUnits;
    this.remove(regainableUnits - spentUnits);
    if (this.closed && startMs >= this.closed.atMs)
      this.closed.spentUnits -= Math.min(this.closed.spentUnits, units - regainableUnits);
    return spentUnits;
  }

  private remove(units: number): void {
    const restUnits = Math.max(0, units - this.openUnits);
    this.openUnits -= units - restUnits;
    if (this.closed) this.closed.units -= Math.min(this.closed.units, restUnits);
  }
}
