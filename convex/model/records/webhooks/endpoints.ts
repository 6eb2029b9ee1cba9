import { type Infer, type ObjectType, v } from "convex/values";
import { must } from "../../../../lib/shared/assert";
import { checkUnits } from "../../../../lib/shared/units";
import { newDelivery } from "../../../../lib/rules/webhooks/delivery";
import {
  EVENTS_DEFAULT,
  TEST_EVENT,
  THRESHOLD_PERCENT_MAX,
  THRESHOLDS_DEFAULT,
  THRESHOLDS_MAX,
} from "../../../../lib/rules/webhooks/events";
import { webhookUrlError } from "../../../../lib/rules/webhooks/request";
import type { Doc } from "../../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../../_generated/server";
import { refuse } from "../../../lib/refuse";
import { endpointDisabledValidator, webhookEventValidator } from "../../../tables/validators";
import { writeAuditLog } from "../auditLog";
import { allEndpoints, ENDPOINTS_MAX, payloadOf, queueWebhook, wakeSender } from "./queue";
import { requireValidSecret } from "./secrets";

export const endpointValidator = v.object({
  id: v.string(),
  url: v.string(),
  events: v.array(webhookEventValidator),
  thresholds: v.array(v.number()),
  createdAtMs: v.number(),
  disabled: v.union(endpointDisabledValidator, v.null()),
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

export const endpointChangeArgs = {
  endpointId: v.string(),
  url: v.optional(v.string()),
  events: endpointArgs.events,
  thresholds: endpointArgs.thresholds,
  enabled: v.optional(v.boolean()),
};

type Settings = Pick<Doc<"webhookEndpoints">, "url" | "events" | "thresholds">;

const URL_LENGTH_MAX = 2_000;

function checkedSettings({ url, ...lists }: Settings): Settings {
  const events = [...new Set(lists.events)];
  const thresholds = [...new Set(lists.thresholds)];
  const urlError =
    url.length > URL_LENGTH_MAX ? `must have at most ${URL_LENGTH_MAX} characters` : webhookUrlError(url);
  if (urlError !== null) refuse("invalid", `The URL ${urlError}`);
  if (events.length === 0) refuse("invalid", "Select at least one event");
  if (thresholds.length < 1 || thresholds.length > THRESHOLDS_MAX)
    refuse("invalid", `Provide 1 to ${THRESHOLDS_MAX} thresholds`);
  for (const percent of thresholds) {
    const error = checkUnits("Each threshold", percent, { minimum: 1, maximum: THRESHOLD_PERCENT_MAX });
    if (error !== null) refuse("invalid", error.message);
  }
  return { url, events, thresholds };
}

export async function addEndpoint(
  ctx: MutationCtx,
  args: ObjectType<typeof endpointArgs>,
  actor: string,
  nowMs: number,
): Promise<Infer<typeof endpointValidator>> {
  const { url, secret, events = [...EVENTS_DEFAULT], thresholds = [...THRESHOLDS_DEFAULT] } = args;
  const shown = { ...checkedSettings({ url, events, thresholds }), createdAtMs: nowMs };
  requireValidSecret(secret);
  if ((await allEndpoints(ctx)).length >= ENDPOINTS_MAX)
    refuse("invalid", `An installation can have at most ${ENDPOINTS_MAX} webhook endpoints`);

  const id = await ctx.db.insert("webhookEndpoints", { ...shown, secret });
  // Log only the host, because the path of a webhook URL often contains a token.
  await writeAuditLog(ctx, {
    actor,
    action: "webhook_endpoint_created",
    accountId: null,
    details: { endpointId: id, host: new URL(url).host },
    nowMs,
  });
  return { id, ...shown, disabled: null };
}

/** Updates a webhook endpoint. The secret and any omitted field are unchanged. Pending deliveries go to the new URL. */
export async function changeEndpoint(
  ctx: MutationCtx,
  { endpointId, enabled, ...args }: ObjectType<typeof endpointChangeArgs>,
  actor: string,
  nowMs: number,
): Promise<Infer<typeof endpointValidator>> {
  const row = await requireEndpoint(ctx, endpointId);
  const { url = row.url, events = row.events, thresholds = row.thresholds } = args;
  const isEnabled = enabled ?? row.disabled === undefined;
  const disabled = isEnabled ? undefined : (row.disabled ?? { reason: "operator" as const, atMs: nowMs });
  const change = { ...checkedSettings({ url, events, thresholds }), disabled };
  await ctx.db.patch(row._id, change);
  if (!isEnabled) await wakeSender(ctx);
  await writeAuditLog(ctx, {
    actor,
    action: "webhook_endpoint_updated",
    accountId: null,
    details: endpointDetails({ ...row, ...change }),
    before: endpointDetails(row),
    nowMs,
  });
  return viewEndpoint({ ...row, ...change });
}

/** Returns an endpoint's details for the audit log. Only the URL's host is included, because paths often contain tokens. */
export function endpointDetails({
  _id,
  url,
  events,
  thresholds,
  disabled,
}: Doc<"webhookEndpoints">): Doc<"audit">["details"] {
  const lists = { events: events.join(", "), thresholds: thresholds.join(", ") };
  return { endpointId: _id, host: new URL(url).host, enabled: disabled === undefined, ...lists };
}

export async function queueTestEvent(
  ctx: MutationCtx,
  endpointId: string,
  actor: string,
  nowMs: number,
): Promise<Doc<"alerts">> {
  const endpoint = await requireEnabledEndpoint(ctx, endpointId);
  const event = { type: TEST_EVENT, account: null, data: { endpointId }, nowMs } as const;
  const [deliveryId] = await queueWebhook(ctx, event, [endpoint]);
  await writeAuditLog(ctx, {
    actor,
    action: "webhook_test_sent",
    accountId: null,
    details: { endpointId },
    nowMs,
  });
  return must(deliveryId && (await ctx.db.get(deliveryId)), "the test event was not queued");
}

async function requireEnabledEndpoint(
  ctx: MutationCtx,
  endpointId: string,
): Promise<Doc<"webhookEndpoints">> {
  const endpoint = await requireEndpoint(ctx, endpointId);
  if (endpoint.disabled !== undefined)
    refuse("invalid", "This webhook endpoint is disabled. Enable it first");
  return endpoint;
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
  await requireEnabledEndpoint(ctx, row.endpointId);
  await ctx.db.patch(row._id, newDelivery(nowMs));
  await wakeSender(ctx);
  await writeAuditLog(ctx, {
    actor,
    action: "webhook_replayed",
    accountId: null,
    details: { deliveryId },
    nowMs,
  });
  return { ...row, ...newDelivery(nowMs) };
}

export function viewEndpoint({
  _id: id,
  url,
  events,
  thresholds,
  createdAtMs,
  disabled,
}: Doc<"webhookEndpoints">): Infer<typeof endpointValidator> {
  return { id, url, events, thresholds, createdAtMs, disabled: disabled ?? null };
}

const STATUSES = { waiting: "pending", sent: "delivered", given_up: "failed" } as const;

export async function viewDelivery(
  ctx: Pick<QueryCtx, "db">,
  row: Doc<"alerts">,
): Promise<Infer<typeof deliveryValidator>> {
  const { _id: id, kind: type, attempts, nextAttemptAtMs, error, createdAtMs } = row;
  return {
    id,
    type,
    payload: await payloadOf(ctx, row),
    status: STATUSES[row.status],
    attempts,
    nextAttemptAtMs,
    error,
    createdAtMs,
    deliveredAtMs: row.sentAtMs,
  };
}
