import type { Engine } from "../../../lib/local-convex/engine.ts";
import type { WrittenKeys } from "../../../lib/local-convex/read-set.ts";
import { checkClickLimits } from "./click-limits.ts";
import { GateChecks } from "./gate-checks.ts";
import { InboxChecks } from "./inbox-checks.ts";
import { OperationHistory } from "./judge/history.ts";
import { LedgerChecks, type ProviderMeterHistory } from "./ledger-checks.ts";
import { DatabaseMirror, type MirroredRowChange, type ArchivedRows } from "./mirror.ts";
import { checkInvariant, InvariantViolation } from "./violation.ts";
import { RefusalChecks } from "./refusal-checks.ts";
import { RunChecks } from "./run-checks.ts";

interface AcknowledgedWrite {
  readonly table: string;
  readonly field: string;
  readonly value: string;
}

/** Checks the invariants at every commit, and checks that acknowledged writes survive a crash. */
export class InvariantChecks {
  readonly archivedRows: ArchivedRows = new Map();
  mirror = new DatabaseMirror(this.archivedRows);
  readonly history: OperationHistory = new OperationHistory();
  readonly refusals: RefusalChecks = new RefusalChecks(this.history, () => this.nowMs());
  /** The number of commits checked so far. */
  commits = 0;
  private all: ReturnType<InvariantChecks["checksOf"]>;
  private readonly promises: AcknowledgedWrite[] = [];
  private readonly outside: ProviderMeterHistory;
  private readonly nowMs: () => number;
  private readonly onViolation: (violation: Error) => void;

  /** `onViolation` is called with each violation, and with any other error that a check throws. */
  constructor(outside: ProviderMeterHistory, nowMs: () => number, onViolation: (violation: Error) => void) {
    this.outside = outside;
    this.nowMs = nowMs;
    this.onViolation = onViolation;
    this.all = this.checksOf(this.mirror);
  }

  /** Records that a response acknowledged a row with this field value. The row must still exist after a crash. */
  expectDurable(table: string, field: string, value: string): void {
    this.promises.push({ table, field, value });
  }

  /** Checks the whole database after an engine starts or restarts. */
  opened(engine: Engine): void {
    this.guarded(() => {
      this.mirror = new DatabaseMirror(this.archivedRows);
      this.all = this.checksOf(this.mirror);
      this.apply(this.mirror.readAll(engine), false);
      this.checkDurability();
      this.history.reopened(this.mirror);
      this.refusals.historyChanged();
    });
  }

  committed(engine: Engine, written: WrittenKeys): MirroredRowChange[] {
    let changes: MirroredRowChange[] = [];
    this.guarded(() => {
      this.commits += 1;
      changes = this.mirror.follow(engine, written);
      this.apply(changes, true);
      checkClickLimits(this.mirror, changes);
      this.history.committed(this.mirror, changes);
      this.refusals.committed(changes);
    });
    return changes;
  }

  checkDurability(): void {
    const values = new Map<string, Set<unknown>>();
    for (const { table, field, value } of this.promises) {
      const name = `${table} ${field}`;
      let known = values.get(name);
      if (known === undefined) {
        known = new Set([...this.mirror.rows(table).values()].map((row) => row[field]));
        values.set(name, known);
      }
      checkInvariant(
        known.has(value),
        "acknowledged writes survive a crash",
        () => `${table} ${field} ${value}`,
      );
    }
  }

  private apply(changes: readonly MirroredRowChange[], isCommit: boolean): void {
    for (const one of this.all) one.apply(changes, isCommit);
  }

  /**
   * Catches errors, because the checks run inside a commit, where the engine would treat an exception as a database
   * failure.
   */
  private guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.onViolation(
        error instanceof Error
          ? error
          : new InvariantViolation("invariant checks do not throw", String(error)),
      );
    }
  }

  private checksOf(mirror: DatabaseMirror) {
    return [
      new GateChecks(mirror, this.history),
      new RunChecks(mirror),
      new LedgerChecks(mirror, this.outside, this.nowMs),
      new InboxChecks(this.nowMs),
    ];
  }
}
