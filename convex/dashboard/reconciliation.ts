import { type QueryStream, stream } from "convex-helpers/server/stream";
import { type Infer, v } from "convex/values";

import { BUILT_IN_FEATURES } from "../../lib/rules/billing/features";
import type { Doc, Id } from "../_generated/dataModel";
import type { QueryCtx } from "../_generated/server";
import { listFeatures } from "../model/catalog/features";
import { matchingAccounts } from "../model/dashboard/customerList";
import { findAccountsByIdOrEmail } from "../model/records/idSearch";
import { operatorQuery } from "../lib/functions";
import { readBoundedPage } from "../lib/pagination";
import {
  type MeterStatusRow,
  meterStatusRowValidator,
  listMeterStatusRows,
  TOTAL_REVIEW_KINDS,
} from "../model/metering/meterStatus";
import { RECONCILED_FOR_MS } from "../model/metering/reconcileScope";
import { hasEverHadProvider } from "../model/providers/meters";
import { anyContainsText, findLastReconciliation } from "../lib/lookups";
import { openReviewsOfKind } from "../model/reviews/reads";
import { findRun } from "../lib/runs";
import schema from "../schema";
import { accountName } from "../model/records/displayNames";

export const experimental_reuseContext = true;

/** Queries for the reconciliation screen: accounts with their meters, and the workers' runs. */

const PAGE = 10;
/**
 * The maximum number of accounts scanned per page, so a filtered page can be short and still have a next page. Each
 * account can have six meters of 64 counters, and a query can read at most 32,000 rows.
 */
const ACCOUNTS_READ_MAX = 50;
/** The accounts without a provider that one query can skip. With 50, a seller of 2,500 such accounts waits two seconds. */
const ACCOUNTS_SKIPPED_MAX = 500;
/** Limits for the list of differences: the findings read of each kind, and the accounts shown. */
const FINDINGS_READ_MAX = 100;
const DIFFERING_MAX = 10;
const RUNS_SHOWN = 10;
/** The maximum number of accounts counted for a run's progress. With more, no percentage is shown. */
const ACCOUNTS_COUNTED_MAX = 2_000;

/** The reconciliation results that mean a meter still differs from the ledger. */
const DIFFERING = [
  ...(["needs_review", "error", "waiting"] as const).flatMap((status) =>
    (["under_billed", "over_billed"] as const).map((verdict) => ({ status, verdict })),
  ),
  { status: "needs_review", verdict: "closed_cycle_drift" } as const,
];

/** The results that need an operator although no difference at a provider is known. */
const UNCHECKED = [
  { status: "unreadable", verdict: "unreadable" },
  { status: "error", verdict: "copy_differed" },
] as const;

/**
 * Filters the accounts by the state of their meters:
 * - `at_provider`: is reported to a provider.
 * - `trouble`: needs an operator.
 * - `unproven`: not read from the provider since the ledger changed.
 * - `differs`: still differed from the ledger after the last check, or differs because its reports fail.
 */
const onlyValidator = v.union(
  v.literal("at_provider"),
  v.literal("trouble"),
  v.literal("unproven"),
  v.literal("repaired"),
  v.literal("differs"),
);

const accountFields = { id: v.string(), name: v.string(), email: v.union(v.string(), v.null()) };
const accountValidator = v.object({ ...accountFields, meters: v.array(meterStatusRowValidator) });

