import { type Cycle, cycleAt } from "../../../lib/billing/cycle";
import type { HoldState } from "../../../lib/gate/admit";
import { capIdentity, capUnits, capValue, windowAt } from "../../../lib/gate/caps";
import { EXPIRE_BATCH_MAX } from "../../../lib/gate/expire";
import { OPEN_GRANTS_MAX } from "../../../lib/gate/grants";
import { judgeLimit, type LimitJudgement, type LimitRow } from "../../../lib/gate/limit-cache";
import type { CapWindow, Sources } from "../../../lib/gate/quota";
import type { RateWindow } from "../../../lib/gate/rate";
import { findDamage, splitUsage } from "../../../lib/gate/settle";
import { slicesOf, sumSlices } from "../../../lib/gate/slices";
import type { BalanceId, Cap, Job, Slice } from "../../../lib/gate/types";
import type { Parts } from "../../../lib/ledger/parts";
import { must } from "../../../lib/shared/assert";
import { addUnits, subtractUnits } from "../../../lib/shared/units";
import type { Metadata } from "../../../lib/usage/metadata";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findBilling, findBudget, findLapsedJobs } from "../../lib/lookups";
import { findPlanOf } from "../catalog/plans";
import { currentLimit } from "../terms/limits";
import { capsOf, hasGrants, includedUnitsOf, isPriced, rateOf } from "../terms/terms";

/** `_id` is null until the row is inserted. */
export type BudgetRow = Omit<Doc<"budgets">, "_id" | "_creationTime"> & { _id: Id<"budgets"> | null };
export type BalanceRow = Doc<"grants"> | Doc<"capWindows">;

/** Units that one entry took from a grant or counted against a cap window. */
export type Draw = Pick<Doc<"draws">, "balanceId" | "units">;

/** Usage that consumes a hold. */
export interface Usage extends Pick<Job, "feature" | "cycle" | "usedUnits" | "includedLimitUnits"> {
  readonly slices: readonly Slice[];
}

/** Refunds can reopen grants, so more can be open than can be created. */
const GRANTS_READ_MAX = 2 * OPEN_GRANTS_MAX;

/**
 * One account's rows as a transaction sees them. Each is read once and then changed in memory, so a call always sees the
 * effects of earlier ones. Queries use this class alone; `UnitOfWork` adds the writes.
 */
export class GateState<Ctx extends Pick<QueryCtx, "db"> = Pick<QueryCtx, "db">> {
  protected readonly changedBudgets = new Set<BudgetRow>();
  protected readonly changedBalances = new Set<BalanceRow>();
  private readonly reads = new Map<string, Promise<unknown>>();
  private currentCycle: Cycle | undefined;

  constructor(
    readonly ctx: Ctx,
    readonly account: Doc<"accounts">,
    readonly nowMs: number,
  ) {}

  /** Computed on first use, because a charge or a heartbeat does not need it. */
  get cycle(): Cycle {
    return (this.currentCycle ??= cycleAt(this.account.cycleAnchorMs, this.nowMs));
  }

  /** Runs `read` once per transaction and name. */
  once<Value>(name: string, read: () => Promise<Value>): Promise<Value> {
    if (!this.reads.has(name)) this.reads.set(name, read());
    return this.reads.get(name) as Promise<Value>;
  }

  /** Replaces what `once` returns, after the transaction has written that row. */
  protected remember(name: string, value: unknown): void {
    this.reads.set(name, Promise.resolve(value));
  }

  plan(): Promise<Doc<"plans"> | null> {
    return this.once("plan", () => findPlanOf(this.ctx, this.account));
  }

  billing(): Promise<Doc<"billing"> | null> {
    return this.once("billing", () => findBilling(this.ctx, this.account._id));
  }

  async rate(): Promise<RateWindow> {
    const billing = await this.billing();
    const { windowStartMs = 0, count = 0 } = billing ?? {};
    return { limitPerMinute: rateOf(billing, await this.plan()), windowStartMs, count };
  }

