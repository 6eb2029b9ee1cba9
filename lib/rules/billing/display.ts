import { v } from "convex/values";

/** A feature's `display`. `displayError` checks its values. */
export const displayValidator = v.object({ decimals: v.number(), currency: v.optional(v.string()) });
