import { v } from "convex/values";
import { accountMutation, accountQuery, operatorMutation, operatorQuery } from "./lib/functions";
import { eventStatusValidator } from "./tables/inboxValidators";
import {
  CUSTOMER_ACTOR,
  eventViewValidator,
  detailValidator,
  replayResultValidator,
  viewEventDetail,
  queueReplay,
  findEvent,
  checkListLimit,
  viewPage,
} from "./model/inbox/eventViews";
import { dismissEvent } from "./model/inbox/storedEvents";

export const experimental_reuseContext = true;

/** Lets customers and operators view and replay stored billing events. */

const pageValidator = v.object({
  events: v.array(eventViewValidator),
  cursor: v.union(v.string(), v.null()),
});

const listArgs = { cursor: v.union(v.string(), v.null()), limit: v.number() };

/** Newest first. */
export const list = accountQuery({
  scope: "usage:read",
  args: listArgs,
  returns: pageValidator,
  handler: async (ctx, { cursor, limit }) => {
    checkListLimit(limit);
    const page = await ctx.db
      .query("inboxEvents")
      .withIndex("by_account", (q) => q.eq("accountId", ctx.principal.accountId))
      .order("desc")
      .paginate({ numItems: limit, cursor });
    return viewPage(page);
  },
});

/** Lists all events, or those with the given status, newest first. */
export const listAll = operatorQuery({
  allowReadOnly: true,
  args: { ...listArgs, status: v.optional(eventStatusValidator) },
  returns: pageValidator,
  handler: async (ctx, { cursor, limit, status }) => {
    checkListLimit(limit);
    const query =
      status === undefined
        ? ctx.db.query("inboxEvents")
        : ctx.db.query("inboxEvents").withIndex("by_status", (q) => q.eq("status", status));
    return viewPage(await query.order("desc").paginate({ numItems: limit, cursor }));
  },
});

/** Returns one event with its body and its newest receipts. */
export const get = operatorQuery({
  allowReadOnly: true,
  args: { id: v.string() },
  returns: v.union(detailValidator, v.null()),
  handler: async (ctx, { id }) => {
    const row = await findEvent(ctx, id);
    return row === null ? null : await viewEventDetail(ctx, row);
  },
});

/**
 * Queues one of the account's events again. The usual duplicate checks apply, so replaying an applied event changes
 * nothing.
 */
export const replay = accountMutation({
  scope: "events:replay",
  args: { id: v.string() },
  returns: replayResultValidator,
  handler: async (ctx, { id }) => {
    const row = await findEvent(ctx, id);
    // Report another account's event as not found.
    if (row === null || row.accountId !== ctx.principal.accountId) return { kind: "not_found" as const };
    return await queueReplay(ctx, row, "customer", CUSTOMER_ACTOR);
  },
});

export const replayAny = operatorMutation({
  args: { id: v.string() },
  returns: replayResultValidator,
  handler: async (ctx, { id }) => {
    const row = await findEvent(ctx, id);
    return row === null ? { kind: "not_found" as const } : await queueReplay(ctx, row, "operator", ctx.actor);
  },
});

/** Ends a failed or quarantined event without applying it. Returns false if there is no such event. */
export const dismiss = operatorMutation({
  args: { id: v.string() },
  returns: v.boolean(),
  handler: async (ctx, { id }) => {
    const row = await findEvent(ctx, id);
    if (row?.status !== "dead" && row?.status !== "quarantined") return false;
    await dismissEvent(ctx, row, ctx.actor, Date.now());
    return true;
  },
});
