import { z } from "zod";

export const overdueSchema = z.object({
  sinceMs: z.number(),
  blocksAtMs: z.number().nullable().describe("When overage stops, if ever"),
  isBlocked: z
    .boolean()
    .describe("Overage has stopped. Included units still work, unless isPlanWithheld is set"),
  withholdsAtMs: z
    .number()
    .nullable()
    .describe("When the plan is withheld. Null if its present fee is not owed"),
  isPlanWithheld: z
    .boolean()
    .describe(
      "Only grants pay for usage. A Stripe subscriber also has the default plan's flags, and cannot add items",
    ),
});
