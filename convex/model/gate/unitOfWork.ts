import { capIdentity, capValue } from "../../../lib/gate/caps";
import { emptyLimitRow, grantRefresh } from "../../../lib/gate/limit-cache";
import { capCounts, type CapWindow, type Portion } from "../../../lib/gate/quota";
import { JOBS_PER_MINUTE_DEFAULT, type RateWindow } from "../../../lib/gate/rate";
import { sumSlices } from "../../../lib/gate/slices";
import type { Slice, WindowId } from "../../../lib/gate/types";
import type { Parts } from "../../../lib/ledger/parts";
import { must } from "../../../lib/shared/assert";
import { addUnits, UNITS_MAX } from "../../../lib/shared/units";
import type { Metadata } from "../../../lib/usage/metadata";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { freezeAnchor } from "../ledger/cycleAnchor";
import { type EntryInput, meteredAccount, recordNewEntries } from "../ledger/ledger";
import { scheduleSummary } from "../ledger/summaries";
import { notifyBudget, notifyGrant, notifyLimitReached } from "./notifications";
import { grantRefreshLease, type RefreshAnswer } from "./refreshLease";
import { type RefusedRequest, storeRefusals } from "./refusals";
import { type BudgetRow, type Draw, GateState, type Usage, windowName } from "./state";
import { capsOf } from "../terms/terms";

/** Runs `work` and then writes what it changed. Every write of the gate goes through here. */
export async function inUnitOfWork<Result>(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  nowMs: number,
  work: (unit: UnitOfWork) => Promise<Result>,
): Promise<Result> {
  const unit = new UnitOfWork(ctx, account, nowMs);
  const result = await work(unit);
  await unit.flush();
  return result;
}

/**
 * The changes of one transaction to one account's budgets, grants, cap windows, rate, ledger and refusals. Each row is
 * written once, however many calls changed it. Job rows are written directly, because their ids are needed at once.
 */
export class UnitOfWork extends GateState<MutationCtx> {
  private readonly entries = new Map<BudgetRow, EntryInput[]>();
  private readonly refusals: RefusedRequest[] = [];
  private newRate: RateWindow | null = null;
  private freezesAnchor = false;

  override async rate(): Promise<RateWindow> {
    return this.newRate ?? (await super.rate());
  }

  /** Records an admission in the rate window. */
  countJob(rate: RateWindow, freezesAnchor: boolean): void {
    this.newRate = rate;
    this.freezesAnchor ||= freezesAnchor;
  }

  /** Holds the portions in their payers and in the windows that count them. */
  async hold(
    feature: string,
    cycle: string,
    portions: readonly Portion[],
    metadata?: Metadata,
  ): Promise<Slice[]> {
    const budget = await this.budget(feature, cycle);
    const caps = capsOf(this.account, await this.plan(), feature);
    const slices: Slice[] = [];
    for (const portion of portions) {
      const windowIds: WindowId[] = [];
      for (const cap of caps.filter((each) => capCounts(each, portion)))
        windowIds.push((await this.openWindow(await this.window(cap, capValue(cap, metadata))))._id);
      slices.push(windowIds.length === 0 ? portion : { ...portion, windowIds });
    }
    const totals = sumSlices(slices);
    budget.heldUnits = addUnits(budget.heldUnits, totals.budget.heldUnits);
    this.changedBudgets.add(budget);
    for (const [id, { heldUnits }] of totals.balances) await this.addToBalance(id, 0, heldUnits);
    return slices;
  }

  /** Turns a hold into usage and releases the rest. `entry` is null for a job that used nothing. */
  async spend(usage: Usage, entry: Omit<EntryInput, keyof Parts> | null): Promise<void> {
    const { parts, draws } = await this.consume(usage);
    if (entry === null) return;
    const budget = await this.budget(usage.feature, usage.cycle);
    const entries = this.entries.get(budget) ?? [];
    entries.push({ ...entry, ...parts, budgetCycle: usage.cycle });
    this.entries.set(budget, entries);
    await this.insertDraws(entry.key, draws);
  }

  /** Applies a refund's negative parts and draws. The caller records its ledger entry. */
  async reverse(budget: BudgetRow, entryKey: string, parts: Parts, draws: readonly Draw[]): Promise<void> {
    this.addToBudget(budget, parts);
    for (const { balanceId, units } of draws) await this.addToBalance(balanceId, units, 0);
    await this.insertDraws(entryKey, draws);
  }

