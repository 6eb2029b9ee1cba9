import { type Infer, v } from "convex/values";
import { flatUnitPriceOf } from "../../../lib/rules/billing/prices";

import {
  differenceUnitsOf,
  type LastReconciliation,
  METER_SYNC_STATES,
  type MeterSyncFacts,
  meterSyncStateOf,
  needsAttention,
} from "../../../lib/rules/metering/standing";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { findLastReconciliation } from "../../lib/lookups";
import { meteredFeatures } from "../catalog/features";
import { findAgreement, ledgerUnitsOf, reportStateOf } from "../ledger/meterState";
import { evidenceStatusValidator, verdictValidator } from "../../tables/validators";
import { pricedLinesOf } from "../ledger/lines";
import { RECONCILED_FOR_MS } from "./reconcileScope";
import { AccountReader } from "../pricing/reader";
import { acceptedBeforeMs } from "../ledger/unreported";
import {
  type DeltaStatus,
  deltaStatusOf,
  isMeterAtProvider,
  PROVIDER_REVIEW_KINDS,
} from "../providers/meters";
import { reviewsAbout } from "../reviews/reads";

/**
 * Builds the operator's view of a meter: its total in the ledger, the total last sent, the provider's total, and the
 * meter's status (see lib/rules/metering/standing.ts).
 */

type Reader = Pick<QueryCtx, "db">;

/**
 * The maximum number of meters to show per feature, newest first. That covers the current cycle, the cycles that can
 * still get late usage, and plan changes within those cycles.
 */
const METERS_OF_FEATURE_MAX = 6;

/** The kinds of review that decide about a meter's total. */
export const TOTAL_REVIEW_KINDS: readonly Doc<"reviews">["kind"][] = [
  "late_usage",
  "closed_cycle_drift",
  ...PROVIDER_REVIEW_KINDS,
];
/** How many of a meter's newest reviews are read. A meter has at most one open review of each kind. */
const REVIEWS_READ_MAX = 50;

/**
 * The last total that was sent (lib/rules/metering/report-state.ts), and when the provider confirmed it.
 * `confirmedAtMs` is null until then.
 */
export const lastSentValidator = v.union(
  v.object({ totalUnits: v.number(), confirmedAtMs: v.union(v.number(), v.null()) }),
  v.null(),
);

export const meterSyncStatusValidator = v.union(...METER_SYNC_STATES.map((standing) => v.literal(standing)));

export const meterStatusRowValidator = v.object({
  id: v.string(),
  feature: v.string(),
  cycle: v.string(),
  cycleEndMs: v.number(),
  agreementId: v.union(v.string(), v.null()),
  /** The billing agreement's plan. Null if the meter has no agreement, or the provider named no plan. */
  planKey: v.union(v.string(), v.null()),
  price: v.union(v.object({ unitPrice: v.string(), currency: v.string() }), v.null()),
  /**
   * False if the account has no customer at a provider. `sent` and `reading` then refer to the local total, which
   * Holdfast stores instead of reporting it.
   */
  isAtProvider: v.boolean(),
  ledgerUnits: v.number(),
  /** The last total that the provider confirmed. */
  sent: v.union(v.object({ totalUnits: v.number(), atMs: v.number() }), v.null()),
  differenceUnits: v.union(v.number(), v.null()),
  sendError: v.union(v.string(), v.null()),
  /** Whether the provider may have applied a report that it did not confirm. */
  hasLostWrite: v.boolean(),
  /** Whether the status needs an operator, or Stripe's total lacks the usage that it accepted. */
  isProblem: v.boolean(),
  /** The meter's state after the last reconciliation. `atMs` is when that state was last seen. */
  reading: v.union(
    v.object({
      meterUnits: v.union(v.number(), v.null()),
      ledgerUnits: v.number(),
      status: evidenceStatusValidator,
      verdict: verdictValidator,
      error: v.union(v.string(), v.null()),
      atMs: v.number(),
    }),
    v.null(),
  ),
  standing: meterSyncStatusValidator,
});
export type MeterStatusRow = Infer<typeof meterStatusRowValidator>;

/**
 * The customer's view of a meter, which is the input of lib/rules/metering/proof.ts. It omits the provider's errors,
 * which only operators see.
 */
export const customerMeterViewValidator = v.object({
  isAtProvider: v.boolean(),
  standing: meterSyncStatusValidator,
  reading: v.union(
    v.object({
      foundUnits: v.union(v.number(), v.null()),
      meterUnits: v.union(v.number(), v.null()),
      ledgerUnits: v.number(),
      status: evidenceStatusValidator,
      atMs: v.number(),
      isSeenAgain: v.boolean(),
    }),
    v.null(),
  ),
});

export async function readCustomerMeterView(
  ctx: Reader,
  meter: Doc<"meters">,
  ledgerUnits: number,
): Promise<Infer<typeof customerMeterViewValidator>> {
  const account = await ctx.db.get(meter.accountId);
  const hasProvider = account !== null && (await isMeterAtProvider(ctx, meter, account));
  const place = { isAtProvider: hasProvider };
  const { standing, found, facts } = await loadStanding(ctx, meter, hasProvider, ledgerUnits);
  const { reading } = facts;
  // Without a provider, reconciliation reads only a total that Holdfast itself stores. Hide that result, because it
  // verifies nothing about a provider.
  if (!hasProvider || found === null || reading === null) return { ...place, standing, reading: null };
  return { ...place, standing, reading: { ...reading, foundUnits: found.providerUnits } };
}

