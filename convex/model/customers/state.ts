import { type Infer, v } from "convex/values";
import { grantEndMs } from "../../../lib/rules/gate/grants";
import { restoredAtMs } from "../../../lib/rules/billing/restore-time";
import { addOnsValidator } from "../../../lib/rules/pricing/add-ons";
import { nextPlanValidator } from "../../../lib/rules/pricing/requests";
import { DAY_MS } from "../../../lib/shared/durations";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { planSettingSubscriptionOf } from "../../lib/subscribers";
import { readOverdue } from "../gate/overdue";
import { GateState } from "../gate/state";
import { AccountReader } from "../pricing/reader";
import { debtsOf } from "../records/openInvoices";
import { queueWebhook } from "../records/webhooks/queue";
import { accountAt } from "../pricing/nextPlan";
import { collectorOf, collectorValidator } from "../providers/collector";
import { overLimitValidator, quantitiesOverLimit } from "../usage/quantities";
import { planOf } from "./view";
import { viewNextPlan } from "./subscription";

/**
 * The customer state that a developer's app can keep a copy of. It is sent in `customer.updated` and is readable
 * through the API. Code that changes a customer does not have to report what it changed. Instead, a hash of the state
 * is compared with the last published hash, and a difference produces a new revision and an event.
 */

type Reader = Pick<QueryCtx, "db">;
type Account = Doc<"accounts">;

/**
 * The maximum number of recent grants listed. Spent grants stay in the list, so that using up a grant does not change
 * the state. Without a maximum, the list would grow forever.
 */
const NEWEST_GRANTS = 100;
/**
 * How long after its expiry a grant counts as just expired. This is far longer than the rollup takes to notice the
 * expiry.
 */
const RECENT_EXPIRY_MS = DAY_MS;

const nullableNumber = v.union(v.number(), v.null());
const nullableString = v.union(v.string(), v.null());

export const customerStateValidator = v.object({
  customer: nullableString,
  accountId: v.string(),
  revision: v.number(),
  plan: nullableString,
  seats: v.number(),
  addOns: v.optional(addOnsValidator),
  overLimit: v.optional(overLimitValidator),
  nextPlan: v.union(nextPlanValidator, v.null()),
  collector: collectorValidator,
  subscription: v.union(v.object({ status: v.string(), cancelAtMs: nullableNumber }), v.null()),
  debt: v.union(
    v.object({
      sinceMs: v.number(),
      isBlocked: v.boolean(),
      isPlanWithheld: v.boolean(),
      invoices: v.array(v.object({ id: v.string(), amountRemaining: v.string(), currency: v.string() })),
    }),
    v.null(),
  ),
  grants: v.array(
    v.object({ key: v.string(), feature: v.string(), units: v.number(), expiresAtMs: nullableNumber }),
  ),
});
export type CustomerState = Infer<typeof customerStateValidator>;

interface Comparison {
  readonly state: CustomerState;
  readonly digest: string;
  readonly last: Doc<"customerStates"> | null;
}

async function newestGrants(ctx: Reader, { _id, grantCounts }: Account): Promise<Doc<"grants">[]> {
  if (grantCounts === undefined) return [];
  const rows = ctx.db.query("grants").withIndex("by_account", (q) => q.eq("accountId", _id));
  return await rows.order("desc").take(NEWEST_GRANTS);
}

/** Returns the grants that have neither expired nor been revoked, oldest first. */
async function grantsOf(ctx: Reader, account: Account, nowMs: number): Promise<CustomerState["grants"]> {
  const grants = await newestGrants(ctx, account);
  if (grants.length === NEWEST_GRANTS) {
    const gate = new GateState(ctx, account, nowMs);
    for (const feature of Object.keys(account.grantCounts ?? {}))
      grants.push(...(await gate.grants(feature)));
  }
  return [...new Map(grants.map((grant) => [grant._id, grant])).values()]
    .filter((grant) => grantEndMs(grant) > nowMs)
    .toSorted((a, b) => a._creationTime - b._creationTime)
    .map(({ key, feature, units, expiresAtMs }) => ({ key, feature, units, expiresAtMs }));
}