/** Lists the accounts that have a meter, newest first. */
export const accounts = operatorQuery({
  allowReadOnly: true,
  args: {
    only: v.optional(onlyValidator),
    /**
     * The search text. It is tried as an exact id (idSearch.ts), then as the start of a search term, and then as any
     * part of the name or email.
     */
    text: v.optional(v.string()),
    cursor: v.union(v.string(), v.null()),
  },
  returns: v.object({ accounts: v.array(accountValidator), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { only, text, cursor }) => {
    const nowMs = Date.now();
    const wantedMeters = async (id: Id<"accounts">) =>
      (await listMeterStatusRows(ctx, id, nowMs)).filter((meter) => isWanted(meter, only));
    const named = await findAccountsByIdOrEmail(ctx, text);
    if (named.length > 0) {
      const shown = [];
      for (const row of named) {
        const { _id: id, email } = row;
        const meters = await wantedMeters(id);
        if (meters.length > 0) shown.push({ id, name: accountName(row), email, meters });
      }
      return { accounts: shown, cursor: null };
    }
    const all = stream(ctx.db, schema)
      .query("accounts")
      .withIndex("by_throw_away", (q) => q.eq("isThrowAway", undefined))
      .order("desc");
    const indexed = text?.trim() ? matchingAccounts(ctx, text) : null;
    const isIndexed = indexed !== null && (await indexed.first()) !== null;
    const candidates: QueryStream<Doc<"accounts">> = isIndexed
      ? indexed
      : all.filterWith(
          async ({ source, name, email }) => source !== "lab" && anyContainsText([name, email], text),
        );
    if (only === "at_provider") {
      const withProvider = candidates.filterWith((row) => hasEverHadProvider(ctx, row));
      const ahead = await readBoundedPage(withProvider, {
        cursor,
        numItems: 1,
        maximumRowsRead: ACCOUNTS_SKIPPED_MAX,
      });
      if (ahead.rows.length === 0) return { accounts: [], cursor: ahead.cursor };
    }
    const rows = candidates.map(async (row) => {
      const meters = await wantedMeters(row._id);
      return meters.length === 0 ? null : { id: row._id, name: accountName(row), email: row.email, meters };
    });
    const page = await readBoundedPage(rows, {
      cursor,
      numItems: PAGE,
      maximumRowsRead: await accountsPerQuery(ctx),
    });
    return { accounts: page.rows, cursor: page.cursor };
  },
});

/**
 * Returns how many accounts one query can read. Each custom feature adds meters to every account, so more features mean
 * fewer accounts.
 */
async function accountsPerQuery(ctx: Pick<QueryCtx, "db">): Promise<number> {
  return Math.floor((ACCOUNTS_READ_MAX * BUILT_IN_FEATURES.length) / (await listFeatures(ctx)).length);
}

/**
 * Lists the accounts whose meter still differed from the ledger after the last check, or could not be read, repaired
 * or reported, or has an open review, unless an operator has accepted the difference.
 */
export const differences = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.object({ accounts: v.array(accountValidator), hasMore: v.boolean() }),
  handler: async (ctx) => {
    const findings: { accountId: Id<"accounts">; rank: number }[] = [];
    for (const { status, verdict } of [...DIFFERING, ...UNCHECKED]) {
      const rows = ctx.db
        .query("evidence")
        .withIndex("by_finding", (q) => q.eq("status", status).eq("verdict", verdict));
      let rank = 0;
      for (const { _id, meterId, accountId } of await rows.order("desc").take(FINDINGS_READ_MAX))
        if ((await findLastReconciliation(ctx, meterId))?._id === _id)
          findings.push({ accountId, rank: rank++ });
    }
    for (const outcome of ["failed", "unknown"] as const) {
      const rows = ctx.db.query("reports").withIndex("by_outcome", (q) => q.eq("state.lastOutcome", outcome));
      let rank = 0;
      for (const { meterId } of await rows.order("desc").take(FINDINGS_READ_MAX)) {
        const meter = await ctx.db.get(meterId);
        // A meter that closed after a failure keeps that outcome forever.
        if (meter !== null && meter.cycleEndMs > Date.now() - RECONCILED_FOR_MS)
          findings.push({ accountId: meter.accountId, rank: rank++ });
      }
    }
    for (const kind of TOTAL_REVIEW_KINDS) {
      const reviews = await openReviewsOfKind(ctx, kind).order("desc").take(FINDINGS_READ_MAX);
      for (const [rank, { accountId }] of reviews.entries())
        if (accountId !== null) findings.push({ accountId, rank });
    }
    const shown = [];
    // Take findings from each kind in turn. Accepted findings are kept forever, so one kind could otherwise use up the
    // reads.
    const left = [...new Set(findings.toSorted((a, b) => a.rank - b.rank).map(({ accountId }) => accountId))];
    for (
      let reads = (await accountsPerQuery(ctx)) / 2;
      reads > 0 && shown.length < DIFFERING_MAX;
      reads -= 1
    ) {
      const id = left.shift();
      const row = id === undefined ? null : await ctx.db.get(id);
      if (row === null) break;
      const meters = (await listMeterStatusRows(ctx, row._id, Date.now())).filter(
        (meter) => isWanted(meter, "differs") || isWanted(meter, "trouble"),
      );
      if (meters.length > 0) shown.push({ id: row._id, name: accountName(row), email: row.email, meters });
    }
    return { accounts: shown, hasMore: left.length > 0 };
  },
});

