import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findBudget } from "../../lib/lookups";
import { type EntryInput, unbooked } from "../ledger/ledger";
import { type BudgetChange, type BudgetId, spend } from "./budgets";

/**
 * Collects the budget changes and ledger entries of consecutive settlements, so that they update the budget and the meter
 * once. Call `save` before anything else in the transaction reads the budget.
 */
export class SettlementWrites {
  private unsaved: { stored: Doc<"budgets">; after: BudgetChange; entries: EntryInput[] } | null = null;

  constructor(
    private readonly ctx: MutationCtx,
    private readonly nowMs: number,
  ) {}

  /** The budget including unsaved changes. Changes to a different budget are saved first. */
  async budget({ accountId, feature, cycle }: BudgetId): Promise<Doc<"budgets"> | null> {
    if (this.unsaved !== null) {
      const { stored, after } = this.unsaved;
      if (stored.accountId === accountId && stored.feature === feature && stored.cycle === cycle)
        return { ...stored, ...after };
      await this.save();
    }
    return await findBudget(this.ctx, accountId, feature, cycle);
  }

  /** Changes the budget that `budget` returned last. */
  add(budget: Doc<"budgets">, change: BudgetChange, entry: EntryInput | null): void {
    this.unsaved ??= { stored: budget, after: change, entries: [] };
    this.unsaved.after = { ...this.unsaved.after, ...change };
    if (entry !== null) this.unsaved.entries.push(entry);
  }

  async save(): Promise<void> {
    const { ctx, nowMs, unsaved } = this;
    if (unsaved === null) return;
    this.unsaved = null;
    const { stored, after } = unsaved;
    if (unsaved.entries.length === 0) return await ctx.db.patch(stored._id, after);
    const account = must(await ctx.db.get(stored.accountId), `account of budget ${stored._id} is missing`);
    const entries = await unbooked(ctx, unsaved.entries);
    await spend(
      ctx,
      account,
      { feature: stored.feature, cycle: stored.cycle, stored, after, entries },
      nowMs,
    );
  }
}
