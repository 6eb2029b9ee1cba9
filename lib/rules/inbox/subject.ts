import { isOrgCode } from "../accounts/owner.ts";
import { ORGANIZATION_REASON, type Subject } from "./read-event.ts";

/** Whose accounts the ids of an event or a sign-in lead to. No id ever moves from one user's account to another's. */
export type Match<Account> =
  /** Null: nobody is known by these ids yet. */
  | { readonly kind: "one"; readonly account: Account | null }
  /** Two rows of one customer. Nobody can sign in to `merged`, so it goes into the other. */
  | { readonly kind: "two"; readonly survivor: Account; readonly merged: Account }
  /** Nothing may follow from it. `owner` is set where the customer belongs to another user: a person is told. */
  | { readonly kind: "refused"; readonly reason: string; readonly owner: Account | null };

/** `byUser` and `byCustomer` are the accounts that are stored under the two ids of the subject. */
export function matchSubject<Account extends { readonly kindeUserId: string | null }>(
  { userId, mayBeOrganization }: Subject,
  byUser: Account | null,
  byCustomer: Account | null,
  createsTeams: boolean = false,
): Match<Account> {
  const ownerId = byCustomer?.kindeUserId ?? null;
  // The customer id decides, since the event of a team may also name the member who acted.
  if (mayBeOrganization && isOrgCode(ownerId)) return { kind: "one", account: byCustomer };
  const isCustomer = isOrgCode(userId)
    ? byUser !== null || createsTeams
    : userId !== null && ownerId === userId;
  if (mayBeOrganization && !isCustomer) {
    return { kind: "refused", reason: ORGANIZATION_REASON, owner: null };
  }
  if (userId !== null && ownerId !== null && ownerId !== userId) {
    return { kind: "refused", reason: "the event's customer belongs to another user", owner: byCustomer };
  }
  const isApart = byUser !== null && byCustomer !== null && ownerId === null;
  return isApart
    ? { kind: "two", survivor: byUser, merged: byCustomer }
    : { kind: "one", account: byUser ?? byCustomer };
}
