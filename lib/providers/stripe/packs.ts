import { type Infer, v } from "convex/values";

export const packValidator = v.object({
  key: v.string(),
  name: v.string(),
  feature: v.string(),
  units: v.number(),
  amount: v.string(),
  currency: v.string(),
  expiresAfterDays: v.optional(v.number()),
});
export type Pack = Infer<typeof packValidator>;
