import type { Subject } from "../../../lib/rules/inbox/read-event";
import { type Match, matchSubject } from "../../../lib/rules/inbox/subject";
import { billsOrganizations } from "../../../lib/rules/accounts/owner";
import { must } from "../../../lib/shared/assert";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { rebookFrom } from "../ledger/agreements";
import { settleFacts } from "./customerState";
import { chooseSurvivor, mergeAccounts } from "../accounts/merge";
import { findAccountOfCustomer, findAccountOfUser } from "../../lib/lookups";
import { setFinding } from "../reviews/findings";

/** Whose account it is that an event or a sign-in names by the provider's ids. */

/** The account as far as it is known now. Writes nothing. */
export async function knownAccount(
  ctx: Pick<QueryCtx, "db">,
  subject: Subject,
): Promise<Doc<"accounts"> | null> {
  const match = await lookUp(ctx, subject, "inbox");
  if (match.kind === "refused") return null;
  return match.kind === "two" ? match.survivor : match.account;
}

export type Found =
  | { readonly kind: "found"; readonly account: Doc<"accounts"> | null }
  /** The ids are not of one customer of ours; why. */
  | { readonly kind: "refused"; readonly reason: string };

/** The same, for whoever writes to it. Two rows that turn out to be one customer are merged on the way. */
export async function findSubject(
  ctx: MutationCtx,
  subject: Subject,
  actor: "inbox" | "sign-in",
  nowMs: number,
): Promise<Found> {
  const match = await lookUp(ctx, subject, actor);
  if (match.kind === "one") return { kind: "found", account: match.account };
  if (match.kind === "refused") {
    if (match.owner !== null) await tellTaken(ctx, match.owner, subject.userId, nowMs);
    return { kind: "refused", reason: match.reason };
  }
  const { survivor, merged } = match;
  const read = async () => must(await ctx.db.get(survivor._id), `account ${survivor._id} is gone`);
  await mergeAccounts(ctx, { survivor, merged, actor, nowMs });
  await settleFacts(ctx, await read(), [], nowMs);
  // What the user used before their customer was known lies under no agreement.
  await rebookFrom(ctx, survivor.kindeUserId === null ? merged : survivor, 0);
  return { kind: "found", account: await read() };
}

async function lookUp(
  ctx: Pick<QueryCtx, "db">,
  subject: Subject,
  actor: "inbox" | "sign-in",
): Promise<Match<Doc<"accounts">>> {
  const { userId, customerId } = subject;
  const byUser = userId === null ? null : await findAccountOfUser(ctx, userId);
  const byCustomer = customerId === null ? null : await findAccountOfCustomer(ctx, customerId);
  const match = matchSubject(subject, byUser, byCustomer, billsOrganizations(process.env));
  if (match.kind !== "two") return match;
  const { survivor: own, merged: named } = match;
  const survivor = await chooseSurvivor(ctx, own, named);
  // Two customers, then: an event belongs to the one that it names, a sign-in to its user.
  if (survivor === null) return { kind: "one", account: actor === "inbox" ? named : own };
  return { kind: "two", survivor, merged: survivor === own ? named : own };
}

/** Once for each customer: whoever signs in with it again, or has more events, finds the same. */
export async function tellTaken(
  ctx: MutationCtx,
  owner: Doc<"accounts">,
  userId: string | null,
  nowMs: number,
): Promise<void> {
  const subject = must(owner.customerId, "the owner has no customer id");
  const facts = { customerId: subject, userId, ownerUserId: owner.kindeUserId };
  await setFinding(ctx, "customer_taken", { subject, accountId: owner._id }, facts, nowMs);
}
