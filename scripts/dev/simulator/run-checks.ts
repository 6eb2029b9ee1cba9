import { type JobRow, wholeHoldOf } from "./gate-rows.ts";
import type { DatabaseMirror, MirroredRowChange } from "./mirror.ts";
import { checkInvariant } from "./violation.ts";

const sumOf = (jobs: readonly JobRow[], unitsOf: (job: JobRow) => number): number =>
  jobs.reduce((sum, job) => sum + unitsOf(job), 0);

/**
 * The invariants of runs, checked at every commit. `GateChecks` proves that the customer's held units are those of the
 * running jobs, so a unit that no job of a run holds or has used is released.
 */
export class RunChecks {
  private readonly childIds = new Map<string, Set<string>>();
  private readonly mirror: DatabaseMirror;

  constructor(mirror: DatabaseMirror) {
    this.mirror = mirror;
  }

  apply(changes: readonly MirroredRowChange[]): void {
    const parentIds = new Set<string>();
    for (const { table, id, before, after } of changes) {
      if (table !== "jobs" || after === null) continue;
      const { parentJobId, children } = after as JobRow;
      if (parentJobId !== undefined)
        this.childIds.set(parentJobId, (this.childIds.get(parentJobId) ?? new Set<string>()).add(id));
      if ((parentJobId ?? children) !== undefined) parentIds.add(parentJobId ?? id);
      if (children !== undefined && before !== null)
        checkInvariant(
          wholeHoldOf(before as JobRow) === wholeHoldOf(after as JobRow),
          "lending does not change a run's budget",
          () => JSON.stringify([before, after]),
        );
    }
    for (const parentId of parentIds) this.check(parentId);
    for (const key of changes.length > 0 ? this.mirror.rows("jobKeys").values() : [])
      checkInvariant(this.job(key["jobId"] as string).status === "running", "a job's keys end with it", () =>
        JSON.stringify(key),
      );
  }

  private check(parentId: string): void {
    const parent = this.job(parentId);
    const children = [...this.childIds.get(parentId)!].map((id) => this.job(id));
    const running = children.filter(({ status }) => status === "running");
    const ended = children.filter(({ status }) => status !== "running");
    const describe = (): string => JSON.stringify({ parent, children });
    const totals = {
      count: children.length,
      runningCount: running.length,
      heldUnits: sumOf(running, (job) => job.heldUnits),
      usedUnits: sumOf(ended, (job) => job.usedUnits),
    };
    const isSame = Object.entries(totals).every(
      ([name, value]) => parent.children?.[name as keyof typeof totals] === value,
    );
    checkInvariant(isSame, "a run's totals are the sums of its children", describe);
    checkInvariant(
      parent.usedUnits + totals.usedUnits + totals.heldUnits <= wholeHoldOf(parent),
      "a run's children never use more than its hold",
      describe,
    );
    checkInvariant(
      (parent.children?.overCapUnits ?? 0) === sumOf(ended, (job) => job.overCapUnits),
      "a run shows its children's usage beyond their holds",
      describe,
    );
    // A child's units that were written off are spent too, although they are not billed.
    const spentUnits = sumOf(ended, (job) => Math.min(job.heldUnits, job.usedUnits + job.overCapUnits));
    checkInvariant(
      parent.status !== "running" || parent.heldUnits + totals.heldUnits + spentUnits === wholeHoldOf(parent),
      "every unit of a running run is held or spent",
      describe,
    );
  }

  private job(id: string): JobRow {
    return this.mirror.rows("jobs").get(id) as JobRow;
  }
}
