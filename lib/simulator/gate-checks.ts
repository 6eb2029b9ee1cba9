import { usageOf } from "../ledger/parts.ts";
import { type Admission, checkAdmission, pricingOf } from "./admission-checks.ts";
import type { BalanceRow, DrawRow, EntryRow, JobRow } from "./gate-rows.ts";
import type { Change, Mirror, Row } from "./mirror.ts";
import { named, Sums, Unique } from "./sums.ts";
import { check } from "./violation.ts";

const budgetName = named("accountId", "feature", "cycle");
const budgetNameOf = (entry: EntryRow): string => budgetName({ ...entry, cycle: entry.budgetCycle });
const windowSeries = named("accountId", "feature", "cap", "value");

/** The invariants of jobs, budgets, grants and cap windows, checked at every commit. */
export class GateChecks {
  /** What each field of a row must be, by the name of a budget or the id of a grant or window. */
  private readonly expected = {
    heldUnits: new Sums(),
    usedUnits: new Sums(),
    includedUnits: new Sums(),
    prepaidUnits: new Sums(),
  };
  /** By entry key. */
  private readonly draws = new Map<string, DrawRow[]>();
  private readonly windowEndsMs = new Map<string, number>();
  private readonly budgets = new Unique("budgets", budgetName);
  private readonly unique = [
    new Unique("jobs", named("accountId", "key")),
    new Unique("grants", named("accountId", "key")),
    new Unique("draws", named("entryKey", "balanceId")),
    new Unique("billing", named("accountId")),
    new Unique("limits", named("accountId", "feature")),
    new Unique("fixedLimits", named("accountId", "feature")),
    this.budgets,
  ];

  constructor(private readonly mirror: Mirror) {}

  /** `isCommit`: these changes are one transaction, not the rows that an engine was opened with. */
  apply(changes: readonly Change[], isCommit: boolean): void {
    const touched = new Set<string>();
    const entries: EntryRow[] = [];
    for (const change of changes) {
      const { table, id, before, after } = change;
      for (const unique of this.unique) unique.apply(change);
      if (table === "jobs") this.job(change, touched);
      else if (table === "budgets") touched.add(budgetName((after ?? before)!));
      else if (table === "grants" || table === "capWindows") touched.add(id);
      else if (table === "billing" && after !== null) checkRate(after);
      // LedgerChecks ensures that entries and draws never change.
      if (before !== null || after === null) continue;
      if (table === "draws") this.draw(after as DrawRow, touched);
      else if (table === "capWindows") this.window(after, isCommit);
      else if (table === "entries" && after["budgetCycle"] !== null) entries.push(after as EntryRow);
    }
    for (const entry of entries) this.entry(entry, touched, isCommit);
    for (const name of touched) this.balance(name);
    if (!isCommit) return;
    for (const change of changes.filter(({ table }) => table === "jobs")) this.jobCommit(change, entries);
    // An enforced event must fit, not counting the events of its batch that came after it.
    const later = new Sums();
    for (const entry of entries.filter(({ origin }) => origin.kind === "event").toReversed()) {
      const admission = this.eventAdmission(entry);
      checkAdmission(this.mirror, admission, later);
      for (const id of admission.taken.names()) later.add(id, admission.taken.of(id));
    }
  }

  private job({ before, after }: Change, touched: Set<string>): void {
    const [from, to] = [before, after] as (JobRow | null)[];
    check(to !== null, "a job is never deleted", () => JSON.stringify(from));
    for (const [row, sign] of [[from, -1] as const, [to, 1] as const]) {
      if (row?.status !== "running") continue;
      for (const [name, units] of holdsOf(row, budgetName(row))) {
        this.expected.heldUnits.add(name, sign * units);
        touched.add(name);
      }
    }
    touched.add(budgetName(to!));
    check(to!.usedUnits <= to!.heldUnits, "a job uses no more than it held", () => JSON.stringify(to));
    if (from === null || from!.status === "running") return;
    const { runnerStepId: _was, lateUnits: _lateBefore, ...was } = from as Row;
    const { runnerStepId: _is, lateUnits: _late, ...is } = to as Row;
    check(JSON.stringify(was) === JSON.stringify(is), "an ended job never changes", () =>
      [JSON.stringify(was), JSON.stringify(is)].join(" became "),
    );
  }

  /** A job that ends has its entry in the same commit, and a hold that grows is an admission. */
  private jobCommit({ id, before, after }: Change, entries: readonly EntryRow[]): void {
    const [from, job] = [before as JobRow | null, after as JobRow];
    const describe = (): string => JSON.stringify(job);
    if (job.status !== "running") {
      const isRecorded = from?.status !== "running" || entries.some(({ key }) => key === id);
      return check(job.usedUnits === 0 || isRecorded, USAGE_RULE, describe);
    }
    const units = job.heldUnits - (from?.heldUnits ?? 0);
    if (units <= 0) return;
    const { accountId, feature, metadata, includedLimitUnits = 0 } = job;
    const { includedUnits } = pricingOf(this.mirror, accountId, feature);
    check(from !== null || includedLimitUnits === includedUnits, INCLUDED_RULE, describe);
    const budget = this.rowOf(budgetName(job))!;
    const taken = new Sums();
    for (const [name, held] of holdsOf(job, budget._id)) taken.add(name, held);
    for (const [name, held] of from === null ? [] : holdsOf(from, budget._id)) taken.add(name, -held);
    const atMs = from === null ? job.startedAtMs : null;
    const admission = { id, accountId, feature, metadata, atMs, isEnforced: true, units, budget, taken };
    checkAdmission(this.mirror, admission, new Sums());
  }

