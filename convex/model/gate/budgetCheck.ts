import { type Infer, v } from "convex/values";

import { FEATURE_TOKENS } from "../../../lib/billing/features";
import { budgetDiffers, recomputeBudget } from "../../../lib/gate/audit";
import { cycleAt } from "../../../lib/billing/cycle";
import { internal } from "../../_generated/api";
import type { Doc, Id } from "../../_generated/dataModel";
import { type ActionCtx, internalMutation, internalQuery, type QueryCtx } from "../../_generated/server";
import { gatedFeatures } from "../catalog/features";
import { recordAct } from "../records/auditLog";
import { catchUpSum, ENTRIES_MAX, sumEntries, TAIL_MAX } from "../ledger/entrySums";
import { openReview } from "../records/reviews";
import { findBudget, findRunningJobs } from "../../lib/lookups";
import { type BalanceGroup, balanceGroupsOf, balanceGroupValidator, checkBalances } from "./balanceCheck";

/**
 * Recomputes the budgets of an account from the rows they are copies of: held from running jobs, used from ledger
 * entries. A query compares in one snapshot. Only a difference, or a budget with more entries than a look reads, costs a
 * mutation, so that an audit of sound budgets never stands in the way of an admission.
 */

/** Of one look, each with a few of the 4,096 reads that a function has: twenty years of months. */
const CYCLES_MAX = 240;
/** A look that has read so many entries leaves the other cycles to the next one. */
const ENTRIES_ENOUGH = 6_000;

/** The cycles that can be hurt, because admissions and running jobs count on them; or all of an account. */
export type Which = "open" | "all";

export interface BudgetsChecked {
  readonly budgets: number;
  readonly repaired: number;
  /** False: the time was up. What was added up by then stays added up, so the next try comes further. */
  readonly isWhole: boolean;
}

export async function checkBudgets(
  ctx: ActionCtx,
  accountId: Id<"accounts">,
  which: Which,
  isTimeUp: () => boolean,
): Promise<BudgetsChecked> {
  let budgets = 0;
  let repaired = 0;
  // The first look names the other features.
  const features = new Set([FEATURE_TOKENS]);
  let groups: BalanceGroup[] | undefined;
  for (const feature of features) {
    let from = which === "open" ? null : "";
    do {
      const look: Look = await ctx.runQuery(internal.model.gate.budgetCheck.look, {
        nowMs: Date.now(),
        accountId,
        feature,
        from,
      });
      groups ??= look.groups;
      for (const other of look.features) features.add(other);
      for (const cycle of look.unsure) {
        const isShort = await catchUpSum(ctx, { kind: "budget", accountId, feature, cycle }, { isTimeUp });
        if (!isShort) return { budgets, repaired, isWhole: false };
        const isRepaired: boolean = await ctx.runMutation(internal.model.gate.budgetCheck.repair, {
          accountId,
          feature,
          cycle,
        });
        if (isRepaired) repaired += 1;
      }
      budgets += look.budgets;
      from = look.next;
    } while (from !== null);
  }
  const balances = await checkBalances(ctx, accountId, groups ?? [], isTimeUp);
  return { budgets, repaired: repaired + balances.repaired, isWhole: balances.isWhole };
}

const lookValidator = v.object({
  features: v.array(v.string()),
  groups: v.array(balanceGroupValidator),
  budgets: v.number(),
  /** Cycles whose budget differs from its rows, or has too many to tell it here. */
  unsure: v.array(v.string()),
  /** The cycle to go on with; null when there is no other. */
  next: v.union(v.string(), v.null()),
});
type Look = Infer<typeof lookValidator>;

