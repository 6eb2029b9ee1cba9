import { sumUnits } from "../../../../lib/rules/gate/audit.ts";
import { type JobPlan, type JobPrice, priceJob, totalOf } from "../../../../lib/rules/gate/job-price.ts";
import { choosePaymentSources, splitPayment } from "../../../../lib/rules/gate/payers.ts";
import { decideQuota, remainingUnits } from "../../../../lib/rules/gate/quota.ts";
import type { GrantId } from "../../../../lib/rules/gate/types.ts";
import { overageLimit } from "../../../../lib/rules/pricing/overage.ts";
import type { Customer, Totals } from "./customer.ts";
import { BASIC_PLANS, type History } from "./histories.ts";

/* Keeps one customer's counters in memory, so that the pure rules can admit, price and split its work. */

interface Hold {
  planKey: string;
  units: number;
  includedUnits: number;
  prepaidUnits: number;
}

interface Job {
  readonly holds: Hold[];
  /** The position of the admitting plan in `planKeys`. */
  readonly since: number;
  limitUnits: number;
}

const GRANT_ID = "pack" as GrantId;
const CAP = { key: "cap", feature: "tokens", per: "cycle", counts: "plan" } as const;
const isPriced = (planKey: string): boolean => Number(BASIC_PLANS[planKey]!.price) > 0;

export class ModelCustomer implements Customer<Job> {
  private readonly planKeys: string[];
  private readonly budget = { usedUnits: 0, heldUnits: 0, includedUnits: 0 };
  private readonly grant = { id: GRANT_ID, units: 0, usedUnits: 0, heldUnits: 0, isOpen: true };
  private readonly window = { usedUnits: 0, heldUnits: 0 };
  private readonly kept = { freeUnits: 0, tierUnits: 0, replacedUnits: 0 };
  private readonly lines = new Map(
    Object.keys(BASIC_PLANS).map((key) => [key, { units: 0, includedUnits: 0, prepaidUnits: 0 }]),
  );
  private readonly history: History;

  constructor(history: History) {
    this.history = history;
    this.planKeys = [history.plan];
  }

  async switchTo(planKey: string): Promise<void> {
    if (planKey !== this.planKey) this.planKeys.push(planKey);
  }

  async buyPack(units: number): Promise<void> {
    this.grant.units += units;
  }

  async use(units: number, enforce: boolean): Promise<boolean> {
    if (enforce && this.admit(units) === null) return false;
    this.pay(this.planKey, units);
    return true;
  }

  async hold(units: number): Promise<Job | null> {
    const job: Job = { holds: [], since: this.planKeys.length - 1, limitUnits: 0 };
    return (await this.extend(job, units)) ? job : null;
  }

  async extend(job: Job, units: number): Promise<boolean> {
    const hold = this.admit(units);
    if (hold === null) return false;
    job.limitUnits = Math.max(job.limitUnits, this.limitOn(this.planKey));
    job.holds.push(hold);
    this.reserve(hold, 1);
    return true;
  }

  async settle(job: Job, units: number): Promise<void> {
    for (const hold of job.holds) this.reserve(hold, -1);
    if (units === 0) return;
    const holds = usedHoldsOf(job, units);
    const price = priceJob({
      units,
      holds: holds.map((hold) => ({
        ...hold,
        allowance: {
          ...this.describe(hold.planKey, job),
          tierUnits:
            hold.planKey === this.planKeys[job.since] ? this.tierLeft(hold.planKey, this.kept.tierUnits) : 0,
        },
      })),
      plans: this.planKeys.slice(job.since).map((planKey) => this.describe(planKey, job)),
      grants: {
        units: this.grant.units - this.grant.usedUnits,
        othersUnits: this.grant.heldUnits,
        hasEndedHold: false,
      },
      spentGrantUnits: this.grant.usedUnits,
      replacedUnits: this.kept.replacedUnits,
      hasOutlastedCycle: false,
      isSentToStripe: false,
    });
    // Without a change, the product does not use the price. It must then give what an event gets.
    const isPlain = job.since === this.planKeys.length - 1 && totalOf(price.kept) === 0;
    this.pay(price.plan.planKey!, units, isPlain ? undefined : price);
    // A window counts what the job held in it, also if another plan bills the job.
    for (const hold of price.plan.hasPlanCap ? [] : holds)
      if (BASIC_PLANS[hold.planKey]!.cap) this.window.usedUnits += hold.units - hold.prepaidUnits;
  }

