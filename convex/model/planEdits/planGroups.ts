import { subscriberPricesOf } from "../../../lib/providers/stripe/price-facts";
import type { Subscription } from "../../../lib/providers/stripe/subscriptions";
import type { Group, HeldTerms, PaidTerms } from "../../../lib/rules/dashboard/edit-answer";
import { fromSeatTerms } from "../../../lib/rules/pricing/add-ons";
import { differences } from "../../../lib/rules/pricing/edit";
import { ACCOUNT_FIELDS, pickFields, planTermsOf } from "../../../lib/rules/pricing/fields";
import { paidTermsOf, pricesOfAddOn } from "../../../lib/rules/pricing/subscriber";
import { must } from "../../../lib/shared/assert";
import { isSameValue } from "../../../lib/shared/same-value";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { findStripeReadState } from "../../lib/lookups";
import { isOnFirstTrial } from "../../lib/subscribers";
import { lastRowBefore, subscriberSubject } from "../catalog/history";
import { boughtVersionOf } from "../catalog/keptTerms";
import { type CustomersRead, retainedPlanVersionOf, retainedPlanVersions } from "../catalog/pendingEdits";
import { currentAddOns } from "../pricing/addOns";
import { accountAt } from "../pricing/nextPlan";
import { readAccount } from "../pricing/reader";
import { listFeaturesSentToStripe } from "../stripe/eventNames";
import { findPricedItems } from "../stripe/prices";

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

type Sample = Omit<Group, "after" | "count" | "ownPaths"> & {
  readonly accountId: Id<"accounts">;
  /** For each customer of the group, the paths of its own values. */
  readonly members: readonly string[][];
};

export interface Census {
  readonly samples: readonly Sample[];
  readonly isExact: boolean;
}

/** A subscription's prices of the plan, and those of its scheduled price move. */
interface Items {
  readonly currency: string;
  readonly present: Subscription["items"];
  readonly moved: Subscription["items"];
}

/** Reads the groups before a save. */
export async function readCensus(
  ctx: MutationCtx,
  plan: Doc<"plans">,
  { customers, hasMore }: CustomersRead,
  customersMax: number,
  nowMs: number,
): Promise<Census> {
  const waits = await retainedPlanVersions(ctx, plan, nowMs);
  const groups = new Map<string, { account: Doc<"accounts">; members: string[][]; items?: Items }>();
  const kinds = new Set<string>();
  let isExact = !hasMore;
  let priceReads = Math.ceil(customersMax / CUSTOMERS_PER_PRICE_READ);
  for (const account of customers.slice(0, customersMax)) {
    if (!plan.isAddOn && accountAt(account, nowMs).localPlanKey !== plan.key) continue;
    const version = boughtVersionOf(account, plan);
    // A correction treats the customers that joined since the latest edit differently.
    const hasJoined = (account.planChangedAtMs ?? 0) > (plan.termsSinceMs ?? 0);
    const kind = JSON.stringify([
      version,
      isOnFirstTrial(account),
      retainedPlanVersionOf(account, waits, nowMs)?.deferredAtMs,
      hasJoined,
    ]);
    // Subscribers of one version can pay other prices, so one that is not read is not counted. Each kind gets a read.
    if (version !== undefined && priceReads-- <= 0 && kinds.has(kind)) {
      isExact = false;
      continue;
    }
    kinds.add(kind);
    const items = version === undefined ? undefined : await itemsOf(ctx, account, plan);
    const name = JSON.stringify([kind, items]);
    const group = groups.get(name) ?? { account, items, members: [] };
    // A customer's own values replace its plan's, and not those of an add-on.
    const own = plan.isAddOn ? [] : differences({}, pickFields(ACCOUNT_FIELDS, account));
    group.members.push(own.map(({ path }) => path));
    groups.set(name, group);
  }
  const samples: Sample[] = [];
  const largest = [...groups.values()]
    .toSorted((a, b) => b.members.length - a.members.length)
    .slice(0, GROUPS_MAX);
  for (const { account, members, items } of largest) {
    if (samples.length > 0 && !(await hasReadsLeft(ctx, RESERVE))) break;
    const [before, version] = [await termsOf(ctx, account._id, plan, nowMs), boughtVersionOf(account, plan)];
    const { currency, fee, prices } = before.later;
    const subscription = {
      isTrial: isOnFirstTrial(account),
      move: items && (await moveOf(ctx, items, plan)),
    };
    const paid =
      version === undefined
        ? undefined
        : { currency, fee, prices, ...(await paidBy(ctx, account, plan)), version };
    samples.push({ accountId: account._id, members, before, paid, ...subscription });
  }
  return { samples, isExact: isExact && samples.length === groups.size };
}

