import { v } from "convex/values";

import {
  type LimitProvider,
  type TotalWriteResult,
  type AgreementsReadResult,
  fixedAgreement,
  type ProviderName,
} from "../../../lib/rules/billing/provider";
import type { MeterReading } from "../../../lib/rules/metering/report-outcome";
import { must } from "../../../lib/shared/assert";
import { internal } from "../../_generated/api";
import type { Id } from "../../_generated/dataModel";
import { type ActionCtx, internalQuery } from "../../_generated/server";
import type { CustomerDirectory } from "./directory";
import { connectKindeProvider, readKindeAgreements } from "./kinde/billing";
import { kindeDirectory } from "./kinde/directory";
import type { MeterReportingContext } from "./meterTarget";
import { providerValidator } from "../../../lib/rules/gate/validators";
import { connectFixedProvider } from "./fixed";
import { prefetchedAccount } from "./prefetch";
import { stripeMeter } from "./stripe/adapter";

export const experimental_reuseContext = true;

/**
 * Reads limits, billing agreements and meter totals from an account's provider, and writes meter totals to it. For
 * providers that accept deltas instead of totals, see `meters.ts`.
 */

interface ProviderAdapter {
  /** Returns a client for the account's limits and meter totals. `meterId` is null when only limits are read. */
  connect(ctx: ActionCtx, accountId: Id<"accounts">, meterId: Id<"meters"> | null): LimitProvider;
  readAgreements(
    ctx: ActionCtx,
    accountId: Id<"accounts">,
    needsAnchor: boolean,
  ): Promise<AgreementsReadResult | null>;
  /** Absent when Holdfast manages the customers and plans itself. */
  readonly directory?: CustomerDirectory;
}

/** The adapter of each provider. Adding a provider name without an entry here is a compile error. */
export const ADAPTERS: Readonly<Record<ProviderName, ProviderAdapter>> = {
  kinde: { connect: connectKindeProvider, readAgreements: readKindeAgreements, directory: kindeDirectory },
  fixed: {
    connect: connectFixedProvider,
    readAgreements: async (_ctx, accountId) => ({
      sentAtMs: Date.now(),
      listed: [fixedAgreement(accountId)],
      anchorMs: null,
    }),
  },
};

export function directoryOf(provider: ProviderName): CustomerDirectory {
  return must(ADAPTERS[provider].directory, `the ${provider} provider has no customer directory`);
}

/** Returns the customer directory of the sign-in provider, which knows users and organizations. */
export function ownerDirectory(): CustomerDirectory {
  return directoryOf("kinde");
}

/** Connects to the provider from which an account's limits are read. */
export async function limitProvider(ctx: ActionCtx, accountId: Id<"accounts">): Promise<LimitProvider> {
  const name: ProviderName =
    prefetchedAccount(ctx, accountId)?.provider ??
    (await ctx.runQuery(internal.model.providers.providers.nameOf, { accountId }));
  return ADAPTERS[name].connect(ctx, accountId, null);
}

function meterProvider(
  ctx: ActionCtx,
  { provider, accountId, meterId }: MeterReportingContext,
): Omit<LimitProvider, "readLimit"> {
  if (provider === "stripe") return stripeMeter(ctx, meterId);
  return ADAPTERS[provider].connect(ctx, accountId, meterId);
}

/**
 * Sets a meter's total, unless the write cannot start before `startBeforeMs`. Never throws: an exception, such as
 * missing settings or a lost database connection, is returned as a failure.
 */
export async function writeTotal(
  ctx: ActionCtx,
  target: MeterReportingContext,
  totalUnits: number,
  startBeforeMs: number,
): Promise<TotalWriteResult> {
  try {
    return await meterProvider(ctx, target).setTotal(target, totalUnits, startBeforeMs);
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    return { kind: "failed", reason, retryAfterMs: null, committed: "unknown", isRefused: false };
  }
}

export interface TotalReading {
  readonly reading: MeterReading;
  /**
   * Why the meter is unreadable: the provider did not respond, rejected the request, has no total for it, or is in
   * another billing period.
   */
  readonly fault: "no_response" | "rejected" | "no_total" | "deferred" | null;
}

/** Reads the total of an open or a closed meter. Never throws. */
export async function readTotal(
  ctx: ActionCtx,
  target: MeterReportingContext,
  isClosed: boolean,
): Promise<TotalReading> {
  try {
    const provider = meterProvider(ctx, target);
    const read = await (isClosed ? provider.readClosedTotal(target) : provider.readTotal(target));
    if (read.kind === "read") return { reading: read, fault: null };
    if (read.kind === "deferred") {
      const error = "the meter's total belongs in another billing period of the provider";
      return { reading: { kind: "unreadable", error }, fault: "deferred" };
    }
    const fault = read.kind !== "failed" ? "no_total" : read.isRefused ? "rejected" : "no_response";
    return { reading: { kind: "unreadable", error: read.reason }, fault };
  } catch (thrown) {
    const error = thrown instanceof Error ? thrown.message : String(thrown);
    return { reading: { kind: "unreadable", error }, fault: "no_response" };
  }
}

export const nameOf = internalQuery({
  args: { accountId: v.id("accounts") },
  returns: providerValidator,
  handler: async (ctx, { accountId }) =>
    must(await ctx.db.get(accountId), `account ${accountId} is missing`).provider,
});
