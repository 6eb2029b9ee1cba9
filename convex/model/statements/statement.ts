import { type Infer, v } from "convex/values";
import type { Cycle } from "../../../lib/billing/cycle";
import { FEATURE_CLICKS } from "../../../lib/billing/features";
import { times } from "../../../lib/billing/money";
import { NO_PLAN } from "../../../lib/billing/provider";
import { expectedUnits, totalOf } from "../../../lib/billing/statement";
import { prepaidUnitsOf } from "../../../lib/gate/quota";
import { carriedKey, closingKey } from "../../../lib/ledger/late-usage";
import { agreementAt } from "../../../lib/ledger/meter";
import { isEmpty, negateParts, type Parts, sumParts, usageOf } from "../../../lib/ledger/parts";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { billedLineFields, cycleValidator } from "../../tables/validators";
import { listFeatures } from "../catalog/features";
import { GateState } from "../gate/state";
import { agreementsOf, correctionsOf, findEntryByKey } from "../ledger/ledger";
import { ledgerPartsOf, metersOfCycle } from "../ledger/meterState";
import { proofOf, standingValidator } from "../metering/meterStatus";
import { cycleDifferenceFields, cycleDifferenceOf, requireCycle } from "../ledger/cycles";
import { periodsOf, sharesOf } from "../ledger/planPeriods";
import { lastPlanOf, priceOf } from "../terms/prices";

type Reader = Pick<QueryCtx, "db">;

const nullableString = v.union(v.string(), v.null());

export const statementValidator = v.object({
  cycle: cycleValidator,
  isOpen: v.boolean(),
  isEstimate: v.literal(true),
  currency: nullableString,
  amount: nullableString,
  projectedAmount: nullableString,
  lines: v.array(
    v.object({
      ...billedLineFields,
      name: v.string(),
      correctionUnits: v.number(),
      projectedUnits: v.number(),
      correctionAmount: nullableString,
      projectedAmount: nullableString,
      reconciliation: standingValidator,
      providerUnits: v.union(v.number(), v.null()),
    }),
  ),
  cycleDifferences: v.array(v.object({ feature: v.string(), ...cycleDifferenceFields })),
});
export type Statement = Infer<typeof statementValidator>;

/** `isFree`: the line's local plan has no prices at all, or there was no plan. */
type Line = Omit<Statement["lines"][number], "name"> & { readonly isFree: boolean };
type PlanUsage = Required<Parts> & { readonly correctionUnits: number };

/** The rows that all lines of a statement share. */
interface Context {
  readonly state: GateState;
  readonly cycle: Cycle;
  readonly agreements: readonly Doc<"agreements">[];
  readonly periods: readonly Doc<"planPeriods">[];
  readonly corrections: ReadonlyMap<Id<"meters">, number>;
}

/** One line per meter and plan. It reads counters instead of entries, so its cost does not grow with usage. */
export async function readStatement(
  ctx: Reader,
  account: Doc<"accounts">,
  cycleName: string | undefined,
  nowMs: number,
): Promise<Statement> {
  return (await readBilledStatement(ctx, account, cycleName, nowMs)).statement;
}

/** The statement, and the lines that its total consists of. */
export async function readBilledStatement(
  ctx: Reader,
  account: Doc<"accounts">,
  cycleName: string | undefined,
  nowMs: number,
): Promise<{ statement: Statement; billed: readonly Line[] }> {
  const cycle = requireCycle(account, cycleName, nowMs);
  const context: Context = {
    state: new GateState(ctx, account, nowMs),
    cycle,
    agreements: await agreementsOf(ctx, account._id),
    periods: account.planChangedAtMs === undefined ? [] : await periodsOf(ctx, account._id, cycle),
    corrections: await correctionsByMeter(ctx, account._id),
  };
  const lines: (Line & { name: string })[] = [];
  const cycleDifferences: Statement["cycleDifferences"] = [];
  for (const { key: feature, name } of await listFeatures(ctx)) {
    const meters = await metersOfCycle(ctx, account._id, feature, cycle.name);
    for (const meter of meters.toSorted((a, b) => a._creationTime - b._creationTime))
      lines.push(...(await linesOfMeter(context, meter)).map((line) => ({ ...line, name })));
    const difference = await cycleDifferenceOf(ctx, account, feature, cycle);
    if (Object.values(difference).some((units) => units !== 0))
      cycleDifferences.push({ feature, ...difference });
  }
  // Usage under no agreement reaches no invoice, and a line with nothing to pay needs no price.
  const billed = lines.filter(
    (line) => line.agreementId !== null && !line.isFree && (line.units !== 0 || line.unitPrice !== null),
  );
  const statement: Statement = {
    cycle,
    isOpen: nowMs < cycle.endMs,
    isEstimate: true,
    ...totalOf(billed),
    lines: lines.map(({ isFree: _isFree, ...line }) => line),
    cycleDifferences,
  };
  return { statement, billed };
}

