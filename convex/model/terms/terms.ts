import { isAtProvider } from "../../../lib/billing/provider";
import { effectiveCaps } from "../../../lib/gate/caps";
import { JOBS_PER_MINUTE_DEFAULT } from "../../../lib/gate/rate";
import type { Cap } from "../../../lib/gate/types";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findBilling, findLimit } from "../../lib/lookups";
import { findPlanOf } from "../catalog/plans";
import { findFeature } from "../catalog/features";

/** How a customer's own settings combine with its local plan. The customer's take precedence. */

type Reader = Pick<QueryCtx, "db">;
type Plan = Doc<"plans"> | null;

function valueFor<Value>(values: Record<string, Value> | undefined, feature: string): Value | undefined {
  return values !== undefined && Object.hasOwn(values, feature) ? values[feature] : undefined;
}

export function includedUnitsOf(account: Doc<"accounts">, plan: Plan, feature: string): number | null {
  return valueFor(account.included, feature) ?? valueFor(plan?.included, feature) ?? null;
}

export function capsOf(account: Doc<"accounts">, plan: Plan, feature: string): Cap[] {
  return effectiveCaps(feature, plan?.caps, account.caps);
}

export function hasGrants(account: Doc<"accounts">, feature: string): boolean {
  return grantCountOf(account, feature) > 0;
}

export function grantCountOf(account: Doc<"accounts">, feature: string): number {
  return valueFor(account.grantCounts, feature) ?? 0;
}

/** Whether usage of the feature costs money. Until the provider's prices have been read, it is assumed to. */
export async function isPriced(
  ctx: Reader,
  account: Doc<"accounts">,
  plan: Plan,
  feature: string,
): Promise<boolean> {
  if (isAtProvider(account)) return (await findLimit(ctx, account._id, feature))?.isPriced ?? true;
  if (Number(valueFor(plan?.prices, feature) ?? 0) > 0) return true;
  return account.stripeCustomerId !== undefined && (await findFeature(ctx, feature))?.stripe !== undefined;
}

/** The rate that was set for the account itself. Older rows show it only by differing from the default. */
export function ownRateOf(billing: Doc<"billing"> | null): number | undefined {
  if (billing === null) return undefined;
  return billing.isOwnRate || billing.limitPerMinute !== JOBS_PER_MINUTE_DEFAULT
    ? billing.limitPerMinute
    : undefined;
}

export function rateOf(billing: Doc<"billing"> | null, plan: Plan): number {
  return ownRateOf(billing) ?? plan?.jobsPerMinute ?? JOBS_PER_MINUTE_DEFAULT;
}

export async function readRate(ctx: Reader, account: Doc<"accounts">): Promise<number> {
  return rateOf(await findBilling(ctx, account._id), await findPlanOf(ctx, account));
}
