import { addOnTermsError, isBilledAlike } from "../../../lib/rules/pricing/add-ons";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/refuse";
import { quantityFeatures } from "./features";
import type { Warning } from "./planWarnings";
import type { LocalPlan } from "./plans";

/** Throws `invalid` if an add-on's terms are invalid, or if an edit would leave an add-on beside a plan that it does not fit. */
export async function checkAddOnPlan(
  ctx: Pick<QueryCtx, "db">,
  before: Doc<"plans"> | null,
  after: LocalPlan,
): Promise<void> {
  if (before !== null && before.isAddOn !== after.isAddOn)
    refuse("invalid", "isAddOn cannot change. Use another key");
  if (after.isAddOn) {
    if (after.isDefault) refuse("invalid", "An add-on cannot have isDefault. Make a plan the default");
    const error = addOnTermsError(after, await quantityFeatures(ctx));
    if (error !== null) refuse("invalid", error);
  }
  if (before === null || isBilledAlike(before, after)) return;
  if (after.isAddOn)
    refuse("invalid", "The currency and fee.per of an add-on cannot change. Create another add-on");
  if (before.hadAddOns)
    refuse(
      "invalid",
      "Customers have had add-ons on this plan, so it must keep a fee with the same currency and interval. Create another plan, and move them to it",
    );
}

/**
 * Warns that subscribers lose an add-on when it stops listing their Stripe price. The edit is not refused, because it is
 * also how a seller takes back a price that was listed by mistake.
 */
export function removedAddOnPrices(
  before: Doc<"plans"> | null,
  { stripePriceIds = [] }: LocalPlan,
): Warning[] {
  if (!before?.isAddOn || !before.hadAddOns) return [];
  const removed = (before.stripePriceIds ?? []).filter((id) => !stripePriceIds.includes(id));
  const message = `Subscribers that pay ${removed.join(" or ")} lose this add-on, and Stripe keeps charging them. If any does, list its price again`;
  return removed.length === 0 ? [] : [{ code: "add_on_price_removed", feature: "", message }];
}
