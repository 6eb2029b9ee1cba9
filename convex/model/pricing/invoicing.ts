import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { hasPrice, isBilled } from "../../../lib/rules/pricing/coverage";
import type { PlanTerms } from "../../../lib/rules/pricing/fields";
import { planLimitOf } from "../../../lib/rules/pricing/plan-limit";
import type { Purchase } from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import { findStripeReadState } from "../../lib/lookups";
import { findFeature } from "../catalog/features";
import type { AccountReader } from "./reader";

/* Whether an invoice would bill a customer's usage of a feature. If not, the usage stops at the units that the plan gives. */

export type Invoicing =
  /** The plan's price and ceilings apply as they are written. */
  | { readonly kind: "listed" }
  /** The subscription has no item, and the feature was free when it was bought. Null units are unlimited. */
  | { readonly kind: "free"; readonly keptUnits?: number | null }
  /** The feature has a price, but it is waived by a trial, or the subscription has no item for it. */
  | { readonly kind: "unbilled" };

const LISTED = { kind: "listed" } as const;
const UNBILLED = { kind: "unbilled" } as const;

export async function invoicingOf(
  reader: AccountReader,
  purchase: Purchase,
  feature: string,
): Promise<Invoicing> {
  const { terms: plan, isTrial, subscribedMeters, versions } = purchase;
  if (plan === null || (subscribedMeters === undefined && !isTrial)) return LISTED;
  // A subscription from 0.10.0 or earlier is served as it was, until its plan's prices change.
  const isOlder = versions === undefined;
  const isExempt = isOlder && (await reader.plan())?.version === undefined;
  if (isExempt && hasPrice(plan, feature)) return LISTED;
  const lacksItem = await isWithoutItem(reader, purchase, feature);
  if (!isBilled(plan, feature)) return lacksItem ? { kind: "free" } : LISTED;
  if (lacksItem && !(await isBilledElsewhere(reader, feature))) {
    const keptUnits = getOwnProperty(plan.keptFree, feature);
    return keptUnits === undefined ? UNBILLED : { kind: "free", keptUnits };
  }
  // Until the first payment, nothing shows that the card which a trial saved would pay for overage.
  const isUnpaid = (isTrial && !isOlder) || reader.account.stripeSubscription?.awaitsFirstPayment;
  return isUnpaid && !limitsTrialClicks(plan, feature) ? UNBILLED : LISTED;
}

/** Clicks have no included units, so their limit is what a trial gives. */
const limitsTrialClicks = (plan: PlanTerms, feature: string): boolean =>
  feature === FEATURE_CLICKS && planLimitOf(plan, feature) !== null;

async function isWithoutItem(
  reader: AccountReader,
  { subscribedMeters }: Purchase,
  feature: string,
): Promise<boolean> {
  const { eventNames, billedFeatures } = reader.account.stripeSubscription ?? {};
  // The account names the features of its present items, which saves a read on each request.
  if (subscribedMeters === eventNames && billedFeatures?.includes(feature)) return false;
  return subscribedMeters?.includes((await eventNameOf(reader, feature)) ?? "") === false;
}

/** Whether an item is about to come with a paid upgrade, or another subscription has one. */
async function isBilledElsewhere(reader: AccountReader, feature: string): Promise<boolean> {
  const { stripeSubscription: own, stripeCustomerId = "" } = reader.account;
  if (own?.isBeforeSwap) return true;
  const eventName = (await eventNameOf(reader, feature)) ?? "";
  const reads = await reader.once("stripe reads", () => findStripeReadState(reader.ctx, stripeCustomerId));
  return reads?.subscriptions?.some(({ eventNames }) => eventNames.includes(eventName)) ?? false;
}

export async function eventNameOf(reader: AccountReader, feature: string): Promise<string | undefined> {
  return (await reader.once(`feature ${feature}`, () => findFeature(reader.ctx, feature)))?.stripe?.eventName;
}
