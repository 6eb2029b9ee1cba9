import { type Infer, v } from "convex/values";
import { adjustmentValidator, netAdjustments } from "../../../lib/rules/statements/adjustments";
import { displayValidator } from "../../../lib/rules/billing/display";
import { FEATURE_CLICKS } from "../../../lib/rules/billing/features";
import { feeLineValidator } from "../../../lib/rules/pricing/fee-lines";
import { roundAmount, sum, multiplyPrice } from "../../../lib/rules/billing/money";
import { priceKey, flatUnitPriceOf } from "../../../lib/rules/billing/prices";
import {
  expectedUnits,
  invoiceTotal,
  PROJECTION_AFTER_MS,
  totalOf,
} from "../../../lib/rules/statements/statement";
import { prepaidUnitsOf } from "../../../lib/rules/gate/quota";
import { agreementAt } from "../../../lib/rules/ledger/meter";
import { hasNoUnits, type UsageParts, sumParts, usageOf } from "../../../lib/rules/ledger/parts";
import { DAY_MS } from "../../../lib/shared/durations";
import { invoiceComparisonValidator } from "../../../lib/providers/stripe/invoices";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { billedLineFields, cycleValidator } from "../../tables/validators";
import { listFeatures } from "../catalog/features";
import { GateState } from "../gate/state";
import { cycleDifferenceFields, cycleDifferenceOf, requireCycle } from "../ledger/cycles";
import { chargeOfGroup, groupsOf, type PricedLine, pricedLinesOf } from "../ledger/lines";
import { metersOfCycle } from "../ledger/meterState";
import { readCustomerMeterView, meterSyncStatusValidator } from "../metering/meterStatus";
import { feesOf, hasUnknownFee } from "../pricing/fees";
import { lastKnownUnits } from "../pricing/limits";
import { priceOfLine } from "../pricing/prices";
import { termsAt } from "../pricing/terms";
import { adjustmentsOf } from "../ledger/adjustments";
import { invoicingOf } from "./invoicing";

type Reader = Pick<QueryCtx, "db">;

const nullableString = v.union(v.string(), v.null());

export const statementValidator = v.object({
  cycle: cycleValidator,
  isOpen: v.boolean(),
  isEstimate: v.literal(true),
  currency: nullableString,
  amount: nullableString,
  projectedAmount: nullableString,
  isProjectionEarly: v.optional(v.literal(true)),
  total: nullableString,
  fees: v.array(feeLineValidator),
  adjustments: v.array(adjustmentValidator),
  lines: v.array(
    v.object({
      ...billedLineFields,
      name: v.string(),
      display: v.optional(displayValidator),
      total: nullableString,
      correctionUnits: v.number(),
      projectedUnits: v.number(),
      correctionAmount: nullableString,
      projectedAmount: nullableString,
      reconciliation: meterSyncStatusValidator,
      providerUnits: v.union(v.number(), v.null()),
    }),
  ),
  invoicing: v.optional(invoiceComparisonValidator),
  cycleDifferences: v.array(v.object({ feature: v.string(), ...cycleDifferenceFields })),
});
export type Statement = Infer<typeof statementValidator>;

type Line = Omit<Statement["lines"][number], "name"> & {
  /** The line's local plan has no prices at all, or there was no plan. */
  readonly isFree: boolean;
  /** The line has no local price, and is not sent to a provider that could price it. */
  readonly isUncharged: boolean;
  /** The line is projected from too short a time. */
  readonly isEarly: boolean;
};
type PlanUsage = Required<UsageParts> & { readonly correctionUnits: number };

/**
 * Builds a statement, with one line per meter, plan and price. It reads counters instead of entries, so its cost does
 * not grow with usage.
 */
export async function readStatement(
  ctx: Reader,
  account: Doc<"accounts">,
  cycleName: string | undefined,
  nowMs: number,
): Promise<Statement> {
  return (await readBilledStatement(ctx, account, cycleName, nowMs)).statement;
}

export interface BilledStatement {
  readonly statement: Statement;
  /** The lines that make up the statement's total. */
  readonly billed: readonly Line[];
  /** The lines that have no price and add nothing to the statement's total, including refunded ones. */
  readonly uncharged: readonly Line[];
}

