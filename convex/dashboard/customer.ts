import { type Infer, v } from "convex/values";
import { cycleAt } from "../../lib/rules/billing/cycle";
import { PRICE_PATTERN, PRICE_RULE } from "../../lib/rules/billing/money";
import { isWebUrl } from "../../lib/rules/dashboard/hosted-page";
import { owesHigherFee } from "../../lib/rules/pricing/corrections";
import { SEATS_MAX } from "../../lib/rules/pricing/seats";
import { subscriberPricesValidator } from "../../lib/rules/pricing/subscriber";
import { checkUnits } from "../../lib/shared/units";
import { topUpObstacleValidator } from "../../lib/providers/stripe/auto-top-up";
import { invoiceViewValidator } from "../../lib/providers/stripe/invoices";
import {
  dashboardUrl,
  usesStripeSubscriptions,
  STRIPE_CUSTOMER_ID,
  stripeSettings,
} from "../../lib/providers/stripe/settings";
import { internal } from "../_generated/api";
import { operatorAction, operatorMutation, operatorQuery } from "../lib/functions";
import { refuse } from "../lib/refuse";
import { findAccount } from "../lib/lookups";
import { findLocalPlan, planValidator, viewPlan } from "../model/catalog/plans";
import { newestVersionStartOf } from "../model/catalog/waitingEdits";
import {
  changeCustomer,
  type ChangedCustomer,
  changedCustomerValidator,
} from "../model/customers/changeEffects";
import { collectorOf, collectorValidator, lacksSubscription } from "../model/providers/collector";
import { customerArgs } from "../model/customers/customers";
import { customerValidator, viewCustomer } from "../model/customers/view";
import { heldAddOnValidator, listHeldAddOns } from "../model/customers/heldAddOns";
import { requireAccount, requireExternalId, requireOpenAccount } from "../model/customers/openAccount";
import { setPaused } from "../model/customers/pause";
import { isCycleAlignedWithStripe } from "../model/customers/stripeRules";
import { listInvoices } from "../model/invoices/store";
import { buysOnlyPacks } from "../model/providers/packBuyers";
import { writeAuditLog } from "../model/records/auditLog";
import { reportArgs } from "../model/statements/misstated";
import { endArgs, type EndResult, endResultValidator } from "../model/subscriptions/changes/endQuote";
import { subscriptionChangeResultValidator, changeArgs } from "../model/subscriptions/sales/changeValidators";
import {
  findScheduledPrices,
  scheduledPricesValidator,
} from "../model/subscriptions/changes/scheduledPrices";
import { findTopUpObstacle } from "../model/subscriptions/topUps/ruleObstacle";
import { mayOweFees } from "../model/pricing/fees";
import { currentSubscriberPrices, priceTimeline } from "../model/pricing/history";
import { AccountReader } from "../model/pricing/reader";
import { membersOf, membersValidator } from "../model/usage/quantities";
import { cacheBustingArgs } from "../tables/validators";

export const experimental_reuseContext = true;

/**
 * Functions for the details column of the operator's customer page. They change a customer through the same model
 * functions as the API.
 */

const accountId = v.string();
const { seats, nextPlan, caps, maxOverage, stripeCustomerId, isContract } = customerArgs;