  /** These counters are informational, so they saturate instead of failing a settlement. */
  tally(budget: BudgetRow, field: "lateUnits" | "overCapUnits" | "nextCycleUnits", units: number): void {
    if (units === 0) return;
    budget[field] = Math.max(0, Math.min(UNITS_MAX, (budget[field] ?? 0) + units));
    this.changedBudgets.add(budget);
  }

  addRefusal(refused: RefusedRequest): void {
    this.refusals.push(refused);
  }

  /** Grants the caller the lease to read the limit. Later calls of the transaction wait for it. */
  async requestRefresh(feature: string): Promise<RefreshAnswer> {
    const row = (await this.limitRow(feature)) ?? emptyLimitRow(this.account.provider);
    const granted = grantRefresh(row, this.nowMs);
    this.remember(`limit ${feature}`, granted);
    return await grantRefreshLease(this.ctx, this.account._id, feature, granted);
  }

  /** The row of a window, inserted if this is its first use. */
  async openWindow({ id, cap, value, startMs, endMs }: CapWindow): Promise<Doc<"capWindows">> {
    if (id !== null) return must(await this.balance(id), `cap window ${id} is missing`) as Doc<"capWindows">;
    const identity = { accountId: this.account._id, feature: cap.feature, cap: capIdentity(cap), value };
    const fields = { ...identity, startMs, endMs, usedUnits: 0, heldUnits: 0 };
    const _id = await this.ctx.db.insert("capWindows", fields);
    const row = await this.track({ _id, _creationTime: this.nowMs, ...fields });
    this.remember(windowName(cap, value), row);
    return row;
  }

  /** Adds a name to a row's `notified`, so that its webhook is queued once. */
  markNotified(row: BudgetRow | Doc<"grants"> | Doc<"capWindows">, notified: string[]): void {
    row.notified = notified;
    if ("cycle" in row) this.changedBudgets.add(row);
    else this.changedBalances.add(row);
  }

  async flush(): Promise<void> {
    const { ctx } = this;
    await this.flushRate();
    await this.flushEntries();
    for (const refused of this.refusals) await notifyLimitReached(this, refused);
    for (const row of this.changedBalances) {
      if ("key" in row) await notifyGrant(this, row);
      const { _id, usedUnits, heldUnits, notified } = row;
      await ctx.db.patch(_id, {
        usedUnits,
        heldUnits,
        notified,
        ...("key" in row && { isUsedUp: usedUnits >= row.units }),
      });
    }
    for (const { _id, ...fields } of this.changedBudgets) {
      if (_id === null) await ctx.db.insert("budgets", fields);
      else await ctx.db.replace(_id, fields);
    }
    if (this.refusals.length > 0) await storeRefusals(ctx, this.account._id, this.refusals, this.nowMs);
  }

  private async flushRate(): Promise<void> {
    if (this.newRate === null) return;
    const { windowStartMs, count } = this.newRate;
    const billing = await this.billing();
    if (billing !== null) return await this.ctx.db.patch(billing._id, { windowStartMs, count });
    const defaults = { limitPerMinute: JOBS_PER_MINUTE_DEFAULT, refusedWindowStartMs: null };
    await this.ctx.db.insert("billing", { accountId: this.account._id, ...defaults, windowStartMs, count });
  }

  private async flushEntries(): Promise<void> {
    const { ctx, nowMs } = this;
    const account = this.freezesAnchor ? await freezeAnchor(ctx, this.account, nowMs) : this.account;
    for (const [budget, entries] of this.entries) {
      const { accountId, feature, cycle, entryCount: countBefore = 0 } = budget;
      const metered = await this.once("agreements", () => meteredAccount(ctx, account));
      await recordNewEntries(ctx, account, metered, feature, entries, nowMs);
      budget.entryCount = countBefore + entries.length;
      if (account.source !== "lab")
        await scheduleSummary(ctx, { accountId, feature, cycle }, countBefore, budget.entryCount);
      await notifyBudget(this, budget);
    }
  }

  private async insertDraws(entryKey: string, draws: readonly Draw[]): Promise<void> {
    for (const draw of draws)
      await this.ctx.db.insert("draws", { accountId: this.account._id, entryKey, ...draw });
  }
}
