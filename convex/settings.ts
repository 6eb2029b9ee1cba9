import { v } from "convex/values";
import { OVERDUE_BLOCK_DAYS_MAX } from "../lib/gate/overdue";
import { checkUnits } from "../lib/shared/units";
import { recordAct } from "./model/records/auditLog";
import { operatorMutation, operatorQuery, refuse } from "./lib/functions";
import { findSettings } from "./model/records/settings";

/** What operators set for everybody. Until somebody does, nothing is blocked. */

const settingsValidator = v.object({
  /** New jobs are refused once an invoice is overdue for so many days; null: never. */
  overdueBlockDays: v.union(v.number(), v.null()),
});

export const get = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: settingsValidator,
  handler: async (ctx) => ({ overdueBlockDays: (await findSettings(ctx))?.overdueBlockDays ?? null }),
});

export const setOverdueBlockDays = operatorMutation({
  args: { days: v.union(v.number(), v.null()) },
  returns: settingsValidator,
  handler: async (ctx, { days }) => {
    const fault = days === null ? null : checkUnits("days", days, { maximum: OVERDUE_BLOCK_DAYS_MAX });
    if (fault !== null) refuse("invalid", fault.message);
    const row = await findSettings(ctx);
    if (row === null) await ctx.db.insert("settings", { overdueBlockDays: days });
    else await ctx.db.patch(row._id, { overdueBlockDays: days });
    await recordAct(ctx, {
      actor: ctx.actor,
      action: "overdue_block_set",
      accountId: null,
      details: { before: row?.overdueBlockDays ?? null, after: days },
      nowMs: Date.now(),
    });
    return { overdueBlockDays: days };
  },
});
