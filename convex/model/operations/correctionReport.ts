import type { QueryCtx } from "../../_generated/server";
import { requireAccount } from "../customers/openAccount";
import { type CorrectionReport, describeCorrection, type PendingReport } from "../statements/misstated";
import { customersReachedSince } from "./planCustomers";

/** Describes a saved correction as of the time of its write. */
export async function readPendingReport(
  ctx: QueryCtx,
  { subject, replaces, changesIncluded, savedAtMs }: PendingReport,
): Promise<CorrectionReport> {
  const reached =
    "accountId" in subject
      ? { accounts: [await requireAccount(ctx, subject.accountId)], hasMore: false }
      : await customersReachedSince(ctx, subject, replaces.atMs, savedAtMs);
  // Customers that signed up after the write never had the mistake.
  const accounts = reached.accounts.filter(({ createdAtMs }) => createdAtMs <= savedAtMs);
  return await describeCorrection(ctx, replaces, { ...reached, accounts, changesIncluded }, savedAtMs);
}
