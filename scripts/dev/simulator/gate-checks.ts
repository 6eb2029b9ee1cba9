import { cycleByName, type CycleSchedule } from "../../../lib/rules/billing/cycle.ts";
import { usageOf } from "../../../lib/rules/ledger/parts.ts";
import { type Admission, checkAdmission, includedUnitsAndCapsOf } from "./admission-checks.ts";
import {
  type BalanceRow,
  type BalanceDeductionRow,
  type EntryRow,
  sortByPaymentOrder,
  type JobRow,
  wholeHoldOf,
} from "./gate-rows.ts";
import type { OperationHistory } from "./judge/history.ts";
import { keptFreeUnitsOf } from "./kinde-jobs.ts";
import type { MirroredRowChange, DatabaseMirror, Row } from "./mirror.ts";
import { keyByFields, SumsByKey, UniqueConstraint } from "./sums.ts";
import { checkInvariant } from "./violation.ts";

const budgetName = keyByFields("accountId", "feature", "cycle");
const budgetNameOf = (entry: EntryRow): string => budgetName({ ...entry, cycle: entry.budgetCycle });
const workName = keyByFields("accountId", "key");
const windowSeries = keyByFields("accountId", "feature", "cap", "value", "cycleName");

/** The invariants of jobs, budgets, grants and cap windows, checked at every commit. */
export class GateChecks {
  /** The expected value of each field, keyed by a budget's name or by the ID of a grant or window. */
  private readonly expected = {
    heldUnits: new SumsByKey(),
    usedUnits: new SumsByKey(),
    includedUnits: new SumsByKey(),
    prepaidUnits: new SumsByKey(),
  };
  /** The units that each entry drew from grants and cap windows, by entry key. */
  private readonly draws = new Map<string, BalanceDeductionRow[]>();
  /** The included units of each budget that spend none of its allowance. */
  private readonly keptFreeUnits = new SumsByKey();
  private readonly windows = new Map<string, Row[]>();
  /** The IDs of the jobs of each key that has attempts. */
  private readonly attempts = new Map<string, Set<string>>();
  private readonly budgets = new UniqueConstraint("budgets", budgetName);
  private readonly unique = [
    new UniqueConstraint("jobs", keyByFields("accountId", "key", "attempt")),
    new UniqueConstraint("grants", keyByFields("accountId", "key")),
    new UniqueConstraint("draws", keyByFields("entryKey", "balanceId")),
    new UniqueConstraint("billing", keyByFields("accountId")),
    new UniqueConstraint("limits", keyByFields("accountId", "feature")),
    new UniqueConstraint("fixedLimits", keyByFields("accountId", "feature")),
    this.budgets,
  ];
  private readonly mirror: DatabaseMirror;
  private readonly history: OperationHistory;

  constructor(mirror: DatabaseMirror, history: OperationHistory) {
    this.mirror = mirror;
    this.history = history;
  }

  /**
   * `isCommit` is true if the changes are one transaction, and false if they are the rows read after the engine
   * restarted.
   */
  apply(changes: readonly MirroredRowChange[], isCommit: boolean): void {
    const touched = new Set<string>();
    const entries: EntryRow[] = [];
    for (const change of changes) {
      const { table, id, before, after } = change;
      for (const unique of this.unique) unique.apply(change);
      if (table === "jobs") this.job(change, touched);
      else if (table === "budgets") touched.add(budgetName((after ?? before)!));
      else if (table === "grants" || table === "capWindows") touched.add(id);
      else if (table === "billing" && after !== null) checkRate(after);
      // Only new rows matter from here on, because LedgerChecks ensures that entries and draws (what entries took from
      // grants and cap windows) never change.
      if (before !== null || after === null) continue;
      if (table === "draws") this.draw(after as BalanceDeductionRow, touched);
      else if (table === "capWindows") this.window(after);
      else if (table === "entries" && after["budgetCycle"] !== null) entries.push(after as EntryRow);
    }
    for (const entry of entries) this.entry(entry, touched, isCommit ? changes : null);
    for (const name of touched) this.balance(name);
    const attempts = changes.flatMap(({ table, after }) =>
      table === "jobs" && after?.["attempt"] ? after : [],
    );
    for (const job of attempts) this.attempts.getOrInsert(workName(job), new Set()).add(job._id);
    for (const job of attempts) this.attempt(job);
    if (!isCommit) return;
    // Check the commit's admissions from last to first. `later` sums the usage recorded after each admission, which
    // must not count against it.
    const later = new SumsByKey();
    for (const entry of sortByPaymentOrder(entries)
      .filter(({ correctsEntryId }) => correctsEntryId === null)
      .toReversed()) {
      const taken = this.takenBy(entry);
      if (entry.origin.kind === "event" && !entry.origin.isEarlierTotal)
        checkAdmission(this.mirror, this.eventAdmission(entry, taken), later);
      for (const id of taken.names()) later.add(id, taken.of(id));
    }
    for (const change of changes.filter(({ table }) => table === "jobs"))
      this.jobCommit(change, entries, later);
  }

