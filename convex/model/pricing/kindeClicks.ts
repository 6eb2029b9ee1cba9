import { type Entitlement, hasPrice, limitOf } from "../../../lib/rules/billing/entitlements";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { agreementAt, countedAtMs } from "../../../lib/rules/ledger/meter";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { findSettings } from "../records/settings";
import type { AccountReader } from "./reader";

/*
 * What a customer's plans at Kinde say about clicks. The account stores it, so that a click needs no further read and
 * never calls Kinde. It is stored by plan, so the order of a plan's event and its read does not matter.
 */

interface PlanClicks {
  readonly limitUnits: number | null;
  readonly isPriced: boolean;
  readonly readAtMs: number;
}

/** A plan that has not been read pauses no link, and a spending cap applies to it. */
const UNREAD: PlanClicks = { limitUnits: null, isPriced: true, readAtMs: 0 };
/** Every request of the customer reads its account, so that row must stay small. */
const PLANS_MAX = 8;

export function clicksOfKindePlan(account: Doc<"accounts">, planKey: string | null): PlanClicks {
  return account.kindeClicks?.find((each) => each.planKey === planKey) ?? UNREAD;
}

export async function storeKindeClicks(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  { planKey, entitlements }: { planKey: string | null; entitlements: readonly Entitlement[] },
  readAtMs: number,
): Promise<void> {
  const limit = limitOf(entitlements, FEATURE_CLICKS);
  const limitUnits = limit.kind === "none" ? null : limit.limitUnits;
  const isPriced = hasPrice(entitlements, FEATURE_CLICKS);
  const known = clicksOfKindePlan(account, planKey);
  const isSame = limitUnits === known.limitUnits && isPriced === known.isPriced;
  if (planKey === null || isSame || readAtMs < known.readAtMs) return;
  const others = (account.kindeClicks ?? []).filter((each) => each.planKey !== planKey);
  const kindeClicks = [...others, { planKey, limitUnits, isPriced, readAtMs }].slice(-PLANS_MAX);
  await ctx.db.patch(account._id, { kindeClicks });
}

/** Returns Kinde's limit at `atMs`, or null if there is none or the seller does not enforce it. */
export async function kindeClickLimitAt(reader: AccountReader, atMs: number): Promise<number | null> {
  if (!reader.account.kindeClicks?.some(({ limitUnits }) => limitUnits !== null)) return null;
  const limits = (await plansAt(reader, atMs)).map(({ limitUnits }) => limitUnits ?? Infinity);
  if (limits.length === 0 || limits.includes(Infinity)) return null;
  const settings = await reader.once("settings", () => findSettings(reader.ctx));
  return settings?.enforceKindeClickLimits ? Math.max(...limits) : null;
}

export async function areKindeClicksPriced(reader: AccountReader, atMs: number): Promise<boolean> {
  const [billing] = await plansAt(reader, atMs);
  return billing?.isPriced ?? false;
}

/**
 * Returns the plan of the agreement that bills a click, and then the plan of the newest billing event. The two differ
 * while only one of them has followed a plan change, and the larger limit then applies.
 */
async function plansAt(reader: AccountReader, atMs: number): Promise<PlanClicks[]> {
  const { account } = reader;
  const agreements = await reader.agreements();
  const activeId = agreementAt(agreements, countedAtMs(agreements, atMs, atMs));
  const agreement = agreements.find(({ agreementId }) => agreementId === activeId);
  if (agreement === undefined) return [];
  const announced = agreement.untilMs === null && account.planSetBy !== null ? [account.planKey] : [];
  return [agreement.planKey, ...announced].map((planKey) => clicksOfKindePlan(account, planKey));
}
