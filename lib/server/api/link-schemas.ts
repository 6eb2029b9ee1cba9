import { z } from "zod";

/** Short links in responses. */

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
    isActive: z.boolean(),
    billedUnits: z.number().int().describe("Billable clicks so far"),
    createdAtMs: z.number(),
  })
  .describe("A short link");

export const linkOwner = z.object({ accountId: z.string(), linkId: z.string() });
export const linkAnswer = z.object({ link });
export const linkPage = z.object({ links: z.array(link), cursor: z.string().nullable() });
export const linkRemovedAnswer = z.object({ linkId: z.string(), removed: z.literal(true) });
export const linkStatsAnswer = z.object({
  hours: z.array(
    z.object({
      hourMs: z.number().describe("The start of the hour, in UTC"),
      clicks: z
        .record(z.string(), z.number().int())
        .describe("Clicks by class. Only billable clicks are billed"),
    }),
  ),
  nextFromMs: z
    .number()
    .nullable()
    .describe("If the range did not fit in one response, the fromMs for the next request"),
});
