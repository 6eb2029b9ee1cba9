import { operatorMutation, operatorQuery } from "./lib/functions";
import { readSettings, saveSettings, settingsArgs, settingsValidator } from "./model/records/settings";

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
  returns: settingsValidator,
  handler: (ctx, change) => saveSettings(ctx, change, ctx.actor, Date.now()),
});

export const setOverdueBlockDays = operatorMutation({
  args: { days: settingsValidator.fields.overdueBlockDays },
  returns: settingsValidator,
  handler: (ctx, { days }) => saveSettings(ctx, { overdueBlockDays: days }, ctx.actor, Date.now()),
});
