import { type Cycle, cycleAt } from "../../../lib/billing/cycle";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { agreementsOf, findBilling } from "../../lib/lookups";
import { findPlanOf } from "../catalog/plans";

/** One account as one transaction sees it. Each row is read once, however many requests of a batch need it. */
export class AccountReader<Ctx extends Pick<QueryCtx, "db"> = Pick<QueryCtx, "db">> {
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

  /** About as many as the reads that the transaction has made, plus the rows that it may write back. */
  get readCount(): number {
    return this.reads.size;
  }

  cycleAt(atMs: number): Cycle {
    const { cycle } = this;
    return atMs >= cycle.startMs && atMs < cycle.endMs ? cycle : cycleAt(this.account.cycleAnchorMs, atMs);
  }

  /** Runs `read` once per transaction and name. */
  once<Value>(name: string, read: () => Promise<Value>): Promise<Value> {
    if (!this.reads.has(name)) this.reads.set(name, read());
    return this.reads.get(name) as Promise<Value>;
  }

  /** Replaces what `once` returns, after the transaction has written that row. */
  remember(name: string, value: unknown): void {
    this.reads.set(name, Promise.resolve(value));
  }

  plan(): Promise<Doc<"plans"> | null> {
    return this.once("plan", () => findPlanOf(this.ctx, this.account));
  }

  billing(): Promise<Doc<"billing"> | null> {
    return this.once("billing", () => findBilling(this.ctx, this.account._id));
  }

  agreements(): Promise<Doc<"agreements">[]> {
    return this.once("agreements", () => agreementsOf(this.ctx, this.account._id));
  }
}
