import { z } from "zod";
import { SETTLE_NOTE_LENGTH_MAX } from "../../../rules/gate/overdue.ts";
import { pageQuery } from "../request-schemas.ts";

/**
 * Request and response schemas of the operator's routes for billing state. Requests reject unknown fields, and
 * responses allow them.
 */

const id = z.string().min(1).max(100);
const cursor = z.string().nullable();

export const driftQuery = pageQuery.extend({ accountId: id.optional().describe("Defaults to all accounts") });
export const alertsQuery = pageQuery.extend({
  status: z.enum(["waiting", "sent", "given_up"]).optional().describe("Defaults to all statuses"),
});

export const settleOverdueBody = z.strictObject({
  note: z.string().min(1).max(SETTLE_NOTE_LENGTH_MAX).describe("How the invoice was resolved"),
});

export const driftResponse = z.object({
  status: z
    .enum(["good", "failed", "running"])
    .describe(
      "failed: the provider lookup failed for some accounts; running: the check continues in the background",
    ),
  counts: z.record(z.string(), z.number()),
  accounts: z
    .array(
      z.object({
        accountId: z.string(),
        outcome: z.enum([
          "same",
          "sighted",
          "waiting",
          "repaired",
          "skipped",
          "unclear",
          "moved",
          "gone",
          "failed",
        ]),
        beforePlanKey: z.string().nullable(),
        providerPlanKey: z.string().nullable(),
        error: z.string().nullable(),
      }),
    )
    .describe("The result for the requested account. A check of all accounts lists only those with findings"),
});

export const driftPage = z.object({
  evidence: z.array(
    z.object({
      id: z.string(),
      accountId: z.string(),
      beforePlanKey: z.string(),
      providerPlanKey: z.string().nullable().describe("Null: no plan"),
      endedAgreementIds: z.array(z.string()),
      firstSentAtMs: z.number(),
      secondSentAtMs: z.number(),
      outcome: z.enum(["repaired", "gone"]),
      atMs: z.number(),
    }),
  ),
  cursor,
});

export const alertPage = z.object({
  isConfigured: z.boolean().describe("Whether an alert URL is configured"),
  alerts: z.array(
    z.object({
      id: z.string(),
      kind: z.string(),
      subject: z.string(),
      detail: z.string(),
      status: z.enum(["waiting", "sent", "given_up"]),
      attempts: z.number(),
      nextAttemptAtMs: z.number().nullable(),
      error: z.string().nullable(),
      createdAtMs: z.number(),
      sentAtMs: z.number().nullable(),
    }),
  ),
  cursor,
});

export const settleOverdueResponse = z.object({
  accountId: z.string(),
  wasOverdueSinceMs: z
    .number()
    .nullable()
    .describe("null if nothing was overdue, in which case nothing changed"),
});
