import { type Infer, type ObjectType, v } from "convex/values";
import { newAlert, parseAlertSecret } from "../../../lib/webhooks/delivery";
import { judgeAlertUrl } from "../../../lib/inbox/environment";
import { checkUnits } from "../../../lib/shared/units";
import {
  THRESHOLD_PERCENT_MAX,
  THRESHOLDS_DEFAULT,
  THRESHOLDS_MAX,
  WEBHOOK_EVENTS,
} from "../../../lib/webhooks/events";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { refuse } from "../../lib/functions";
import { webhookEventValidator } from "../../tables/validators";
import { recordAct } from "../operations/auditLog";
import { allEndpoints, ENDPOINTS_MAX } from "./queue";

export const endpointValidator = v.object({
  id: v.string(),
  url: v.string(),
  events: v.array(webhookEventValidator),
  thresholds: v.array(v.number()),
  createdAtMs: v.number(),
});

export const deliveryValidator = v.object({
  id: v.string(),
  type: v.string(),
  payload: v.string(),
  status: v.union(v.literal("pending"), v.literal("delivered"), v.literal("failed")),
  attempts: v.number(),
  nextAttemptAtMs: v.union(v.number(), v.null()),
  error: v.union(v.string(), v.null()),
  createdAtMs: v.number(),
  deliveredAtMs: v.union(v.number(), v.null()),
});

export const endpointArgs = {
  url: v.string(),
  secret: v.string(),
  events: v.optional(v.array(webhookEventValidator)),
  thresholds: v.optional(v.array(v.number())),
};

const URL_LENGTH_MAX = 2_000;

export async function addEndpoint(
  ctx: MutationCtx,
  args: ObjectType<typeof endpointArgs>,
  actor: string,
  nowMs: number,
): Promise<Infer<typeof endpointValidator>> {
  const { url, secret } = args;
  const events = [...new Set(args.events ?? WEBHOOK_EVENTS)];
  const thresholds = [...new Set(args.thresholds ?? THRESHOLDS_DEFAULT)];
  const urlError =
    url.length > URL_LENGTH_MAX ? `must have at most ${URL_LENGTH_MAX} characters` : judgeAlertUrl(url);
  if (urlError !== null) refuse("invalid", `The URL ${urlError}`);
  if (parseAlertSecret(secret) === null)
    refuse("invalid", "secret must be whsec_ followed by 24 to 64 bytes in base64");
  if (events.length === 0) refuse("invalid", "Select at least one event");
  if (thresholds.length < 1 || thresholds.length > THRESHOLDS_MAX)
    refuse("invalid", `Provide 1 to ${THRESHOLDS_MAX} thresholds`);
  for (const percent of thresholds) {
    const error = checkUnits("Each threshold", percent, { minimum: 1, maximum: THRESHOLD_PERCENT_MAX });
    if (error !== null) refuse("invalid", error.message);
  }
  if ((await allEndpoints(ctx)).length >= ENDPOINTS_MAX)
    refuse("invalid", `An installation can have at most ${ENDPOINTS_MAX} webhook endpoints`);

  const shown = { url, events, thresholds, createdAtMs: nowMs };
  const id = await ctx.db.insert("webhookEndpoints", { ...shown, secret });
  // Only the host: the path of a webhook URL often contains a token.
  await recordAct(ctx, {
    actor,
    action: "webhook_endpoint_created",
    accountId: null,
    details: { endpointId: id, host: new URL(url).host },
    nowMs,
  });
  return { id, ...shown };
}

export async function requireEndpoint(
  ctx: Pick<QueryCtx, "db">,
  endpointId: string,
): Promise<Doc<"webhookEndpoints">> {
  const id = ctx.db.normalizeId("webhookEndpoints", endpointId);
  return (id === null ? null : await ctx.db.get(id)) ?? refuse("not_found", "No such webhook endpoint");
}

/** Sends a delivery again with the same id and body, and a new round of retries. */
export async function requeueDelivery(
  ctx: MutationCtx,
  deliveryId: string,
  actor: string,
  nowMs: number,
): Promise<Doc<"alerts">> {
  const id = ctx.db.normalizeId("alerts", deliveryId);
  const row = id === null ? null : await ctx.db.get(id);
  if (row?.endpointId === undefined) refuse("not_found", "No such webhook delivery");
  await requireEndpoint(ctx, row.endpointId);
  await ctx.db.patch(row._id, newAlert(nowMs));
  await ctx.scheduler.runAfter(0, internal.alerts.send, { alertId: row._id });
  await recordAct(ctx, {
    actor,
    action: "webhook_replayed",
    accountId: null,
    details: { deliveryId },
    nowMs,
  });
  return { ...row, ...newAlert(nowMs) };
}

export function viewEndpoint({
  _id: id,
  url,
  events,
  thresholds,
  createdAtMs,
}: Doc<"webhookEndpoints">): Infer<typeof endpointValidator> {
  return { id, url, events, thresholds, createdAtMs };
}

const STATUSES = { waiting: "pending", sent: "delivered", given_up: "failed" } as const;

export function viewDelivery(row: Doc<"alerts">): Infer<typeof deliveryValidator> {
  const { _id: id, kind: type, detail: payload, attempts, nextAttemptAtMs, error, createdAtMs } = row;
  return {
    id,
    type,
    payload,
    status: STATUSES[row.status],
    attempts,
    nextAttemptAtMs,
    error,
    createdAtMs,
    deliveredAtMs: row.sentAtMs,
  };
}