  private job({ before, after }: MirroredRowChange, touched: Set<string>): void {
    const [from, to] = [before, after] as (JobRow | null)[];
    checkInvariant(to !== null, "a job is never deleted", () => JSON.stringify(from));
    for (const [row, sign] of [[from, -1] as const, [to, 1] as const]) {
      if (row?.status !== "running") continue;
      for (const [name, units] of holdsOf(row, budgetName(row))) {
        this.expected.heldUnits.add(name, sign * units);
        touched.add(name);
      }
    }
    touched.add(budgetName(to!));
    checkInvariant(to!.usedUnits <= to!.heldUnits, "a job uses no more than it held", () =>
      JSON.stringify(to),
    );
    if (from === null || from!.status === "running") return;
    const { runnerStepId: _was, lateUnits: _lateBefore, children: _childrenBefore, ...was } = from as Row;
    const { runnerStepId: _is, lateUnits: _late, children: _children, ...is } = to as Row;
    checkInvariant(JSON.stringify(was) === JSON.stringify(is), "an ended job never changes", () =>
      [JSON.stringify(was), JSON.stringify(is)].join(" became "),
    );
  }

  private attempt(job: Row): void {
    const jobs = [...this.attempts.get(workName(job))!].map(
      (id) => this.mirror.rows("jobs").get(id) as JobRow,
    );
    const latest = Math.max(...jobs.map((each) => each["attempt"] as number));
    const earlier = jobs.filter((each) => each["attempt"] !== latest);
    checkInvariant(
      earlier.every((each) => !["running", "completed"].includes(each.status) && !each["lateUnits"]),
      "only a key's latest attempt runs, completes or has late units",
      () => JSON.stringify(jobs),
    );
    checkInvariant(
      earlier.length > 0 || job["replacedByAttempt"] === undefined,
      "a refused attempt leaves the earlier one alone",
      () => JSON.stringify(job),
    );
  }

  /** Checks that a job that ends gets its entry in the same commit, and checks any growth of its hold as an admission. */
  private jobCommit(
    { id, before, after }: MirroredRowChange,
    entries: readonly EntryRow[],
    later: SumsByKey,
  ): void {
    const [from, job] = [before as JobRow | null, after as JobRow];
    const describe = (): string => JSON.stringify(job);
    if (job.status !== "running") {
      const isRecorded = from?.status !== "running" || entries.some(({ key }) => key === id);
      return checkInvariant(job.usedUnits === 0 || isRecorded, USAGE_RULE, describe);
    }
    const units = wholeHoldOf(job) - wholeHoldOf(from);
    // A child takes its hold from its parent, which `RunChecks` covers.
    if (units <= 0 || job.parentJobId !== undefined) return;
    const { accountId, feature, metadata } = job;
    const budget = this.rowOf(budgetName(job))!;
    const taken = new SumsByKey();
    for (const [name, held] of holdsOf(job, budget._id)) taken.add(name, held);
    for (const [name, held] of from === null ? [] : holdsOf(from, budget._id)) taken.add(name, -held);
    const atMs = from === null ? job.startedAtMs : null;
    checkAdmission(
      this.mirror,
      { id, accountId, feature, metadata, atMs, kind: "hold", units, budget, taken },
      later,
    );
  }

  /** Returns the units that an entry took from each budget, grant and cap window, by row ID. */
  private takenBy(entry: EntryRow): SumsByKey {
    const taken = new SumsByKey();
    taken.add(this.rowOf(budgetNameOf(entry))!._id, entry.units + (entry.includedUnits ?? 0));
    for (const { balanceId, units } of this.draws.get(entry.key) ?? []) taken.add(balanceId, units);
    return taken;
  }

