import { z } from "zod";

/** Short links in responses. */

const block = z
  .object({
    scope: z.enum(["link", "account"]).describe("Whether this link or all links of the account are blocked"),
    reason: z.string(),
    sinceMs: z.number(),
  })
  .nullable();
export const accountBlock = block.describe("An operator's block of all links of the account");

export const link = z
  .object({
    id: z.string(),
    code: z.string(),
    url: z.string().describe("The short URL"),
    target: z.string().describe("The exact value of the redirect's Location header"),
    displayHost: z.string().describe("The target's host for display, in Unicode if it was entered that way"),
    title: z.string(),
    capUnits: z.number().int().nullable(),
    overCapTarget: z.string().nullable(),
    forwardQuery: z.boolean(),
    expiresAtMs: z.number().nullable(),
    expiredTarget: z.string().nullable(),
    tags: z.array(z.string()),
    isActive: z.boolean().describe("The owner's setting, which a block does not change"),
    block: block.describe("An operator's block. The link returns 410, and its owner can only disable it"),
    billedUnits: z.number().int().describe("Billable clicks so far, without refunded ones"),
    refundedUnits: z.number().int().describe("Refunded clicks"),
    createdAtMs: z.number(),
  })
  .describe("A short link");

export const linkOwner = z.object({ accountId: z.string(), linkId: z.string() });
export const linkResponse = z.object({ link });
export const linkPage = z.object({ links: z.array(link), cursor: z.string().nullable(), accountBlock });
export const linkRemovedResponse = z.object({ linkId: z.string(), removed: z.literal(true) });
export const linkStatsResponse = z.object({
  hours: z.array(
    z.object({
      hourMs: z.number().describe("The start of the hour, in UTC"),
      clicks: z
        .record(z.string(), z.number().int())
        .describe("Clicks by class. Only `billable` clicks are billed. A refund moves a click to `refunded`"),
    }),
  ),
  nextFromMs: z
    .number()
    .nullable()
    .describe("If the range did not fit in one response, the fromMs for the next request"),
});
