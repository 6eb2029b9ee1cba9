import { ACCOUNT_FIELDS } from "../../../lib/rules/pricing/fields";
import { changedFields } from "../../../lib/rules/pricing/requests";
import { assert } from "../../../lib/shared/assert";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { limitOverrideRows } from "../pricing/limits";
import { customJobRateOf } from "../pricing/rate";
import { moveQuantities } from "../usage/quantities";
import { writeAuditLog } from "../records/auditLog";
import { findBilling } from "../../lib/lookups";
import { markDeleted, deleteUnconfirmedDrift, ERASED_PERSONAL_FIELDS } from "./softDelete";
import { MERGED_NAME } from "../records/displayNames";
import { indexCustomer } from "../records/customerIndex";

/** Merges two accounts that turn out to be the same customer. */

/**
 * The maximum number of rows per table that a merge moves. The account that is merged away is small: it has only the
 * rows from billing events or from a first sign-in.
 */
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
/**
 * The kinds of credit rows that a merge moves, along with the reminders that they belong to. Monthly grants are not
 * moved, because they are derived again from the surviving account's plan changes.
 */
const MOVED_CREDITS = ["reminder", "reminder_returned"] as const;

/**
 * Chooses which account to keep when an event or a sign-in shows that a user's account (`byUser`) and a billing
 * customer's account (`byCustomer`) belong together. Returns null if the two cannot be merged.
 *
 * `byUser` is kept unless `byCustomer` has usage, which is possible without a sign-in if an operator gave it an API
 * key. An account with usage is never merged away, because its budgets enforce the limit and its meters match the
 * provider's. `byUser` is then merged into `byCustomer`, but only if `byUser` has no customer id, and so no plan, jobs
 * or provider meters. Otherwise the accounts are different customers.
 */
export async function chooseSurvivingAccount(
  ctx: Pick<QueryCtx, "db">,
  byUser: Doc<"accounts">,
  byCustomer: Doc<"accounts">,
): Promise<Doc<"accounts"> | null> {
  if (!(await hasUsage(ctx, byCustomer._id))) return byUser;
  return byUser.customerId === null ? byCustomer : null;
}

/**
 * Merges `merged` into `survivor`, in the caller's transaction. Billing records, such as plan changes and payments, are
 * moved, but the state derived from them is not. The caller must therefore derive the survivor's state again and
 * reassign its usage.
 *
 * The `merged` row remains as a pointer to the survivor. Its ids and personal details are erased now, because deleting
 * the customer later erases only the survivor's row.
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
  assert(!isTwoUsers, `account ${merged._id} belongs to another user, ${merged.kindeUserId}`);
  const known = new Set<string>();
  for (const { eventId } of await factsOf(ctx, survivor._id)) known.add(eventId);
  for (const table of MOVED_TABLES) {
    const rows = await ctx.db
      .query(table)
      .withIndex("by_account", (q) => q.eq("accountId", merged._id))
      .take(MOVED_MAX + 1);
    checkCount(merged, table, rows.length);
    for (const row of rows) {
      // An event is normally applied to only one account. If both accounts have it, do not give the survivor a
      // duplicate.
      const isDuplicate = table === "planChanges" && "eventId" in row && known.has(row.eventId as string);
      if (!isDuplicate) await ctx.db.patch(row._id, { accountId: survivor._id });
    }
  }
  await moveCredits(ctx, merged, survivor._id);
  await moveRate(ctx, merged, survivor._id);
  await moveQuantities(ctx, merged._id, survivor._id, MOVED_MAX);
  for (const { _id } of await limitOverrideRows(ctx, merged._id))
    await ctx.db.patch(_id, { accountId: survivor._id });
  await deleteUnconfirmedDrift(ctx, merged._id);
  await ctx.db.patch(survivor._id, {
    kindeUserId: survivor.kindeUserId ?? merged.kindeUserId,
    customerId: survivor.customerId ?? merged.customerId,
    externalId: survivor.externalId ?? merged.externalId,
    ...changedFields(ACCOUNT_FIELDS, merged, survivor),
    seats: survivor.seats ?? merged.seats,
    hadOwnClickLimit: survivor.hadOwnClickLimit ?? merged.hadOwnClickLimit,
    kindeClicks: survivor.kindeClicks ?? merged.kindeClicks,
    grantCounts: merged.grantCounts
      ? { ...merged.grantCounts, ...survivor.grantCounts }
      : survivor.grantCounts,
    linkBlocks: merged.linkBlocks
      ? [...(survivor.linkBlocks ?? []), ...merged.linkBlocks]
      : survivor.linkBlocks,
    ...chooseContact(survivor, merged),
  });
  // If either account was deleted, delete both, so that the other account's keys, links and reminders are removed too.
  const deletedAtMs = earlier(survivor.deletedAtMs, merged.deletedAtMs);
  if (deletedAtMs !== null) {
    await markDeleted(ctx, survivor, deletedAtMs);
    await markDeleted(ctx, merged, deletedAtMs);
  }
  await ctx.db.patch(merged._id, {
    ...ERASED_PERSONAL_FIELDS,
    name: MERGED_NAME,
    kindeUserId: null,
    customerId: null,
    localPlanKey: undefined,
    overdueSinceMs: null,
    mergedIntoAccountId: survivor._id,
  });
  await indexCustomer(ctx, survivor._id);
  await indexCustomer(ctx, merged._id);
  await writeAuditLog(ctx, {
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

/** Copies the merged account's job rate to the survivor, unless an operator has set the survivor's own rate. */
async function moveRate(ctx: MutationCtx, merged: Doc<"accounts">, accountId: Id<"accounts">): Promise<void> {
  const from = await findBilling(ctx, merged._id);
  const to = await findBilling(ctx, accountId);
  if (from === null || to === null || customJobRateOf(to) !== undefined) return;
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

type Contact = Pick<Doc<"accounts">, "name" | "email" | "profile">;
type Profile = Contact["profile"];

/**
 * Chooses the name and email to keep. The account with the newer profile event wins. If neither has a profile event,
 * the survivor wins, unless a billing event created it without an email and its name is only a placeholder.
 */
function chooseContact(survivor: Doc<"accounts">, merged: Doc<"accounts">): Contact {
  const profile = newerProfile(survivor.profile, merged.profile);
  const hasPlaceholderName = survivor.source === "event" && survivor.email === null;
  const prefersSurvivor = profile === null ? !hasPlaceholderName : profile === survivor.profile;
  const { name, email } = prefersSurvivor ? survivor : merged;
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