export async function readBilledStatement(
  ctx: Reader,
  account: Doc<"accounts">,
  cycleName: string | undefined,
  nowMs: number,
  state: GateState = new GateState(ctx, account, nowMs),
): Promise<BilledStatement> {
  const cycle = requireCycle(account, cycleName, nowMs);
  const lines: (Line & { name: string; isHidden: boolean })[] = [];
  const cycleDifferences: Statement["cycleDifferences"] = [];
  for (const { key: feature, name, display } of await listFeatures(ctx)) {
    const meters = await metersOfCycle(ctx, account._id, feature, cycle.name);
    for (const meter of meters.toSorted((a, b) => a._creationTime - b._creationTime))
      lines.push(
        ...(await linesOfMeter(state, meter)).map((line) => ({ ...line, name, ...(display && { display }) })),
      );
    const difference = await cycleDifferenceOf(ctx, account, feature, cycle);
    if (Object.values(difference).some((units) => units !== 0))
      cycleDifferences.push({ feature, ...difference });
  }
  // Leave out lines that cannot affect the total. Usage under no billing agreement is never invoiced, and a line with
  // nothing to pay must not make the total unknown for lack of a price.
  const counted = lines.filter(
    (line) => line.agreementId !== null && !line.isFree && (line.units !== 0 || line.amount !== null),
  );
  const visible = counted.filter(({ isHidden }) => !isHidden);
  // If all priced usage was refunded, keep one refunded line, so that the amount is 0 in that line's currency.
  const summed = visible.length > 0 ? visible : counted.slice(-1);
  const usage = totalOf(summed);
  const fees = await feesOf(state, cycle);
  const adjustments = await adjustmentsOf(ctx, account, cycle.name);
  const { currency, total } = invoiceTotal([
    ...netAdjustments(adjustments),
    ...summed.filter(({ isUncharged }) => !isUncharged),
    ...fees,
  ]);
  // A statement has one currency. If the usage is in another currency and too small to invoice, the statement takes the
  // currency of its fees and adjustments, and the usage amount is null unless it is 0.
  const isForeign = currency !== null && usage.currency !== currency && fees.length + adjustments.length > 0;
  const amount = summed.every((line) => line.amount !== null && Number(line.amount) === 0) ? "0" : null;
  const billed = visible.filter(({ isUncharged }) => !isUncharged);
  const statement: Statement = {
    cycle,
    isOpen: nowMs < cycle.endMs,
    isEstimate: true,
    ...usage,
    ...(isForeign && { amount, projectedAmount: summed.length === 0 ? "0" : null }),
    isProjectionEarly: lines.some(({ isEarly, isHidden }) => isEarly && !isHidden) || undefined,
    currency: currency ?? usage.currency,
    total: (await hasUnknownFee(state, cycle)) ? null : total,
    fees,
    adjustments,
    lines: lines.flatMap(
      ({ isFree: _isFree, isUncharged: _isUncharged, isEarly: _isEarly, isHidden, ...line }) =>
        isHidden ? [] : line,
    ),
    invoicing: await invoicingOf(state, cycle, billed),
    cycleDifferences,
  };
  return {
    statement,
    billed,
    uncharged: lines.filter((line) => line.isUncharged || (line.isFree && line.units !== 0)),
  };
}

/** Builds a meter's statement lines. A line is hidden if no usage remains on it. */
async function linesOfMeter(
  state: GateState,
  meter: Doc<"meters">,
): Promise<(Line & { isHidden: boolean })[]> {
  const { feature, agreementId } = meter;
  const all = await pricedLinesOf(state, meter);
  const {
    standing: reconciliation,
    reading,
    isAtProvider,
  } = await readCustomerMeterView(state.ctx, meter, sumUsage(all).units);
  const providerUnits = reading?.meterUnits ?? null;
  const current = await currentLineOf(state, meter, all);
  const { furtherUnits = 0, fromMs = 0 } = current ? await projectBillable(state, meter, all, current) : {};

  const groups = groupsOf(all);
  const isUsed = (usage: PlanUsage): boolean => !hasNoUnits(usage) || usage.correctionUnits !== 0;
  // Show a line if the provider has a total for this meter, even when the ledger has no usage.
  const showsProvider = (providerUnits ?? 0) !== 0 && !groups.map(sumUsage).some(isUsed);
  const projectedOf = (group: readonly PricedLine[]): number =>
    sumUsage(group).units + (group.some((line) => line === current) ? furtherUnits : 0);
  const lines = groups.map((group) => {
    const [{ plan, price }] = group;
    const isFree = price === null && group.every((line) => line.isFree || line.parts.units === 0);
    const usage = sumUsage(group);
    const charge = (unitsOf: (each: readonly PricedLine[]) => number): ReturnType<typeof chargeOfGroup> =>
      chargeOfGroup(groups, group, unitsOf);
    const { amount = null, ...breakdown } = charge((each) => sumUsage(each).units) ?? {};
    const uncorrected = charge((each) => sumUsage(each).units - (each === group ? usage.correctionUnits : 0));
    return {
      feature,
      plan,
      agreementId,
      ...usage,
      projectedUnits: projectedOf(group),
      currency: price?.currency ?? null,
      unitPrice: flatUnitPriceOf(price),
      ...breakdown,
      amount,
      total: amount && price && roundAmount(amount, price.currency),
      correctionAmount: amount && uncorrected && sum([amount, multiplyPrice(uncorrected.amount, -1)]),
      projectedAmount: charge(projectedOf)?.amount ?? null,
      reconciliation,
      providerUnits,
      isFree,
      isEarly: state.nowMs - fromMs < PROJECTION_AFTER_MS,
      isUncharged: price === null && !isAtProvider,
      isHidden: !isUsed(usage) && !(showsProvider && group === groups.at(-1)),
    };
  });
  // Drop the hidden lines of a meter from version 0.2 or earlier, so that its statement keeps its original total. That
  // total was null, and not 0, if no usage remained.
  return lines.filter(({ isHidden }) => !isHidden || meter.lines !== undefined);
}

