import { stream } from "convex-helpers/server/stream";
import { v } from "convex/values";
import { claimAlert, settleAlert } from "../lib/webhooks/delivery";
import { must } from "../lib/shared/assert";
import { isDue } from "../lib/shared/due";
import { internal } from "./_generated/api";
import type { Id } from "./_generated/dataModel";
import { internalMutation, internalQuery } from "./_generated/server";
import { operatorQuery } from "./lib/functions";
import { checkPageSize, livePage } from "./lib/pagination";
import schema from "./schema";
import { internalAction } from "./lib/conflictRetry";
import { withRun } from "./lib/runs";
import { waitingAlerts } from "./model/alerts/queue";
import { attempt, claimedValidator, progressOf } from "./model/alerts/delivery";

/**
 * Tells the people who run this that something waits for them: one message to HOLDFAST_ALERT_URL for every new review,
 * signed, and tried again for a while. It may arrive more than once; its id stays the same.
 */

/** Due alerts that one run takes up. More than that at once is a flood that nobody reads. */
const DUE_MAX = 20;

/** One attempt, if it is due. */
export const send = internalAction({
  args: { alertId: v.id("alerts") },
  returns: v.null(),
  handler: async (ctx, { alertId }) => {
    await attempt(ctx, alertId);
    return null;
  },
});

/** The first attempt of one event, to each of its endpoints. */
export const sendAll = internalAction({
  args: { alertIds: v.array(v.id("alerts")) },
  returns: v.null(),
  handler: async (ctx, { alertIds }) => {
    await Promise.all(alertIds.map((alertId) => attempt(ctx, alertId)));
    return null;
  },
});

/** By cron: attempts whose sender died, and those whose scheduled call was lost. */
export const run = internalAction({
  args: {},
  returns: v.null(),
  handler: async (ctx) => {
    const work = async () => {
      const due: Id<"alerts">[] = await ctx.runQuery(internal.alerts.listDue, { nowMs: Date.now() });
      await Promise.all(due.map((alertId) => attempt(ctx, alertId)));
      return { due: due.length };
    };
    await withRun(ctx, "alerts", work, async () =>
      (await ctx.runQuery(internal.alerts.isTurnedDown, {})) ? "failed" : "good",
    );
    return null;
  },
});

/** Whether an alert waits that the address did not take when it was tried. */
export const isTurnedDown = internalQuery({
  args: {},
  returns: v.boolean(),
  handler: async (ctx) => {
    const waiting = await ctx.db
      .query("alerts")
      .withIndex("by_endpoint_status", (q) => q.eq("endpointId", undefined).eq("status", "waiting"))
      .take(DUE_MAX);
    return waiting.some(({ error }) => error !== null);
  },
});

export const listDue = internalQuery({
  args: { nowMs: v.number() },
  returns: v.array(v.id("alerts")),
  handler: async (ctx, { nowMs }) => {
    const waiting = await waitingAlerts(ctx).take(DUE_MAX);
    const due = waiting.filter(({ nextAttemptAtMs }) =>
      isDue(must(nextAttemptAtMs, "a pending alert has no next attempt time"), nowMs),
    );
    return due.map(({ _id }) => _id);
  },
});

/** Takes an alert for one attempt; null when it is not due, is being sent, or is given up. */
export const claim = internalMutation({
  args: { alertId: v.id("alerts") },
  returns: v.union(claimedValidator, v.null()),
  handler: async (ctx, { alertId }) => {
    const row = must(await ctx.db.get(alertId), `alert ${alertId} is gone`);
    const result = claimAlert(progressOf(row), Date.now());
    if (result.kind === "not_due") return null;
    const endpoint = row.endpointId === undefined ? undefined : await ctx.db.get(row.endpointId);
    if (endpoint === null) {
      await ctx.db.patch(alertId, {
        status: "given_up",
        nextAttemptAtMs: null,
        error: "The endpoint was deleted, and its pending deliveries will not be sent",
      });
      return null;
    }
    await ctx.db.patch(alertId, result.progress);
    if (result.kind === "given_up") return null;
    const { kind, subject, detail, createdAtMs } = row;
    return {
      id: alertId,
      kind,
      subject,
      detail,
      createdAtMs,
      attempt: result.progress.attempts,
      endpoint: endpoint && { url: endpoint.url, secret: endpoint.secret },
    };
  },
});

export const settle = internalMutation({
  args: { alertId: v.id("alerts"), attempt: v.number(), error: v.union(v.string(), v.null()) },
  returns: v.null(),
  handler: async (ctx, { alertId, attempt: number, error }) => {
    const row = must(await ctx.db.get(alertId), `alert ${alertId} is gone`);
    const progress = settleAlert(progressOf(row), number, error, Date.now());
    if (progress === null) return null;
    await ctx.db.patch(alertId, progress);
    const { nextAttemptAtMs } = progress;
    if (nextAttemptAtMs !== null)
      await ctx.scheduler.runAt(nextAttemptAtMs, internal.alerts.send, { alertId });
    return null;
  },
});

const statusValidator = v.union(v.literal("waiting"), v.literal("sent"), v.literal("given_up"));

const alertValidator = v.object({
  id: v.string(),
  kind: v.string(),
  subject: v.string(),
  detail: v.string(),
  status: statusValidator,
  attempts: v.number(),
  nextAttemptAtMs: v.union(v.number(), v.null()),
  error: v.union(v.string(), v.null()),
  createdAtMs: v.number(),
  sentAtMs: v.union(v.number(), v.null()),
});

/** Newest first; with a status only those. */
export const list = operatorQuery({
  args: {
    status: v.optional(statusValidator),
    cursor: v.union(v.string(), v.null()),
    limit: v.number(),
  },
  returns: v.object({
    /** Whether anybody is told at all: an address is set. */
    isConfigured: v.boolean(),
    alerts: v.array(alertValidator),
    cursor: v.union(v.string(), v.null()),
  }),
  handler: async (ctx, { status, cursor, limit }) => {
    checkPageSize(limit);
    const all = stream(ctx.db, schema).query("alerts");
    const wanted =
      status === undefined
        ? all.withIndex("by_endpoint", (q) => q.eq("endpointId", undefined))
        : all.withIndex("by_endpoint_status", (q) => q.eq("endpointId", undefined).eq("status", status));
    const page = await livePage(wanted.order("desc"), { numItems: limit, cursor });
    const alerts = page.rows.map(({ _id: id, _creationTime, ...fields }) => ({ id, ...fields }));
    const isConfigured = (process.env.HOLDFAST_ALERT_URL ?? "") !== "";
    return { isConfigured, alerts, cursor: page.cursor };
  },
});
