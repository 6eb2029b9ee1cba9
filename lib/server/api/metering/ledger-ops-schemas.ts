import { z } from "zod";
import { accountExternalId } from "../accounts/account-schemas.ts";
import { reconciliationStatus } from "../response-schemas.ts";
import { pageQuery } from "../request-schemas.ts";

/**
 * Request and response schemas of the operator's ledger routes. Requests reject unknown fields, and responses allow
 * them.
 */

/** Only the length is checked here. The backend checks whether a row has the id. */
const id = z.string().min(1).max(100);
const units = (description: string) => z.number().int().describe(description);

export const accountScopeBody = z.strictObject({
  accountId: id.optional().describe("Defaults to all accounts"),
});
export const evidenceQuery = pageQuery.extend({ accountId: id });
export const auditLogQuery = pageQuery.extend({
  accountId: id.optional().describe("Defaults to all entries"),
  since: z.iso
    .datetime({ offset: true })
    .optional()
    .describe("Only entries from this time on, such as `2026-01-31T12:00:00Z`"),
});

const verdict = z
  .enum(["match", "under_billed", "over_billed", "copy_differed", "closed_cycle_drift", "unreadable"])
  .describe("copy_differed: the meter exists only locally, and its total was rewritten");

const meterResult = z
  .object({
    meterId: z.string(),
    feature: z.string(),
    cycle: z.string(),
    agreementId: z.string().nullable(),
    isAtProvider: z
      .boolean()
      .describe(
        "If false, the account has no customer at the provider, and the sent and meter totals are local",
      ),
    ledgerUnits: units("The sum of the ledger entries"),
    sentUnits: units("The last total that the provider confirmed").nullable(),
    meterUnits: units("The provider's total before any repair").nullable(),
    readBackUnits: units("The provider's total after the repair").nullable(),
    verdict,
    status: reconciliationStatus,
    cause: z.string().nullable(),
    error: z.string().nullable(),
    isAccepted: z
      .literal(true)
      .optional()
      .describe("Set in a run's result if the difference's review is resolved"),
  })
  .describe("A meter's ledger, last reported and provider totals");

const counts = z.record(z.string(), z.number());

export const meterReportResponse = z.object({
  counts: counts.describe(
    "sent: totals that the provider confirmed; keptHere: totals stored " +
      "locally for accounts with no customer at the provider",
  ),
});
export const reconcileResponse = z.object({
  status: z
    .enum(["good", "failed", "running"])
    .describe(
      "failed: a meter could not be repaired and confirmed; running: the run continues in the background",
    ),
  counts,
  meters: z
    .array(meterResult.extend({ accountName: z.string().optional() }))
    .describe(
      "All meters of the requested account. A run for all accounts omits those verified on the first check",
    ),
});

export const evidencePage = z.object({
  evidence: z.array(
    meterResult.extend({
      id: z.string(),
      counterUnits: units("The sum of the counters at the time of the check"),
      atMs: z.number(),
      seenAtMs: z.number().describe("When a run last had the same result"),
    }),
  ),
  cursor: z.string().nullable(),
});

const auditEntry = z
  .object({
    id: z.string(),
    atMs: z.number(),
    actor: z.string().describe("The key, user or worker that acted"),
    action: z.string().describe("Such as `api_key_revoked` or `account_deleted`. New actions may be added"),
    accountId: z.string().nullable(),
    externalId: accountExternalId,
    details: z.record(z.string(), z.union([z.string(), z.number(), z.boolean(), z.null()])),
  })
  .describe("A change by an operator, a service or a customer, or an automatic repair");

export const auditLogPage = z.object({ entries: z.array(auditEntry), cursor: z.string().nullable() });