  limitRow(feature: string): Promise<LimitRow | null> {
    return this.once(`limit ${feature}`, () =>
      currentLimit(this.ctx, this.account, feature, this.nowMs, () => this.plan()),
    );
  }

  /** A customer that has no plan but has an unexpired grant has a limit of 0. */
  async limit(feature: string): Promise<LimitJudgement> {
    const judged = judgeLimit(await this.limitRow(feature), this.nowMs);
    if (judged.kind !== "unknown" || judged.refusal.code !== "no_plan") return judged;
    const grants = [...(await this.grants(feature)), ...(await this.grants(feature, true))];
    if (grants.length === 0) return judged;
    return {
      kind: "use",
      limit: { limitUnits: 0, readAtMs: this.nowMs, stale: false, provider: this.account.provider },
    };
  }

  budget(feature: string, cycle: string = this.cycle.name): Promise<BudgetRow> {
    return this.once(`budget ${feature} ${cycle}`, async () => {
      const accountId = this.account._id;
      const stored = await findBudget(this.ctx, accountId, feature, cycle);
      return { ...(stored ?? { _id: null, accountId, feature, cycle, usedUnits: 0, heldUnits: 0 }) };
    });
  }

  balance(id: BalanceId): Promise<BalanceRow | null> {
    return this.once(id, async () => {
      const stored = await this.ctx.db.get(id);
      return stored === null ? null : { ...stored };
    });
  }

  /** Unexpired grants in the order of payment: those with units left, or one that is used up. */
  grants(feature: string, isUsedUp = false): Promise<Doc<"grants">[]> {
    return this.once(`grants ${feature} ${isUsedUp}`, async () => {
      if (!hasGrants(this.account, feature)) return [];
      const rows = await this.ctx.db
        .query("grants")
        .withIndex("by_open", (q) =>
          q
            .eq("accountId", this.account._id)
            .eq("feature", feature)
            .eq("isUsedUp", isUsedUp)
            .gt("endsAtMs", this.nowMs),
        )
        .take(isUsedUp ? 1 : GRANTS_READ_MAX);
      return await Promise.all(rows.map((row) => this.track(row)));
    });
  }

  /** The current window. A caller that has already read its row passes it as `known`. */
  async window(cap: Cap, value: string | null, known?: Doc<"capWindows">): Promise<CapWindow> {
    const row = await this.once(windowName(cap, value), async () => {
      const stored =
        known ??
        (await this.ctx.db
          .query("capWindows")
          .withIndex("by_value", (q) =>
            q
              .eq("accountId", this.account._id)
              .eq("feature", cap.feature)
              .eq("cap", capIdentity(cap))
              .eq("value", value)
              .gt("endMs", this.nowMs),
          )
          .first());
      return stored === null ? null : await this.track(stored);
    });
    const { startMs, endMs } = row ?? windowAt(cap.per, this.nowMs, this.cycle);
    const { _id: id = null, usedUnits = 0, heldUnits = 0 } = row ?? {};
    return { id, cap, value, units: capUnits(cap, value), usedUnits, heldUnits, startMs, endMs };
  }

  async includedUnits(feature: string): Promise<number | null> {
    return includedUnitsOf(this.account, await this.plan(), feature);
  }

  /** A backdated event passes its own `cycle`. It still uses today's grants and windows. */
  async sources(feature: string, metadata?: Metadata, cycle?: string): Promise<Sources> {
    const { ctx, account } = this;
    const plan = await this.plan();
    const grants = await this.grants(feature);
    const caps = capsOf(account, plan, feature);
    return {
      budget: await this.budget(feature, cycle),
      includedUnits: await this.includedUnits(feature),
      // The price decides only whether grants pay before the limit.
      isPriced:
        grants.length > 0 &&
        (await this.once(`price ${feature}`, () => isPriced(ctx, account, plan, feature))),
      grants: grants.map(({ _id: id, units, usedUnits, heldUnits }) => ({ id, units, usedUnits, heldUnits })),
      windows: await Promise.all(caps.map((cap) => this.window(cap, capValue(cap, metadata)))),
    };
  }