async function linesOfMeter(context: Context, meter: Doc<"meters">): Promise<Line[]> {
  const { ctx, account } = context.state;
  const { feature, agreementId } = meter;
  const agreement = context.agreements.find((each) => each.agreementId === agreementId) ?? null;
  const total = {
    ...(await ledgerPartsOf(ctx, meter._id)),
    correctionUnits: context.corrections.get(meter._id) ?? 0,
  };
  const { standing: reconciliation, reading } = await proofOf(ctx, meter, total.units);
  const providerUnits = reading?.meterUnits ?? null;

  const shares = sharesOf(context.periods, meter._id);
  const lastPlan = await lastPlanOf(ctx, account, agreement, meter);
  const latest = sumUsage([
    total,
    ...shares.map((share) => ({ ...negateParts(share), correctionUnits: -share.correctionUnits })),
  ]);
  const all = [...shares, { ...latest, planKey: lastPlan }];
  const furtherUnits = await projectBillable(context, meter, agreement, latest);

  const lines: Line[] = [];
  for (const plan of new Set(all.map(({ planKey }) => planKey))) {
    const usage = sumUsage(all.filter(({ planKey }) => planKey === plan));
    const showsProvider = plan === lastPlan && lines.length === 0 && (providerUnits ?? 0) !== 0;
    if (isEmpty(usage) && usage.correctionUnits === 0 && !showsProvider) continue;
    const { price, isFree } = await priceOf(ctx, account, agreement, meter, plan);
    const priced = (units: number): string | null => (price === null ? null : times(price.unitPrice, units));
    const projectedUnits = usage.units + (plan === lastPlan ? furtherUnits : 0);
    lines.push({
      feature,
      plan,
      agreementId,
      ...usage,
      projectedUnits,
      currency: price?.currency ?? null,
      unitPrice: priced(1),
      amount: priced(usage.units),
      correctionAmount: priced(usage.correctionUnits),
      projectedAmount: priced(projectedUnits),
      reconciliation,
      providerUnits,
      isFree,
    });
  }
  return lines;
}

function sumUsage(rows: readonly (Parts & { correctionUnits: number })[]): PlanUsage {
  return { ...sumParts(rows), correctionUnits: rows.reduce((sum, row) => sum + row.correctionUnits, 0) };
}

/** Further billable units by the end of the cycle, at the rate of the current plan and agreement so far. */
async function projectBillable(
  { state, cycle, agreements, periods }: Context,
  { feature, agreementId }: Doc<"meters">,
  agreement: Doc<"agreements"> | null,
  latest: PlanUsage,
): Promise<number> {
  const { account, nowMs } = state;
  if (account.deletedAtMs !== null || agreementAt(agreements, nowMs) !== agreementId) return 0;
  const span = {
    fromMs: Math.max(
      cycle.startMs,
      account.createdAtMs,
      agreement?.fromMs ?? 0,
      periods.at(-1)?.untilMs ?? 0,
    ),
    untilMs: Math.min(cycle.endMs, agreement?.untilMs ?? Infinity),
  };
  const units = expectedUnits(usageOf(latest) - latest.correctionUnits, span, nowMs);
  if (units === 0 || feature === FEATURE_CLICKS) return units;

  // The gate stops usage at the limit, so the projection stops there too. Without a plan, only grants pay.
  const limit = await state.limitRow(feature);
  const limitUnits = limit?.limitUnits ?? (limit?.refreshFailure === NO_PLAN ? 0 : Infinity);
  const budget = await state.budget(feature, cycle.name);
  const includedUnits = Math.max(
    0,
    ((await state.includedUnits(feature)) ?? 0) - (budget.includedUnits ?? 0),
  );
  const prepaidUnits = prepaidUnitsOf(await state.grants(feature));
  return Math.max(0, Math.min(limitUnits - budget.usedUnits, units - prepaidUnits) - includedUnits);
}

/** Units that operators wrote off or carried over. Each such entry comes from a review. */
export async function correctionsByMeter(
  ctx: Reader,
  accountId: Id<"accounts">,
): Promise<Map<Id<"meters">, number>> {
  const sums = new Map<Id<"meters">, number>();
  for await (const review of ctx.db
    .query("reviews")
    .withIndex("by_account", (q) => q.eq("accountId", accountId))) {
    if (review.late === null || review.status !== "decided") continue;
    for (const key of [closingKey(review._id), carriedKey(review._id)]) {
      const entry = await findEntryByKey(ctx, key);
      if (entry === null) continue;
      const moves = await correctionsOf(ctx, entry._id);
      for (const { meterId, units } of [entry, ...moves]) sums.set(meterId, (sums.get(meterId) ?? 0) + units);
    }
  }
  return sums;
}
