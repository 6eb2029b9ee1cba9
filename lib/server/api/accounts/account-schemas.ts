import { z } from "zod";
import { scope } from "../response-schemas.ts";

/** The response schemas of accounts, and of their API keys and limits. */

export const accountExternalId = z
  .string()
  .nullable()
  .describe("Your id for the customer. Null if there is none, or if the customer was deleted");

export const account = z.object({
  id: z.string(),
  externalId: accountExternalId,
  name: z.string(),
  email: z.string().nullable(),
  createdAtMs: z.number(),
  deletedAtMs: z.number().nullable().describe("When the customer was deleted"),
  cycleAnchorMs: z.number().describe("Cycles start on this day and time of each month, in UTC"),
  cycleAnchorSource: z.string(),
  jobsPerMinute: z.number().int(),
  provider: z.enum(["fixed", "kinde"]),
});

export const apiKey = z
  .object({
    id: z.string(),
    prefix: z.string().describe("The first characters of the key, for identification"),
    name: z.string(),
    scopes: z.array(scope),
    metadata: z
      .record(z.string(), z.string())
      .optional()
      .describe("Labels that override those of every request"),
    createdAtMs: z.number(),
    revokedAtMs: z.number().nullable(),
    lastUsedAtMs: z.number().nullable(),
  })
  .describe("An API key without its secret");

export const accountResponse = z.object({ account });
export const accountPage = z.object({ accounts: z.array(account), cursor: z.string().nullable() });
export const apiKeyResponse = z.object({ apiKey });
export const apiKeyList = z.object({ apiKeys: z.array(apiKey) });
export const newApiKeyResponse = z.object({
  apiKey,
  secret: z.string().describe("The key. It is returned only once"),
});
export const limitSetResponse = z.object({
  accountId: z.string(),
  feature: z.string(),
  limitUnits: z.number().int().nullable(),
  setAtMs: z.number(),
});
export const limitRemovedResponse = z.object({ accountId: z.string(), removed: z.literal(true) });