function isWanted(
  { standing, reading, isAtProvider, isProblem, differenceUnits }: MeterStatusRow,
  only: Infer<typeof onlyValidator> | undefined,
): boolean {
  if (only === undefined) return true;
  if (only === "at_provider") return isAtProvider;
  if (only === "differs" && (standing === "failing" || standing === "needs_review"))
    return isAtProvider && differenceUnits !== 0;
  if (only === "differs")
    return (
      isAtProvider &&
      DIFFERING.some(({ status, verdict }) => status === reading?.status && verdict === reading.verdict) &&
      standing !== "accepted" &&
      standing !== "proven"
    );
  if (only === "trouble") return isProblem;
  if (only === "repaired") return standing === "repaired";
  return standing === "confirmed" || standing === "on_its_way";
}

/** Returns one account with its meters, or null if the account does not exist. */
export const account = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string() },
  returns: v.union(accountValidator, v.null()),
  handler: async (ctx, { accountId }) => {
    const id = ctx.db.normalizeId("accounts", accountId);
    const row = id === null ? null : await ctx.db.get(id);
    if (row === null) return null;

    return {
      id: row._id,
      name: accountName(row),
      email: row.email,
      meters: await listMeterStatusRows(ctx, row._id, Date.now()),
    };
  },
});

const countsValidator = v.record(v.string(), v.number());

/** Returns a worker's run in progress, if any, and the outcomes of its recent runs, newest first. */
export const runs = operatorQuery({
  allowReadOnly: true,
  args: { name: v.union(v.literal("reconciler"), v.literal("drift"), v.literal("audit")) },
  returns: v.object({
    running: v.union(
      v.object({ startedAtMs: v.number(), progressAtMs: v.number(), counts: countsValidator }),
      v.null(),
    ),
    lastGoodAtMs: v.union(v.number(), v.null()),
    ended: v.array(
      v.object({
        id: v.string(),
        status: v.union(v.literal("good"), v.literal("failed")),
        startedAtMs: v.number(),
        finishedAtMs: v.number(),
        counts: countsValidator,
      }),
    ),
  }),
  handler: async (ctx, { name }) => {
    const row = await findRun(ctx, name);
    const ended = await ctx.db
      .query("runHistory")
      .withIndex("by_name", (q) => q.eq("name", name))
      .order("desc")
      .take(RUNS_SHOWN);
    return {
      running: row?.status === "running" ? progressOf(row) : null,
      lastGoodAtMs: row?.lastGoodAtMs ?? null,
      ended: ended.map(({ _id: id, status, startedAtMs, finishedAtMs, counts }) => {
        return { id, status, startedAtMs, finishedAtMs, counts };
      }),
    };
  },
});

function progressOf({ lastStartedAtMs: startedAtMs, progressAtMs = startedAtMs, counts }: Doc<"runs">) {
  return { startedAtMs, progressAtMs, counts };
}

/** Returns how many accounts a full run checks, or null if there are more than `ACCOUNTS_COUNTED_MAX`. */
export const accountCount = operatorQuery({
  allowReadOnly: true,
  args: {},
  returns: v.union(v.number(), v.null()),
  handler: async (ctx) => {
    const rows = await ctx.db
      .query("accounts")
      .withIndex("by_throw_away", (q) => q.eq("isThrowAway", undefined))
      .take(ACCOUNTS_COUNTED_MAX + 1);
    return rows.length > ACCOUNTS_COUNTED_MAX ? null : rows.filter(({ source }) => source !== "lab").length;
  },
});
