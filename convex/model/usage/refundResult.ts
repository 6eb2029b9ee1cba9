import { type Infer, v } from "convex/values";
import { refundWarningValidator } from "../providers/stripe/refunds";

/* This is apart from refunds.ts, so that a function can declare the result without loading the code that writes it. */

export const refundResultValidator = v.object({
  refund: v.object({
    feature: v.string(),
    /** The cycle whose budget the usage counted against. */
    cycle: v.string(),
    refundedUnits: v.number(),
    units: v.number(),
    includedUnits: v.number(),
    prepaidUnits: v.number(),
  }),
  replayed: v.boolean(),
  warnings: v.optional(v.array(refundWarningValidator)),
  /** Set if a run has more children to refund. The amounts then cover only the children of this transaction. */
  resumeAfter: v.optional(v.number()),
  /** Set for clicks, which are refunded in the background. The amounts cover the clicks that it has reached. */
  progress: v.optional(v.object({ id: v.string(), isDone: v.boolean(), newUnits: v.number() })),
});
export type RefundResult = Infer<typeof refundResultValidator>;