  async holdState(feature: string, metadata?: Metadata): Promise<HoldState> {
    const { nowMs, cycle } = this;
    return { nowMs, cycle, limit: await this.limit(feature), sources: await this.sources(feature, metadata) };
  }

  /** For callers that cannot refresh the limit. They use one that is up to ten minutes old. */
  async holdStateWithoutRefresh(feature: string, metadata?: Metadata): Promise<HoldState> {
    const state = await this.holdState(feature, metadata);
    const usable = state.limit.kind === "refresh" ? state.limit.usable : null;
    return usable === null ? state : { ...state, limit: { kind: "use", limit: usable } };
  }

  /** Why a running job cannot be ended, or null. */
  async damageOf(job: Job): Promise<string | null> {
    const budget = await this.budget(job.feature, job.cycle);
    const balances = new Map<BalanceId, BalanceRow | null>();
    for (const id of sumSlices(slicesOf(job)).balances.keys()) balances.set(id, await this.balance(id));
    return findDamage(job, budget._id === null && !this.changedBudgets.has(budget) ? null : budget, balances);
  }

  /** For queries: releases the holds of expired jobs in memory, as the sweeper will. */
  assumeExpiries(): Promise<void> {
    return this.once("expiries", async () => {
      for (const job of await findLapsedJobs(this.ctx, this.account._id, this.nowMs, EXPIRE_BATCH_MAX)) {
        if ((await this.damageOf(job)) === null) await this.consume({ ...job, slices: slicesOf(job) });
      }
    });
  }

  /** Releases a hold and adds its usage to the rows that pay for it. */
  protected async consume(usage: Usage): Promise<{ parts: Parts; draws: Draw[] }> {
    const totals = sumSlices(usage.slices, usage.usedUnits);
    const budget = await this.budget(usage.feature, usage.cycle);
    const parts = splitUsage({ ...usage, budgetUnits: totals.budget.usedUnits }, budget);
    budget.heldUnits = subtractUnits(budget.heldUnits, totals.budget.heldUnits);
    this.addToBudget(budget, parts);
    const draws: Draw[] = [];
    for (const [balanceId, { usedUnits, heldUnits }] of totals.balances) {
      await this.addToBalance(balanceId, usedUnits, -heldUnits);
      if (usedUnits > 0) draws.push({ balanceId, units: usedUnits });
    }
    return { parts, draws };
  }

  protected addToBudget(budget: BudgetRow, { units, includedUnits, prepaidUnits }: Parts): void {
    budget.usedUnits = addUnits(budget.usedUnits, units + (includedUnits ?? 0));
    if (includedUnits !== undefined)
      budget.includedUnits = addUnits(budget.includedUnits ?? 0, includedUnits);
    if (prepaidUnits !== undefined) budget.prepaidUnits = (budget.prepaidUnits ?? 0) + prepaidUnits;
    this.changedBudgets.add(budget);
  }

  protected async addToBalance(id: BalanceId, usedUnits: number, heldUnits: number): Promise<void> {
    const row = must(await this.balance(id), `grant or cap window ${id} is missing`);
    row.usedUnits += usedUnits;
    row.heldUnits += heldUnits;
    this.changedBalances.add(row);
  }

  /** The transaction's own copy of a row, whether it was found by id or through an index. */
  protected track<Row extends BalanceRow>(stored: Row): Promise<Row> {
    return this.once(stored._id, () => Promise.resolve({ ...stored }));
  }
}

export function windowName(cap: Cap, value: string | null): string {
  return `window ${cap.feature} ${capIdentity(cap)} ${JSON.stringify(value)}`;
}