  private eventAdmission(entry: EntryRow, taken: SumsByKey): Admission {
    const { key: id, accountId, feature, atMs } = entry;
    const { units, metadata, enforce, isService, atMs: datedMs } = this.history.eventOf(entry)!;
    const kind = enforce ? "enforced" : isService && datedMs !== undefined ? "backdated" : "unenforced";
    return {
      id,
      accountId,
      feature,
      metadata,
      atMs,
      storedAtMs: entry["_creationTime"] as number,
      kind,
      units,
      budget: this.rowOf(budgetNameOf(entry))!,
      taken,
    };
  }

  private draw(draw: BalanceDeductionRow, touched: Set<string>): void {
    this.draws.set(draw.entryKey, [...(this.draws.get(draw.entryKey) ?? []), draw]);
    this.expected.usedUnits.add(draw.balanceId, draw.units);
    touched.add(draw.balanceId);
  }

  private window(window: Row): void {
    const others = this.windows.get(windowSeries(window)) ?? [];
    const isBefore = (one: Row, other: Row): boolean =>
      (one["endMs"] as number) <= (other["startMs"] as number);
    const isApart = others.every((other) => isBefore(other, window) || isBefore(window, other));
    checkInvariant(isApart, "the windows of a cap do not overlap", () => JSON.stringify(window));
    this.windows.set(windowSeries(window), [...others, window]);
  }

  /** Checks the entry of a job, an event or a refund, and adds it to the expected sums. */
  private entry(entry: EntryRow, touched: Set<string>, commit: readonly MirroredRowChange[] | null): void {
    const { key, accountId, feature, units, includedUnits = 0, prepaidUnits = 0 } = entry;
    const name = budgetNameOf(entry);
    const includedBefore = this.expected.includedUnits.of(name) - this.keptFreeUnits.of(name);
    this.keptFreeUnits.add(name, entry.keptFreeUnits ?? 0);
    this.expected.usedUnits.add(name, units + includedUnits);
    this.expected.includedUnits.add(name, includedUnits);
    this.expected.prepaidUnits.add(name, prepaidUnits);
    touched.add(name);

    const draws = this.draws.get(key) ?? [];
    const describe = (): string => JSON.stringify({ entry, draws });
    const granted = draws.filter(({ balanceId }) => this.mirror.rows("grants").has(balanceId));
    const grantedUnits = granted.reduce((sum, draw) => sum + draw.units, 0);
    checkInvariant(prepaidUnits === grantedUnits, "prepaid units are drawn from grants", describe);

    const refunded = this.mirror.rows("entries").get(entry.correctsEntryId ?? "") as EntryRow | undefined;
    if (refunded !== undefined) {
      const rest = new SumsByKey();
      for (const draw of [...draws, ...(this.draws.get(refunded.key) ?? [])])
        rest.add(draw.balanceId, draw.units);
      const isExact = [...rest.names()].every((id) => rest.of(id) === 0);
      // LedgerChecks compares a refund's billable, included and prepaid units with those of the refunded entry.
      return checkInvariant(
        isExact && entry.budgetCycle === refunded.budgetCycle,
        "a refund returns units to the rows that paid",
        describe,
      );
    }
    // `checkKindeSwitch` compares an earlier total with the provider's.
    if (entry.origin.isEarlierTotal) return;
    const job = this.mirror.rows("jobs").get(key) as JobRow | undefined;
    checkInvariant(
      usageOf(entry) === (job?.usedUnits ?? this.history.eventOf(entry)?.units),
      USAGE_RULE,
      describe,
    );
    if (commit === null) return;
    if (job !== undefined) this.settlement(job, entry, granted);
    // Skip customers on local plans. Their included units depend on the terms at the usage's date, so the billing model
    // in judge/ checks them.
    if (this.mirror.rows("accounts").get(accountId)!["provider"] === "fixed") return;
    const allowance = Math.max(
      includedUnitsAndCapsOf(this.mirror, accountId, feature).includedUnits,
      this.endedWith(entry),
    );
    const running = commit.find(({ id }) => id === key)?.before as JobRow | undefined;
    const keptUnits = job && running ? keptFreeUnitsOf(this.mirror, running, job) : 0;
    const leftUnits = Math.max(0, allowance - includedBefore) + keptUnits;
    checkInvariant(includedUnits === Math.min(units + includedUnits, leftUnits), INCLUDED_RULE, describe);
  }

