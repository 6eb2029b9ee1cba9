import { type Cycle, cycleAt } from "../../../lib/billing/cycle";
import { periodOf, type TimedUsage } from "../../../lib/billing/plan-periods";
import { JOB_MS_MAX } from "../../../lib/gate/lease";
import { isEmpty, negateParts, type Parts, sumParts } from "../../../lib/ledger/parts";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { meteredFeatures } from "../catalog/features";
import { closingOf, ledgerPartsOf, metersOfCycle } from "./meterState";

/**
 * Keeps usage with the local plan that it was recorded under. A plan change stores what each meter gained under the old
 * plan, and the rest of a meter belongs to the cycle's last plan. So recording current usage needs no extra read or write.
 */

type Reader = Pick<QueryCtx, "db">;
type Period = Doc<"planPeriods">;
export type Share = Period["shares"][number];

/** Oldest first. It includes periods of the previous cycle in which a job of this one can have started. */
export function periodsOf(
  ctx: Reader,
  accountId: Id<"accounts">,
  { startMs, endMs }: Pick<Cycle, "startMs" | "endMs">,
): Promise<Period[]> {
  return ctx.db
    .query("planPeriods")
    .withIndex("by_account", (q) =>
      q
        .eq("accountId", accountId)
        .gte("untilMs", startMs - JOB_MS_MAX)
        .lt("untilMs", endMs),
    )
    .collect();
}

export function sharesOf(
  periods: readonly Period[],
  meterId: Id<"meters">,
): (Share & Pick<Period, "planKey">)[] {
  return periods.flatMap(({ planKey, shares }) =>
    shares.filter((share) => share.meterId === meterId).map((share) => ({ ...share, planKey })),
  );
}

/** Call it with the account as it was before the change. */
export async function endPlanPeriod(
  ctx: MutationCtx,
  account: Doc<"accounts">,
  nextPlanKey: string | null,
  nowMs: number,
): Promise<void> {
  const accountId = account._id;
  const cycle = cycleAt(account.cycleAnchorMs, nowMs);
  const periods = await periodsOf(ctx, accountId, cycle);
  const shares: Share[] = [];
  for (const feature of await meteredFeatures(ctx)) {
    for (const { _id: meterId } of await metersOfCycle(ctx, accountId, feature, cycle.name)) {
      const parts = sumParts([
        await ledgerPartsOf(ctx, meterId),
        ...sharesOf(periods, meterId).map(negateParts),
      ]);
      if (!isEmpty(parts)) shares.push({ meterId, ...parts, lateUnits: 0, correctionUnits: 0 });
    }
  }
  const planKey = account.localPlanKey ?? null;
  await ctx.db.insert("planPeriods", { accountId, planKey, nextPlanKey, untilMs: nowMs, shares });
  await ctx.db.patch(accountId, { planChangedAtMs: nowMs });
}

/** Adds backdated usage and refunds to the ended periods that they belong to. */
export async function addToPeriods(
  ctx: MutationCtx,
  { planChangedAtMs = -Infinity }: Doc<"accounts">,
  meter: Doc<"meters">,
  entries: readonly (Parts & TimedUsage)[],
  nowMs: number,
): Promise<void> {
  const earlier = entries.filter(({ atMs, sinceMs = atMs }) => sinceMs <= planChangedAtMs);
  if (earlier.length === 0) return;
  const periods = await periodsOfMeter(ctx, meter);
  const isLate = nowMs >= (await closingOf(ctx, meter));
  for (const period of periods) {
    const added = sumParts(earlier.filter((entry) => periodOf(periods, entry) === period));
    if (isEmpty(added)) continue;
    await changeShare(ctx, period, meter._id, (share) => ({
      ...share,
      ...sumParts([share, added]),
      lateUnits: share.lateUnits + (isLate ? added.units : 0),
    }));
  }
}

/** An operator has decided about a closed meter's late usage. If it left the meter, it leaves the plans that it was under. */
export async function settleLateShares(
  ctx: MutationCtx,
  meter: Doc<"meters">,
  isRemoved: boolean,
): Promise<void> {
  for (const period of await periodsOfMeter(ctx, meter)) {
    if (sharesOf([period], meter._id).every(({ lateUnits }) => lateUnits === 0)) continue;
    await changeShare(ctx, period, meter._id, (share) => {
      const removedUnits = isRemoved ? share.lateUnits : 0;
      return {
        ...share,
        units: share.units - removedUnits,
        correctionUnits: share.correctionUnits - removedUnits,
        lateUnits: 0,
      };
    });
  }
}

function periodsOfMeter(
  ctx: Reader,
  { accountId, cycleStartMs, cycleEndMs }: Doc<"meters">,
): Promise<Period[]> {
  return periodsOf(ctx, accountId, { startMs: cycleStartMs, endMs: cycleEndMs });
}

async function changeShare(
  ctx: MutationCtx,
  { _id, shares }: Period,
  meterId: Id<"meters">,
  change: (share: Share) => Share,
): Promise<void> {
  const share = shares.find((each) => each.meterId === meterId) ?? {
    meterId,
    ...sumParts([]),
    lateUnits: 0,
    correctionUnits: 0,
  };
  await ctx.db.patch(_id, { shares: [...shares.filter((each) => each !== share), change(share)] });
}
