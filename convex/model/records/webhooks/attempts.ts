import { type Infer, type ObjectType, v } from "convex/values";
import { latestPlausibleDueMs } from "../../../../lib/shared/due";
import { MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations";
import { endAttempt, giveUpDelivery, policyOf, startAttempt } from "../../../../lib/rules/webhooks/delivery";
import { internal } from "../../../_generated/api";
import type { Doc, Id } from "../../../_generated/dataModel";
import type { MutationCtx } from "../../../_generated/server";
import { writeAuditLog } from "../auditLog";
import { payloadOf, wakeSender } from "./queue";
import { unexpiredSecrets } from "./secrets";

/** The sender's transaction: it records results, holds the sender's lease and starts the attempts that are due. */

/** The maximum number of open requests per destination, so that a destination that hangs does not delay the others. */
const IN_FLIGHT_MAX = 10;
/** How long the sender's lease lasts. The sender polls every second, and renews the lease when half of it has passed. */
const SENDER_LEASE_MS = 10 * SECOND_MS;
/**
 * How long one sender runs before it hands over to a new sender and finishes its open requests. A handover is needed
 * because Convex ends an action after ten minutes.
 */
const SENDER_TERM_MS = MINUTE_MS;

const endpointIdValidator = v.id("webhookEndpoints");

const attemptValidator = v.object({
  id: v.id("alerts"),
  kind: v.string(),
  subject: v.string(),
  detail: v.string(),
  createdAtMs: v.number(),
  attempt: v.number(),
  /** Absent for an alert to HOLDFAST_ALERT_URL. */
  endpoint: v.optional(v.object({ id: endpointIdValidator, url: v.string(), secrets: v.array(v.string()) })),
});
export type Attempt = Infer<typeof attemptValidator>;

const resultValidator = v.object({
  alertId: v.id("alerts"),
  attempt: v.number(),
  error: v.union(v.string(), v.null()),
  /** The endpoint's URL, if it responded with 410. */
  goneUrl: v.optional(v.string()),
});
export type AttemptResult = Infer<typeof resultValidator>;

export const pollArgs = {
  /** Null once the caller has stopped being the sender, and only has results to record. */
  senderId: v.union(v.string(), v.null()),
  results: v.array(resultValidator),
  /** The endpoint of each open request, or null for an alert. */
  inFlight: v.array(v.union(endpointIdValidator, v.null())),
};

export const pollReturns = v.object({ attempts: v.array(attemptValidator), isSender: v.boolean() });
export type PollResult = Infer<typeof pollReturns>;

type Destination = Id<"webhookEndpoints"> | undefined;

/**
 * Records results and starts the attempts that are due. The lease is released in the same transaction that finds
 * nothing due, so a delivery that is queued just afterwards can start a new sender.
 */
export async function pollDeliveries(
  ctx: MutationCtx,
  { senderId, results, inFlight }: ObjectType<typeof pollArgs>,
  nowMs: number,
): Promise<PollResult> {
  for (const result of results) await recordResult(ctx, result, nowMs);
  const stop = { attempts: [], isSender: false };
  if (senderId === null) return stop;
  // Use absolute differences, because the clock may have been set back.
  const ageMs = (atMs: number): number => Math.abs(nowMs - atMs);
  const lease = await ctx.db.query("webhookSenders").first();
  const own = lease?.senderId === senderId ? lease : null;
  if (lease !== null && own === null && ageMs(lease.renewedAtMs) < SENDER_LEASE_MS) return stop;
  if (own !== null && ageMs(own.startedAtMs) >= SENDER_TERM_MS) {
    await ctx.db.delete(own._id);
    await wakeSender(ctx);
    return stop;
  }

  const attempts: Attempt[] = [];
  let isBusy = inFlight.length > 0;
  for (const endpointId of await destinations(ctx)) {
    const free = IN_FLIGHT_MAX - inFlight.filter((id) => id === (endpointId ?? null)).length;
    const started = await startAttempts(ctx, endpointId, free, nowMs);
    attempts.push(...started.attempts);
    isBusy ||= started.hasChanged;
  }

  if (lease !== null && (own === null || !isBusy)) await ctx.db.delete(lease._id);
  if (!isBusy) return stop;
  if (own === null)
    await ctx.db.insert("webhookSenders", { senderId, startedAtMs: nowMs, renewedAtMs: nowMs });
  else if (ageMs(own.renewedAtMs) >= SENDER_LEASE_MS / 2) await ctx.db.patch(own._id, { renewedAtMs: nowMs });
  return { attempts, isSender: true };
}

/** Lists the destinations: the alert URL, and every endpoint with pending webhooks, even if it has been deleted. */
async function destinations(ctx: MutationCtx): Promise<Destination[]> {
  const found: Destination[] = [undefined];
  for (;;) {
    const next = await ctx.db
      .query("alerts")
      .withIndex("by_status_endpoint_due", (q) => q.eq("status", "waiting").gt("endpointId", found.at(-1)))
      .first();
    if (next === null) return found;
    found.push(next.endpointId);
  }
}

async function startAttempts(
  ctx: MutationCtx,
  endpointId: Destination,
  free: number,
  nowMs: number,
): Promise<{ attempts: Attempt[]; hasChanged: boolean }> {
  const pending = (fromMs: number, untilMs: number, count: number): Promise<Doc<"alerts">[]> =>
    count <= 0
      ? Promise.resolve([])
      : ctx.db
          .query("alerts")
          .withIndex("by_status_endpoint_due", (q) =>
            q
              .eq("status", "waiting")
              .eq("endpointId", endpointId)
              .gt("nextAttemptAtMs", fromMs)
              .lte("nextAttemptAtMs", untilMs),
          )
          .take(count);

  const row = endpointId === undefined ? undefined : await ctx.db.get(endpointId);
  if (row === null || row?.disabled !== undefined) {
    const error =
      row === null
        ? "The endpoint was deleted, and its pending deliveries will not be sent"
        : "The endpoint was disabled. Enable it and replay this delivery";
    for (const { _id } of await pending(0, Number.MAX_VALUE, IN_FLIGHT_MAX))
      await ctx.db.patch(_id, giveUpDelivery(error));
    return { attempts: [], hasChanged: true };
  }

  const due = await pending(0, nowMs, free);
  // Also take webhooks whose due time is implausibly far ahead. That happens if the system clock was set back after
  // they were scheduled.
  due.push(...(await pending(latestPlausibleDueMs(nowMs), Number.MAX_VALUE, free - due.length)));
  const endpoint = row && {
    id: row._id,
    url: row.url,
    secrets: [row, ...unexpiredSecrets(row, nowMs)].map(({ secret }) => secret),
  };
  const attempts: Attempt[] = [];
  for (const delivery of due) {
    const { _id: id, kind, subject, createdAtMs } = delivery;
    const detail = await payloadOf(ctx, delivery);
    const change = startAttempt(delivery, policyOf(delivery), nowMs);
    await ctx.db.patch(id, change);
    if (change.attempts !== undefined)
      attempts.push({ id, kind, subject, detail, createdAtMs, attempt: change.attempts, endpoint });
  }
  return { attempts, hasChanged: due.length > 0 };
}

async function recordResult(ctx: MutationCtx, result: AttemptResult, nowMs: number): Promise<void> {
  const { alertId, goneUrl } = result;
  const delivery = await ctx.db.get(alertId);
  if (delivery === null) return;
  const { endpointId } = delivery;
  const endpoint = goneUrl === undefined || endpointId === undefined ? null : await ctx.db.get(endpointId);
  // Treat a 410 as final only if the endpoint still has that URL. If the URL has since been replaced, it is an ordinary
  // failure.
  const isGone = endpoint !== null && endpoint.url === goneUrl;
  const policy = policyOf(delivery);
  const change = endAttempt(delivery, isGone ? { ...policy, attemptsMax: 1 } : policy, result, nowMs);
  if (change === null) return;
  await ctx.db.patch(alertId, change);
  if (typeof change.nextAttemptAtMs === "number")
    await ctx.scheduler.runAt(change.nextAttemptAtMs, internal.alerts.send, { alertId });
  if (!isGone || endpoint.disabled !== undefined) return;
  await ctx.db.patch(endpoint._id, { disabled: { reason: "gone", atMs: nowMs } });
  await writeAuditLog(ctx, {
    actor: "webhook sender",
    action: "webhook_endpoint_disabled",
    accountId: null,
    details: { endpointId: endpoint._id, status: 410 },
    nowMs,
  });
}
