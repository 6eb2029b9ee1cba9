import { type Infer, v } from "convex/values";
import { type Cycle, cycleAt, cycleByName } from "../../../lib/billing/cycle";
import { rounded, sum, times } from "../../../lib/billing/money";
import { cyclesBetween } from "../../../lib/business/months";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { replacedChangeValidator } from "../catalog/latestEdit";
import { rolledUnitsOf } from "../gate/rollover";
import { GateState } from "../gate/state";
import { allowanceIn } from "../terms/allowance";
import { readBilledStatement, type Statement } from "./statement";

/** A correction leaves closed statements as they are. This finds those that it would have changed. */

/** Each comparison reads a statement twice, and a mutation has one second. */
const COMPARED_MAX = 25;
/** More than two statements with every feature need. */
const QUERIES_RESERVE = 1_200;

const misstatedValidator = v.object({
  accountId: v.string(),
  name: v.string(),
  cycle: v.string(),
  currency: v.nullable(v.string()),
  /** The adjustment that would make the total right. Null if it cannot be computed, as for wrong included units. */
  amount: v.nullable(v.string()),
});
type Misstated = Infer<typeof misstatedValidator>;

export const correctionValidator = v.object({
  replaces: replacedChangeValidator,
  statementsToAdjust: v.number(),
  isCountExact: v.boolean(),
  statements: v.array(misstatedValidator),
});
export type Correction = Infer<typeof correctionValidator>;

/**
 * Compares the cycles that closed since the replaced change. Those beyond the limit are counted without a comparison. With
 * `planKey`, only that plan was corrected.
 */
export async function describeCorrection(
  ctx: MutationCtx,
  replaces: Correction["replaces"],
  {
    accounts,
    hasMore,
    planKey,
  }: { accounts: readonly Doc<"accounts">[]; hasMore: boolean; planKey?: string },
  nowMs: number,
): Promise<Correction> {
  const closed = accounts.flatMap((account) =>
    cyclesClosedSince(account, replaces.atMs, nowMs).map((cycle) => ({ account, cycle })),
  );
  const statements: Misstated[] = [];
  let uncompared = closed.length;
  for (const { account, cycle } of closed.slice(0, COMPARED_MAX)) {
    if ((await ctx.meta.getTransactionMetrics()).databaseQueries.remaining < QUERIES_RESERVE) break;
    statements.push(...(await compare(ctx, account, cycle, planKey, nowMs)));
    uncompared -= 1;
  }
  const statementsToAdjust = statements.length + uncompared;
  return { replaces, statementsToAdjust, isCountExact: uncompared === 0 && !hasMore, statements };
}

function cyclesClosedSince(account: Doc<"accounts">, sinceMs: number, nowMs: number): Cycle[] {
  // A restart can have ended a cycle in the millisecond of the change.
  const first = cycleAt(account, Math.min(nowMs, Math.max(sinceMs - 1, account.createdAtMs)));
  return cyclesBetween(account, first.name, cycleAt(account, nowMs).name)
    .slice(0, -1)
    .flatMap((name) => cycleByName(account, name) ?? [])
    .filter(({ startMs }) => startMs <= (account.deletedAtMs ?? Infinity));
}

async function compare(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  cycle: Cycle,
  planKey: string | undefined,
  nowMs: number,
): Promise<Misstated[]> {
  const state = Object.assign(new GateState(ctx, account, nowMs), { asCorrected: true });
  const { statement: closed } = await readBilledStatement(ctx, account, cycle.name, nowMs);
  const { statement: right } = await readBilledStatement(ctx, account, cycle.name, nowMs, state);
  const currency = closed.currency ?? right.currency;
  const found = { accountId: account._id, name: account.name, cycle: cycle.name, currency, amount: null };
  if ((right.currency ?? currency) !== currency || (await hasWrongIncluded(state, right, planKey)))
    return [found];
  if (closed.total === null || right.total === null) return closed.total === right.total ? [] : [found];
  const amount = sum([right.total, times(closed.total, -1)]);
  return Number(amount) === 0
    ? []
    : [{ ...found, amount: currency === null ? amount : rounded(amount, currency) }];
}

/** Whether the cycle gave more included units than it should have had, or billed usage although it should have had some left. */
async function hasWrongIncluded(
  state: GateState,
  { cycle, lines }: Statement,
  planKey: string | undefined,
): Promise<boolean> {
  for (const { feature, plan, amount, includedUnits } of lines) {
    if (plan !== (planKey ?? plan)) continue;
    const allowedUnits =
      ((await allowanceIn(state, cycle, feature)) ?? 0) + (await rolledUnitsOf(state, feature, cycle));
    const { includedUnits: givenUnits = 0 } = await state.budget(feature, cycle.name);
    if (givenUnits > allowedUnits ? includedUnits > 0 : givenUnits < allowedUnits && Number(amount) > 0)
      return true;
  }
  return false;
}
