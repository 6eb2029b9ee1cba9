import type { Infer } from "convex/values";
import { hasExternalProvider, type MeterProviderName } from "../../../lib/rules/billing/provider";
import type { LateUsageOutcome } from "../../../lib/rules/metering/late-usage";
import type { MeterReading } from "../../../lib/rules/metering/report-outcome";
import type { Doc } from "../../_generated/dataModel";
import type { ActionCtx, MutationCtx, QueryCtx } from "../../_generated/server";
import { applyStripeDecision, STRIPE_REVIEW_KINDS, stripeGapOf } from "./stripe/decisions";
import { findOutbox, findStripeMeter, type MeterPlace, stripeTargetOf } from "./stripe/destination";
import { claimDelta, deltaClaimValidator } from "./stripe/outbox";
import { buildStripeReconciliation } from "./stripe/reconcile";
import { type EventSender, sendMeterEvent } from "./stripe/adapter";

/**
 * The provider-specific parts of the reporter and the reconciler. A provider accepts either absolute totals, which
 * `providers.ts` sends, or deltas (increments). Deltas require a record of what was already sent, so a provider that
 * accepts them supplies its own transactions here. Stripe is the only such provider.
 */

type Reader = Pick<QueryCtx, "db">;

export { deltaClaimValidator };
export type DeltaSender = EventSender;
export type DeltaClaim = Infer<typeof deltaClaimValidator>;

/** A reconciliation's result for one meter. */
export type ReconciliationFinding = Omit<Doc<"evidence">, "_id" | "_creationTime" | "accountId" | "meterId">;

export interface DeltaMeter {
  /** Stores and returns the next delta to send, or returns the reason that there is none. */
  claim(nowMs: number): Promise<DeltaClaim | { kind: "wait" | "done" | "review" }>;
  /** Compares the total last read from the provider with the ledger. It repairs nothing. */
  compare(reading: MeterReading, rebuiltUnits: number, nowMs: number): Promise<ReconciliationFinding>;
}

export interface DeltaResult {
  readonly kind: "confirmed" | "failed" | "unknown";
  /** The provider rejected this particular delta, as opposed to rejecting the API key or rate-limiting the request. */
  readonly isRefused: boolean;
}

/** The kinds of review that only provider-specific code opens. */
export const PROVIDER_REVIEW_KINDS: readonly Doc<"reviews">["kind"][] = STRIPE_REVIEW_KINDS;

/**
 * Returns the provider that receives a meter's usage: the billing agreement's provider if it has one, or else the
 * account's.
 */
export async function providerOfMeter(
  ctx: Reader,
  meter: MeterPlace,
  account: Doc<"accounts">,
): Promise<MeterProviderName> {
  return (await stripeTargetOf(ctx, meter)) === null ? account.provider : "stripe";
}

/** Whether the meter's total is reported to a billing provider. False if it is only stored locally. */
export async function isMeterAtProvider(
  ctx: Reader,
  meter: MeterPlace,
  account: Doc<"accounts">,
): Promise<boolean> {
  return hasExternalProvider({ provider: await providerOfMeter(ctx, meter, account) });
}

/** False if none of the account's meters is at a provider. This is cheaper than reading its meters. */
export async function hasEverHadProvider(ctx: Reader, account: Doc<"accounts">): Promise<boolean> {
  if (hasExternalProvider(account)) return true;
  for await (const { provider } of ctx.db
    .query("agreements")
    .withIndex("by_account", (q) => q.eq("accountId", account._id)))
    if (provider === "stripe") return true;
  return false;
}

/** Returns the operations for a meter that is reported in deltas, or null if its provider accepts totals. */
export async function findDeltaMeter(ctx: MutationCtx, meter: Doc<"meters">): Promise<DeltaMeter | null> {
  const stripe = await findStripeMeter(ctx, meter);
  if (stripe === null) return null;
  return {
    claim: (nowMs) => claimDelta(ctx, stripe, nowMs),
    compare: (reading, rebuiltUnits, nowMs) =>
      buildStripeReconciliation(ctx, stripe, reading, rebuiltUnits, nowMs),
  };
}

/** Sends a claimed delta and records the response. */
export const sendDelta: (ctx: ActionCtx, claim: DeltaClaim, sender?: DeltaSender) => Promise<DeltaResult> =
  sendMeterEvent;

/** Returns the persistent difference between the units that a provider accepted for a meter and the total that it shows. */
export const providerGapOf: typeof stripeGapOf = stripeGapOf;

/** What a meter's status needs to know about its deltas. */
export interface DeltaStatus {
  /** The closed meter needs no review, because its shortfall is below the smallest amount that can be collected. */
  readonly isWaived: boolean;
  /** A delta may have arrived without a confirmation. */
  readonly hasLostDelta: boolean;
  /** The last read left out the newest deltas. */
  readonly isReadPartly: boolean;
  /** The provider's total differs from the deltas that it accepted, and its lag does not explain that. */
  readonly hasGap: boolean;
}

/** Returns null if the meter has sent no deltas. */
export async function deltaStatusOf(ctx: Reader, meter: Doc<"meters">): Promise<DeltaStatus | null> {
  const row = meter.agreementId?.startsWith("stripe:") ? await findOutbox(ctx, meter._id) : null;
  if (row === null) return null;
  const { pending, reading, gapSinceMs } = row.state;
  return {
    isWaived: row.isWaived ?? false,
    hasLostDelta: pending !== null && pending.rejections < pending.attempts,
    isReadPartly: reading?.isPartial ?? false,
    hasGap: gapSinceMs !== null,
  };
}

/** Applies an operator's acceptance of a provider-specific review. Returns null for any other kind of review. */
export async function decideProviderReview(
  ctx: MutationCtx,
  review: Doc<"reviews">,
  billedUnits: number | undefined,
  nowMs: number,
): Promise<LateUsageOutcome | null> {
  return PROVIDER_REVIEW_KINDS.includes(review.kind)
    ? await applyStripeDecision(ctx, review, billedUnits, nowMs)
    : null;
}
