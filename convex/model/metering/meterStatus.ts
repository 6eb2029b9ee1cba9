import { type Infer, v } from "convex/values";
import { unitPriceIn } from "../../../lib/rules/billing/prices";

import { lastSent } from "../../../lib/rules/metering/report-state";
import { type LastReading, STANDINGS, standingOf } from "../../../lib/rules/metering/standing";
import type { Doc, Id } from "../../_generated/dataModel";
import type { QueryCtx } from "../../_generated/server";
import { lastEvidence } from "../../lib/lookups";
import { meteredFeatures } from "../catalog/features";
import { findAgreement, ledgerUnitsOf, reportStateOf } from "../ledger/meterState";
import { evidenceStatusValidator, verdictValidator } from "../../tables/validators";
import { pricedLinesOf } from "../ledger/lines";
import { RECONCILED_FOR_MS } from "./reconcileScope";
import { AccountReader } from "../pricing/reader";
import { isMeterAtProvider, isShortfallWaived, PROVIDER_REVIEW_KINDS } from "../providers/meters";
import { newestReview } from "../reviews/reads";

/** A meter with its three numbers and what can be said of it now (lib/rules/metering/standing.ts), for operators. */

type Reader = Pick<QueryCtx, "db">;

/** Newest first, of each feature: the cycle under way, those that may still be late, and plan changes between. */
const METERS_OF_FEATURE_MAX = 6;

/** The total that was sent last (lib/rules/metering/report-state.ts), and when the provider confirmed it, if it did. */
export const lastSentValidator = v.union(
  v.object({ totalUnits: v.number(), confirmedAtMs: v.union(v.number(), v.null()) }),
  v.null(),
);

export const standingValidator = v.union(...STANDINGS.map((standing) => v.literal(standing)));

export const meterStandingValidator = v.object({
  id: v.string(),
  feature: v.string(),
  cycle: v.string(),
  cycleEndMs: v.number(),
  agreementId: v.union(v.string(), v.null()),
  /** The plan of the agreement; null without one, and where the provider named none. */
  planKey: v.union(v.string(), v.null()),
  price: v.union(v.object({ unitPrice: v.string(), currency: v.string() }), v.null()),
  /** False: the account has no customer there, and what is called sent and read is our own copy of the total. */
  isAtProvider: v.boolean(),
  ledgerUnits: v.number(),
  sent: lastSentValidator,
  sendError: v.union(v.string(), v.null()),
  /** What the last run left the meter at; `atMs` is when that was found last. */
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
  standing: standingValidator,
});
export type MeterStanding = Infer<typeof meterStandingValidator>;

/** What the account itself is told of one of its meters, for lib/rules/metering/proof.ts. Errors of the provider are for operators. */
export const meterProofValidator = v.object({
  isAtProvider: v.boolean(),
  standing: standingValidator,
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

export async function proofOf(
  ctx: Reader,
  meter: Doc<"meters">,
  ledgerUnits: number,
): Promise<Infer<typeof meterProofValidator>> {
  const account = await ctx.db.get(meter.accountId);
  const isThere = account !== null && (await isMeterAtProvider(ctx, meter, account));
  const place = { isAtProvider: isThere };
  const { standing, found, reading } = await stand(ctx, meter, isThere, ledgerUnits);
  // A copy of ours is no reading of the provider.
  if (!isThere || found === null || reading === null) return { ...place, standing, reading: null };
  return { ...place, standing, reading: { ...reading, foundUnits: found.providerUnits } };
}

/** The meters of an account that a run looks at, the newest cycle first. */
export async function metersOf(
  ctx: Reader,
  accountId: Id<"accounts">,
  nowMs: number,
): Promise<MeterStanding[]> {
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

async function view(reader: AccountReader, meter: Doc<"meters">): Promise<MeterStanding> {
  const { ctx, account } = reader;
  const isThere = await isMeterAtProvider(ctx, meter, account);
  const { _id: id, feature, cycle, cycleEndMs, agreementId } = meter;
  const ledgerUnits = await ledgerUnitsOf(ctx, id);
  const { standing, found, reading, sent, sendError } = await stand(ctx, meter, isThere, ledgerUnits);
  const shown = found === null || reading === null ? null : shownReading(found, reading);
  const agreement = agreementId === null ? null : await findAgreement(ctx, agreementId);
  const planKey = agreement?.planKey ?? null;
  const identity = { id, feature, cycle, cycleEndMs, agreementId, planKey, isAtProvider: isThere };
  const newest = (await pricedLinesOf(reader, meter)).at(-1)?.price ?? null;
  const unitPrice = unitPriceIn(newest);
  const price = newest === null || unitPrice === null ? null : { unitPrice, currency: newest.currency };
  return { ...identity, price, ledgerUnits, sent, sendError, reading: shown, standing };
}

/** What is known of a meter, and what follows from it. */
async function stand(
  ctx: Reader,
  { _id: meterId, agreementId }: Doc<"meters">,
  isThere: boolean,
  ledgerUnits: number,
) {
  const report = await reportStateOf(ctx, meterId);
  const { confirmed, error, lastOutcome } = report;
  const sendError = lastOutcome === "failed" || lastOutcome === "unknown" ? (error ?? "no response") : null;
  const found = await lastEvidence(ctx, meterId);
  const reading = found === null ? null : readingOf(found);
  const standing = standingOf({
    isMetered: agreementId !== null,
    isAtProvider: isThere,
    ledgerUnits,
    sent: confirmed,
    sendError,
    reading,
    isAccepted: found?.status === "needs_review" && (await isDecided(ctx, meterId)),
  });
  return { standing, found, reading, sent: lastSent(report), sendError };
}

/** A repair leaves the meter at what was read back, whether that was right or not. */
function readingOf({ readBackUnits, providerUnits, ledgerUnits, ...found }: Doc<"evidence">): LastReading {
  const { status, atMs, seenAtMs } = found;
  const meterUnits = readBackUnits ?? providerUnits;
  return { meterUnits, ledgerUnits, status, atMs: seenAtMs ?? atMs, isSeenAgain: seenAtMs !== undefined };
}

function shownReading({ verdict, error }: Doc<"evidence">, reading: LastReading) {
  const { meterUnits, ledgerUnits, status, atMs } = reading;
  return { meterUnits, ledgerUnits, status, atMs, verdict, error };
}

/** Whether a person has decided on what differs, and nothing new has been put before one. */
async function isDecided(ctx: Reader, subject: Id<"meters">): Promise<boolean> {
  let isSigned = false;
  for (const kind of ["late_usage", "closed_cycle_drift", ...PROVIDER_REVIEW_KINDS] as const) {
    if ((await newestReview(ctx, kind, subject, "open")) !== null) return false;
    isSigned ||= (await newestReview(ctx, kind, subject, "decided")) !== null;
  }
  return isSigned || (await isShortfallWaived(ctx, subject));
}
