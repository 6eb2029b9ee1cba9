import type { Doc, Id, TableNames } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { operationValidator } from "../../tables/operations";
import { reviewsOfAccount } from "../reviews/reads";
import { eventsOf } from "./engineRoomState";

/**
 * Deletes the labs' throw-away accounts and all their rows, in batches that fit in one transaction. It never deletes a
 * customer's data. Apart from the archive, this is the only code that deletes ledger entries.
 */

/**
 * Rows deleted per transaction. A delete reads its row a second time, and the total must stay below a function's 4,096
 * reads.
 */
const ROWS_PER_BATCH = 1_500;
/**
 * The maximum number of meters, and of billing events, whose rows are deleted per batch. A lab account has far fewer,
 * because it has one meter per cycle and no short links.
 */
const PARENTS_MAX = 100;

const BY_ACCOUNT = [
  "jobs",
  "refusals",
  "billing",
  "agreements",
  "planChanges",
  "payments",
  "reminders",
  "evidence",
  "driftSightings",
  "driftEvidence",
  "apiKeys",
  "audit",
] as const;
const BY_ACCOUNT_FEATURE = ["limits", "fixedLimits"] as const;
const BY_METER = ["marks", "reports", "fixedTotals"] as const;

interface Row {
  readonly _id: Id<TableNames>;
}

/**
 * Tracks how many more rows one transaction may delete. Once the row limit is reached, the next transaction resumes the
 * removal.
 */
export class RowRemover {
  private rowsLeft = ROWS_PER_BATCH;
  readonly ctx: MutationCtx;

  constructor(ctx: MutationCtx) {
    this.ctx = ctx;
  }

  /**
   * Whether every requested row has been deleted. That is certain only if the transaction has not reached its row
   * limit.
   */
  get isDone(): boolean {
    return this.rowsLeft > 0;
  }

  async rows(take: (count: number) => Promise<readonly Row[]>): Promise<void> {
    if (this.rowsLeft === 0) return;
    const rows = await take(this.rowsLeft);
    for (const { _id: id } of rows) await this.ctx.db.delete(id);
    this.rowsLeft -= rows.length;
  }

  /** Deletes one row, unless the row limit is reached. Delete the rows that refer to it first, so that none is orphaned. */
  async row(id: Id<TableNames>): Promise<void> {
    if (this.rowsLeft === 0) return;
    await this.ctx.db.delete(id);
    this.rowsLeft -= 1;
  }
}

/** Deletes as much of a Concurrency Lab run as the row limit allows. The run's own row is deleted last. */
export async function removeLabRun(removal: RowRemover, run: Doc<"labRuns">): Promise<void> {
  const { db } = removal.ctx;
  await removeRowsOf(removal, run.accountId);
  for (const table of ["labSteps", "labLanes"] as const) {
    await removal.rows((count) =>
      db
        .query(table)
        .withIndex("by_run", (q) => q.eq("labRunId", run._id))
        .take(count),
    );
  }
  await removeAccountAndRun(removal, run);
}

/** Like `removeLabRun`, for an Engine Room run, whose account also has billing events. */
export async function removeEngineRoomRun(removal: RowRemover, run: Doc<"engineRoomRuns">): Promise<void> {
  for (const event of await eventsOf(removal.ctx, run)) await removeEvent(removal, event);
  await removeRowsOf(removal, run.accountId);
  await removeAccountAndRun(removal, run);
}

/** Deletes the account of a past warm-up, which has no run. */
export async function removeWarmUpAccount(removal: RowRemover, accountId: Id<"accounts">): Promise<void> {
  await removeRowsOf(removal, accountId);
  await removal.row(accountId);
}

/** Deletes the account and the run in the same transaction, so that a listed run always has an account. */
async function removeAccountAndRun(
  removal: RowRemover,
  run: Doc<"labRuns"> | Doc<"engineRoomRuns">,
): Promise<void> {
  if (!removal.isDone) return;
  const { db } = removal.ctx;
  if ((await db.get(run.accountId)) !== null) await db.delete(run.accountId);
  await db.delete(run._id);
}

async function removeRowsOf(removal: RowRemover, accountId: Id<"accounts">): Promise<void> {
  const { db } = removal.ctx;
  // Delete the sums before the entries that they add up.
  await removal.rows((count) =>
    db
      .query("entrySums")
      .withIndex("by_account", (q) => q.eq("accountId", accountId))
      .take(count),
  );
  // Delete budgets before entries and jobs. The audit compares a budget with its entries and jobs, and must not find a
  // budget whose rows are already gone.
  for (const table of ["usageSummaries", "budgets", "entries"] as const) {
    await removal.rows((count) =>
      db
        .query(table)
        .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId))
        .take(count),
    );
  }
  await removal.rows((count) => reviewsOfAccount(removal.ctx, accountId).take(count));
  for (const table of BY_ACCOUNT) {
    await removal.rows((count) =>
      db
        .query(table)
        .withIndex("by_account", (q) => q.eq("accountId", accountId))
        .take(count),
    );
  }
  for (const table of BY_ACCOUNT_FEATURE) {
    await removal.rows((count) =>
      db
        .query(table)
        .withIndex("by_account_feature", (q) => q.eq("accountId", accountId))
        .take(count),
    );
  }
  await removal.rows((count) =>
    db
      .query("credits")
      .withIndex("by_account_period", (q) => q.eq("accountId", accountId))
      .take(count),
  );
  for (const { value: operation } of operationValidator.members) {
    await removal.rows((count) =>
      db
        .query("operationRuns")
        .withIndex("by_operation_account", (q) => q.eq("operation", operation).eq("accountId", accountId))
        .take(count),
    );
  }
  await removeParents(removal, accountId);
}

async function removeParents(removal: RowRemover, accountId: Id<"accounts">): Promise<void> {
  const { db } = removal.ctx;
  const meters = await db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId))
    .take(PARENTS_MAX);
  for (const { _id: meterId } of meters) await removeMeter(removal, meterId);
  const events = await db
    .query("inboxEvents")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .take(PARENTS_MAX);
  for (const event of events) await removeEvent(removal, event);
}

async function removeMeter(removal: RowRemover, meterId: Id<"meters">): Promise<void> {
  const { db } = removal.ctx;
  await removal.rows((count) =>
    db
      .query("shards")
      .withIndex("by_meter_shard", (q) => q.eq("meterId", meterId))
      .take(count),
  );
  for (const table of BY_METER) {
    await removal.rows((count) =>
      db
        .query(table)
        .withIndex("by_meter", (q) => q.eq("meterId", meterId))
        .take(count),
    );
  }
  await removal.row(meterId);
}

async function removeEvent(
  removal: RowRemover,
  { _id: inboxEventId }: Pick<Doc<"inboxEvents">, "_id">,
): Promise<void> {
  const { db } = removal.ctx;
  for (const table of ["inboxPayloads", "receipts"] as const) {
    await removal.rows((count) =>
      db
        .query(table)
        .withIndex("by_event", (q) => q.eq("inboxEventId", inboxEventId))
        .take(count),
    );
  }
  await removal.row(inboxEventId);
}
