import { type Infer, v } from "convex/values";
import {
  type ArchivedDay,
  archivedDayValidator,
  type DeletionBatch,
  deletionBatchValidator,
  dayEndMs,
} from "../../../lib/rules/archive/rules";
import { eventEntryKey } from "../../../lib/rules/usage/event";
import { internal } from "../../_generated/api";
import {
  type ActionCtx,
  internalMutation,
  internalQuery,
  type MutationCtx,
  type QueryCtx,
} from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { findCheckpoint } from "../ledger/entrySums";
import { findRollupState } from "../records/customerIndex";
import {
  advanceCheckpoints,
  hasRequiredCheckpoint,
  requiredCheckpointsOf,
  requiredCheckpointValidator,
} from "./checkpoints";
import { requireDay, viewDay } from "./days";
import { deletableRows, type ArchiveLine } from "./lines";

export const experimental_reuseContext = true;

/**
 * The only code that deletes a customer's entries, jobs and draws (what each entry took from a grant or cap window). A
 * row is deleted only if it matches a line of the recorded archive file, and the checkpoint of every total that counts
 * the row already includes it. `commit` checks both conditions itself, instead of trusting earlier steps.
 */

/** Deletes the rows of one batch. Returns the day unchanged if the checkpoints need another call to catch up. */
export async function removeBatch(ctx: ActionCtx, batch: DeletionBatch): Promise<ArchivedDay> {
  const { plan, commit } = internal.model.archive.removal;
  const { day, needs, isRolledUp }: Infer<typeof planValidator> = await ctx.runQuery(plan, batch);
  if (!(await advanceCheckpoints(ctx, needs))) return day;
  if (!isRolledUp)
    refuse("invalid", "The rollup worker has not read these entries yet. Try again when it has caught up");
  return await ctx.runMutation(commit, batch);
}

const planValidator = v.object({
  day: archivedDayValidator,
  needs: v.array(requiredCheckpointValidator),
  isRolledUp: v.boolean(),
});

export const plan = internalQuery({
  args: deletionBatchValidator.fields,
  returns: planValidator,
  handler: async (ctx, batch) => {
    const day = await requireDay(ctx, batch);
    const lines = await deletableLines(ctx, batch);
    // Do not delete entries that the rollup has yet to read. If the rollup has never run, nothing needs to wait,
    // because its first run reads only recent entries. The cursor only advances, so `commit` need not check it. Reading
    // it there would conflict with every write of the rollup.
    const rolledUpTime = (await findRollupState(ctx))?.cursors.entries ?? Infinity;
    const isRolledUp = lines.every(({ entry }) => (entry?._creationTime ?? 0) <= rolledUpTime);
    return { day: viewDay(day), needs: requiredCheckpointsOf(lines), isRolledUp };
  },
});

export const commit = internalMutation({
  args: deletionBatchValidator.fields,
  returns: archivedDayValidator,
  handler: async (ctx, batch): Promise<ArchivedDay> => {
    const day = await requireDay(ctx, batch);
    if (batch.offset !== day.doneLines) return viewDay(day);
    const lines = await deletableLines(ctx, batch);
    for (const need of requiredCheckpointsOf(lines))
      if (!(await hasRequiredCheckpoint(ctx, need))) return viewDay(day);

    for (const { entry, job, draws = [], capWindow } of lines) {
      const sum = capWindow && (await findCheckpoint(ctx, { kind: "balance", balanceId: capWindow._id }));
      for (const row of [entry, job, ...draws, capWindow, sum]) if (row) await ctx.db.delete(row._id);
    }
    await markAccounts(ctx, lines);
    const doneLines = day.doneLines + batch.lines.length;
    const keptLines = day.keptLines + batch.lines.length - lines.length;
    await ctx.db.patch(day._id, { doneLines, keptLines });
    return viewDay({ ...day, doneLines, keptLines });
  },
});

/**
 * Sets `hasArchivedEvent` on each account that has a usage event from a service key among these lines. A refund cannot
 * find an archived event by its key, and the flag tells the refund that the event may have been archived.
 */
async function markAccounts(ctx: MutationCtx, lines: readonly ArchiveLine[]): Promise<void> {
  const accountIds = lines.flatMap(({ entry }) =>
    entry?.key.startsWith(eventEntryKey(entry.accountId, true, "")) ? entry.accountId : [],
  );
  for (const accountId of new Set(accountIds)) {
    const account = await ctx.db.get(accountId);
    if (account !== null && !account.hasArchivedEvent)
      await ctx.db.patch(accountId, { hasArchivedEvent: true });
  }
}

async function deletableLines(ctx: Pick<QueryCtx, "db">, batch: DeletionBatch): Promise<ArchiveLine[]> {
  const lines = await Promise.all(batch.lines.map((text) => deletableRows(ctx, text, dayEndMs(batch))));
  return lines.filter((line) => line !== null);
}
