import { cycleAt } from "../../../../lib/rules/billing/cycle";
import { formatMoney } from "../../../../lib/rules/billing/money";
import { DAY_MS } from "../../../../lib/shared/durations";
import { isSameValue } from "../../../../lib/shared/same-value";
import { fromMinorUnits } from "../../../../lib/providers/stripe/amounts";
import {
  keptUnitsOf,
  type Purchase,
  packRevenueOf,
  shareOf,
} from "../../../../lib/providers/stripe/purchases";
import { formatAmount } from "../../../../lib/shared/unit-text";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { findGrant, requireGrant, resizeGrant, saveGrant } from "../../gate/grants";
import { queueCustomerRollup } from "../../records/customerIndex";
import { setReviewFinding } from "../../reviews/findings";
import { ACTOR } from "../readState";

const kind = "stripe_purchase_unsettled";

/**
 * Creates or updates the grant for a purchased pack, to match the amount that was paid and not refunded. The grant's
 * key is the id of the Checkout Session, or of a top-up's invoice. Returns a note to store on the event.
 */
export async function applyPurchase(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  sessionId: string,
  purchase: Purchase,
  nowMs: number,
): Promise<string> {
  const { feature, units, expiresAfterDays, paidMinor, currency, invoiceId } = purchase;
  const about = { subject: sessionId, accountId: account._id };
  const priceOf = (count: number): string =>
    formatMoney(fromMinorUnits(shareOf(paidMinor, count, units), currency), currency);
  const keptUnits = keptUnitsOf(purchase);
  if (!purchase.isPaid) return "the pack is not paid, so nothing is granted";

  let grant = await findGrant(ctx, account._id, sessionId);
  if (grant === null) {
    if (account.deletedAtMs !== null || account.mergedIntoAccountId !== null) {
      const facts = { cause: "deleted_buyer", sessionId, amount: priceOf(units) } as const;
      if (keptUnits > 0) await setReviewFinding(ctx, kind, about, facts, nowMs);
      return "the customer no longer exists, so nothing is granted";
    }
    const expiresAtMs = expiresAfterDays === undefined ? null : nowMs + expiresAfterDays * DAY_MS;
    await saveGrant(ctx, account, { key: sessionId, feature, units, expiresAtMs }, ACTOR, nowMs);
    grant = await requireGrant(ctx, account._id, sessionId);
  }
  const sale = packRevenueOf(purchase);
  if (!isSameValue(grant.sale, sale)) {
    await ctx.db.patch(grant._id, { sale });
    await queueCustomerRollup(ctx, account._id, [cycleAt(account, grant.createdAtMs).name]);
  }
  if (invoiceId !== undefined && grant.invoiceId !== invoiceId) await ctx.db.patch(grant._id, { invoiceId });
  if (keptUnits !== grant.units) {
    await resizeGrant(ctx, (await ctx.db.get(account._id)) ?? account, grant, keptUnits, ACTOR, nowMs);
    const unpaidUnits = Math.min(units, grant.usedUnits + grant.heldUnits) - keptUnits;
    const facts =
      unpaidUnits <= 0
        ? null
        : {
            cause: "spent" as const,
            sessionId,
            usage: formatAmount(unpaidUnits, `units of ${feature}`),
            amount: priceOf(unpaidUnits),
            isHeld: grant.heldUnits > 0,
          };
    await setReviewFinding(ctx, kind, about, facts, nowMs);
  }
  return `${keptUnits} of ${units} ${feature} are granted`;
}
