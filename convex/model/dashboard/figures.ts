import type { ObjectType } from "convex/values";
import { hasExternalProvider, NO_PLAN_REASON } from "../../../lib/rules/billing/provider";
import { isEmptyStatement } from "../../../lib/rules/statements/statement";
import {
  type CustomerStatus,
  type FeatureBalance,
  type LimitUsage,
  limitStatusOf,
  mostUsedLimit,
  usedShareOf,
} from "../../../lib/rules/dashboard/limit-status";
import { dailyUsageAndLimit } from "../../../lib/rules/dashboard/daily-usage";
import {
  sortLargestFirst,
  sumByKey,
  type Totals,
  withoutEmptyTotals,
} from "../../../lib/rules/dashboard/totals";
import { sumUnits } from "../../../lib/rules/gate/audit";
import type { LimitRow } from "../../../lib/rules/gate/limit-cache";
import { usageOf } from "../../../lib/rules/ledger/parts";
import type { figureFields } from "../../tables/business";
import type { BilledStatement } from "../statements/statement";
import { gatedFeatures } from "../catalog/features";
import { mayHaveWaitingEdit } from "../catalog/termStart";
import { type GateState, grantCountOf } from "../gate/state";
import { withExhaustion } from "../usage/exhaustion";
import { featureUsage } from "../usage/featureUsage";
import { closedStatusOf } from "../records/customerIndex";
import { chargesOf, planRevenueOf, revenuePartsOf } from "./revenue";
import { lacksProviderPlan } from "../pricing/missingPlan";

/** Computes one customer's dashboard figures, with the same code that its statement and the gate use. */

export type Figures = ObjectType<typeof figureFields>;

interface CustomerStatusDetails {
  readonly status: CustomerStatus;
  readonly gauge: LimitUsage | null;
  readonly balances: readonly FeatureBalance[];
  /** The times at which a used or exhausted cap window ends, or a grant expires. */
  readonly endsMs: readonly number[];
}

export async function readCustomerStatus(state: GateState): Promise<CustomerStatusDetails> {
  const { ctx, account } = state;
  const closed = closedStatusOf(account);
  if (closed !== null) return { status: closed, gauge: null, balances: [], endsMs: [] };
  const balances: FeatureBalance[] = [];
  const endsMs: (number | null)[] = [];
  const hasNoPlan = await lacksProviderPlan(ctx, account);
  for (const feature of await gatedFeatures(ctx)) {
    const usage = await withExhaustion(state, await featureUsage(state, feature));
    const { usedUnits, prepaidUsedUnits, grants, caps, isExhausted, limitResetsAtMs } = usage;
    const row = await state.limitRow(feature);
    const limitUnits = hasNoPlan && (row === null || hasExternalProvider(row)) ? 0 : lastKnownLimit(row);
    const today = typeof limitUnits === "number" ? dailyUsageAndLimit(limitUnits, usage) : null;
    balances.push({
      feature,
      ...(today ?? { limitUnits, usedUnits }),
      prepaidUsedUnits,
      isExhausted,
      prepaidLeftUnits: sumUnits(grants.map((grant) => ({ units: grant.units - grant.usedUnits }))),
      hadGrants: grantCountOf(account, feature) > 0,
      caps: caps.map(({ freeUnits: _free, resetsAtMs: _resets, ...cap }) => cap),
    });
    endsMs.push(
      limitResetsAtMs ?? null,
      ...grants.map((grant) => grant.expiresAtMs),
      ...caps.filter((cap) => cap.usedUnits > 0 || cap.isExhausted).map((cap) => cap.resetsAtMs),
    );
  }
  // Usage from before a cancellation is not over any limit.
  const gauge = mostUsedLimit(
    balances.filter(
      ({ limitUnits, prepaidLeftUnits }) => !hasNoPlan || limitUnits !== 0 || prepaidLeftUnits > 0,
    ),
  );
  const isPaused = (await state.rate()).limitPerMinute === 0;
  const status = account.overdueSinceMs === null ? (isPaused ? "paused" : limitStatusOf(gauge)) : "overdue";
  return { status, gauge, balances, endsMs: endsMs.filter((endMs) => endMs !== null) };
}

/**
 * Returns the limit that was last read from the provider. The gate treats that value as stale after a minute, but the
 * dashboard keeps showing it until the plan changes.
 */
function lastKnownLimit(row: LimitRow | null): FeatureBalance["limitUnits"] {
  if (row?.refreshFailure === NO_PLAN_REASON) return 0;
  if (row === null || row.readAtMs === null) return "unknown";
  return row.readAtMs < (row.refreshRequiredAtMs ?? 0) ? "unknown" : row.limitUnits;
}

/** Reads the totals that a margin needs. It reads no refusals, so a live query does not rerun after each refusal. */
export async function readRevenue(state: GateState, { statement, billed }: BilledStatement): Promise<Totals> {
  return {
    charges: chargesOf(statement, billed),
    prepaid: {},
    counts: billed.some(({ amount }) => amount === null) ? { unpriced: "1" } : {},
    ...(await revenuePartsOf(state, statement)),
  };
}

/**
 * Reads a customer's figures. `dueAtMs` is when they will next change without any write, such as at the end of a cycle.
 * It is null for a customer with no usage, block or expiring grant.
 */
export async function readFigures(
  state: GateState,
  current: BilledStatement,
): Promise<Figures & { dueAtMs: number | null }> {
  const { statement } = current;
  const { status, gauge, balances, endsMs } = await readCustomerStatus(state);
  const revenue = await readRevenue(state, current);
  const prepaid = sumByKey(balances.map((each) => [each.feature, String(each.prepaidLeftUnits)]));
  const counts = { [status]: "1", ...revenue.counts };
  const [largest] = sortLargestFirst(revenue.charges);
  const hasActivity = balances.some((each) => each.usedUnits + each.prepaidUsedUnits > 0 || each.isExhausted);
  const isEditPending = mayHaveWaitingEdit(state.account, await state.plan(), state.cycle.startMs);
  const changesMs =
    hasActivity || !isEmptyStatement(statement) || isEditPending || revenue.packs
      ? [...endsMs, state.cycle.endMs]
      : endsMs;
  return {
    status,
    gauge,
    totals: { ...revenue, prepaid, counts, ...withoutEmptyTotals({ plans: await planRevenueOf(state) }) },
    currency: largest?.[0] ?? null,
    amount: Number(largest?.[1] ?? 0),
    usedUnits: statement.lines.reduce((total, line) => total + usageOf(line) - line.correctionUnits, 0),
    share: usedShareOf(gauge),
    dueAtMs: changesMs.length === 0 ? null : changesMs.reduce((a, b) => Math.min(a, b)),
  };
}
