import { v } from "convex/values";
import {
  decideDrift,
  isPermanentlyMissing,
  DRIFT_READS_GAP_MS,
  repairEffects,
} from "../lib/rules/inbox/drift";
import { areWebhooksMissing, parseSilenceHours, SILENCE_HOURS_DEFAULT } from "../lib/rules/inbox/silence";
import { checkUnits } from "../lib/shared/units";
import { allowances } from "./model/accounts/allowances";
import { internal } from "./_generated/api";
import { internalMutation, internalQuery } from "./_generated/server";
import { customerState } from "./model/inbox/customerState";
import { providerPeriodValidator, recordPlanPrices } from "./model/ledger/agreements";
import { listUnreadMeters } from "./model/metering/earlierUsage";
import { checkProviderPeriod } from "./model/ledger/cycleAnchor";
import { writeEffects } from "./model/inbox/effects";
import { operatorQuery } from "./lib/functions";
import { refuse } from "./lib/refuse";
import { nextCursor } from "./lib/lookups";
import { deleteUnconfirmedDrift } from "./model/accounts/softDelete";
import {
  ACCOUNTS_PAGE,
  checkedAccountValidator,
  accountsPageValidator,
  toCheckedAccount,
  driftEvaluationValidator,
  recordPlanRepair,
  reviewMissedWebhooks,
  saveDriftEvidence,
  findUnconfirmedDrift,
  saveUnconfirmedDrift,
  newestFactStoredAtMs,
  missedWebhooksDecidedAtMs,
  lastWebhookArrivalMs,
} from "./model/inbox/driftFindings";
import { setReviewFinding } from "./model/reviews/findings";
import { entitlementsValidator } from "./tables/validators";

export const experimental_reuseContext = true;

/**
 * The drift check's transactions. They compare an account's stored plan with the plan read from the provider, and
 * detect missing webhooks.
 */

const LIST_LIMIT_MAX = 100;

/**
 * Returns the next accounts to check: those in `left`, which remain from an earlier page, or else the page at `cursor`.
 * The returned cursor is where to resume.
 */
export const listAccounts = internalQuery({
  args: { left: v.array(v.id("accounts")), cursor: v.union(v.string(), v.null()) },
  returns: accountsPageValidator,
  handler: async (ctx, { left, cursor }) => {
    if (left.length > 0) {
      const rows = await Promise.all(left.map((accountId) => ctx.db.get(accountId)));
      return { accounts: rows.flatMap((account) => toCheckedAccount(account) ?? []), cursor };
    }
    const page = await ctx.db
      .query("accounts")
      .withIndex("by_throw_away_customer", (q) => q.eq("isThrowAway", undefined).gt("customerId", null))
      .paginate({ numItems: ACCOUNTS_PAGE, cursor });
    const accounts = page.page.flatMap((account) => toCheckedAccount(account) ?? []);
    return { accounts, cursor: nextCursor(page) };
  },
});

/** Returns the account to check, or null if the billing provider does not manage it. */
export const accountOf = internalQuery({
  args: { accountId: v.id("accounts") },
  returns: v.union(checkedAccountValidator, v.null()),
  handler: async (ctx, { accountId }) => toCheckedAccount(await ctx.db.get(accountId)),
});

/**
 * Compares the plan read from the provider with the stored state, and writes the outcome. The stored state is loaded in
 * this transaction, because an event or another check may have changed it while the provider request was in flight.
 */
export const judge = internalMutation({
  args: {
    accountId: v.id("accounts"),
    reading: v.object({
      sentAtMs: v.number(),
      planKey: v.union(v.string(), v.null()),
      subscribedAtMs: v.union(v.number(), v.null()),
      inForceIds: v.array(v.string()),
    }),
    /** The start of the provider's current cycle, or null if the provider does not report it. */
    periodStartMs: v.union(v.number(), v.null()),
    period: v.optional(providerPeriodValidator),
    entitlements: v.optional(entitlementsValidator),
  },
  returns: driftEvaluationValidator,
  handler: async (ctx, { accountId, reading, entitlements, ...current }) => {
    const nowMs = Date.now();
    const account = await ctx.db.get(accountId);
    const before = {
      beforePlanKey: account?.planKey ?? "",
      providerPlanKey: reading.planKey,
      hasMoreToTell: false,
    };
    if (account === null || toCheckedAccount(account) === null)
      return { kind: "skipped" as const, ...before };
    // Record the prices here too, because the limit refresh never runs for customers who only use links.
    if (entitlements !== undefined)
      await recordPlanPrices(ctx, account, { ...reading, entitlements }, reading.sentAtMs);
    const isNewPeriod = await checkProviderPeriod(ctx, account, current, nowMs);
    const state = await customerState(ctx, account);
    const row = await findUnconfirmedDrift(ctx, accountId);
    const decision = decideDrift({
      accountId,
      state,
      factStoredAtMs: await newestFactStoredAtMs(ctx, accountId),
      freePlanKey: allowances().freePlanKey,
      reading,
      sighting: row,
      knownSinceMs: account.createdAtMs,
    });
    switch (decision.kind) {
      case "same": {
        if (row !== null && row.firstSentAtMs <= reading.sentAtMs) {
          await ctx.db.delete(row._id);
          await saveDriftEvidence(ctx, account, row, reading.sentAtMs, "gone", nowMs);
        }
        // Try again to read earlier usage, because it must count toward the limit even if no write is due.
        const hasUnreadMeter = (await listUnreadMeters(ctx, account, nowMs)).some(({ feature }) =>
          entitlements?.some(({ featureKey }) => featureKey === feature),
        );
        const hasMoreToTell = decision.hasAgreementChanges || isNewPeriod || hasUnreadMeter;
        return { kind: "same" as const, ...before, hasMoreToTell };
      }
      case "wait":
        if (row !== null && decision.dropsSighting) await ctx.db.delete(row._id);
        return { kind: "waiting" as const, ...before };
      case "sighted":
        await saveUnconfirmedDrift(ctx, accountId, row, decision.sighting);
        await ctx.scheduler.runAfter(DRIFT_READS_GAP_MS, internal.drift.checkOne, { accountId });
        return { kind: "sighted" as const, ...before };
      case "repair": {
        const effects = repairEffects(state, decision.facts, allowances());
        const after = (await writeEffects(ctx, account, effects, nowMs)) ?? account;
        if (row !== null) await ctx.db.delete(row._id);
        const { planKey } = reading;
        const firstSentAtMs = row?.firstSentAtMs ?? reading.sentAtMs;
        const found = { firstSentAtMs, planKey, endedAgreementIds: decision.endedAgreementIds };
        await saveDriftEvidence(ctx, account, found, reading.sentAtMs, "repaired", nowMs);
        await recordPlanRepair(ctx, account, after.planKey, decision, nowMs);
        return { kind: "repaired" as const, ...before, hasMoreToTell: true };
      }
    }
  },
});

