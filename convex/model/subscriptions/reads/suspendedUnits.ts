import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { limitOverrideUnits } from "../../pricing/limits";
import type { OwnUnits } from "../../pricing/ownUnits";

/* An unpaid or paused subscription loses its plan, which ends the customer's own units. They return if it resumes. */

type Account = Doc<"accounts">;

/** Stores the own values of `before` that `after` lacks. */
export async function suspendUnits(
  ctx: MutationCtx,
  { _id, stripeSubscription, localPlanKey }: Account,
  before: OwnUnits,
  after: { readonly [Name in keyof OwnUnits]: OwnUnits[Name] | null },
): Promise<void> {
  const ended = <Units>(was: Record<string, Units> = {}, is: object | null = {}): Record<string, Units> =>
    Object.fromEntries(Object.entries(was).filter(([feature]) => !Object.hasOwn(is ?? {}, feature)));
  const [limits, included] = [ended(before.limits, after.limits), ended(before.included, after.included)];
  if (!stripeSubscription || !localPlanKey || Object.keys({ ...limits, ...included }).length === 0) return;
  const suspendedUnits = { subscriptionId: stripeSubscription.id, planKey: localPlanKey, limits, included };
  await ctx.db.patch(_id, { suspendedUnits });
}

export async function ownUnitsOf(ctx: MutationCtx, account: Account): Promise<OwnUnits> {
  return { included: account.included, limits: await limitOverrideUnits(ctx, account._id) };
}

/** Returns the own values to save with a subscription's plan. Those that were set in the meantime stay. */
export async function resumeUnits(
  ctx: MutationCtx,
  account: Account,
  subscriptionId: string,
  planKey: string,
): Promise<OwnUnits> {
  const { suspendedUnits: suspended } = account;
  if (suspended === undefined) return {};
  await ctx.db.patch(account._id, { suspendedUnits: undefined });
  if (suspended.subscriptionId !== subscriptionId || suspended.planKey !== planKey) return {};
  const own = await ownUnitsOf(ctx, account);
  const included = { ...suspended.included, ...own.included };
  return {
    limits: { ...suspended.limits, ...own.limits },
    ...(Object.keys(included).length > 0 && { included }),
  };
}
