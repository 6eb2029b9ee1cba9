import type { Cycle } from "../../../lib/rules/billing/cycle";
import {
  allowanceOf,
  allowanceScopeOf,
  isProrated,
  monthlyAllowance,
  type AllowanceScope,
} from "../../../lib/rules/pricing/allowance";
import { seatsWithUnits } from "../../../lib/rules/pricing/seats";
import {
  type Period,
  periodAt,
  type Purchase,
  PRICING_RULES_VERSION,
} from "../../../lib/rules/pricing/timeline";
import { getOwnProperty } from "../../../lib/shared/own-value";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { addOnUnitsToStore } from "./addOns";
import { changedAtMs, termsTimeline } from "./history";
import { ownTermsAt } from "./ownUnits";
import type { AccountReader } from "./reader";

/** Reads a customer's included units. The rules are in lib/rules/pricing/allowance.ts. */

/** Returns the customer's current included units. The history is read only in a cycle with a downgrade, a plan edit or a large trial. */
export async function currentAllowance(reader: AccountReader, feature: string): Promise<number | null> {
  const { account } = reader;
  const plan = await reader.plan();
  const { included } = (await ownTermsAt(reader, reader.nowMs)) ?? account;
  const ownUnits = getOwnProperty(included, feature);
  if (plan === null || !dependsOnHistory(reader, plan))
    return monthlyAllowance({ terms: plan, seats: account.seats ?? 1 }, feature, ownUnits);
  const { basis, units, planCorrectionCount: count } = account.allowance ?? {};
  if (
    included === account.included &&
    basis === basisOf(reader, plan) &&
    (count === undefined || count === (await reader.planCorrectionCount()))
  )
    return getOwnProperty(units, feature) ?? ownUnits ?? null;
  return await allowanceOfCycle(reader, reader.cycle, feature);
}

/**
 * Caches the included units on the account. Call it after each change to a customer, so that admissions need not replay
 * a cycle with hundreds of seat changes.
 */
export async function storeAllowance(reader: AccountReader<MutationCtx>): Promise<void> {
  const { ctx, account, cycle } = reader;
  const plan = await reader.plan();
  let allowance: Doc<"accounts">["allowance"];
  const timeline = plan !== null && dependsOnHistory(reader, plan) ? await termsTimeline(reader, cycle) : [];
  if (plan !== null && timeline.length > 0) {
    const hasOtherPlan = timeline.some(({ planKey }) => planKey !== null && planKey !== plan.key);
    const planCorrectionCount = hasOtherPlan ? await reader.planCorrectionCount() : undefined;
    allowance = {
      basis: basisOf(reader, plan),
      units: {},
      planCorrectionCount,
      addOns: await addOnUnitsToStore(reader),
    };
    for (const feature of new Set(
      timeline.flatMap(({ terms }) => Object.keys({ ...terms?.included, ...terms?.includedPerSeat })),
    ))
      allowance.units[feature] = await allowanceOfCycle(reader, cycle, feature);
  }
  if (allowance ?? account.allowance) await ctx.db.patch(account._id, { allowance, seatUse: undefined });
}

/**
 * Returns a cycle's included units as of `period`, a span of the cycle with unchanged terms. The default is the cycle's
 * last such span. The customer's own settings are taken as of `atMs`.
 */
export async function allowanceOfCycle(
  reader: AccountReader,
  cycle: Cycle,
  feature: string,
  period?: Period,
  atMs: number = cycle.endMs - 1,
): Promise<number | null> {
  const timeline = await termsTimeline(reader, cycle);
  const count = period === undefined ? timeline.length : timeline.indexOf(period) + 1;
  const scope = await scopeOf(reader, cycle, feature, atMs);
  return await reader.once(`allowance ${feature} ${cycle.name} ${count} ${scope.ownUnits}`, () =>
    Promise.resolve(allowanceOf(timeline.slice(0, count), scope)),
  );
}

/**
 * Returns the part of a cycle's included units that can roll over. It is always prorated, so that one day on a plan
 * cannot roll over a whole month's units.
 */
export function rolloverEligibleUnits(reader: AccountReader, cycle: Cycle, feature: string): Promise<number> {
  return reader.once(`rollable ${feature} ${cycle.name}`, async () => {
    const scope = await scopeOf(reader, cycle, feature, cycle.endMs - 1);
    return allowanceOf(await termsTimeline(reader, cycle), { ...scope, proratesAll: true }) ?? 0;
  });
}

/** Returns the included units that the current cycle would have if the customer moved to this plan and kept its seats. */
export async function allowanceAfterPlanChange(
  reader: AccountReader,
  feature: string,
  { planKey, terms }: Pick<Purchase, "planKey" | "terms">,
): Promise<number | null> {
  const { cycle, nowMs: fromMs } = reader;
  const timeline = await termsTimeline(reader, cycle);
  const billed = { planKey, terms, seats: periodAt(timeline).seats };
  const cause = {
    ...billed,
    kind: "customer",
    fromMs,
    order: Infinity,
    ruleset: PRICING_RULES_VERSION,
  } as const;
  return allowanceOf(
    [...timeline, { ...billed, fromMs, cause, billed }],
    await scopeOf(reader, cycle, feature, reader.nowMs),
  );
}

async function scopeOf(
  reader: AccountReader,
  cycle: Cycle,
  feature: string,
  atMs: number,
): Promise<AllowanceScope> {
  const { account } = reader;
  const { included } = (await ownTermsAt(reader, atMs)) ?? account;
  return { ...allowanceScopeOf(account, cycle, feature), ownUnits: getOwnProperty(included, feature) };
}

function dependsOnHistory({ account, stored, cycle }: AccountReader, plan: Doc<"plans">): boolean {
  if ((plan.feeEditedAtMs ?? 0) >= cycle.startMs) return true;
  const { isTrial, seats = 1 } = account;
  if (seatsWithUnits({ terms: plan, seats, isTrial }) < seats) return true;
  if (changedAtMs(account) < cycle.startMs) return false;
  const hasMoved = (account.planChangedAtMs ?? 0) > account.createdAtMs || account !== stored;
  return hasMoved || account.hadFee === true || plan.includedPerSeat !== undefined || isProrated(plan);
}

/**
 * Returns the cache key of the included units stored on the account. It changes whenever an input changes: the cycle,
 * the time of the customer's last change, its own included units, or any of the plan's terms (`termsRevision`).
 */
function basisOf({ account, cycle }: AccountReader, { termsRevision }: Doc<"plans">): string {
  return JSON.stringify([cycle.startMs, changedAtMs(account), account.included, termsRevision ?? 0]);
}
