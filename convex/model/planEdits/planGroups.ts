import type { Group, HeldTerms } from "../../../lib/rules/dashboard/edit-answer";
import { fromSeatTerms } from "../../../lib/rules/pricing/add-ons";
import { planTermsOf } from "../../../lib/rules/pricing/fields";
import { paidTermsOf, pricesOfAddOn } from "../../../lib/rules/pricing/subscriber";
import { must } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { lastRowBefore, subscriberSubject } from "../catalog/history";
import { boughtVersionOf } from "../catalog/keptTerms";
import { customersOf, retainedPlanVersionOf, retainedPlanVersions } from "../catalog/pendingEdits";
import { currentAddOns } from "../pricing/addOns";
import { accountAt } from "../pricing/nextPlan";
import { readAccount } from "../pricing/reader";

/*
 * Sorts a plan's customers into groups that have the same terms. The gate's own reader then shows the terms of one
 * customer of each group, before and after a save, so the answer cannot disagree with what the save does.
 */

/** The most groups that are read. Each replays its timeline twice. */
const GROUPS_MAX = 20;
/** One of this many customers can have its subscription's prices read, which takes a query. */
const CUSTOMERS_PER_PRICE_READ = 8;
/** How much of the transaction's read limits the first reading leaves for the save and for the second one. */
const RESERVE = { databaseQueries: 2_000, documentsRead: 18_000, bytesRead: 9 * 1024 * 1024 } as const;

export type ReadLimits = Readonly<Record<keyof typeof RESERVE, number>>;

export async function hasReadsLeft(ctx: MutationCtx, reserve: ReadLimits): Promise<boolean> {
  const metrics = await ctx.meta.getTransactionMetrics();
  return Object.entries(reserve).every(
    ([name, needed]) => metrics[name as keyof ReadLimits].remaining >= needed,
  );
}

type Sample = Omit<Group, "after"> & { readonly accountId: Id<"accounts"> };

export interface Census {
  readonly samples: readonly Sample[];
  readonly isExact: boolean;
}

/** Reads the groups before a save. */
export async function readCensus(
  ctx: MutationCtx,
  plan: Doc<"plans">,
  customersMax: number,
  nowMs: number,
): Promise<Census> {
  const { customers, hasMore } = await customersOf(ctx, plan, customersMax);
  const waits = await retainedPlanVersions(ctx, plan, nowMs);
  const groups = new Map<string, { account: Doc<"accounts">; count: number }>();
  let priceReads = Math.ceil(customersMax / CUSTOMERS_PER_PRICE_READ);
  for (const account of customers.slice(0, customersMax)) {
    if (!plan.isAddOn && accountAt(account, nowMs).localPlanKey !== plan.key) continue;
    const version = boughtVersionOf(account, plan);
    // Subscribers of one version can pay other usage prices, or a fee that was never listed.
    const paid = version !== undefined && priceReads-- > 0 ? await paidBy(ctx, account, plan) : null;
    // A correction treats the customers that joined since the latest edit differently.
    const hasJoined = (account.planChangedAtMs ?? 0) > (plan.termsSinceMs ?? 0);
    const name = JSON.stringify([
      version,
      paid,
      retainedPlanVersionOf(account, waits, nowMs)?.deferredAtMs,
      hasJoined,
    ]);
    groups.set(name, {
      account: groups.get(name)?.account ?? account,
      count: (groups.get(name)?.count ?? 0) + 1,
    });
  }
  const samples: Sample[] = [];
  const largest = [...groups.values()].toSorted((a, b) => b.count - a.count).slice(0, GROUPS_MAX);
  for (const { account, count } of largest) {
    if (samples.length > 0 && !(await hasReadsLeft(ctx, RESERVE))) break;
    const [before, version] = [await termsOf(ctx, account._id, plan, nowMs), boughtVersionOf(account, plan)];
    const { currency, fee, prices } = before.later;
    const paid =
      version === undefined
        ? undefined
        : { currency, fee, prices, ...(await paidBy(ctx, account, plan)), version };
    samples.push({ accountId: account._id, count, before, paid });
  }
  return { samples, isExact: !hasMore && samples.length === groups.size };
}

/** Reads the groups again, after the save. */
export function groupsAfter(
  ctx: MutationCtx,
  { samples }: Census,
  plan: Doc<"plans">,
  nowMs: number,
): Promise<Group[]> {
  return Promise.all(
    samples.map(async ({ accountId, ...group }) => ({
      ...group,
      after: await termsOf(ctx, accountId, plan, nowMs),
    })),
  );
}

async function termsOf(
  ctx: Pick<QueryCtx, "db">,
  accountId: Id<"accounts">,
  { key, isAddOn }: Doc<"plans">,
  nowMs: number,
): Promise<HeldTerms> {
  const reader = await readAccount(ctx, accountId, nowMs);
  const later = planTermsOf(
    await reader.asBought(must(await reader.storedPlan(key), `the plan ${key} is missing`)),
  );
  const added = isAddOn && (await currentAddOns(reader)).find(({ planKey }) => planKey === key)?.terms;
  const now = isAddOn ? added && fromSeatTerms(added) : await reader.plan();
  return { now: now ? planTermsOf(now) : later, later };
}

/** Returns what a subscription charges for the plan. Null if that has not been read, or only Stripe can express its fee. */
async function paidBy(
  ctx: Pick<QueryCtx, "db">,
  { _id }: Doc<"accounts">,
  { key, isAddOn }: Doc<"plans">,
): Promise<Omit<NonNullable<Group["paid"]>, "version"> | null> {
  const { planKey, subscriber } = (await lastRowBefore(ctx, subscriberSubject(_id), Infinity)) ?? {};
  const own = isAddOn ? pricesOfAddOn(subscriber, key) : planKey === key ? subscriber : undefined;
  const paid = own && paidTermsOf(own);
  if (paid?.fee === undefined) return null;
  return isAddOn ? { currency: paid.currency, fee: { ...paid.fee, perSeat: undefined } } : paid;
}
