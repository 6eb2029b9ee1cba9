import { FEATURE_TOKENS } from "../billing/features.ts";
import type { Metadata } from "../usage/metadata.ts";
import type { Change, Mirror, Row } from "./mirror.ts";
import { named, Sums, Unique } from "./sums.ts";
import { check } from "./violation.ts";

interface JobRow extends Row {
  readonly accountId: string;
  readonly feature: string;
  readonly cycle: string;
  readonly status: string;
  readonly heldUnits: number;
  readonly usedUnits: number;
}

interface EntryRow extends Row {
  readonly accountId: string;
  readonly feature: string;
  readonly budgetCycle: string | null;
  readonly units: number;
  readonly origin: { readonly kind: string; readonly metadata?: Metadata };
}

const limitName = named("accountId", "feature");
const budgetName = named("accountId", "feature", "cycle");

/** What is never true of holds, budgets and jobs, checked at every commit. */
export class GateChecks {
  private readonly held = new Sums();
  private readonly used = new Sums();
  private readonly limits = new Unique("limits", limitName);
  private readonly ownLimits = new Unique("fixedLimits", limitName);
  private readonly budgets = new Unique("budgets", budgetName);
  private readonly unique = [
    new Unique("jobs", named("accountId", "key")),
    new Unique("billing", named("accountId")),
    this.limits,
    this.ownLimits,
    this.budgets,
  ];

  constructor(private readonly mirror: Mirror) {}

  /** `isCommit`: these changes are one transaction, not the rows that an engine was opened with. */
  apply(changes: readonly Change[], isCommit: boolean): void {
    const touched = new Set<string>();
    const raised: JobRow[] = [];
    for (const change of changes) {
      for (const unique of this.unique) unique.apply(change);
      if (change.table === "jobs") this.job(change, touched, raised, isCommit);
      else if (change.table === "entries") this.entry(change, touched);
      else if (change.table === "budgets") touched.add(budgetName((change.after ?? change.before)!));
      else if (change.table === "billing" && change.after !== null) checkRate(change.after);
    }
    for (const name of touched) this.budget(name);
    if (!isCommit) return;
    for (const job of raised) this.limit(job);
    // An enforced event must fit, not counting the events of its batch that came after it.
    const later = new Sums();
    for (const { after } of changes.filter(({ table }) => table === "entries").toReversed()) {
      const entry = after as EntryRow | null;
      if (entry?.origin.kind !== "event") continue;
      const spent = { ...entry, cycle: entry.budgetCycle };
      if (entry.origin.metadata?.["enforced"] === "true") this.limit(spent, later.of(budgetName(spent)));
      later.add(budgetName(spent), entry.units);
    }
  }

  private job({ before, after }: Change, touched: Set<string>, raised: JobRow[], isCommit: boolean): void {
    const [from, to] = [before, after] as (JobRow | null)[];
    for (const [row, sign] of [[from, -1] as const, [to, 1] as const]) {
      if (row?.status !== "running") continue;
      this.held.add(budgetName(row), sign * row.heldUnits);
    }
    check(to !== null, "a job is never deleted", () => JSON.stringify(from));
    touched.add(budgetName(to!));
    check(to!.usedUnits <= to!.heldUnits, "a job uses no more than it held", () => JSON.stringify(to));
    if (isCommit && to!.status === "running" && to!.heldUnits > (from?.heldUnits ?? 0)) raised.push(to!);
    if (from === null || from!.status === "running") return;
    const { runnerStepId: _was, lateUnits: _lateBefore, ...was } = from as Row;
    const { runnerStepId: _is, lateUnits: _late, ...is } = to as Row;
    check(JSON.stringify(was) === JSON.stringify(is), "an ended job never changes", () =>
      [JSON.stringify(was), JSON.stringify(is)].join(" became "),
    );
  }

  private entry({ before, after }: Change, touched: Set<string>): void {
    for (const [row, sign] of [[before, -1] as const, [after, 1] as const]) {
      const entry = row as EntryRow | null;
      if (entry === null || entry.budgetCycle === null) continue;
      const name = budgetName({ ...entry, cycle: entry.budgetCycle });
      this.used.add(name, sign * entry.units);
      touched.add(name);
    }
  }

  private budget(name: string): void {
    const id = this.budgets.idOf(name);
    const row = id === undefined ? null : this.mirror.rows("budgets").get(id)!;
    const is = { used: (row?.["usedUnits"] ?? 0) as number, held: (row?.["heldUnits"] ?? 0) as number };
    const ought = { used: this.used.of(name), held: this.held.of(name) };
    check(
      is.held === ought.held,
      "held is the sum of the running jobs",
      () => `${name} has ${is.held}, its jobs hold ${ought.held}`,
    );
    check(
      is.used === ought.used,
      "used is the sum of the entries",
      () => `${name} has ${is.used}, its entries total ${ought.used}`,
    );
  }

  /** Read in the transaction that raised the hold, so what is stored with it is what it read. */
  private limit(job: Row, laterUnits: number = 0): void {
    const own =
      job["feature"] === FEATURE_TOKENS
        ? undefined
        : this.mirror.rows("fixedLimits").get(this.ownLimits.idOf(limitName(job)) ?? "");
    const limit = own ?? this.mirror.rows("limits").get(this.limits.idOf(limitName(job)) ?? "");
    const budget = this.mirror.rows("budgets").get(this.budgets.idOf(budgetName(job)) ?? "");
    check(own !== undefined || typeof limit?.["readAtMs"] === "number", "a hold requires a known limit", () =>
      JSON.stringify(job),
    );
    const { limitUnits } = limit as unknown as { limitUnits: number | null };
    const sum = (budget?.["usedUnits"] as number) + (budget?.["heldUnits"] as number) - laterUnits;
    check(
      limitUnits === null || sum <= limitUnits,
      "used + held is within the limit it was checked against",
      () => `${budgetName(job)}: ${sum} of ${limitUnits} with job ${job._id}`,
    );
  }
}

function checkRate(billing: Row): void {
  const { count, limitPerMinute } = billing as unknown as { count: number; limitPerMinute: number };
  check(count <= limitPerMinute, "job starts stay within the rate limit", () => JSON.stringify(billing));
}