/** Opens a review, at most once, for a customer that no longer exists at the provider. */
export const noteGone = internalMutation({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }) => {
    const nowMs = Date.now();
    const account = await ctx.db.get(accountId);
    if (account === null || toCheckedAccount(account) === null) return null;
    if (!isPermanentlyMissing(account.createdAtMs, nowMs)) return null;
    await deleteUnconfirmedDrift(ctx, accountId);
    await setReviewFinding(
      ctx,
      "customer_gone",
      { subject: accountId, accountId },
      { customerId: account.customerId },
      nowMs,
    );
    return null;
  },
});

/**
 * After a full run, opens a review if the provider's webhooks are disabled or appear to have stopped. A failed request
 * to the provider never counts as evidence of either.
 */
export const judgeWebhooks = internalMutation({
  args: {
    /** The latest subscription start that the provider reported for any customer. */
    newestSubscribedAtMs: v.union(v.number(), v.null()),
    /** Whether all of Holdfast's webhook endpoints at the provider are disabled. */
    isDisabled: v.boolean(),
  },
  returns: v.null(),
  handler: async (ctx, { newestSubscribedAtMs, isDisabled }) => {
    const nowMs = Date.now();
    if (isDisabled) {
      await reviewMissedWebhooks(ctx, null, { isDisabled }, nowMs);
      return null;
    }
    const hours = parseSilenceHours(process.env.HOLDFAST_WEBHOOK_SILENCE_HOURS) ?? SILENCE_HOURS_DEFAULT;
    const lastMs = await lastWebhookArrivalMs(ctx, nowMs);
    if (lastMs === null) return null;
    // Measure the time without webhooks from the last webhook. If an operator resolved this review later, measure from
    // then instead, because the operator has already acknowledged the earlier gap.
    const quietSinceMs = Math.max(lastMs, await missedWebhooksDecidedAtMs(ctx));
    if (!areWebhooksMissing(quietSinceMs, newestSubscribedAtMs, hours, nowMs)) return null;
    await reviewMissedWebhooks(ctx, null, { silentSince: new Date(lastMs).toISOString() }, nowMs);
    return null;
  },
});

const evidenceValidator = v.object({
  id: v.string(),
  accountId: v.string(),
  beforePlanKey: v.string(),
  providerPlanKey: v.union(v.string(), v.null()),
  endedAgreementIds: v.array(v.string()),
  firstSentAtMs: v.number(),
  secondSentAtMs: v.number(),
  /**
   * "gone" means that the plans no longer differed at the second read, or that a billing event had explained the
   * difference by then.
   */
  outcome: v.union(v.literal("repaired"), v.literal("gone")),
  atMs: v.number(),
});

/** Lists the drift evidence of one account or all accounts, newest first. */
export const list = operatorQuery({
  allowReadOnly: true,
  args: { accountId: v.optional(v.string()), cursor: v.union(v.string(), v.null()), limit: v.number() },
  returns: v.object({ evidence: v.array(evidenceValidator), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { accountId, cursor, limit }) => {
    if (checkUnits("limit", limit, { minimum: 1, maximum: LIST_LIMIT_MAX }) !== null) {
      refuse("invalid", `limit must be a whole number from 1 to ${LIST_LIMIT_MAX}`);
    }
    const id = accountId === undefined ? undefined : ctx.db.normalizeId("accounts", accountId);
    if (id === null) return { evidence: [], cursor: null };
    const rows = ctx.db.query("driftEvidence");
    const wanted = id === undefined ? rows : rows.withIndex("by_account", (q) => q.eq("accountId", id));
    const page = await wanted.order("desc").paginate({ numItems: limit, cursor });
    const evidence = page.page.map(({ _id, _creationTime, ...fields }) => ({ id: _id, ...fields }));
    return { evidence, cursor: nextCursor(page) };
  },
});
