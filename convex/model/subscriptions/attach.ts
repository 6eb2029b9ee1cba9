import { type Infer, type ObjectType, v } from "convex/values";
import type { Stripe } from "stripe";
import { addOnsValidator, hasSameAddOns } from "../../../lib/rules/pricing/add-ons";
import { must, unreachable } from "../../../lib/shared/assert";
import {
  PURCHASE_OBSTACLE_TEXTS,
  defaultSeatsFor,
  type PurchaseAction,
  decidePackPurchase,
  decidePlanPurchase,
} from "../../../lib/providers/stripe/attach";
import { topUpTriggerValidator } from "../../../lib/providers/stripe/auto-top-up";
import { requireListData, requireOkResponse } from "../../../lib/providers/stripe/client";
import { idOf } from "../../../lib/providers/stripe/expandable";
import { switchesBillingInterval, trialDaysFor } from "../../../lib/providers/stripe/shopper";
import { internal } from "../../_generated/api";
import { refuse } from "../../lib/refuse";
import { paymentPageValidator } from "../../tables/validators";
import { customerValidator } from "../customers/view";
import { addOnTargetOf } from "./sales/addOns";
import { cancelBuyerSubscription, cancelDormantSubscriptions } from "./changes/cancel";
import { checkSeats } from "./sales/items";
import { changePlan } from "./changes/change";
import { withStripe } from "./reads/refresh";
import type { Buyer } from "./sales/buyer";
import { checkOut, type Ctx, loadBuyer, refreshBuyer } from "./sales/checkout";
import { changeWarningValidator } from "./sales/changeValidators";
import type { Lease } from "./sales/attach";

/**
 * Gives a customer the plan or pack that it chose, through a checkout or a subscription change. The action is chosen
 * after a fresh read from Stripe, so a repeated request charges nothing twice.
 */

/** The maximum number of open invoices listed, which is Stripe's largest page size. */
const INVOICES_MAX = 100;

/** The steps that accept a promotion code: Checkout applies it, and the others sell nothing. */
const STEPS_WITH_CODE: ReadonlySet<PurchaseAction["kind"]> = new Set([
  "checkout",
  "none",
  "assign",
  "cancel",
  "refuse",
]);

export const saleArgs = {
  externalId: v.string(),
  plan: v.optional(v.string()),
  pack: v.optional(v.string()),
  seats: v.optional(v.number()),
  addOns: v.optional(addOnsValidator),
  trialDays: v.optional(v.number()),
  firstTrialOnly: v.optional(v.boolean()),
  autoTopUp: v.optional(topUpTriggerValidator),
  promotionCode: v.optional(v.string()),
  successUrl: v.string(),
  cancelUrl: v.optional(v.string()),
};
export const attachArgs = { ...saleArgs, endTrial: v.optional(v.boolean()) };
type Sale = ObjectType<typeof attachArgs>;
type PaymentPage = Infer<typeof paymentPageValidator>;

export const attachResultValidator = v.object({
  outcome: v.union(
    ...(["checkout", "payment_required", "changed", "scheduled", "pending", "unchanged"] as const).map(
      (each) => v.literal(each),
    ),
  ),
  url: v.union(v.string(), v.null()),
  trialDays: v.nullable(v.number()),
  customer: customerValidator,
  warnings: v.array(changeWarningValidator),
});
export type AttachResult = Infer<typeof attachResultValidator>;

export async function purchasePlanOrPack(ctx: Ctx, sale: Sale): Promise<AttachResult> {
  const steps = internal.model.subscriptions.sales.attach;
  const { accountId } = await loadBuyer(ctx, sale);
  const { runningUntilMs, last }: Lease = await ctx.runMutation(steps.begin, { accountId });
  let paymentPage: PaymentPage | undefined;
  try {
    return await withStripe(async (stripe) => {
      const buyer = await refreshBuyer(ctx, stripe, await loadBuyer(ctx, sale), sale);
      const { plan } = buyer;
      const seats = sale.seats ?? (plan === null ? 1 : defaultSeatsFor(buyer, plan, sale.addOns));
      if (plan !== null && sale.addOns !== undefined) addOnTargetOf(buyer, plan, sale.addOns);
      if (plan !== null && seats !== defaultSeatsFor(buyer, plan)) checkSeats(plan, seats);
      const step =
        plan === null
          ? decidePackPurchase(buyer, must(buyer.pack, "an attach needs a plan or a pack"))
          : decidePlanPurchase(buyer, plan, seats, sale);
      if (sale.promotionCode !== undefined && !STEPS_WITH_CODE.has(step.kind))
        refuse(
          "invalid",
          "A promotion code applies only in Checkout, and this request changes a subscription. Omit it, or add its coupon to the subscription in Stripe",
          "promotionCode",
        );
      const trialDays = plan && step.kind === "checkout" ? trialDaysFor(buyer, plan, sale) : undefined;
      const request = JSON.stringify([step.kind, seats, trialDays, sale]);
      if (last?.request === request) paymentPage = last;
      // Checkout reads the plan again, and must give the days that the response states.
      const choice = { ...sale, seats, trialDays: trialDays ?? 0 };
      const changed =
        step.kind === "change" && paymentPage === undefined
          ? await changePlan(ctx, stripe, buyer, choice, { isFresh: true })
          : undefined;
      const url = changed
        ? changed.paymentUrl
        : (paymentPage?.url ?? (await performStep(ctx, stripe, buyer, step, choice)));
      if (url !== null && plan !== null) paymentPage ??= { request, url, atMs: Date.now() };
      const { customer } = await loadBuyer(ctx, { externalId: sale.externalId });
      return {
        outcome: outcomeOf(step, { url, customer }, choice),
        url,
        trialDays: trialDays ?? null,
        customer,
        warnings: changed?.warnings ?? [],
      };
    });
  } finally {
    await ctx.runMutation(steps.finish, { accountId, runningUntilMs, paymentPage });
  }
}

