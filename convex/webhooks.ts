import { stream } from "convex-helpers/server/stream";
import { v } from "convex/values";
import { operatorMutation, operatorQuery } from "./lib/functions";
import { refuse } from "./lib/refuse";
import { checkPageSize, readBoundedPage } from "./lib/pagination";
import {
  addEndpoint,
  changeEndpoint,
  deliveryValidator,
  endpointArgs,
  endpointChangeArgs,
  endpointDetails,
  endpointValidator,
  queueTestEvent,
  requeueDelivery,
  requireEndpoint,
  viewDelivery,
  viewEndpoint,
} from "./model/records/webhooks/endpoints";
import { allEndpoints } from "./model/records/webhooks/queue";
import { replaceSecret, rotationArgs } from "./model/records/webhooks/secrets";
import { writeAuditLog } from "./model/records/auditLog";
import schema from "./schema";

export const experimental_reuseContext = true;

/** Endpoints of outgoing webhooks and their deliveries. `alerts.ts` sends them. */

export const createEndpoint = operatorMutation({
  args: endpointArgs,
  returns: v.object({ endpoint: endpointValidator }),
  handler: async (ctx, args) => ({ endpoint: await addEndpoint(ctx, args, ctx.actor, Date.now()) }),
});

export const updateEndpoint = operatorMutation({
  args: endpointChangeArgs,
  returns: v.object({ endpoint: endpointValidator }),
  handler: async (ctx, args) => ({ endpoint: await changeEndpoint(ctx, args, ctx.actor, Date.now()) }),
});

export const rotateSecret = operatorMutation({
  args: { endpointId: v.string(), ...rotationArgs },
  returns: v.object({ endpoint: endpointValidator }),
  handler: async (ctx, { endpointId, ...rotation }) => {
    const row = await requireEndpoint(ctx, endpointId);
    await replaceSecret(ctx, row, rotation, ctx.actor, Date.now());
    return { endpoint: viewEndpoint(row) };
  },
});

export const sendTestEvent = operatorMutation({
  args: { endpointId: v.string() },
  returns: v.object({ delivery: deliveryValidator }),
  handler: async (ctx, { endpointId }) => ({
    delivery: await viewDelivery(ctx, await queueTestEvent(ctx, endpointId, ctx.actor, Date.now())),
  }),
});

export const listEndpoints = operatorQuery({
  args: {},
  returns: v.object({ endpoints: v.array(endpointValidator) }),
  handler: async (ctx) => ({ endpoints: (await allEndpoints(ctx)).map(viewEndpoint) }),
});

export const removeEndpoint = operatorMutation({
  args: { endpointId: v.string() },
  returns: v.null(),
  handler: async (ctx, { endpointId }) => {
    const row = await requireEndpoint(ctx, endpointId);
    await ctx.db.delete(row._id);
    await writeAuditLog(ctx, {
      actor: ctx.actor,
      action: "webhook_endpoint_deleted",
      accountId: null,
      details: { endpointId },
      before: endpointDetails(row),
      nowMs: Date.now(),
    });
    return null;
  },
});

/** Lists an endpoint's deliveries, newest first. The deliveries of a deleted endpoint stay readable until they expire. */
export const listDeliveries = operatorQuery({
  args: { endpointId: v.string(), cursor: v.union(v.string(), v.null()), limit: v.number() },
  returns: v.object({ deliveries: v.array(deliveryValidator), cursor: v.union(v.string(), v.null()) }),
  handler: async (ctx, { endpointId, cursor, limit }) => {
    checkPageSize(limit);
    const id =
      ctx.db.normalizeId("webhookEndpoints", endpointId) ?? refuse("not_found", "No such webhook endpoint");
    const rows = stream(ctx.db, schema)
      .query("alerts")
      .withIndex("by_endpoint", (q) => q.eq("endpointId", id));
    const page = await readBoundedPage(rows.order("desc"), { numItems: limit, cursor });
    return {
      deliveries: await Promise.all(page.rows.map((row) => viewDelivery(ctx, row))),
      cursor: page.cursor,
    };
  },
});

export const replayDelivery = operatorMutation({
  args: { deliveryId: v.string() },
  returns: v.object({ delivery: deliveryValidator }),
  handler: async (ctx, { deliveryId }) => ({
    delivery: await viewDelivery(ctx, await requeueDelivery(ctx, deliveryId, ctx.actor, Date.now())),
  }),
});