export const details = operatorQuery({
  allowReadOnly: true,
  args: { accountId, ...cacheBustingArgs },
  returns: v.object({
    /** Null for an account without an external id. */
    customer: v.union(customerValidator, v.null()),
    /** The plan as it applies to this customer now, without edits that take effect in the customer's next cycle. */
    plan: v.union(planValidator, v.null()),
    /** When the customer gets an edit of its plan that waits. */
    planEditAtMs: v.optional(v.number()),
    addOns: v.array(heldAddOnValidator),
    members: membersValidator,
    subscriber: v.optional(subscriberPricesValidator),
    scheduledPrices: v.optional(scheduledPricesValidator),
    collector: v.union(collectorValidator, v.null()),
    lacksSubscription: v.boolean(),
    buysOnlyPacks: v.boolean(),
    /** The root URL of Stripe's Dashboard, in test or live mode to match the Stripe key. */
    stripeUrl: v.string(),
    canLinkStripe: v.boolean(),
    canSell: v.boolean(),
    cycleEndMs: v.number(),
    isCycleOfStripe: v.boolean(),
    owesHigherFee: v.boolean(),
    canUndo: v.boolean(),
    autoTopUpObstacle: v.optional(topUpObstacleValidator),
  }),
  handler: async (ctx, args) => {
    const account = await findAccount(ctx, args.accountId);
    const nowMs = Date.now();
    const reader = account && new AccountReader(ctx, account, nowMs);
    const plan = reader && (await reader.plan());
    const stored = plan && (await findLocalPlan(ctx, plan.key));
    const customer = account?.externalId === undefined ? null : await viewCustomer(ctx, account, nowMs);
    return {
      customer,
      autoTopUpObstacle:
        account === null ? undefined : await findTopUpObstacle(ctx, account, customer?.autoTopUp, nowMs),
      plan: plan && viewPlan(plan),
      planEditAtMs:
        reader && stored ? await newestVersionStartOf(ctx, reader.account, stored, nowMs) : undefined,
      addOns: reader === null ? [] : await listHeldAddOns(reader),
      members: reader === null ? [] : await membersOf(reader),
      subscriber: reader === null ? undefined : await currentSubscriberPrices(reader),
      scheduledPrices: reader === null ? undefined : await findScheduledPrices(reader),
      collector: account && collectorOf(account),
      lacksSubscription: account !== null && lacksSubscription(account, plan),
      buysOnlyPacks: reader !== null && (await buysOnlyPacks(reader)),
      stripeUrl: dashboardUrl(process.env, ""),
      canLinkStripe: stripeSettings(process.env) !== null,
      canSell: usesStripeSubscriptions(process.env),
      cycleEndMs: cycleAt(account, nowMs).endMs,
      isCycleOfStripe: account !== null && isCycleAlignedWithStripe(account),
      canUndo: Object.keys(account?.latestChange?.before ?? {}).length > 0,
      owesHigherFee:
        reader !== null &&
        (await mayOweFees(reader)) &&
        owesHigherFee(await priceTimeline(reader, reader.cycle)),
    };
  },
});

/** Lists the customer's invoices. Each `url` is the invoice's page in Stripe's Dashboard. */
export const invoices = operatorQuery({
  allowReadOnly: true,
  args: { accountId },
  returns: v.array(invoiceViewValidator),
  handler: async (ctx, args) => {
    const all = await listInvoices(ctx, await requireAccount(ctx, args.accountId));
    return all.map((invoice) => ({ ...invoice, url: dashboardUrl(process.env, `invoices/${invoice.id}`) }));
  },
});

function requireStripeId(id: string): void {
  if (!STRIPE_CUSTOMER_ID.test(id)) refuse("invalid", "Enter a Stripe customer ID, which starts with cus_");
}

/**
 * Throws if Stripe has no customer with this id. The page calls this before it links an account to the Stripe customer,
 * because the mutation that saves the link cannot call Stripe.
 */
export const checkStripeCustomer = operatorAction({
  args: { id: v.string() },
  returns: v.null(),
  handler: async (ctx, { id }): Promise<null> => {
    requireStripeId(id);
    return await ctx.runAction(internal.model.subscriptions.operatorActions.checkCustomer, { id });
  },
});

/** Changes the customer. Returns null unless the change has warnings. */
export const update = operatorMutation({
  args: { accountId, seats, nextPlan, caps, maxOverage, stripeCustomerId, isContract },
  returns: v.nullable(changedCustomerValidator.pick("warnings")),
  handler: async (ctx, { accountId: id, ...change }): Promise<Pick<ChangedCustomer, "warnings"> | null> => {
    if (typeof change.stripeCustomerId === "string") requireStripeId(change.stripeCustomerId);
    const externalId = requireExternalId(await requireOpenAccount(ctx, id));
    const { warnings } = await changeCustomer(ctx, { ...change, externalId }, ctx.actor, Date.now());
    return warnings.length === 0 ? null : { warnings };
  },
});

