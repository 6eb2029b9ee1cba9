import { ACCOUNT_FIELDS } from "../../../lib/rules/pricing/fields";
import { changedFields } from "../../../lib/rules/pricing/requests";
import { assert } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { ownLimits } from "../pricing/limits";
import { ownRateOf } from "../pricing/rate";
import { moveQuantities } from "../usage/quantities";
import { recordAct } from "../records/auditLog";
import { findBilling } from "../../lib/lookups";
import { buryAccount, dropSighting, ERASED } from "./softDelete";
import { MERGED_NAME } from "../records/displayNames";
import { indexCustomer } from "../records/customerIndex";

/** Two rows that turn out to be one customer. */

/** Rows of each kind that one merge moves: what billing events told, and what was made in a first sign-in. */
const MOVED_MAX = 2_000;
const MOVED_TABLES = [
  "planChanges",
  "payments",
  "agreements",
  "inboxEvents",
  "apiKeys",
  "links",
  "reminders",
  "grants",
] as const;
/** Credit lines that go with the reminders. Grants stay: the facts of the survivor say what it is worth. */
const MOVED_CREDITS = ["reminder", "reminder_returned"] as const;

/**
 * Of two rows that an event or a sign-in names together, the one that stays; null when they are two customers. Nobody
 * signed in to the row that a billing event made, but an operator may have given it a key: then its budgets hold the limit
 * and its meters are those of the provider, so it is never merged away. The row of a sign-in that does not know its
 * customer has no plan, so no jobs and no meter outside.
 */
export async function chooseSurvivor(
  ctx: Pick<QueryCtx, "db">,
  byUser: Doc<"accounts">,
  byCustomer: Doc<"accounts">,
): Promise<Doc<"accounts"> | null> {
  if (!(await hasUsage(ctx, byCustomer._id))) return byUser;
  return byUser.customerId === null ? byCustomer : null;
}

/**
 * Merges one row into the other, in the transaction of the caller. Its facts move, but not what followed from them: the
 * caller settles the facts of the survivor, and has usage booked anew. The row stays as a pointer without ids, and without
 * who the customer is: a later deletion erases that in the survivor alone.
 */
export async function mergeAccounts(
  ctx: MutationCtx,
  {
    survivor,
    merged,
    actor,
    nowMs,
  }: { survivor: Doc<"accounts">; merged: Doc<"accounts">; actor: string; nowMs: number },
): Promise<void> {
  const isTwoUsers = merged.kindeUserId !== null && survivor.kindeUserId !== null;
  assert(!isTwoUsers, `account ${merged._id} is ${merged.kindeUserId}'s own`);
  const known = new Set<string>();
  for (const { eventId } of await factsOf(ctx, survivor._id)) known.add(eventId);
  for (const table of MOVED_TABLES) {
    const rows = await ctx.db
      .query(table)
      .withIndex("by_account", (q) => q.eq("accountId", merged._id))
      .take(MOVED_MAX + 1);
    checkCount(merged, table, rows.length);
    for (const row of rows) {
      // An event is applied to one account, so both rows know it only when it came before they were told apart.
      const isDouble = table === "planChanges" && "eventId" in row && known.has(row.eventId as string);
      if (!isDouble) await ctx.db.patch(row._id, { accountId: survivor._id });
    }
  }
  await moveCredits(ctx, merged, survivor._id);
  await moveRate(ctx, merged, survivor._id);
  await moveQuantities(ctx, merged._id, survivor._id, MOVED_MAX);
  for (const { _id } of await ownLimits(ctx, merged._id))
    await ctx.db.patch(_id, { accountId: survivor._id });
  await dropSighting(ctx, merged._id);
  await ctx.db.patch(survivor._id, {
    kindeUserId: survivor.kindeUserId ?? merged.kindeUserId,
    customerId: survivor.customerId ?? merged.customerId,
    externalId: survivor.externalId ?? merged.externalId,
    ...changedFields(ACCOUNT_FIELDS, merged, survivor),
    seats: survivor.seats ?? merged.seats,
    grantCounts: merged.grantCounts
      ? { ...merged.grantCounts, ...survivor.grantCounts }
      : survivor.grantCounts,
    linkBlocks: merged.linkBlocks
      ? [...(survivor.linkBlocks ?? []), ...merged.linkBlocks]
      : survivor.linkBlocks,
    ...personOf(survivor, merged),
  });
  // Whichever was deleted: what came from the other one has to go as well.
  const deletedAtMs = earlier(survivor.deletedAtMs, merged.deletedAtMs);
  if (deletedAtMs !== null) {
    await buryAccount(ctx, survivor, deletedAtMs);
    await buryAccount(ctx, merged, deletedAtMs);
  }
  await ctx.db.patch(merged._id, {
    ...ERASED,
    name: MERGED_NAME,
    kindeUserId: null,
    customerId: null,
    localPlanKey: undefined,
    overdueSinceMs: null,
    mergedIntoAccountId: survivor._id,
  });
  await indexCustomer(ctx, survivor._id);
  await indexCustomer(ctx, merged._id);
  await recordAct(ctx, {
    actor,
    action: "accounts_merged",
    accountId: survivor._id,
    details: { mergedAccountId: merged._id },
    nowMs,
  });
}

