import { v } from "convex/values";
import { mergeAgreementList } from "../lib/rules/ledger/agreement-list";
import { earliestAffectedMs } from "../lib/rules/ledger/meter";
import { must } from "../lib/shared/assert";
import { internal } from "./_generated/api";
import { internalMutation, internalQuery } from "./_generated/server";
import { pagedMutation } from "./lib/background";
import {
  followProviderPeriod,
  isReadForMeterOnly,
  saveMissingPeriod,
} from "./model/customers/providerPeriod";
import { freezeAnchor, needsAnchorFromProvider, setAnchorFromSubscription } from "./model/ledger/cycleAnchor";
import { agreementsOf } from "./lib/lookups";
import { queueReopenedMeters } from "./model/ledger/meters";
import { findAgreement } from "./model/ledger/meterState";
import {
  listedAgreementValidator,
  accountProviderValidator,
  providerPeriodValidator,
  unreadMeterValidator,
  agreementsFromEvents,
  reassignEntryBatch,
} from "./model/ledger/agreements";
import { recordEarlierTotal } from "./model/metering/earlierTotals";
import { listUnreadMeters } from "./model/metering/earlierUsage";
import { queueCustomerRollup } from "./model/records/customerIndex";

export const experimental_reuseContext = true;

/**
 * Stores the billing agreements (subscriptions) that the provider lists. The list has no start times, so usage recorded
 * after an agreement starts but before Holdfast learns of it goes to the wrong meter. Pairs of correcting entries then
 * move that usage to the right meter, in bounded batches. Each batch schedules the next, so a crash cannot leave the
 * work permanently unfinished.
 */

export const providerOf = internalQuery({
  args: { accountId: v.id("accounts") },
  returns: accountProviderValidator,
  handler: async (ctx, { accountId }) => {
    const account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
    const { provider, source } = account;
    return { provider, isLab: source === "lab", isAnchorOpen: needsAnchorFromProvider(account) };
  },
});

export const learn = internalMutation({
  args: {
    accountId: v.id("accounts"),
    sentAtMs: v.number(),
    listed: v.array(listedAgreementValidator),
    /** The start of the provider's cycles, or null if the provider did not report it. */
    anchorMs: v.union(v.number(), v.null()),
    period: v.optional(providerPeriodValidator),
    dueMeterId: v.optional(v.id("meters")),
  },
  returns: v.array(unreadMeterValidator),
  handler: async (ctx, { accountId, sentAtMs, listed, anchorMs, period, dueMeterId }) => {
    const stored = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
    // Ignore the list if the account was merged into another while the request was in flight. The surviving account
    // makes its own request.
    if (stored.mergedIntoAccountId !== null) return [];
    // Set the cycle anchor before moving any usage between meters, because each meter's cycle is counted from that
    // time.
    let account = await setAnchorFromSubscription(ctx, stored, anchorMs);
    const all = account.source === "lab" ? [] : await agreementsOf(ctx, accountId);
    // Compare only the billing agreements with the account's own provider, because the list does not include Stripe's.
    const known = all.filter(({ provider }) => provider === undefined);
    // If the cycle anchor is still unconfirmed, freeze the one that a billing event set.
    // No better one will arrive if the provider lists billing agreements without a cycle start, or if all
    // agreements have ended and are no longer listed.
    const haveEnded =
      known.length > 0 && known.every(({ untilMs }) => untilMs !== null && untilMs <= sentAtMs);
    if (needsAnchorFromProvider(account) && (listed.length > 0 || haveEnded)) {
      account = await freezeAnchor(ctx, account, Date.now());
    }
    const noneAtMs = account.noAgreementAtMs ?? null;
    const changes = mergeAgreementList(
      known,
      listed,
      sentAtMs,
      await agreementsFromEvents(ctx, account),
      noneAtMs,
    );
    for (const span of changes.spans) {
      const row = await findAgreement(ctx, span.agreementId);
      if (row === null) {
        await ctx.db.insert("agreements", { accountId, ...span });
        continue;
      }
      await ctx.db.patch(row._id, { untilMs: span.untilMs, planKey: span.planKey ?? row.planKey });
      if (row.untilMs !== span.untilMs || row.planKey !== (span.planKey ?? row.planKey))
        await queueCustomerRollup(ctx, accountId);
      await queueReopenedMeters(ctx, row, span.untilMs, Date.now());
    }
    if (changes.isNoneInForce && sentAtMs > (noneAtMs ?? 0)) {
      await ctx.db.patch(accountId, { noAgreementAtMs: sentAtMs });
    }
    let { changedFromMs } = changes;
    if (period === undefined) await saveMissingPeriod(ctx, account, listed, sentAtMs);
    else if (
      !(await isReadForMeterOnly(ctx, account, period, dueMeterId, Date.now())) &&
      (await followProviderPeriod(ctx, account, period, Date.now()))
    ) {
      account = must(await ctx.db.get(accountId), `account ${accountId} is missing`);
      changedFromMs = Math.min(changedFromMs ?? Infinity, period.startMs);
    }
    if (changedFromMs !== null) {
      const fromMs = earliestAffectedMs(changedFromMs);
      const next = await reassignEntryBatch(ctx, account, { fromMs, at: null, cursor: null });
      if (next !== null)
        await ctx.scheduler.runAfter(0, internal.agreements.move, { accountId: account._id, ...next });
    }
    return await listUnreadMeters(ctx, account, Date.now(), dueMeterId);
  },
});

/** Records the usage that the seller reported to a meter itself. */
export const adoptTotal = internalMutation({
  args: {
    meter: unreadMeterValidator,
    totalUnits: v.union(v.number(), v.null()),
    untilMs: v.number(),
    replacedAtMs: v.optional(v.number()),
  },
  returns: v.union(v.string(), v.null()),
  handler: (ctx, total) => recordEarlierTotal(ctx, total, Date.now()),
});

export const move = pagedMutation("agreements:move", {
  args: {
    accountId: v.id("accounts"),
    fromMs: v.number(),
    at: v.union(v.object({ feature: v.string(), cycle: v.string() }), v.null()),
    cursor: v.union(v.string(), v.null()),
  },
  async page(ctx, { accountId, ...checkpoint }) {
    // The account can be missing, because a lab's account is deleted together with its lab run.
    const account = await ctx.db.get(accountId);
    const next = account && (await reassignEntryBatch(ctx, account, checkpoint));
    return next && { accountId, ...next };
  },
});