/** Reads the groups again, after the save. */
export async function groupsAfter(
  ctx: MutationCtx,
  { samples }: Census,
  plan: Doc<"plans">,
  nowMs: number,
): Promise<Group[]> {
  const groups: Group[] = [];
  for (const { accountId, members, ...group } of samples) {
    const after = await termsOf(ctx, accountId, plan, nowMs);
    for (const alike of Map.groupBy(members, (paths) => paths.join()).values())
      groups.push({ ...group, after, count: alike.length, ownPaths: alike[0] ?? [] });
  }
  return groups;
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

async function itemsOf(
  ctx: Pick<QueryCtx, "db">,
  { stripeCustomerId = "", stripeSubscription }: Doc<"accounts">,
  { stripePriceIds = [], isAddOn }: Doc<"plans">,
): Promise<Items> {
  const { subscriptions, renewal } = (await findStripeReadState(ctx, stripeCustomerId)) ?? {};
  const {
    id,
    items = [],
    next,
    currency = "",
  } = subscriptions?.find((each) => each.id === stripeSubscription?.id) ?? {};
  // Leave out the seats, which would split a group.
  const ownOf = (all: Subscription["items"]): Subscription["items"] =>
    stripePriceIds.flatMap((priceId) =>
      all.flatMap((item) => (item.priceId === priceId ? { priceId, quantity: item.quantity && 1 } : [])),
    );
  // The stored renewal has a move before Stripe's schedule has been read, and also behind a cancellation.
  const coming =
    renewal && renewal.subscriptionId === id
      ? renewal.wanted.move?.map(({ price, meterId }) => ({ priceId: price, quantity: meterId ? null : 1 }))
      : next?.items;
  const [present, moved] = [ownOf(items), ownOf(coming ?? [])];
  return { currency, present, moved: isAddOn || isSameValue(present, moved) ? [] : moved };
}

async function moveOf(
  ctx: QueryCtx,
  { currency, moved }: Items,
  plan: Doc<"plans">,
): Promise<PaidTerms | undefined> {
  const priced = moved.length === 0 ? null : await findPricedItems(ctx, moved);
  if (priced === null) return undefined;
  return paidTermsOf(subscriberPricesOf(priced, currency, plan, await listFeaturesSentToStripe(ctx)));
}

/** Returns what a subscription charges for the plan. Null if that has not been read, or only Stripe can express its fee. */
async function paidBy(
  ctx: Pick<QueryCtx, "db">,
  { _id }: Doc<"accounts">,
  { key, isAddOn }: Doc<"plans">,
): Promise<PaidTerms | null> {
  const { planKey, subscriber } = (await lastRowBefore(ctx, subscriberSubject(_id), Infinity)) ?? {};
  const own = isAddOn ? pricesOfAddOn(subscriber, key) : planKey === key ? subscriber : undefined;
  const paid = own && paidTermsOf(own);
  if (paid?.fee === undefined) return null;
  return isAddOn ? { currency: paid.currency, fee: { ...paid.fee, perSeat: undefined } } : paid;
}