  async totals(): Promise<Totals> {
    const totals = { units: 0, includedUnits: 0, prepaidUnits: 0, pricedUnits: 0 };
    for (const [planKey, line] of this.lines) {
      for (const part of ["units", "includedUnits", "prepaidUnits"] as const) totals[part] += line[part];
      if (isPriced(planKey))
        totals.pricedUnits += Math.max(0, line.units - (BASIC_PLANS[planKey]!.freeTier ?? 0));
    }
    return totals;
  }

  private get planKey(): string {
    return this.planKeys.at(-1)!;
  }

  private admit(units: number): Hold | null {
    const { planKey, budget } = this;
    const { cap } = BASIC_PLANS[planKey]!;
    const window = { ...this.window, id: null, value: null, startMs: 0, endMs: 1 };
    const windows = cap ? [{ ...window, cap: { ...CAP, units: cap.units }, units: cap.units }] : [];
    const decision = decideQuota({ ...this.sourcesOn(planKey), grants: [this.grant], windows }, { units }, 1);
    if (decision.kind === "refused") return null;
    const spent = { usedUnits: budget.includedUnits, heldUnits: budget.heldUnits };
    return {
      planKey,
      units,
      includedUnits: Math.min(units, remainingUnits(this.includedOn(planKey) ?? 0, spent)),
      prepaidUnits: sumUnits(decision.portions.filter(({ grantId }) => grantId)),
    };
  }

  private reserve({ planKey, units, prepaidUnits }: Hold, sign: 1 | -1): void {
    this.grant.heldUnits += sign * prepaidUnits;
    this.budget.heldUnits += sign * (units - prepaidUnits);
    if (BASIC_PLANS[planKey]!.cap) this.window.heldUnits += sign * (units - prepaidUnits);
  }

  private pay(planKey: string, units: number, price?: JobPrice<JobPlan>): void {
    const { budget, grant, window } = this;
    const { cap } = BASIC_PLANS[planKey]!;
    const sources = this.sourcesOn(planKey, price ? totalOf(price.kept) : 0);
    const payers = {
      ...sources,
      grants: [{ grantId: GRANT_ID, units: grant.units - grant.usedUnits }],
      planWindowUnits: cap ? Math.max(0, cap.units - window.usedUnits) : Infinity,
      heldFreeUnits: price?.freeUnits,
      grantUnitsMax: price?.grantUnits,
    };
    const payment = choosePaymentSources(payers, units);
    const parts = {
      includedUnits: 0,
      prepaidUnits: 0,
      ...splitPayment(payment, sources.includedUnits, budget),
    };
    const line = this.lines.get(planKey)!;
    for (const part of ["units", "includedUnits", "prepaidUnits"] as const) line[part] += parts[part];
    budget.usedUnits += payment.budgetUnits;
    budget.includedUnits += parts.includedUnits;
    grant.usedUnits += parts.prepaidUnits;
    if (cap) window.usedUnits += payment.budgetUnits;
    if (price === undefined) return;
    this.kept.freeUnits += Math.min(parts.includedUnits, price.kept.unpricedUnits + price.kept.tierUnits);
    this.kept.tierUnits += Math.min(parts.includedUnits, price.kept.tierUnits);
    this.kept.replacedUnits += price.replacedUnits;
  }

  private sourcesOn(planKey: string, keptUnits = 0) {
    const limitUnits = this.limitOn(planKey, keptUnits);
    return {
      budget: this.budget,
      isPriced: isPriced(planKey),
      listsIncluded: BASIC_PLANS[planKey]!.included !== undefined,
      includedUnits: this.includedOn(planKey, keptUnits),
      limitUnits: limitUnits === Infinity ? null : limitUnits,
    };
  }

