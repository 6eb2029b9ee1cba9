import { type Infer, type ObjectType, v } from "convex/values";

import { FEATURE_TOKENS } from "../lib/rules/billing/features";
import { cycleAt } from "../lib/rules/billing/cycle";
import { usageOf } from "../lib/rules/ledger/parts";
import { lastSent } from "../lib/rules/metering/report-state";
import { unitsByDay } from "../lib/rules/ledger/units-by-day";
import type { Id } from "./_generated/dataModel";
import type { QueryCtx } from "./_generated/server";
import { accountQuery, operatorQuery } from "./lib/functions";
import { findAccount } from "./lib/lookups";
import { meteredFeatures } from "./model/catalog/features";
import { findAgreement, ledgerSumOf, reportStateOf } from "./model/ledger/meterState";
import { lastSentValidator, meterProofValidator, proofOf } from "./model/metering/meterStatus";
import { archivedBeforeMs, cutFields } from "./model/records/archiveCut";

export const experimental_reuseContext = true;

/** Usage over a cycle, for its chart, and the meters that it is billed by. */

/** Of one feature and cycle; each change of the agreement makes one more. */
const METERS_MAX = 20;

/** A third of what a query may read. So many jobs never end at one instant. */
const ROWS_MAX = 5_000;

const spanArgs = {
  cycle: v.object({ name: v.string(), startMs: v.number() }),
  feature: v.optional(v.string()),
  fromMs: v.number(),
  /** Null for all that come. */
  untilMs: v.union(v.number(), v.null()),
};

const daysValidator = v.object({
  /** Units that were settled; days without any are left out. */
  days: v.array(v.object({ day: v.number(), units: v.number() })),
  nextFromMs: v.union(v.number(), v.null()),
  ...cutFields,
});

/**
 * Days are of 24 hours from `startMs`. Asked for by spans, because those that are over hardly ever change: a chart that is
 * open reads them once, and at each settled job only the day under way. Of a span that needs too many rows the first ones
 * are added up, and `nextFromMs` says where to go on.
 */
export const byDay = accountQuery({
  scope: "usage:read",
  args: spanArgs,
  returns: daysValidator,
  handler: (ctx, span) => readDays(ctx, ctx.principal.accountId, span),
});

/** The same for any account. */
export const byDayOfAccount = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.string(), ...spanArgs },
  returns: daysValidator,
  handler: async (ctx, { accountId, ...span }) => {
    const account = await findAccount(ctx, accountId);
    return account === null ? { days: [], nextFromMs: null } : await readDays(ctx, account._id, span);
  },
});

async function readDays(
  ctx: QueryCtx,
  accountId: Id<"accounts">,
  { cycle: { name, startMs }, fromMs, untilMs, feature = FEATURE_TOKENS }: ObjectType<typeof spanArgs>,
): Promise<Infer<typeof daysValidator>> {
  const rows = await ctx.db
    .query("entries")
    .withIndex("by_account_feature_cycle", (q) =>
      q
        .eq("accountId", accountId)
        .eq("feature", feature)
        .eq("cycle", name)
        .gte("atMs", fromMs)
        .lt("atMs", untilMs ?? Infinity),
    )
    .take(ROWS_MAX + 1);
  const { days, nextFromMs } = unitsByDay(
    rows.map((row) => ({ atMs: row.atMs, units: usageOf(row) })),
    startMs,
    ROWS_MAX,
  );
  return { days: [...days], nextFromMs, archivedBeforeMs: await archivedBeforeMs(ctx, fromMs) };
}

/**
 * The meters of the cycle under way, clicks first: the ledger's total, the last total sent, and what a reading of the
 * provider's meter has proven of it. The account has none for a feature of which nothing was counted.
 */
export const meters = accountQuery({
  scope: "usage:read",
  args: {
    /** The end of the cycle as the caller knew it, once it has passed: nothing else makes a live query run again. */
    afterMs: v.optional(v.number()),
  },
  returns: v.object({
    cycle: v.object({ name: v.string(), endMs: v.number() }),
    meters: v.array(
      v.object({
        id: v.string(),
        feature: v.string(),
        /** Null without an agreement, or with one whose plan is not known. */
        planKey: v.union(v.string(), v.null()),
        ledgerUnits: v.number(),
        sent: lastSentValidator,
        ...meterProofValidator.fields,
      }),
    ),
  }),
  handler: async (ctx) => {
    const { account, accountId } = ctx.principal;
    const { name, endMs } = cycleAt(account, Date.now());
    const shown = [];
    for (const feature of await meteredFeatures(ctx)) {
      const rows = await ctx.db
        .query("meters")
        .withIndex("by_account_feature_cycle", (q) =>
          q.eq("accountId", accountId).eq("feature", feature).eq("cycle", name),
        )
        .take(METERS_MAX);
      for (const meter of rows) {
        const { _id: id, agreementId } = meter;
        const ledgerUnits = Number(await ledgerSumOf(ctx, id));
        const proof = await proofOf(ctx, meter, ledgerUnits);
        const agreement = agreementId === null ? null : await findAgreement(ctx, agreementId);
        // What an account without a customer there has is a copy of ours, to which nothing is sent.
        const sent = proof.isAtProvider ? lastSent(await reportStateOf(ctx, id)) : null;
        shown.push({ id, feature, planKey: agreement?.planKey ?? null, ledgerUnits, sent, ...proof });
      }
    }
    return { cycle: { name, endMs }, meters: shown };
  },
});