async function debtOf(ctx: Reader, account: Account, nowMs: number): Promise<CustomerState["debt"]> {
  const overdue = await readOverdue(ctx, account, nowMs);
  if (overdue === null) return null;
  const { sinceMs, isBlocked, isPlanWithheld } = overdue;
  const invoices = await debtsOf(ctx, account);
  return {
    sinceMs,
    isBlocked,
    isPlanWithheld,
    invoices: invoices.map(({ id, amountRemaining, currency }) => ({ id, amountRemaining, currency })),
  };
}

function findLast(ctx: Reader, { _id }: Account): Promise<Doc<"customerStates"> | null> {
  return ctx.db
    .query("customerStates")
    .withIndex("by_account", (q) => q.eq("accountId", _id))
    .unique();
}

async function compare(ctx: Reader, stored: Account, nowMs: number): Promise<Comparison> {
  const account = accountAt(stored, nowMs);
  const subscription = planSettingSubscriptionOf(account);
  const fields = {
    customer: account.externalId ?? null,
    accountId: account._id,
    plan: await planOf(ctx, account),
    seats: account.seats ?? 1,
    addOns: account.addOns,
    overLimit: await quantitiesOverLimit(new AccountReader(ctx, stored, nowMs)),
    nextPlan: viewNextPlan(account),
    collector: collectorOf(account),
    subscription: subscription ? { status: subscription.status, cancelAtMs: subscription.cancelAtMs } : null,
    debt: await debtOf(ctx, account, nowMs),
    grants: await grantsOf(ctx, stored, nowMs),
  };
  // A restore counts as a change, because an app may have a later state that the restore undid.
  const hashed = JSON.stringify({ ...fields, restoredAtMs: restoredAtMs(process.env) || undefined });
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(hashed));
  const [digest, last] = [btoa(String.fromCharCode(...new Uint8Array(hash))), await findLast(ctx, account)];
  // Base the revision on the clock, so that it still increases after a database restore, or when a new customer reuses
  // a deleted customer's id.
  const revision = last?.digest === digest ? last.revision : Math.max(nowMs, (last?.revision ?? 0) + 1);
  return { state: { ...fields, revision }, digest, last };
}

/**
 * Returns the current state, or null if it has changed since it was last published. A changed state has no revision
 * until `publishState` assigns one.
 */
export async function readState(ctx: Reader, account: Account, nowMs: number): Promise<CustomerState | null> {
  const { state, digest, last } = await compare(ctx, account, nowMs);
  return last?.digest === digest ? state : null;
}

export async function publishState(
  ctx: MutationCtx,
  account: Account,
  nowMs: number,
): Promise<CustomerState> {
  const { state, digest, last } = await compare(ctx, account, nowMs);
  if (last?.digest === digest) return state;
  const row = { accountId: account._id, revision: state.revision, digest };
  if (last === null) await ctx.db.insert("customerStates", row);
  else await ctx.db.patch(last._id, row);
  await queueWebhook(ctx, { type: "customer.updated", account, data: state, nowMs });
  return state;
}

/**
 * Whether the customer's state needs publishing. The rollup calls this to catch changes that did not schedule a
 * publication, such as a new plan read from Kinde.
 *
 * The rollup also visits customers whose only change is usage. So if the state has never been published, this returns
 * true only if a restore may have erased its publication, a grant has just expired, or a quantity is over its limit.
 */
export async function hasUnpublishedState(ctx: Reader, account: Account, nowMs: number): Promise<boolean> {
  if (account.deletedAtMs !== null) return false;
  if ((await findLast(ctx, account)) !== null) return (await readState(ctx, account, nowMs)) === null;
  if (account.createdAtMs <= restoredAtMs(process.env)) return true;
  if (await quantitiesOverLimit(new AccountReader(ctx, account, nowMs))) return true;
  const endsMs = (await newestGrants(ctx, account)).map(grantEndMs);
  return endsMs.some((endMs) => endMs <= nowMs && endMs > nowMs - RECENT_EXPIRY_MS);
}
