import { v } from "convex/values";
import { operatorQuery } from "../lib/functions";
import { feeTermsValidator, recentFeesOf } from "../model/catalog/recentFees";
import { afterArgs } from "../tables/validators";

export const experimental_reuseContext = true;

/** The editor offers a correction if one of these is above the fee that it would save. */
export const recentFees = operatorQuery({
  allowReadOnly: true,
  args: { key: v.string(), ...afterArgs },
  returns: v.array(feeTermsValidator),
  handler: (ctx, { key }) => recentFeesOf(ctx, key, Date.now()),
});
