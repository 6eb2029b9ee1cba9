import { multiplyPrice, roundAmount, sum } from "../../../lib/rules/billing/money";
import type { ChargeChange, ChargeChanges } from "../../../lib/rules/dashboard/misstated";
import { type Amounts, sumByCurrency } from "../../../lib/rules/dashboard/totals";
import { differences } from "../../../lib/rules/pricing/edit";
import type { PlanTerms } from "../../../lib/rules/pricing/fields";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { isFeeCollectedByStripe } from "../../lib/subscribers";
import type { ReplacedChange } from "../catalog/latestEdit";
import { CYCLE_MS_MAX } from "../catalog/pendingEdits";
import type { LocalPlan } from "../catalog/plans";
import { chargeOfGroup, groupsOf, pricedLinesOf, unitsOfGroup } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { feesOf } from "../pricing/fees";
import { changedAtMs } from "../pricing/history";
import { AccountReader, readAccount } from "../pricing/reader";
import { customersReachedSince } from "./planCustomers";

/*
 * Measures how much less or more customers owe after a plan's correction. A dry run reads their charges after it has saved
 * the correction, and again after it has rolled back. The charges are those of the statement, so every billing rule applies.
 */

/**
 * The maximum number of customers that one request compares, because a mutation is limited to one second. Corrected
 * plans and prices share it.
 */
const COMPARED_MAX = 100;
/** How much of the transaction's read limits the comparison leaves for the rest of the request. */
const RESERVE = { databaseQueries: 600, documentsRead: 8_000, bytesRead: 6 * 1024 * 1024 } as const;

type Compared = Pick<LocalPlan, "key" | "isAddOn"> & {
  /** The features whose price the correction changes. */
  readonly repriced: string[];
};

type Charges = Record<"fees" | "usage", Amounts>;

export type CorrectedCharges = {
  readonly plan: Compared;
  readonly customers: ({ readonly accountId: Id<"accounts"> } & Charges)[];
  readonly isExact: boolean;
};

interface CorrectedPlan {
  readonly before: PlanTerms | undefined;
  readonly after: LocalPlan;
  readonly effective: ReplacedChange["effective"];
  /** The edit that `correct` replaced. Undefined for `correctFee`. */
  readonly replaced: ReplacedChange | undefined;
}

/** Reads the charges of the open cycle for the customers of plans that this transaction has just corrected. */
export async function readCorrectedCharges(
  ctx: MutationCtx,
  plans: readonly CorrectedPlan[],
  nowMs: number,
): Promise<CorrectedCharges[]> {
  const mayRead = await halfOfRemainingReads(ctx);
  const all: CorrectedCharges[] = [];
  for (const corrected of plans) {
    const { after, replaced } = corrected;
    const repriced = repricedFeatures(corrected);
    const plan = { key: after.key, isAddOn: after.isAddOn, repriced };
    const { accounts, hasMore } = (await mayRead())
      ? await customersReachedSince(ctx, plan, Math.max(replaced?.atMs ?? 0, nowMs - CYCLE_MS_MAX), nowMs)
      : { accounts: [], hasMore: true };
    const readers = mayBeAffected(ctx, accounts, plan, nowMs);
    const customers: CorrectedCharges["customers"] = [];
    const count = Math.ceil(COMPARED_MAX / plans.length / (1 + repriced.length));
    for (const reader of readers.slice(0, count)) {
      if (!(await mayRead())) break;
      customers.push({ accountId: reader.stored._id, ...(await openChargesOf(reader, plan)) });
    }
    all.push({ plan, customers, isExact: !hasMore && customers.length === readers.length });
  }
  return all;
}

/** Another currency or start time changes the charge for a feature even if its price stays. */
function repricedFeatures({ before, after, effective = "now", replaced }: CorrectedPlan): string[] {
  if (before === undefined || replaced === undefined) return [];
  if (before.currency !== after.currency || replaced.effective !== effective)
    return Object.keys({ ...before.prices, ...after.prices });
  return differences(before, after).flatMap(({ field, key }) => (field === "prices" ? key : []));
}

/** Compares the corrected charges with those that the same customers owe without the correction. */
export async function chargeChangesOf(
  ctx: MutationCtx,
  { plan, customers, isExact }: CorrectedCharges,
  nowMs: number,
): Promise<ChargeChanges> {
  const pairs: { accountId: string; before: Charges; after: Charges }[] = [];
  for (const { accountId, ...after } of customers)
    pairs.push({
      accountId,
      after,
      before: await openChargesOf(await readAccount(ctx, accountId, nowMs), plan),
    });
  const changeOf = (kind: keyof Charges, higher: "before" | "after"): ChargeChange => {
    const lower = higher === "before" ? "after" : "before";
    const changes = pairs.flatMap((pair) =>
      Object.entries(pair[higher][kind]).flatMap(([currency, owed]) => {
        const amount = sum([owed, multiplyPrice(pair[lower][kind][currency] ?? "0", -1)]);
        return Number(amount) > 0 ? { accountId: pair.accountId, currency, amount } : [];
      }),
    );
    const totals = Object.entries(sumByCurrency(changes));
    return {
      customers: new Set(changes.map(({ accountId }) => accountId)).size,
      totals: Object.fromEntries(totals.map(([currency, total]) => [currency, roundAmount(total, currency)])),
      isExact,
    };
  };
  return {
    feeReduction: changeOf("fees", "before"),
    feeIncrease: changeOf("fees", "after"),
    ...(plan.repriced.length > 0 && {
      usageReduction: changeOf("usage", "before"),
      usageIncrease: changeOf("usage", "after"),
    }),
  };
}

/**
 * Puts Stripe subscribers last, because only their time before the subscription, or a feature that it has no item for,
 * can change. If no price changes, it leaves out those whose fee Stripe has collected for the whole cycle.
 */
function mayBeAffected(
  ctx: MutationCtx,
  accounts: readonly Doc<"accounts">[],
  { repriced }: Compared,
  nowMs: number,
): AccountReader[] {
  return accounts
    .map((account) => new AccountReader(ctx, account, nowMs))
    .filter(
      ({ account, cycle }) =>
        repriced.length > 0 || !isFeeCollectedByStripe(account) || changedAtMs(account) > cycle.startMs,
    )
    .toSorted(
      (a, b) => Number(isFeeCollectedByStripe(a.account)) - Number(isFeeCollectedByStripe(b.account)),
    );
}

/**
 * Sums only the charges that this correction can change, because a push can also correct others. A plan's correction
 * can change the fee of the plan that a customer moved to, but not that of an add-on.
 */
async function openChargesOf(reader: AccountReader, { key, isAddOn, repriced }: Compared): Promise<Charges> {
  const fees = await feesOf(reader, reader.cycle);
  const usage: { currency: string; amount: string }[] = [];
  for (const feature of repriced)
    for (const meter of await metersOfCycle(reader.ctx, reader.stored._id, feature, reader.cycle.name)) {
      const groups = groupsOf(await pricedLinesOf(reader, meter));
      for (const group of groups) {
        const [[{ plan, price }], charge] = [group, chargeOfGroup(groups, group, unitsOfGroup)];
        if (plan === key && price && charge)
          usage.push({ currency: price.currency, amount: roundAmount(charge.amount, price.currency) });
      }
    }
  return {
    fees: sumByCurrency(fees.filter((line) => (isAddOn ? line.plan === key : !line.isAddOn))),
    usage: sumByCurrency(usage),
  };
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
