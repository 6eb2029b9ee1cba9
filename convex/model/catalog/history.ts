import { isZeroPrice } from "../../../lib/billing/money";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { isSameValue } from "./pricing";

/**
 * The history of plans and customers. A plan can have any number of customers, so an edit writes only the plan's own
 * history. Prices and plan changes are kept for statements. Other terms are kept while usage can be backdated to them.
 */

type Reader = Pick<QueryCtx, "db">;
export type PriceRow = Doc<"priceTerms">;

/** The terms of a plan or a customer that can be edited. */
export type OwnTerms = Pick<Doc<"earlierTerms">, "limits" | "included" | "caps" | "prices" | "priceRevision">;

export const accountSubject = (accountId: Id<"accounts">): string => `account ${accountId}`;
export const planSubject = (planKey: string): string => `plan ${planKey}`;

/** Appends a row unless the newest one has the same plan and prices. Returns the revision that is now current. A plan
 * passes the features that have included units just before or after the edit. */
export async function recordRevision(
  ctx: MutationCtx,
  subject: string,
  fields: Pick<PriceRow, "planKey" | "currency" | "prices">,
  nowMs: number,
  plan?: { readonly includedFeatures: readonly string[]; readonly isNew: boolean },
): Promise<number | undefined> {
  const newest = await lastRowBefore(ctx, subject, Number.MAX_SAFE_INTEGER);
  if (newest !== null && !plan?.isNew && hasSamePrices(newest, fields)) return newest.revision;
  const revision = (newest?.revision ?? 0) + 1;
  const fromMs = Math.max(nowMs, newest?.fromMs ?? 0);
  const row = { subject, fromMs, revision, ...fields };
  if (plan === undefined) await ctx.db.insert("priceTerms", row);
  else {
    // A new plan can have the key of a deleted one.
    const before = plan.isNew ? [] : (newest?.chargedFeatures ?? chargedIn(newest?.prices));
    const added = chargedIn(fields.prices).filter((feature) => !before.includes(feature));
    const freeBefore = added.filter((feature) => plan.includedFeatures.includes(feature));
    await ctx.db.insert("priceTerms", { ...row, chargedFeatures: [...before, ...added], freeBefore });
  }
  return revision;
}

function chargedIn(prices: Record<string, string> = {}): string[] {
  return Object.entries(prices).flatMap(([feature, price]) => (isZeroPrice(price) ? [] : feature));
}

export function hasSamePrices(...rows: Pick<PriceRow, "planKey" | "currency" | "prices">[]): boolean {
  const [one = null, other = null] = rows.map(({ planKey, currency = null, prices = {} }) => [
    planKey,
    currency,
    prices,
  ]);
  return isSameValue(one, other);
}

export function lastRowBefore(ctx: Reader, subject: string, endMs: number): Promise<PriceRow | null> {
  return ctx.db
    .query("priceTerms")
    .withIndex("by_subject", (q) => q.eq("subject", subject).lt("fromMs", endMs))
    .order("desc")
    .first();
}

/** The last of the rows that have no revision: a provider's, or those of version 0.2 and earlier. */
export function lastUnnumberedRow(ctx: Reader, subject: string, endMs: number): Promise<PriceRow | null> {
  return ctx.db
    .query("priceTerms")
    .withIndex("by_revision", (q) => q.eq("subject", subject).eq("revision", undefined).lt("fromMs", endMs))
    .order("desc")
    .first();
}

/** Stores the terms that an edit replaces, if it changes them. Returns the owner's new `termsSinceMs`. */
export async function keepEarlierTerms(
  ctx: MutationCtx,
  subject: string,
  before: OwnTerms & { termsSinceMs?: number },
  after: OwnTerms | null,
  nowMs: number,
): Promise<number | undefined> {
  if (after !== null && isSameValue(ownTermsOf(before), ownTermsOf(after))) return before.termsSinceMs;
  const fromMs = before.termsSinceMs ?? 0;
  if (fromMs >= nowMs) return fromMs;
  await ctx.db.insert("earlierTerms", { subject, fromMs, untilMs: nowMs, ...ownTermsOf(before) });
  return nowMs;
}

function ownTermsOf({ limits, included, caps, prices, priceRevision }: OwnTerms): OwnTerms {
  return { limits, included, caps, prices, priceRevision };
}