/** Compares the budgets of an account from a cycle on, as many as one function may read; null for the first open one. */
export const look = internalQuery({
  args: {
    nowMs: v.number(),
    accountId: v.id("accounts"),
    feature: v.string(),
    from: v.union(v.string(), v.null()),
  },
  returns: lookValidator,
  handler: async (ctx, { nowMs, accountId, feature, from }): Promise<Look> => {
    const account = await ctx.db.get(accountId);
    if (account === null) return { features: [], groups: [], budgets: 0, unsure: [], next: null };
    const running = await findRunningJobs(ctx, accountId, TAIL_MAX);
    const features = feature === FEATURE_TOKENS ? await gatedFeatures(ctx) : [];
    const groups = feature === FEATURE_TOKENS ? await balanceGroupsOf(ctx, account) : [];
    const unsure: string[] = [];
    let budgets = 0;
    let entries = 0;
    for (const cycle of await cyclesFrom(
      ctx,
      accountId,
      feature,
      running.filter((job) => job.feature === feature),
      from ?? firstOpen(account, running, nowMs),
    )) {
      if (budgets === CYCLES_MAX || entries >= ENTRIES_ENOUGH)
        return { features, groups, budgets, unsure, next: cycle };
      const stored = await findBudget(ctx, accountId, feature, cycle);
      const counted = await sumEntries(ctx, { kind: "budget", accountId, feature, cycle });
      const isRight =
        counted !== null &&
        running.length < TAIL_MAX &&
        !budgetDiffers(
          stored,
          recomputeBudget(
            counted,
            running.filter((job) => job.feature === feature),
            cycle,
          ),
        );
      if (!isRight) unsure.push(cycle);
      budgets += 1;
      entries += counted?.rows ?? ENTRIES_MAX;
    }
    return { features, groups, budgets, unsure, next: null };
  },
});

type Reader = Pick<QueryCtx, "db">;

/** The cycle of now, or the one of a job that was admitted before and still runs. */
function firstOpen(
  { cycleAnchorMs }: Doc<"accounts">,
  running: readonly Doc<"jobs">[],
  nowMs: number,
): string {
  const now = cycleAt(cycleAnchorMs, nowMs).name;
  return running.reduce((first, { cycle }) => (cycle < first ? cycle : first), now);
}

/**
 * The next cycles that have a budget, an entry or a running job, one more than a look takes: a budget row may be what a
 * restore has lost.
 */
async function cyclesFrom(
  ctx: Reader,
  accountId: Id<"accounts">,
  feature: string,
  running: readonly Doc<"jobs">[],
  from: string,
): Promise<string[]> {
  const budgets = await ctx.db
    .query("budgets")
    .withIndex("by_account_feature_cycle", (q) =>
      q.eq("accountId", accountId).eq("feature", feature).gte("cycle", from),
    )
    .take(CYCLES_MAX + 1);
  const cycles = new Set([...budgets, ...running].map(({ cycle }) => cycle).filter((cycle) => cycle >= from));

  // One read a cycle, whatever the number of its entries: the next row past the cycle just seen.
  let seen: string | null = null;
  for (let reads = 0; reads <= CYCLES_MAX; reads += 1) {
    const after: string | null = seen;
    const entry: Doc<"entries"> | null = await ctx.db
      .query("entries")
      .withIndex("by_account_feature_budgetCycle", (q) => {
        const ours = q.eq("accountId", accountId).eq("feature", feature);
        return after === null ? ours.gte("budgetCycle", from) : ours.gt("budgetCycle", after);
      })
      .first();
    if (entry === null) break;
    seen = entry.budgetCycle!;
    cycles.add(seen);
  }
  return [...cycles].toSorted().slice(0, CYCLES_MAX + 1);
}

/** Compares again in its own snapshot and repairs what still differs. True when it did. */
export const repair = internalMutation({
  args: { accountId: v.id("accounts"), feature: v.string(), cycle: v.string() },
  returns: v.boolean(),
  handler: async (ctx, { accountId, feature, cycle }) => {
    const nowMs = Date.now();
    const stored = await findBudget(ctx, accountId, feature, cycle);
    const running = await findRunningJobs(ctx, accountId, TAIL_MAX);
    const counted = await sumEntries(ctx, { kind: "budget", accountId, feature, cycle }, TAIL_MAX);
    if (counted === null || running.length === TAIL_MAX) {
      const subject = `${accountId}/${cycle}`;
      const detail = `check skipped: more than ${TAIL_MAX} running jobs or new entries`;
      await openReview(ctx, { kind: "audit_too_large", subject, accountId, detail, nowMs });
      return false;
    }
    const recomputed = recomputeBudget(
      counted,
      running.filter((job) => job.feature === feature),
      cycle,
    );
    if (!budgetDiffers(stored, recomputed)) return false;
    if (stored === null) {
      await ctx.db.insert("budgets", { accountId, feature, cycle, ...recomputed });
    } else {
      await ctx.db.patch(stored._id, recomputed);
    }
    const details = {
      feature,
      cycle,
      usedBefore: stored?.usedUnits ?? null,
      usedAfter: recomputed.usedUnits,
      heldBefore: stored?.heldUnits ?? null,
      heldAfter: recomputed.heldUnits,
    };
    await recordAct(ctx, { actor: "audit", action: "budget_repaired", accountId, details, nowMs });
    return true;
  },
});