async function moveCredits(
  ctx: MutationCtx,
  merged: Doc<"accounts">,
  accountId: Id<"accounts">,
): Promise<void> {
  for (const reason of MOVED_CREDITS) {
    const rows = await ctx.db
      .query("credits")
      .withIndex("by_account_reason", (q) => q.eq("accountId", merged._id).eq("reason", reason))
      .take(MOVED_MAX + 1);
    checkCount(merged, "credits", rows.length);
    for (const { _id } of rows) await ctx.db.patch(_id, { accountId });
  }
}

/** A rate that an operator set is the customer's, unless the account that stays was given one of its own. */
async function moveRate(ctx: MutationCtx, merged: Doc<"accounts">, accountId: Id<"accounts">): Promise<void> {
  const from = await findBilling(ctx, merged._id);
  const to = await findBilling(ctx, accountId);
  if (from === null || to === null || ownRateOf(to) !== undefined) return;
  await ctx.db.patch(to._id, {
    limitPerMinute: from.limitPerMinute,
    isOwnRate: from.isOwnRate,
    rateBeforePause: from.rateBeforePause,
  });
}

function checkCount(merged: Doc<"accounts">, table: string, count: number): void {
  if (count > MOVED_MAX) throw new Error(`account ${merged._id} has too many ${table} to merge`);
}

async function factsOf(ctx: MutationCtx, accountId: Id<"accounts">): Promise<Doc<"planChanges">[]> {
  return await ctx.db
    .query("planChanges")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .collect();
}

type Person = Pick<Doc<"accounts">, "name" | "email" | "profile">;
type Profile = Person["profile"];

/** As the newer event told it, else as the sign-in did: a row that an event made has a name that stands for nobody. */
function personOf(survivor: Doc<"accounts">, merged: Doc<"accounts">): Person {
  const profile = newerProfile(survivor.profile, merged.profile);
  const isNobody = survivor.source === "event" && survivor.email === null;
  const isTold = profile === null ? !isNobody : profile === survivor.profile;
  const { name, email } = isTold ? survivor : merged;
  return { name, email, profile };
}

function newerProfile(one: Profile, other: Profile): Profile {
  if (one === null || other === null) return one ?? other;
  if (one.atNs === other.atNs) return one.eventId > other.eventId ? one : other;
  return one.atNs > other.atNs ? one : other;
}

function earlier(one: number | null, other: number | null): number | null {
  return one === null || other === null ? (one ?? other) : Math.min(one, other);
}

export async function hasUsage(ctx: Pick<QueryCtx, "db">, accountId: Id<"accounts">): Promise<boolean> {
  const meter = await ctx.db
    .query("meters")
    .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId))
    .first();
  const job = await ctx.db
    .query("jobs")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))
    .first();
  return meter !== null || job !== null;
}
