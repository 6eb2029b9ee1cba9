import { v } from "convex/values";
import { must } from "../lib/shared/assert";
import { EMPTY_BREAKDOWN } from "../lib/usage/summary";
import { internal } from "./_generated/api";
import { internalMutation } from "./_generated/server";
import { accountSubject } from "./model/catalog/history";
import { eraseItems } from "./model/usage/quantities";
import { findLiveKeys } from "./lib/lookups";

export const experimental_reuseContext = true;

/**
 * A customer that was deleted, at the provider or by its own wish: nobody gets in any more, what the customer wrote is
 * erased, and what was counted stays.
 */

const BATCH = 200;
/** A summary has up to 500 labels. */
const SUMMARY_BATCH = 10;

export const revokeKeys = internalMutation({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }) => {
    const revokedAtMs = Date.now();
    const live = await findLiveKeys(ctx, accountId, BATCH);
    for (const { _id: id } of live) await ctx.db.patch(id, { revokedAtMs });
    if (live.length === BATCH) await ctx.scheduler.runAfter(0, internal.tombstone.revokeKeys, { accountId });
    return null;
  },
});

export const disableLinks = internalMutation({
  args: { accountId: v.id("accounts"), cursor: v.union(v.string(), v.null()) },
  returns: v.null(),
  handler: async (ctx, { accountId, cursor }) => {
    const { deletedAtMs } = must(await ctx.db.get(accountId), `account ${accountId} is gone`);
    const page = await ctx.db
      .query("links")
      .withIndex("by_account", (q) => q.eq("accountId", accountId))
      .paginate({ numItems: BATCH, cursor });
    for (const { _id: id, inactiveSinceMs, title, tags } of page.page) {
      if (inactiveSinceMs === null || title !== "" || tags !== undefined) {
        await ctx.db.patch(id, {
          inactiveSinceMs: inactiveSinceMs ?? deletedAtMs,
          title: "",
          tags: undefined,
        });
      }
    }
    if (!page.isDone) {
      const next = { accountId, cursor: page.continueCursor };
      await ctx.scheduler.runAfter(0, internal.tombstone.disableLinks, next);
    }
    return null;
  },
});

/** A reminder was written for one reader only. Its row stays, because its credit is in the books. */
export const eraseReminders = internalMutation({
  args: { accountId: v.id("accounts"), cursor: v.union(v.string(), v.null()) },
  returns: v.null(),
  handler: async (ctx, { accountId, cursor }) => {
    const page = await ctx.db
      .query("reminders")
      .withIndex("by_account", (q) => q.eq("accountId", accountId))
      .paginate({ numItems: BATCH, cursor });
    for (const { _id: id, text } of page.page) {
      if (text !== "") await ctx.db.patch(id, { text: "" });
    }
    if (!page.isDone) {
      const next = { accountId, cursor: page.continueCursor };
      await ctx.scheduler.runAfter(0, internal.tombstone.eraseReminders, next);
    }
    return null;
  },
});

/** A customer's earlier caps can name its members. */
export const eraseEarlierTerms = internalMutation({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }): Promise<null> => {
    const rows = await ctx.db
      .query("earlierTerms")
      .withIndex("by_subject", (q) => q.eq("subject", accountSubject(accountId)))
      .take(BATCH);
    for (const { _id } of rows) await ctx.db.delete(_id);
    if (rows.length === BATCH)
      await ctx.scheduler.runAfter(0, internal.tombstone.eraseEarlierTerms, { accountId });
    return null;
  },
});

/** Item ids can name people. */
export const eraseQuantities = internalMutation({
  args: { accountId: v.id("accounts") },
  returns: v.null(),
  handler: async (ctx, { accountId }): Promise<null> => {
    if (await eraseItems(ctx, accountId, BATCH))
      await ctx.scheduler.runAfter(0, internal.tombstone.eraseQuantities, { accountId });
    return null;
  },
});

/** Summaries outlast archived entries. A model's name is not personal, and older summaries have it only as a label. */
export const eraseSummaryLabels = internalMutation({
  args: { accountId: v.id("accounts"), cursor: v.union(v.string(), v.null()) },
  returns: v.null(),
  handler: async (ctx, { accountId, cursor }): Promise<null> => {
    const page = await ctx.db
      .query("usageSummaries")
      .withIndex("by_account_feature_cycle", (q) => q.eq("accountId", accountId))
      .paginate({ numItems: SUMMARY_BATCH, cursor });
    for (const { _id, dimension } of page.page) {
      if (dimension.startsWith("metadata.") && dimension !== "metadata.model")
        await ctx.db.patch(_id, EMPTY_BREAKDOWN);
    }
    if (!page.isDone) {
      const next = { accountId, cursor: page.continueCursor };
      await ctx.scheduler.runAfter(0, internal.tombstone.eraseSummaryLabels, next);
    }
    return null;
  },
});
