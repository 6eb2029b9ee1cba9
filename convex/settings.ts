import { v } from "convex/values";
import { operatorMutation, operatorQuery } from "./lib/functions";
import { clickWarningValidator, newClickLimitWarnings } from "./model/catalog/clickWarnings";
import { changeSettings } from "./model/dashboard/unpaidReviews";
import { readSettings, settingsArgs, settingsValidator } from "./model/records/settings";

export const experimental_reuseContext = true;

/** The settings that apply to all customers. */

export const get = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: settingsValidator,
  handler: (ctx) => readSettings(ctx),
});

export const save = operatorMutation({
  args: settingsArgs,
  returns: settingsValidator.extend({ warnings: v.optional(v.array(clickWarningValidator)) }),
  handler: async (ctx, change) => ({
    ...(await changeSettings(ctx, change, ctx.actor, Date.now())),
    ...(change.enforceKindeClickLimits && { warnings: await newClickLimitWarnings(ctx) }),
  }),
});

export const setOverdueBlockDays = operatorMutation({
  args: { days: settingsValidator.fields.overdueBlockDays },
  returns: settingsValidator,
  handler: (ctx, { days }) => changeSettings(ctx, { overdueBlockDays: days }, ctx.actor, Date.now()),
});
