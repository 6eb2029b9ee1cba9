/** Counts the rarer situations that a seed reached, because a clean seed says nothing about those that it missed. */
import { isDeepStrictEqual } from "node:util";
import type { JobRow } from "./gate-rows.ts";
import type { DatabaseMirror, MirroredRowChange, Row } from "./mirror.ts";

/** The counters, by the line of the summary on which they are printed. */
const COUNTERS = {
  runs: [
    "parents",
    "children",
    "refused children",
    "refunds",
    "crashes during a run",
    "lost responses",
    "plan changes during a run",
  ],
  holds: [
    "kept jobs",
    "settlements after a lease",
    "late settlements",
    "typical holds",
    "exceeded typical holds",
  ],
  attempts: ["retried keys", "replaced jobs", "attempts after a completion"],
  term_end: ["scheduled changes", "applied changes"],
  "add-ons": ["increases", "decreases", "changes that kept add-ons"],
  Kinde: [
    "earlier totals",
    "overwritten earlier totals",
    "overwritten later reports",
    "meters of ended trials",
    "meters at 1",
  ],
  "click limits": ["reached click limits", "of them at Kinde"],
  "parallel clicks": ["lowered batch sizes", "of them to one batch at a time", "raised batch sizes"],
  defaults: ["edits that waited", "edits that applied at once", "scheduled ends of own settings"],
  members: ["admitted invitations", "refused invitations"],
  "refused customer changes": ["predicted refusals"],
} as const;

export type Counter = (typeof COUNTERS)[keyof typeof COUNTERS][number];
export type CoverageCounts = Partial<Record<Counter, number>>;

export class Coverage {
  readonly counts: CoverageCounts = {};
  private readonly mirror: () => DatabaseMirror;

  /** `mirror` is a function, because a restart replaces the mirror. */
  constructor(mirror: () => DatabaseMirror) {
    this.mirror = mirror;
  }

  add(counter: Counter): void {
    this.counts[counter] = (this.counts[counter] ?? 0) + 1;
  }

  committed(changes: readonly MirroredRowChange[]): void {
    for (const { table, id, before, after } of changes) {
      if (after === null) continue;
      if (table === "jobs" && before === null && after["parentJobId"]) this.add("children");
      if (table === "jobs" && after["children"] && !before?.["children"]) this.add("parents");
      if (after["replacedByAttempt"] && !before?.["replacedByAttempt"]) this.add("replaced jobs");
      if (after["action"] === "customer_saved" && after["actor"] === "schedule")
        this.add("scheduled ends of own settings");
      if (table !== "accounts" || before === null) continue;
      const mark = after["clickLimitMark"] as { usedUnits: number; limitUnits: number } | undefined;
      if (mark && mark.usedUnits >= mark.limitUnits && !isDeepStrictEqual(before["clickLimitMark"], mark)) {
        this.add("reached click limits");
        if (after["customerId"] !== null) this.add("of them at Kinde");
      }
      const [from = 0, to = 0] = [before, after].map(
        (row) => row["parallelClickUnits"] as number | undefined,
      );
      if (to !== from) this.add(to < from ? "lowered batch sizes" : "raised batch sizes");
      if (to === 0 && from > 0) this.add("of them to one batch at a time");
      const isMoved = ["localPlanKey", "planKey", "seats"].some((field) => before[field] !== after[field]);
      if (hasMoreAddOns(after, before)) this.add("increases");
      if (hasMoreAddOns(before, after)) this.add("decreases");
      if (isMoved && before["addOns"] && after["addOns"]) this.add("changes that kept add-ons");
      if (isMoved && this.runningRuns().some(({ accountId }) => accountId === id))
        this.add("plan changes during a run");
      // Only a yearly term's end can be scheduled while the plan has a yearly fee.
      const isApplied = changes.some(
        ({ after: row }) => row?.["action"] === "next_plan_applied" && row["accountId"] === id,
      );
      if (isApplied && this.isYearly(before["localPlanKey"])) this.add("applied changes");
    }
  }

  crashing(): void {
    if (this.runningRuns().length > 0) this.add("crashes during a run");
  }

  /** Counts a lost response if the call, or a call in its batch, names a parent or a child. */
  lostResponse(args: object): void {
    const jobs = this.mirror().rows("jobs");
    const isInRun = (job: Row | undefined): boolean =>
      (job?.["children"] ?? job?.["parentJobId"]) !== undefined;
    const namesRun = (value: unknown): boolean =>
      typeof value === "string"
        ? isInRun(jobs.get(value))
        : typeof value === "object" && value !== null && Object.values(value).some(namesRun);
    if (namesRun(args)) this.add("lost responses");
  }

  /** Returns the parents that have had a child, and that still run or have a running child. */
  private runningRuns(): JobRow[] {
    return ([...this.mirror().rows("jobs").values()] as JobRow[]).filter(
      ({ status, children }) => children && (status === "running" || children.runningCount > 0),
    );
  }

  private isYearly(planKey: unknown): boolean {
    const plan = [...this.mirror().rows("plans").values()].find(({ key }) => key === planKey);
    return (plan?.["fee"] as { per?: string } | undefined)?.per === "year";
  }
}

function hasMoreAddOns(one: Row, other: Row): boolean {
  const countsOf = (row: Row): Record<string, number> => (row["addOns"] ?? {}) as Record<string, number>;
  return Object.entries(countsOf(one)).some(([key, count]) => count > (countsOf(other)[key] ?? 0));
}

/** Returns the summary's lines for these seeds, such as `runs in 3 seeds: 41 parents, 150 children`. */
export function describeCoverage(seeds: readonly CoverageCounts[]): string[] {
  return Object.entries(COUNTERS).map(([group, counters]) => {
    const seedCount = seeds.filter((counts) => counts[counters[0]]).length;
    const totals = counters.map(
      (name) => `${seeds.reduce((sum, each) => sum + (each[name] ?? 0), 0)} ${name}`,
    );
    return `${group} in ${seedCount} seeds: ${totals.join(", ")}`;
  });
}
