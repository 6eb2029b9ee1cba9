import { type Infer, v } from "convex/values";
import { times } from "../../../lib/billing/money";
import { type Amounts, amountsValidator, sumByKey } from "../../../lib/business/totals";
import { netByPrice } from "../../../lib/ledger/unreported";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { chargeOfGroup, groupsOf, type PricedLine, pricedLinesOf } from "../ledger/lines";
import { meterAndAccount } from "../ledger/meterState";
import { undecidedLinesOf } from "../ledger/unreported";
import { isMeterAtProvider, providerGapOf } from "../providers/meters";
import { AccountReader } from "../terms/reader";

/** What an open review about a meter is worth. */

export const differenceValidator = v.object({
  feature: v.string(),
  cycle: v.string(),
  /** Not billed, or overbilled if negative. */
  units: v.number(),
  /** By currency. Null if some of the units have no price. */
  amounts: v.union(amountsValidator, v.null()),
  /** Set if `units` is the net of late usage and of refunds at another price. */
  isMixed: v.optional(v.literal(true)),
  /** Set if the provider's total differs from what it accepted. */
  provider: v.optional(v.object({ totalUnits: v.number(), isClosed: v.boolean() })),
});
export type Difference = Infer<typeof differenceValidator>;

export async function differenceOf(
  ctx: Pick<QueryCtx, "db">,
  { status, kind, subject, late }: Doc<"reviews">,
  nowMs: number,
): Promise<Difference | null> {
  const meterId = ctx.db.normalizeId("meters", subject);
  if (status !== "open" || meterId === null || (late === null && kind !== "stripe_mismatch")) return null;
  const { meter, account } = await meterAndAccount(ctx, meterId);
  const { feature, cycle } = meter;
  const reader = new AccountReader(ctx, account, nowMs);
  const isAtProvider = await isMeterAtProvider(ctx, meter, account);
  if (late !== null) {
    const lines = await undecidedLinesOf(reader, meter, late.sentUnits);
    const amounts = worthOf(new Map(lines.map(({ of, units }) => [of, units])), isAtProvider);
    const isMixed = new Set(netByPrice(lines).map(({ units }) => units > 0)).size > 1;
    return { feature, cycle, units: late.lateUnits, amounts, ...(isMixed && { isMixed }) };
  }
  const gap = await providerGapOf(ctx, meter, nowMs);
  if (gap === null) return null;
  const { missingUnits: units, ...provider } = gap;
  // A summary does not say which events it lacks, so the newest lines take the difference.
  const missing = new Map<PricedLine, number>();
  let leftUnits = units;
  for (const line of (await pricedLinesOf(reader, meter)).toReversed()) {
    const lineUnits = Math.min(leftUnits, line.parts.units);
    missing.set(line, lineUnits);
    leftUnits -= lineUnits;
  }
  const amounts = worthOf(new Map([...missing].toReversed()), isAtProvider);
  return { feature, cycle, units, amounts, provider };
}

/** What the statement would lose without these units of each of a meter's lines. */
function worthOf(unitsByLine: ReadonlyMap<PricedLine, number>, isAtProvider: boolean): Amounts | null {
  const groups = groupsOf([...unitsByLine.keys()]);
  const allOf = (lines: readonly PricedLine[]): number =>
    lines.reduce((sum, line) => sum + line.parts.units, 0);
  const partOf = (lines: readonly PricedLine[]): number =>
    lines.reduce((sum, line) => sum + (unitsByLine.get(line) ?? 0), 0);
  // A provider bills at its own price even if the local plan has none.
  const isUnknown = ({ price, isFree, plan }: PricedLine): boolean =>
    price === null && (isAtProvider || !isFree || plan === null);
  if (groups.some((group) => isUnknown(group[0]) && partOf(group) !== 0)) return null;
  return sumByKey(
    groups.flatMap((group) => {
      const whole = chargeOfGroup(groups, group, allOf);
      const rest = chargeOfGroup(groups, group, (each) => allOf(each) - partOf(each));
      const currency = group[0].price?.currency;
      if (whole === null || rest === null || currency === undefined) return [];
      return [[currency, whole.amount] as const, [currency, times(rest.amount, -1)] as const];
    }),
  );
}