  private eventAdmission(entry: EntryRow): Admission {
    const { key: id, accountId, feature, atMs, origin } = entry;
    const budget = this.rowOf(budgetNameOf(entry))!;
    const taken = new Sums();
    taken.add(budget._id, entry.units + (entry.includedUnits ?? 0));
    for (const { balanceId, units } of this.draws.get(id) ?? []) taken.add(balanceId, units);
    const { metadata } = origin;
    const isEnforced = metadata?.["enforced"] === "true";
    return { id, accountId, feature, metadata, atMs, isEnforced, units: usageOf(entry), budget, taken };
  }

  private draw(draw: DrawRow, touched: Set<string>): void {
    this.draws.set(draw.entryKey, [...(this.draws.get(draw.entryKey) ?? []), draw]);
    this.expected.usedUnits.add(draw.balanceId, draw.units);
    touched.add(draw.balanceId);
  }

  private window(window: Row, isCommit: boolean): void {
    const lastEndMs = this.windowEndsMs.get(windowSeries(window)) ?? 0;
    const isAfter = !isCommit || (window["startMs"] as number) >= lastEndMs;
    check(isAfter, "the windows of a cap do not overlap", () => JSON.stringify(window));
    this.windowEndsMs.set(windowSeries(window), Math.max(lastEndMs, window["endMs"] as number));
  }

  /** The entry of a job, an event or a refund. */
  private entry(entry: EntryRow, touched: Set<string>, isCommit: boolean): void {
    const { key, accountId, feature, origin, units, includedUnits = 0, prepaidUnits = 0 } = entry;
    const name = budgetNameOf(entry);
    const includedBefore = this.expected.includedUnits.of(name);
    this.expected.usedUnits.add(name, units + includedUnits);
    this.expected.includedUnits.add(name, includedUnits);
    this.expected.prepaidUnits.add(name, prepaidUnits);
    touched.add(name);

    const draws = this.draws.get(key) ?? [];
    const describe = (): string => JSON.stringify({ entry, draws });
    const granted = draws.filter(({ balanceId }) => this.mirror.rows("grants").has(balanceId));
    const grantedUnits = granted.reduce((sum, draw) => sum + draw.units, 0);
    check(prepaidUnits === grantedUnits, "prepaid units are drawn from grants", describe);

    const refunded = this.mirror.rows("entries").get(entry.correctsEntryId ?? "") as EntryRow | undefined;
    const job = this.mirror.rows("jobs").get(key) as JobRow | undefined;
    if (refunded !== undefined || job !== undefined) {
      const due = job ? drawsOf(job) : (this.draws.get(refunded!.key) ?? []);
      const rest = new Sums();
      for (const draw of due) rest.add(draw.balanceId, job ? -draw.units : draw.units);
      for (const draw of draws) rest.add(draw.balanceId, draw.units);
      const isExact = [...rest.names()].every((id) => rest.of(id) === 0);
      const isSameBudget = entry.budgetCycle === (job?.cycle ?? refunded?.budgetCycle);
      const rule = job
        ? "a job pays from its slices in order"
        : "a refund returns units to the rows that paid";
      check(isExact && isSameBudget, rule, describe);
    }
    // LedgerChecks compares the parts of a refund with those of its entry.
    if (refunded !== undefined) return;
    check(usageOf(entry) === (job?.usedUnits ?? Number(origin.metadata?.["units"])), USAGE_RULE, describe);
    if (!isCommit) return;
    const allowed = job ? job.includedLimitUnits : pricingOf(this.mirror, accountId, feature).includedUnits;
    const leftUnits = Math.max(0, (allowed ?? 0) - includedBefore);
    check(includedUnits === Math.min(units + includedUnits, leftUnits), INCLUDED_RULE, describe);
  }

  private balance(name: string): void {
    const row = this.rowOf(name);
    for (const [field, rule] of Object.entries(SUM_RULES)) {
      const units = this.expected[field as keyof typeof SUM_RULES].of(name);
      check(
        (row?.[field] ?? 0) === units,
        rule,
        () => `${field} is not ${units}: ${name} ${JSON.stringify(row)}`,
      );
    }
    if (row?.["isUsedUp"] === undefined) return;
    const isUsedUp = row.usedUnits === row["units"];
    check(row["isUsedUp"] === isUsedUp, "a grant is open until it is used up", () => JSON.stringify(row));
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

/** What each slice of a job holds in its payer and its windows. */
function holdsOf({ slices, heldUnits }: JobRow, budget: string): (readonly [string, number])[] {
  return (slices ?? [{ units: heldUnits }]).flatMap(({ units, grantId, windowIds = [] }) =>
    [grantId ?? budget, ...windowIds].map((name) => [name, units] as const),
  );
}

/** What an ended job owes its grants and windows. */
function drawsOf({ slices = [], usedUnits }: JobRow): Pick<DrawRow, "balanceId" | "units">[] {
  let leftUnits = usedUnits;
  return slices.flatMap(({ units: heldUnits, grantId, windowIds = [] }) => {
    const units = Math.min(leftUnits, heldUnits);
    leftUnits -= units;
    return [...(grantId ? [grantId] : []), ...windowIds].map((balanceId) => ({ balanceId, units }));
  });
}

function checkRate(billing: Row): void {
  const { count, limitPerMinute } = billing as unknown as { count: number; limitPerMinute: number };
  check(count <= limitPerMinute, "job starts stay within the rate limit", () => JSON.stringify(billing));
}