/** Performs any step but a change, and returns the URL of the payment page if the customer has to pay. */
async function performStep(
  ctx: Ctx,
  stripe: Stripe,
  buyer: Buyer,
  step: PurchaseAction,
  sale: Sale,
): Promise<string | null> {
  const { externalId, plan, pack } = sale;
  switch (step.kind) {
    case "checkout":
      return (await checkOut(ctx, stripe, buyer, sale)).url;
    case "cancel":
      await cancelBuyerSubscription(ctx, stripe, buyer, sale);
      return null;
    case "assign":
      if (buyer.pausedIds.length > 0) {
        await cancelDormantSubscriptions(stripe, buyer.pausedIds);
        await refreshBuyer(ctx, stripe, buyer, sale);
      }
      return await ctx.runMutation(internal.model.subscriptions.sales.attach.assign, {
        externalId,
        plan,
        actor: ctx.actor,
      });
    case "change":
    case "none":
      return null;
    case "refuse": {
      const invoiceUrl = step.obstacle === "payment_overdue" ? await findDebtUrl(stripe, buyer) : null;
      if (invoiceUrl !== null) return invoiceUrl;
      const rule =
        plan === undefined
          ? "A pack must be in the customer's currency, for a feature that is limited or priced."
          : "A paid plan needs `holdfast stripe-sync` and the customer's currency, and a free plan needs isDefault.";
      const addOnRule = "The customer's add-ons do not fit that plan. Send addOns with ones that do, or {}.";
      const { addOns } = buyer.customer;
      const undoRule = `A change or cancellation is scheduled. To undo it, first attach the current plan with the current addOns, ${JSON.stringify(addOns)}.`;
      const trialRule =
        buyer.plan && switchesBillingInterval(buyer, buyer.plan)
          ? "A trial can change between a monthly and a yearly plan only by paying now. Send endTrial."
          : "To start paying for it now, send endTrial. To continue the trial on it, send trialDays.";
      const reason = {
        ...PURCHASE_OBSTACLE_TEXTS,
        not_for_sale: rule,
        add_ons: addOnRule,
        ...(buyer.isOnFirstTrial && { on_trial: trialRule }),
        ...(addOns && { change_scheduled: undoRule }),
      }[step.obstacle];
      return refuse("customer_conflict", `Cannot attach "${plan ?? pack}" (${step.obstacle}). ${reason}`);
    }
    default:
      return unreachable(step);
  }
}

/**
 * Returns the payment URL of the oldest unpaid invoice. This includes a failed renewal's invoice that Holdfast has not
 * stored yet.
 */
async function findDebtUrl(stripe: Stripe, { customer, debtIds, dormantIds }: Buyer): Promise<string | null> {
  if (customer.stripeCustomerId === undefined) return null;
  if (debtIds[0] !== undefined)
    return (await requireOkResponse(stripe.invoices.retrieve(debtIds[0]))).hosted_invoice_url ?? null;
  const query = { customer: customer.stripeCustomerId, status: "open", limit: INVOICES_MAX } as const;
  const open = requireListData(await stripe.invoices.list(query));
  const pastDueId = customer.subscription?.status === "past_due" ? customer.subscription.id : undefined;
  const debt = open.findLast(({ parent }) =>
    [...dormantIds, pastDueId].includes(idOf(parent?.subscription_details?.subscription ?? "")),
  );
  return debt?.hosted_invoice_url ?? null;
}

function outcomeOf(
  { kind }: PurchaseAction,
  { url, customer }: Pick<AttachResult, "url" | "customer">,
  { plan, seats, addOns = customer.addOns }: Sale,
): AttachResult["outcome"] {
  if (url !== null) return kind === "checkout" ? "checkout" : "payment_required";
  if (customer.plan === plan && customer.seats === seats && hasSameAddOns(customer.addOns, addOns))
    return kind === "none" ? "unchanged" : "changed";
  return customer.nextPlan === null ? "pending" : "scheduled";
}
