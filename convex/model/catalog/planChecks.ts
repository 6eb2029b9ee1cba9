import { CURRENCY_RULE, isCurrency } from "../../../lib/rules/billing/money";
import { planTrialError } from "../../../lib/rules/catalog/trial-days";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { checkAddOnPlan } from "./addOns";
import { listPlansAndAddOns, type LocalPlan, PLANS_MAX } from "./plans";

const DESCRIPTION_LENGTH_MAX = 500;
export const STRIPE_PRICES_MAX = 200;

/** Throws `invalid` unless a merged plan can replace the stored one. */
export async function checkPlan(
  ctx: Pick<QueryCtx, "db">,
  row: Doc<"plans"> | null,
  plan: LocalPlan,
): Promise<void> {
  checkListing(plan);
  const trialError = planTrialError(plan);
  if (trialError !== null) refuse("invalid", trialError, "trialDays");
  await checkStripePrices(ctx, row, plan);
  checkCurrency(row, plan);
  if (row === null && (await listPlansAndAddOns(ctx)).length >= PLANS_MAX)
    refuse("invalid", `An installation can have at most ${PLANS_MAX} plans`);
  await checkAddOnPlan(ctx, row, plan);
}

function checkListing({ description = "", order = 0 }: LocalPlan): void {
  if (description.length > DESCRIPTION_LENGTH_MAX)
    refuse("invalid", `description can have at most ${DESCRIPTION_LENGTH_MAX} characters`);
  if (!Number.isSafeInteger(order) || order < 0) refuse("invalid", "order must be a whole number, 0 or more");
}

/** Checks the plan's Stripe price ids. A Stripe price can belong to only one plan. */
async function checkStripePrices(
  ctx: Pick<QueryCtx, "db">,
  before: LocalPlan | null,
  { stripePriceIds = [] }: LocalPlan,
): Promise<void> {
  if (stripePriceIds.length > STRIPE_PRICES_MAX)
    refuse(
      "invalid",
      `A plan can have at most ${STRIPE_PRICES_MAX} Stripe prices. Remove those without subscribers`,
    );
  const added = stripePriceIds.filter((id) => !before?.stripePriceIds?.includes(id));
  if (added.length === 0) return;
  for (const other of await listPlansAndAddOns(ctx)) {
    const taken = added.find((id) => other.stripePriceIds?.includes(id));
    if (taken !== undefined)
      refuse("invalid", `The price ${taken} already belongs to the plan "${other.key}"`);
  }
}

function checkCurrency(before: LocalPlan | null, { currency, prices = {}, fee }: LocalPlan): void {
  // Validate only a changed currency, because earlier versions accepted any three letters.
  if (currency !== undefined && currency !== before?.currency && !isCurrency(currency))
    refuse("invalid", `currency ${CURRENCY_RULE}`);
  if (currency !== undefined) return;
  if (Object.keys(prices).length > 0) refuse("invalid", "A plan with prices needs a currency");
  if (fee !== undefined) refuse("invalid", "A plan with a fee needs a currency");
}