/** Changes the customer's plan, seats or add-ons, or previews the change. */
export const changeLocalPlan = operatorMutation({
  args: {
    accountId,
    plan: customerArgs.plan,
    seats,
    addOns: customerArgs.addOns,
    nextPlan,
    correct: customerArgs.correct,
    correctFee: customerArgs.correctFee,
    dryRun: v.optional(v.boolean()),
    ...reportArgs,
  },
  returns: changedCustomerValidator,
  handler: async (ctx, { accountId: id, ...change }): Promise<ChangedCustomer> => {
    const externalId = requireExternalId(await requireOpenAccount(ctx, id));
    return await changeCustomer(ctx, { ...change, externalId }, ctx.actor, Date.now());
  },
});

export const pause = operatorMutation({
  args: { accountId, isPaused: v.boolean() },
  returns: v.null(),
  handler: async (ctx, args) => {
    await setPaused(ctx, await requireOpenAccount(ctx, args.accountId), args.isPaused, ctx.actor, Date.now());
    return null;
  },
});

/** Authorizes a link to the hosted page, which the web server then signs. */
export const recordUsageLink = operatorMutation({
  args: { accountId, allowPurchases: v.boolean(), allowBilling: v.optional(v.boolean()) },
  returns: v.id("accounts"),
  handler: async (ctx, { accountId: id, allowPurchases, allowBilling = false }) => {
    const { _id } = await requireOpenAccount(ctx, id);
    const auditEntry = {
      actor: ctx.actor,
      accountId: _id,
      details: { allowPurchases, allowBilling },
      nowMs: Date.now(),
    };
    await writeAuditLog(ctx, { ...auditEntry, action: "usage_link_created" });
    return _id;
  },
});

function requireSeats(count: number): void {
  const error = checkUnits("seats", count, { minimum: 1, maximum: SEATS_MAX });
  if (error !== null) refuse("invalid", error.message);
}

export const createCheckoutLink = operatorAction({
  args: { externalId: v.string(), plan: v.string(), seats: v.number(), successUrl: v.string() },
  returns: v.string(),
  handler: async (ctx, request): Promise<string> => {
    requireSeats(request.seats);
    if (!isWebUrl(request.successUrl)) refuse("invalid", "successUrl must be an http:// or https:// URL");
    return await ctx.runAction(internal.model.subscriptions.operatorActions.createCheckoutLink, {
      ...request,
      actor: ctx.actor,
    });
  },
});

export const changeSubscription = operatorAction({
  args: changeArgs,
  returns: subscriptionChangeResultValidator,
  handler: async (ctx, request): Promise<Infer<typeof subscriptionChangeResultValidator>> => {
    requireSeats(request.seats ?? 1);
    if (!PRICE_PATTERN.test(request.maxCharge ?? "0")) refuse("invalid", `maxCharge ${PRICE_RULE}`);
    return await ctx.runAction(internal.model.subscriptions.operatorActions.changeSubscription, {
      ...request,
      actor: ctx.actor,
    });
  },
});

export const cancelSubscription = operatorAction({
  args: { externalId: v.string() },
  returns: v.null(),
  handler: (ctx, request): Promise<null> =>
    ctx.runAction(internal.model.subscriptions.operatorActions.cancelSubscription, {
      ...request,
      actor: ctx.actor,
    }),
});

export const endSubscription = operatorAction({
  args: endArgs,
  returns: endResultValidator,
  handler: (ctx, request): Promise<EndResult> =>
    ctx.runAction(internal.model.subscriptions.operatorActions.endSubscription, {
      ...request,
      actor: ctx.actor,
    }),
});
