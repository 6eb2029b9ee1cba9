import { type ObjectType, v } from "convex/values";
import { type Cycle, cycleAt, cycleByName } from "../../../lib/billing/cycle";
import type { Doc } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { findBudget } from "../../lib/lookups";

/** A job counts toward the limit and summary of the cycle in which it starts, but is billed in the one in which it ends. */
export const cycleDifferenceFields = {
  /** On this cycle's statement, but in the previous cycle's summary. */
  fromPreviousCycleUnits: v.number(),
  /** In this cycle's summary, but on the next cycle's statement. */
  toNextCycleUnits: v.number(),
};

export async function cycleDifferenceOf(
  ctx: Pick<QueryCtx, "db">,
  account: Doc<"accounts">,
  feature: string,
  cycle: Pick<Cycle, "name" | "startMs">,
): Promise<ObjectType<typeof cycleDifferenceFields>> {
  const unitsOf = async (name: string): Promise<number> =>
    (await findBudget(ctx, account._id, feature, name))?.nextCycleUnits ?? 0;
  const hasPrevious = cycle.startMs > account.createdAtMs;
  return {
    fromPreviousCycleUnits: hasPrevious
      ? await unitsOf(cycleAt(account.cycleAnchorMs, cycle.startMs - 1).name)
      : 0,
    toNextCycleUnits: await unitsOf(cycle.name),
  };
}

/** The named cycle of an account, or the current one. Throws `invalid`. */
export function requireCycle(account: Doc<"accounts">, name: string | undefined, nowMs: number): Cycle {
  if (name === undefined) return cycleAt(account.cycleAnchorMs, nowMs);
  return (
    cycleByName(account.cycleAnchorMs, name) ?? refuse("invalid", "cycle must be a month, such as 2026-10")
  );
}
