import { remainingUnits } from "../../../lib/rules/gate/quota";
import { must } from "../../../lib/shared/assert";
import { MINUTE_MS } from "../../../lib/shared/durations";
import { monthStartMs } from "../../../lib/providers/stripe/top-up-invoices";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import type { UsageEntry } from "../ledger/ledger";
import { lastKnownUnits } from "../pricing/limits";
import { termsAt } from "../pricing/terms";
import type { RefusedRequest } from "./refusals";
import type { BudgetRow, GateState } from "./state";

/**
 * Records that a customer needs an automatic top-up. A scheduled run makes the purchase (model/subscriptions/topUps),
 * so the gate never waits for Stripe.
 */

export type TopUpRule = Doc<"autoTopUps">;

/**
 * A pending top-up is dropped if an outage delays it for longer than this. Further usage or another refusal requests a
 * new one.
 */
const PENDING_TOP_UP_MS = 15 * MINUTE_MS;

export async function findTopUpRule(
  ctx: Pick<QueryCtx, "db">,
  { autoTopUp }: Doc<"accounts">,
): Promise<TopUpRule | null> {
  return autoTopUp === undefined ? null : await ctx.db.get(autoTopUp.ruleId);
}

/** Updates the automatic top-up rule with `fields`, and schedules a run that reconciles the rule with Stripe. */
export async function requestTopUpRun(
  ctx: MutationCtx,
  { _id }: Pick<TopUpRule, "_id">,
  fields: Partial<TopUpRule>,
  nowMs: number,
): Promise<void> {
  await ctx.db.patch(_id, { ...fields, dueAtMs: nowMs });
  await ctx.scheduler.runAfter(0, internal.billing.autoTopUpRuns.run, {});
}

/**
 * Requests a top-up if the transaction's usage or refusals call for one. Call it at the end of a transaction whose
 * account has an `autoTopUp` with a feature.
 */
export async function triggerTopUp(
  state: GateState<MutationCtx>,
  feature: string,
  entries: ReadonlyMap<BudgetRow, readonly UsageEntry[]>,
  refusals: readonly RefusedRequest[],
): Promise<void> {
  const { ctx, account, nowMs } = state;
  const used = [...entries].filter(([budget]) => budget.feature === feature);
  const refused = refusals.filter((each) => each.feature === feature);
  if (used.length + refused.length === 0 || account.overdueSinceMs !== null) return;
  const rule = must(await findTopUpRule(ctx, account), `account ${account._id} has no top-up rule`);
  const { consent } = rule;
  if (consent === undefined || !canRequestTopUp(rule, nowMs)) return;

  const balanceUnits = await state.prepaidBalance(feature);
  let belowUnits: number | undefined;
  for (const [budget, own] of balanceUnits < consent.belowUnits ? used : [])
    if (await drawsOnBalance(state, budget, own)) belowUnits = consent.belowUnits;
  for (const request of belowUnits === undefined ? refused : [])
    if (await wouldAdmit(state, request, consent.pack.units))
      belowUnits = Math.max(consent.belowUnits, balanceUnits + 1);
  if (belowUnits === undefined || (await state.rate()).limitPerMinute === 0) return;
  await requestTopUpRun(ctx, rule, { need: { belowUnits, untilMs: nowMs + PENDING_TOP_UP_MS } }, nowMs);
}

function canRequestTopUp(rule: TopUpRule, nowMs: number): boolean {
  const isPaused =
    (rule.stopReason ?? rule.unpaid ?? rule.packChangedAtMs) !== undefined ||
    rule.fullMonthMs === monthStartMs(nowMs);
  return !isPaused && nowMs >= Math.max(rule.need?.untilMs ?? 0, rule.quietUntilMs ?? 0);
}

/**
 * Whether the usage was paid from a grant, or would have been if any prepaid units had remained. Usage that included
 * units covered does not count.
 */
async function drawsOnBalance(
  state: GateState,
  budget: BudgetRow,
  entries: readonly UsageEntry[],
): Promise<boolean> {
  if (entries.some(({ prepaidUnits = 0 }) => prepaidUnits > 0)) return true;
  if (!entries.some(({ units }) => units > 0) || budget.cycle !== state.cycle.name) return false;
  const terms = await termsAt(state, budget.feature);
  return (
    (await terms.isPriced()) || budget.usedUnits > (lastKnownUnits(await state.limitUnder(terms)) ?? Infinity)
  );
}

/**
 * Whether a refused request would have been admitted after buying one more pack of prepaid units. If a cap refused the
 * request, a pack helps only if that cap counts just the plan's units.
 */
async function wouldAdmit(
  state: GateState,
  { feature, requestedUnits, refusal }: RefusedRequest,
  packUnits: number,
): Promise<boolean> {
  // Without a plan, a customer whose grants have all expired has no limit at all.
  if (refusal.code === "no_plan") return requestedUnits <= packUnits;
  if (refusal.code !== "limit_reached" || (refusal.cap && refusal.cap.counts !== "plan")) return false;
  const { windows } = await state.sources(feature);
  const isCapped = windows.some(
    (window) => window.cap.counts !== "plan" && remainingUnits(window.units, window) < refusal.requestedUnits,
  );
  return !isCapped && refusal.requestedUnits <= refusal.freeUnits + packUnits;
}