  private includedOn(planKey: string, keptUnits = 0): number | null {
    const { included } = BASIC_PLANS[planKey]!;
    const units = included === undefined ? null : included + this.kept.freeUnits;
    return keptUnits === 0 ? units : Math.max(units ?? 0, this.budget.includedUnits) + keptUnits;
  }

  private limitOn(planKey: string, keptUnits = 0): number {
    const { limit = Infinity, maxOverage } = BASIC_PLANS[planKey]!;
    const overageUnits = isPriced(planKey)
      ? this.spendingCapOn(planKey)
      : maxOverage && Math.max(0, maxOverage - this.kept.freeUnits);
    if (overageUnits === undefined) return limit;
    const exemptUnits = isPriced(planKey) ? this.unitsOn((key) => !isPriced(key)) : 0;
    const includedUnits = this.includedOn(planKey, keptUnits) ?? 0;
    return Math.min(limit, overageLimit(this.budget, includedUnits, overageUnits, exemptUnits));
  }

  /** Each plan gives its own free tiers in full. */
  private spendingCapOn(planKey: string): number | undefined {
    const { capUnits } = this.history;
    const { freeTier } = BASIC_PLANS[planKey]!;
    if (capUnits === null) return undefined;
    if (freeTier)
      return Math.max(capUnits, freeTier + this.unitsOn((key) => isPriced(key) && key !== planKey));
    return capUnits + BASIC_PLANS["tiered"]!.freeTier! - this.tierLeft("tiered");
  }

  private unitsOn(isCounted: (planKey: string) => boolean): number {
    return sumUnits([...this.lines].flatMap(([planKey, line]) => (isCounted(planKey) ? line : [])));
  }

  private tierLeft(planKey: string, keptUnits = 0): number {
    return Math.max(0, (BASIC_PLANS[planKey]!.freeTier ?? 0) - this.lines.get(planKey)!.units - keptUnits);
  }

  private describe(planKey: string, job: Job): JobPlan {
    const { limit = Infinity, maxOverage = Infinity, price, fee, cap } = BASIC_PLANS[planKey]!;
    const line = this.lines.get(planKey)!;
    const includedUnits = this.includedOn(planKey) ?? 0;
    const heldLimit = job.limitUnits < Infinity ? job.limitUnits : limit;
    const unpricedUnits = Math.min(heldLimit - includedUnits, maxOverage - this.kept.freeUnits) - line.units;
    return {
      planKey,
      isPriced: isPriced(planKey),
      unitsPerDay: 0,
      includedUnits: Math.max(0, includedUnits - this.budget.includedUnits),
      tierUnits: this.tierLeft(planKey),
      unpricedUnits: isPriced(planKey) ? 0 : Math.max(0, unpricedUnits),
      hasPrice: price !== undefined,
      hasFee: fee !== undefined,
      hasPlanCap: cap !== undefined,
      roomUnits: Math.max(0, this.limitOn(planKey) - this.budget.usedUnits),
      takenUnits: isPriced(planKey) ? 0 : line.includedUnits + (cap ? 0 : line.prepaidUnits),
    };
  }
}

/** Fills a job's holds in order, and joins those of one plan. Within a hold, grants come after the free units. */
function usedHoldsOf({ holds }: Job, units: number): Hold[] {
  const used: Hold[] = [];
  for (const hold of holds) {
    const usedUnits = Math.min(hold.units, units - sumUnits(used));
    if (usedUnits === 0) break;
    const firstUnits = isPriced(hold.planKey) ? hold.includedUnits : hold.units - hold.prepaidUnits;
    if (used.at(-1)?.planKey !== hold.planKey)
      used.push({ ...hold, units: 0, includedUnits: 0, prepaidUnits: 0 });
    const last = used.at(-1)!;
    last.units += usedUnits;
    last.includedUnits += Math.min(usedUnits, hold.includedUnits);
    last.prepaidUnits += Math.max(0, Math.min(hold.prepaidUnits, usedUnits - firstUnits));
  }
  return used;
}