  /**
   * Returns the customer's included units at the end of the cycle in which a job started. They still apply to a job
   * that runs past the end of that cycle. Returns 0 if the included units have not been edited since.
   */
  private endedWith({ accountId, feature, cycle, budgetCycle }: EntryRow): number {
    if ((cycle as string) <= budgetCycle!) return 0;
    const account = this.mirror.rows("accounts").get(accountId) as unknown as CycleSchedule;
    const { endMs } = cycleByName(account, budgetCycle!)!;
    const terms = [...this.mirror.rows("earlierTerms").values()].find(
      ({ subject, fromMs, untilMs }) =>
        subject === `account ${accountId}` && (fromMs as number) < endMs && (untilMs as number) >= endMs,
    );
    return (terms?.["included"] as Record<string, number> | undefined)?.[feature] ?? 0;
  }

  private settlement(job: JobRow, entry: EntryRow, granted: readonly BalanceDeductionRow[]): void {
    const describe = (): string => JSON.stringify({ job, entry, granted });
    checkInvariant(
      entry.budgetCycle === job.cycle,
      "a job counts toward the cycle in which it starts",
      describe,
    );
    const held = new SumsByKey();
    for (const [name, units] of holdsOf(job, "")) held.add(name, units);
    for (const { balanceId, units } of granted) {
      const { revokedAtMs, expiresAtMs } = this.mirror.rows("grants").get(balanceId)!;
      const isOpen = revokedAtMs === null && entry.atMs < ((expiresAtMs as number | null) ?? Infinity);
      checkInvariant(
        isOpen || units <= held.of(balanceId),
        "a job takes from an ended grant at most what it held",
        describe,
      );
    }
  }

  private balance(name: string): void {
    const row = this.rowOf(name);
    for (const [field, rule] of Object.entries(SUM_RULES)) {
      const units = this.expected[field as keyof typeof SUM_RULES].of(name);
      checkInvariant(
        (row?.[field] ?? 0) === units,
        rule,
        () => `${field} is not ${units}: ${name} ${JSON.stringify(row)}`,
      );
    }
    if (row?.["isUsedUp"] === undefined) return;
    checkInvariant(row.usedUnits <= (row["units"] as number), "a grant is never overdrawn", () =>
      JSON.stringify(row),
    );
    const isHidden = row["isUsedUp"] === true && row.usedUnits !== row["units"];
    checkInvariant(!isHidden, "a grant is open until it is used up", () => JSON.stringify(row));
  }

  private rowOf(name: string): BalanceRow | undefined {
    const { mirror } = this;
    const budget = mirror.rows("budgets").get(this.budgets.idOf(name) ?? "");
    return (budget ?? mirror.rows("grants").get(name) ?? mirror.rows("capWindows").get(name)) as
      | BalanceRow
      | undefined;
  }
}

const USAGE_RULE = "meter + included + prepaid = usage";
const INCLUDED_RULE = "units are included up to the included amount, and billed only beyond it";
const SUM_RULES = {
  heldUnits: "held is the sum of the running jobs",
  usedUnits: "used is the sum of the entries or draws",
  includedUnits: "a budget's included units are the sum of its entries",
  prepaidUnits: "a budget's prepaid units are the sum of its entries",
} as const;

/**
 * Returns a job's held units as [balance, units] pairs. Each part of the hold gives one pair for its grant (or the
 * budget, if it has none), and one for each cap window that counts it.
 */
function holdsOf({ slices, heldUnits }: JobRow, budget: string): (readonly [string, number])[] {
  return (slices ?? [{ units: heldUnits }]).flatMap(({ units, grantId, windowIds = [] }) =>
    [grantId ?? budget, ...windowIds].map((name) => [name, units] as const),
  );
}

function checkRate(billing: Row): void {
  const { count, limitPerMinute } = billing as unknown as { count: number; limitPerMinute: number };
  checkInvariant(count <= limitPerMinute, "job starts stay within the rate limit", () =>
    JSON.stringify(billing),
  );
}
