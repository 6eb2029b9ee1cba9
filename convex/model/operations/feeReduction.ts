import { type Infer, v } from "convex/values";
import { multiplyPrice, roundAmount, sum } from "../../../lib/rules/billing/money";
import { type Amounts, amountsValidator, sumByCurrency } from "../../../lib/rules/dashboard/totals";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { isFeeCollectedByStripe } from "../../lib/subscribers";
import { CYCLE_MS_MAX } from "../catalog/pendingEdits";
import type { LocalPlan } from "../catalog/plans";
import { feesOf } from "../pricing/fees";
import { changedAtMs } from "../pricing/history";
import { AccountReader, readAccount } from "../pricing/reader";
import { customersReachedSince } from "./planCustomers";

/*
 * Measures how much less customers owe after a plan's correction. A dry run reads their fees after it has saved the
 * correction, and again after it has rolled back. The fees are those of the statement, so every billing rule applies.
 */

/** The maximum number of customers that one request compares, because a mutation is limited to one second. */
const COMPARED_MAX = 100;
/** How much of the transaction's read limits the comparison leaves for the rest of the request. */
const RESERVE = { databaseQueries: 600, documentsRead: 8_000, bytesRead: 6 * 1024 * 1024 } as const;

export const feeReductionValidator = v.object({
  customers: v.number(),
  totals: amountsValidator,
  isExact: v.boolean(),
});
export type FeeReduction = Infer<typeof feeReductionValidator>;

type FeeSource = Pick<LocalPlan, "key" | "isAddOn">;

export type CorrectedFees = {
  readonly plan: FeeSource;
  readonly customers: { readonly accountId: Id<"accounts">; readonly fees: Amounts }[];
  readonly isExact: boolean;
};

interface CorrectedPlan {
  readonly plan: LocalPlan;
  /** The time of the edit that `correct` replaced. Undefined for `correctFee`. */
  readonly sinceMs: number | undefined;
}

/** Reads the fees of the open cycle for the customers of plans that this transaction has just corrected. */
export async function readCorrectedFees(
  ctx: MutationCtx,
  plans: readonly CorrectedPlan[],
  nowMs: number,
): Promise<CorrectedFees[]> {
  const mayRead = await halfOfRemainingReads(ctx);
  const all: CorrectedFees[] = [];
  for (const { plan, sinceMs = 0 } of plans) {
    const { accounts, hasMore } = (await mayRead())
      ? await customersReachedSince(ctx, plan, Math.max(sinceMs, nowMs - CYCLE_MS_MAX), nowMs)
      : { accounts: [], hasMore: true };
    const readers = mayOweLess(ctx, accounts, nowMs);
    const customers: CorrectedFees["customers"] = [];
    for (const reader of readers.slice(0, Math.ceil(COMPARED_MAX / plans.length))) {
      if (!(await mayRead())) break;
      customers.push({ accountId: reader.stored._id, fees: await openFeesOf(reader, plan) });
    }
    all.push({ plan, customers, isExact: !hasMore && customers.length === readers.length });
  }
  return all;
}

/** Compares the corrected fees with those that the same customers owe without the correction. */
export async function feeReductionOf(
  ctx: MutationCtx,
  { plan, customers, isExact }: CorrectedFees,
  nowMs: number,
): Promise<FeeReduction> {
  const reductions: { accountId: string; currency: string; amount: string }[] = [];
  for (const { accountId, fees } of customers) {
    const before = await openFeesOf(await readAccount(ctx, accountId, nowMs), plan);
    for (const [currency, owed] of Object.entries(before)) {
      const amount = sum([owed, multiplyPrice(fees[currency] ?? "0", -1)]);
      if (Number(amount) > 0) reductions.push({ accountId, currency, amount });
    }
  }
  const totals = Object.entries(sumByCurrency(reductions));
  return {
    customers: new Set(reductions.map(({ accountId }) => accountId)).size,
    totals: Object.fromEntries(totals.map(([currency, total]) => [currency, roundAmount(total, currency)])),
    isExact,
  };
}

/**
 * Leaves out the customers whose fee Stripe has collected for the whole cycle. Other subscribers come last, because
 * only the time before their subscription can change.
 */
function mayOweLess(ctx: MutationCtx, accounts: readonly Doc<"accounts">[], nowMs: number): AccountReader[] {
  return accounts
    .map((account) => new AccountReader(ctx, account, nowMs))
    .filter(({ account, cycle }) => !isFeeCollectedByStripe(account) || changedAtMs(account) > cycle.startMs)
    .toSorted(
      (a, b) => Number(isFeeCollectedByStripe(a.account)) - Number(isFeeCollectedByStripe(b.account)),
    );
}

/**
 * Sums only the fees that this correction can change, because a push can also correct others. A plan's correction can
 * change the fee of the plan that a customer moved to, but not that of an add-on.
 */
async function openFeesOf(reader: AccountReader, { key, isAddOn }: FeeSource): Promise<Amounts> {
  const lines = await feesOf(reader, reader.cycle);
  return sumByCurrency(lines.filter((line) => (isAddOn ? line.plan === key : !line.isAddOn)));
}

/** Returns a check that passes until half of the spare reads are spent. The second reading needs the other half. */
async function halfOfRemainingReads(ctx: MutationCtx): Promise<() => Promise<boolean>> {
  const first = await ctx.meta.getTransactionMetrics();
  const names = Object.keys(RESERVE) as (keyof typeof RESERVE)[];
  return async () => {
    const metrics = await ctx.meta.getTransactionMetrics();
    return names.every((name) => metrics[name].remaining > (first[name].remaining + RESERVE[name]) / 2);
  };
}