/** Returns the account's meters that reconciliation covers, newest cycle first. */
export async function listMeterStatusRows(
  ctx: Reader,
  accountId: Id<"accounts">,
  nowMs: number,
): Promise<MeterStatusRow[]> {
  const account = await ctx.db.get(accountId);
  if (account === null) return [];
  const meters: Doc<"meters">[] = [];
  for (const feature of await meteredFeatures(ctx)) {
    const rows = await ctx.db
      .query("meters")
      .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId).eq("feature", feature))
      .order("desc")
      .take(METERS_OF_FEATURE_MAX);
    meters.push(...rows.filter(({ cycleEndMs }) => cycleEndMs > nowMs - RECONCILED_FOR_MS));
  }
  const newestFirst = meters.toSorted((a, b) => b.cycleEndMs - a.cycleEndMs);
  const reader = new AccountReader(ctx, account, nowMs);
  return await Promise.all(newestFirst.map((meter) => view(reader, meter)));
}

async function view(reader: AccountReader, meter: Doc<"meters">): Promise<MeterStatusRow> {
  const { ctx, account } = reader;
  const hasProvider = await isMeterAtProvider(ctx, meter, account);
  const { _id: id, feature, cycle, cycleEndMs, agreementId } = meter;
  const ledgerUnits = await ledgerUnitsOf(ctx, id);
  const { standing, found, facts, deltas } = await loadStanding(ctx, meter, hasProvider, ledgerUnits);
  const { reading, sent, sendError } = facts;
  const shown = found === null || reading === null ? null : shownReading(found, reading);
  const agreement = agreementId === null ? null : await findAgreement(ctx, agreementId);
  const planKey = agreement?.planKey ?? null;
  const identity = { id, feature, cycle, cycleEndMs, agreementId, planKey, isAtProvider: hasProvider };
  const newest = (await pricedLinesOf(reader, meter)).at(-1)?.price ?? null;
  const unitPrice = flatUnitPriceOf(newest);
  const price = newest === null || unitPrice === null ? null : { unitPrice, currency: newest.currency };
  // A partial read does not show the provider's whole total.
  const isUnknown = deltas?.isReadPartly && (reading?.status !== "proven" || needsAttention(standing));
  return {
    ...identity,
    price,
    ledgerUnits,
    differenceUnits: isUnknown ? null : differenceUnitsOf(facts),
    sent,
    sendError,
    hasLostWrite: facts.lostWriteAtMs !== null,
    isProblem: needsAttention(standing) || (deltas?.hasGap ?? false),
    reading: shown,
    standing,
  };
}

/** Loads a meter's report state, latest reconciliation result and reviews, and derives the meter's status. */
async function loadStanding(ctx: Reader, meter: Doc<"meters">, hasProvider: boolean, ledgerUnits: number) {
  const { confirmed, error, lastOutcome, pending, unsure } = await reportStateOf(ctx, meter._id);
  const found = await findLastReconciliation(ctx, meter._id);
  const deltas = await deltaStatusOf(ctx, meter);
  // A local total is on no invoice, so its reviews matter only once a run has found a difference.
  const review =
    hasProvider || found?.status === "needs_review" ? await reviewStateOf(ctx, meter, deltas) : null;
  const lostAtMs = unsure === null || unsure.isResultKnown ? null : unsure.sinceMs;
  const facts: MeterSyncFacts = {
    isMetered: meter.agreementId !== null,
    isAtProvider: hasProvider,
    ledgerUnits,
    sent: confirmed,
    sendError: lastOutcome === "failed" || lastOutcome === "unknown" ? (error ?? "no response") : null,
    lostWriteAtMs: pending !== null || deltas?.hasLostDelta ? Infinity : lostAtMs,
    reading: found === null ? null : readingOf(found),
    review,
    isUnsentAccepted:
      review === "decided" && (deltas?.isWaived || (await acceptedBeforeMs(ctx, meter._id)) !== null),
  };
  return { standing: meterSyncStateOf(facts), found, facts, deltas };
}

/**
 * Converts a stored reconciliation result to the meter's last known state. After a repair, the meter's total is the
 * value that was read back, whether or not that value is correct.
 */
function readingOf({
  readBackUnits,
  providerUnits,
  ledgerUnits,
  ...found
}: Doc<"evidence">): LastReconciliation {
  const { status, atMs, seenAtMs } = found;
  const meterUnits = readBackUnits ?? providerUnits;
  return { meterUnits, ledgerUnits, status, atMs: seenAtMs ?? atMs, isSeenAgain: seenAtMs !== undefined };
}

function shownReading({ verdict, error }: Doc<"evidence">, reading: LastReconciliation) {
  const { meterUnits, ledgerUnits, status, atMs } = reading;
  return { meterUnits, ledgerUnits, status, atMs, verdict, error };
}

/** Whether an operator has decided about the meter's difference, and no new review of it is open. */
export async function isDifferenceDecided(ctx: Reader, meter: Doc<"meters">): Promise<boolean> {
  return (await reviewStateOf(ctx, meter, await deltaStatusOf(ctx, meter))) === "decided";
}

async function reviewStateOf(
  ctx: Reader,
  meter: Doc<"meters">,
  deltas: DeltaStatus | null,
): Promise<MeterSyncFacts["review"]> {
  const reviews = await reviewsAbout(ctx, meter._id).order("desc").take(REVIEWS_READ_MAX);
  const statuses = reviews.flatMap(({ kind, status }) => (TOTAL_REVIEW_KINDS.includes(kind) ? status : []));
  if (statuses.includes("open")) return "open";
  return statuses.includes("decided") || deltas?.isWaived ? "decided" : null;
}