function sumUsage(lines: readonly PricedLine[]): PlanUsage {
  const correctionUnits = lines.reduce((units, line) => units + line.correctionUnits, 0);
  return { ...sumParts(lines.map(({ parts }) => parts)), correctionUnits };
}

/** Returns the line that new usage would be added to, or undefined if the meter no longer receives usage. */
async function currentLineOf(
  state: GateState,
  meter: Doc<"meters">,
  lines: readonly PricedLine[],
): Promise<PricedLine | undefined> {
  const { account, nowMs } = state;
  if (account.deletedAtMs !== null || nowMs >= meter.cycleEndMs) return undefined;
  const terms = await termsAt(state, meter.feature);
  const agreements = (await state.agreements()).filter(({ provider }) => !(provider && terms.isZeroPriced));
  if (agreementAt(agreements, nowMs) !== meter.agreementId) return undefined;
  const { plan, price } = await priceOfLine(state, meter, terms);
  return lines.findLast((line) => line.plan === plan && priceKey(line.price) === priceKey(price));
}

/**
 * Projects the additional billable units by the end of the cycle, at the rate so far under the current plan and billing
 * agreement. That rate is measured from `fromMs`.
 */
async function projectBillable(
  state: GateState,
  { feature, agreementId, cycle, cycleStartMs, cycleEndMs }: Doc<"meters">,
  lines: readonly PricedLine[],
  current: PricedLine,
): Promise<{ furtherUnits: number; fromMs: number }> {
  const agreement = (await state.agreements()).find((each) => each.agreementId === agreementId);
  const ofPlan = lines.filter(({ plan }) => plan === current.plan);
  const planSinceMs = Math.min(...ofPlan.map(({ sinceMs }) => sinceMs));
  const span = {
    fromMs: Math.max(cycleStartMs, state.account.createdAtMs, agreement?.fromMs ?? 0, planSinceMs),
    untilMs: Math.min(cycleEndMs, agreement?.untilMs ?? Infinity),
  };
  const usage = sumUsage(ofPlan);
  const units = expectedUnits(usageOf(usage) - usage.correctionUnits, span, state.nowMs);
  if (units === 0 || feature === FEATURE_CLICKS) return { furtherUnits: units, fromMs: span.fromMs };

  // Cap the projection at the limit, because the gate stops usage there. A customer without a plan can use only its
  // grants.
  const today = await termsAt(state, feature);
  // Treat the daily units of all remaining days as available today, which gives the same result if usage is spread
  // evenly.
  const days = Math.ceil(span.untilMs / DAY_MS) - Math.floor(state.nowMs / DAY_MS);
  const terms = { ...today, dailyUnits: today.dailyUnits && today.dailyUnits * days };
  const limitUnits = lastKnownUnits(await state.limitUnder(terms)) ?? Infinity;
  const budget = await state.budget(feature, cycle);
  const includedUnits = Math.max(0, ((await state.includedUnder(terms)) ?? 0) - (budget.includedUnits ?? 0));
  const prepaidUnits = prepaidUnitsOf(await state.grantBalances(feature));
  const billableUnits = Math.min(limitUnits - budget.usedUnits, units - prepaidUnits) - includedUnits;
  return { furtherUnits: Math.max(0, billableUnits), fromMs: span.fromMs };
}
