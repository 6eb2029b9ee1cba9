import { type Infer, v } from "convex/values";
import { cycleAt, cycleByName } from "../../../lib/billing/cycle";
import { FEATURE_CLICKS } from "../../../lib/billing/features";
import { times } from "../../../lib/billing/money";
import { NO_PLAN } from "../../../lib/billing/provider";
import { expectedUnits, totalOf } from "../../../lib/billing/statement";
import { prepaidUnitsOf } from "../../../lib/gate/quota";
import { carriedKey, closingKey } from "../../../lib/ledger/late-usage";
import { isEmpty, type UnbilledParts, usageOf } from "../../../lib/ledger/parts";
import { agreementAt } from "../../../lib/ledger/meter";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { cycleValidator } from "../../tables/validators";
import { listFeatures } from "../catalog/features";
import { GateState } from "../gate/state";
import { agreementsOf, correctionsOf, findEntryByKey } from "../ledger/ledger";
import { ledgerPartsOf } from "../ledger/meterState";
import { proofOf, standingValidator } from "../ledger/meterStatus";
import { pricingOf } from "./prices";

type Reader = Pick<QueryCtx, "db">;

const nullableString = v.union(v.string(), v.null());
const amounts = { currency: nullableString, amount: nullableString, projectedAmount: nullableString };

export const statementValidator = v.object({
  cycle: cycleValidator,
  isOpen: v.boolean(),
  isEstimate: v.literal(true),
  ...amounts,
  lines: v.array(
    v.object({
      feature: v.string(),
      name: v.string(),
      plan: nullableString,
      agreementId: nullableString,
      units: v.number(),
      includedUnits: v.number(),
      prepaidUnits: v.number(),
      correctionUnits: v.number(),
      projectedUnits: v.number(),
      unitPrice: nullableString,
      correctionAmount: nullableString,
      ...amounts,
      reconciliation: standingValidator,
      providerUnits: v.union(v.number(), v.null()),
    }),
  ),
});
export type Statement = Infer<typeof statementValidator>;

/** One line per meter. It reads counters instead of entries, so its cost does not grow with usage. */
export async function readStatement(
  ctx: Reader,
  account: Doc<"accounts">,
  cycleName: string | undefined,
  nowMs: number,
): Promise<Statement> {
  const cycle =
    cycleName === undefined
      ? cycleAt(account.cycleAnchorMs, nowMs)
      : cycleByName(account.cycleAnchorMs, cycleName);
  if (cycle === null) return refuse("invalid", "cycle must be a month, such as 2026-10");
  const agreements = await agreementsOf(ctx, account._id);
  const corrections = await correctionsByMeter(ctx, account._id);
  const state = new GateState(ctx, account, nowMs);
  const lines: Statement["lines"] = [];
  for (const { key: feature, name } of await listFeatures(ctx)) {
    const meters = await ctx.db
      .query("meters")
      .withIndex("by_account_feature_cycle", (q) =>
        q.eq("accountId", account._id).eq("feature", feature).eq("cycle", cycle.name),
      )
      .collect();
    if (meters.length === 0) continue;
    const unbilled = await unbilledUnitsLeft(state, feature);
    // The gate stops usage at the limit, so the projection stops there too. Without a plan, only grants pay.
    const limit = feature === FEATURE_CLICKS ? null : await state.limitRow(feature);
    let freeUnits = limit?.limitUnits ?? (limit?.refreshFailure === NO_PLAN ? 0 : Infinity);
    for (const meter of meters.toSorted((a, b) => a._creationTime - b._creationTime)) {
      const { agreementId } = meter;
      const parts = await ledgerPartsOf(ctx, meter._id);
      const { units, includedUnits } = parts;
      const correctionUnits = corrections.get(meter._id) ?? 0;
      const { standing, reading } = await proofOf(ctx, meter, units);
      const providerUnits = reading?.meterUnits ?? null;
      if (isEmpty(parts) && correctionUnits === 0 && (providerUnits ?? 0) === 0) continue;

      const agreement = agreements.find((each) => each.agreementId === agreementId) ?? null;
      const span = {
        fromMs: Math.max(cycle.startMs, account.createdAtMs, agreement?.fromMs ?? 0),
        untilMs:
          agreementAt(agreements, nowMs) === agreementId
            ? Math.min(cycle.endMs, agreement?.untilMs ?? Infinity)
            : nowMs,
      };
      const usedUnits = usageOf(parts) - correctionUnits;
      freeUnits = Math.max(0, freeUnits - (units - correctionUnits) - includedUnits);
      const billableUnits = Math.max(
        0,
        expectedUnits(usedUnits, span, nowMs) - unbilled.includedUnits - unbilled.prepaidUnits,
      );
      const projectedUnits = units + Math.min(Math.max(0, freeUnits - unbilled.includedUnits), billableUnits);
      const { planKey, price } = await pricingOf(ctx, account, agreement, meter);
      const priced = (count: number): string | null =>
        price === null ? null : times(price.unitPrice, count);
      lines.push({
        feature,
        name,
        plan: planKey,
        agreementId,
        ...parts,
        correctionUnits,
        projectedUnits,
        currency: price?.currency ?? null,
        unitPrice: priced(1),
        amount: priced(units),
        correctionAmount: priced(correctionUnits),
        projectedAmount: priced(projectedUnits),
        reconciliation: standing,
        providerUnits,
      });
    }
  }
  // Usage under no agreement reaches no invoice.
  const total = totalOf(lines.filter(({ agreementId }) => agreementId !== null));
  return { cycle, isOpen: nowMs < cycle.endMs, isEstimate: true, ...total, lines };
}

/** What the customer can still use in this cycle before anything is billed. */
async function unbilledUnitsLeft(state: GateState, feature: string): Promise<Required<UnbilledParts>> {
  const includedUnits = await state.includedUnits(feature);
  const givenUnits = includedUnits === null ? 0 : ((await state.budget(feature)).includedUnits ?? 0);
  return {
    includedUnits: Math.max(0, (includedUnits ?? 0) - givenUnits),
    prepaidUnits: prepaidUnitsOf(await state.grants(feature)),
  };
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
