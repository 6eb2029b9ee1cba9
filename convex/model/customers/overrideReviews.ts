import { isFreePlan } from "../../../lib/billing/prices";
import { isAtProvider } from "../../../lib/billing/provider";
import { must } from "../../../lib/shared/assert";
import { ownValue } from "../../../lib/shared/own-value";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { nextCursor } from "../../lib/lookups";
import { findPlanOf } from "../catalog/plans";
import { newestReview, withdrawReview } from "../ledger/meterReviews";
import { closedStatusOf } from "../records/customerIndex";
import { openReview } from "../records/reviews";
import { ownLimitUnits } from "../terms/limits";
import { accountAt } from "../terms/nextPlan";

/** A customer's own limits outlast its plan. When it stops paying, an operator decides whether it keeps them. */

const kind = "own_limits";
const WITHDRAWAL = {
  actor: "Holdfast",
  note: "the customer no longer has overrides above a free plan",
} as const;
const REVIEWS_PAGE = 50;

/** Unlimited is `Infinity`. */
interface Excess {
  readonly field: "limits" | "included" | "maxOverage";
  readonly feature: string;
  readonly ownUnits: number;
  readonly planUnits: number;
}

/** Opens, updates or withdraws the review. Call it after a change, with the account as it was before. */
export async function reviewOverrides(
  ctx: MutationCtx,
  before: Doc<"accounts">,
  nowMs: number,
): Promise<void> {
  const accountId = before._id;
  const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
  const hasLeftPaidPlan =
    account.localPlanKey !== before.localPlanKey && isPaid(await findPlanOf(ctx, before));
  if (!hasLeftPaidPlan && (await newestReview(ctx, account, kind, "open")) === null) return;
  const excess = await excessOverrides(ctx, accountId, nowMs);
  if (excess.length === 0)
    return await withdrawReview(ctx, { _id: accountId, accountId }, kind, WITHDRAWAL, nowMs);
  const plan = account.localPlanKey === undefined ? "no plan" : `the plan ${account.localPlanKey}`;
  const detail = `The customer left a paid plan and has ${plan}, but keeps its own ${excess.map(describe).join(", ")}.`;
  await openReview(ctx, { kind, subject: accountId, accountId, detail, nowMs });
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

/** The customer's own settings that give more than its plan, unless that plan charges. */
export async function excessOverrides(
  ctx: MutationCtx,
  accountId: Id<"accounts">,
  nowMs: number,
): Promise<Excess[]> {
  const account = accountAt(must(await ctx.db.get(accountId), `account ${accountId} is missing`), nowMs);
  const plan = await findPlanOf(ctx, account);
  if (closedStatusOf(account) !== null || isAtProvider(account) || isPaid(plan)) return [];
  const own = { ...account, limits: await ownLimitUnits(ctx, accountId) };
  const planUnitsOf = (field: Excess["field"], feature: string): number => {
    const listed = ownValue(plan?.[field], feature);
    if (listed !== undefined) return listed ?? Infinity;
    // The plan's limit bounds its overage. A higher one of the customer would take effect on a later free plan.
    return field === "maxOverage" ? planUnitsOf("limits", feature) : 0;
  };
  const excessOf = (field: Excess["field"]): Excess[] =>
    Object.entries(own[field] ?? {}).flatMap(([feature, units]) => {
      const planUnits = planUnitsOf(field, feature);
      const ownUnits = units ?? Infinity;
      return ownUnits > planUnits ? { field, feature, ownUnits, planUnits } : [];
    });
  return [...excessOf("limits"), ...excessOf("included"), ...excessOf("maxOverage")];
}

const isPaid = (plan: Doc<"plans"> | null): boolean => plan !== null && !isFreePlan(plan);

function describe({ field, feature, ownUnits, planUnits }: Excess): string {
  const [own, inherited] = [ownUnits, planUnits].map((units) =>
    units === Infinity ? "unlimited" : units.toLocaleString("en-US"),
  );
  return `${field}.${feature} (${own} instead of ${inherited})`;
}
