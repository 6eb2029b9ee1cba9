import { isFreePlan } from "../../../lib/billing/prices";
import { isAtProvider } from "../../../lib/billing/provider";
import { must } from "../../../lib/shared/assert";
import { ownValue } from "../../../lib/shared/own-value";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { nextCursor } from "../../lib/lookups";
import { findPlanOf } from "../catalog/plans";
import { withdrawReview } from "../ledger/meterReviews";
import { closedStatusOf } from "../records/customerIndex";
import { findOpenReview, openReview } from "../records/reviews";
import { ownLimitUnits } from "../terms/limits";
import { accountAt } from "../terms/nextPlan";

/**
 * A customer's own settings outlast its plan. An operator decides whether it keeps them when it stops paying, and after any
 * other plan change whose warnings no seller could see.
 */

const kind = "own_limits";
const WITHDRAWAL = { actor: "Holdfast", note: "the customer no longer has these overrides" } as const;
const REVIEWS_PAGE = 50;

/** Unlimited is `Infinity`. */
interface Override {
  readonly field: "limits" | "included" | "maxOverage";
  readonly feature: string;
  readonly ownUnits: number;
  readonly planUnits: number;
}

/** The subject of a review that lists every setting that differs from the plan's. The other's is the account's id. */
const moveSubject = (accountId: Id<"accounts">): string => `${accountId}/move`;

/** Opens, updates or withdraws the review. Call it after a change, with the account as it was before. */
export async function reviewOverrides(
  ctx: MutationCtx,
  before: Doc<"accounts">,
  nowMs: number,
  { isUnwarned = false }: { isUnwarned?: boolean } = {},
): Promise<void> {
  const accountId = before._id;
  const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
  const isMoved = account.localPlanKey !== before.localPlanKey;
  const plan = account.localPlanKey === undefined ? "no plan" : `the plan ${account.localPlanKey}`;
  const review = async (subject: string, isDue: boolean, situation: string): Promise<boolean> => {
    if (!isDue && (await findOpenReview(ctx, kind, subject)) === null) return false;
    const overrides = await reviewedOverrides(ctx, { accountId, subject }, nowMs);
    const detail = `The customer ${situation} and has ${plan}, but keeps its own ${overrides.map(describe).join(", ")}.`;
    if (overrides.length > 0) await openReview(ctx, { kind, subject, accountId, detail, nowMs });
    else await withdrawReview(ctx, { _id: subject, accountId }, kind, WITHDRAWAL, nowMs);
    return overrides.length > 0;
  };
  const isOpen = await review(
    accountId,
    isMoved && isPaid(await findPlanOf(ctx, before)),
    "left a paid plan",
  );
  await review(moveSubject(accountId), isMoved && isUnwarned && !isOpen, "changed plans");
}

/** Checks one page of open reviews again, after a plan edit. Returns the next page's cursor. */
export async function recheckOverrideReviews(
  ctx: MutationCtx,
  cursor: string | null,
  nowMs: number,
): Promise<string | null> {
  const page = await ctx.db
    .query("reviews")
    .withIndex("by_status", (q) => q.eq("status", "open"))
    .paginate({ numItems: REVIEWS_PAGE, cursor });
  for (const review of page.page) {
    const account =
      review.kind === kind && review.accountId !== null ? await ctx.db.get(review.accountId) : null;
    if (account !== null) await reviewOverrides(ctx, account, nowMs);
  }
  return nextCursor(page);
}

/** The settings that a review is about. After a cancellation, those that give more than a plan that charges nothing. */
export async function reviewedOverrides(
  ctx: MutationCtx,
  { accountId, subject }: { readonly accountId: Id<"accounts">; readonly subject: string },
  nowMs: number,
): Promise<Override[]> {
  const account = accountAt(must(await ctx.db.get(accountId), `account ${accountId} is missing`), nowMs);
  const plan = await findPlanOf(ctx, account);
  const isOfMove = subject === moveSubject(accountId);
  if (closedStatusOf(account) !== null || isAtProvider(account) || (isPaid(plan) && !isOfMove)) return [];
  const own = { ...account, limits: await ownLimitUnits(ctx, accountId) };
  const planUnitsOf = (field: Override["field"], feature: string): number => {
    const listed = ownValue(plan?.[field], feature);
    if (listed !== undefined) return listed ?? Infinity;
    // The plan's limit bounds its overage.
    return field === "maxOverage" ? planUnitsOf("limits", feature) : 0;
  };
  return (["limits", "included", "maxOverage"] as const).flatMap((field) =>
    Object.entries(own[field] ?? {}).flatMap(([feature, units]) => {
      const [ownUnits, planUnits] = [units ?? Infinity, planUnitsOf(field, feature)];
      return (isOfMove ? ownUnits !== planUnits : ownUnits > planUnits)
        ? { field, feature, ownUnits, planUnits }
        : [];
    }),
  );
}

const isPaid = (plan: Doc<"plans"> | null): boolean => plan !== null && !isFreePlan(plan);

function describe({ field, feature, ownUnits, planUnits }: Override): string {
  const [own, inherited] = [ownUnits, planUnits].map((units) =>
    units === Infinity ? "unlimited" : units.toLocaleString("en-US"),
  );
  return `${field}.${feature} (${own} instead of ${inherited})`;
}
