import { type Infer, v } from "convex/values";
import { parseJson } from "../../../lib/shared/json";
import { msOfNs } from "../../../lib/rules/inbox/event-time";
import {
  decideEventReplay as replayEvent,
  REPLAY_EFFECTS,
  replayEffectOf,
} from "../../../lib/rules/inbox/worker";
import { internal } from "../../_generated/api";
import type { Doc } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { writeAuditLog } from "../records/auditLog";
import { refuse } from "../../lib/refuse";
import { loadPayload, progressOf } from "./storedEvents";
import { deliveryFlagValidator, eventStatusValidator } from "../../tables/inboxValidators";
import { nextCursor } from "../../lib/lookups";
import { notFoundValidator } from "../../tables/validators";

/** The action name of a replay in the audit log, and the actor name if a customer requested the replay. */
export const EVENT_REPLAYED = "event_replayed";
export const CUSTOMER_ACTOR = "customer";

const LIST_LIMIT_MAX = 100;
const RECEIPTS_SHOWN_MAX = 200;
/**
 * The maximum number of characters of an event's body to show. The rest is truncated, because this view is for
 * inspection, not export.
 */
const PAYLOAD_SHOWN_MAX = 20_000;

export const eventViewValidator = v.object({
  id: v.string(),
  eventId: v.union(v.string(), v.null()),
  type: v.union(v.string(), v.null()),
  accountId: v.union(v.string(), v.null()),
  occurredAtMs: v.union(v.number(), v.null()),
  receivedAtMs: v.number(),
  lastSeenAtMs: v.number(),
  status: eventStatusValidator,
  /** The outcome: the note of an applied event, or the reason that an event was ignored. */
  result: v.union(v.string(), v.null()),
  error: v.union(v.string(), v.null()),
  attempts: v.number(),
  nextAttemptAtMs: v.union(v.number(), v.null()),
  seenCount: v.number(),
});

export const detailValidator = v.object({
  event: eventViewValidator,
  payload: v.string(),
  isPayloadCut: v.boolean(),
  receipts: v.array(
    v.object({
      atMs: v.number(),
      webhookId: v.union(v.string(), v.null()),
      provider: v.optional(v.literal("stripe")),
      kid: v.string(),
      isCopy: v.boolean(),
      flags: v.array(deliveryFlagValidator),
    }),
  ),
});

export const replayResultValidator = v.union(
  v.object({
    kind: v.literal("queued"),
    event: eventViewValidator,
    effect: v.union(...REPLAY_EFFECTS.map((effect) => v.literal(effect))),
  }),
  v.object({ kind: v.union(v.literal("running"), v.literal("forbidden")), event: eventViewValidator }),
  notFoundValidator,
);
type ReplayResult = Infer<typeof replayResultValidator>;

export async function viewEventDetail(
  ctx: Pick<QueryCtx, "db">,
  row: Doc<"inboxEvents">,
): Promise<Infer<typeof detailValidator>> {
  const payload = readable(await loadPayload(ctx, row._id));
  const receipts = await ctx.db
    .query("receipts")
    .withIndex("by_event", (q) => q.eq("inboxEventId", row._id))
    .order("desc")
    .take(RECEIPTS_SHOWN_MAX);
  return {
    event: viewEvent(row),
    payload: payload.slice(0, PAYLOAD_SHOWN_MAX),
    isPayloadCut: payload.length > PAYLOAD_SHOWN_MAX,
    receipts: receipts.map(({ atMs, webhookId, provider, kid, isCopy, flags }) => {
      return { atMs, webhookId, provider, kid, isCopy, flags };
    }),
  };
}

export async function queueReplay(
  ctx: MutationCtx,
  row: Doc<"inboxEvents">,
  by: "customer" | "operator",
  actor: string,
): Promise<ReplayResult> {
  const nowMs = Date.now();
  // A replay reads from Stripe, which limits the rate of reads, so customers cannot request one.
  const isForOperators = row.provider === "stripe" || row.wasQuarantined;
  if (isForOperators && by === "customer") return { kind: "forbidden", event: viewEvent(row) };
  const replayed = replayEvent(progressOf(row), by, nowMs);
  if (replayed.kind !== "queued") return { kind: replayed.kind, event: viewEvent(row) };
  await ctx.db.patch(row._id, replayed.progress);
  const details = { eventKey: row.eventKey, before: row.status };
  await writeAuditLog(ctx, { actor, action: EVENT_REPLAYED, accountId: row.accountId, details, nowMs });
  await ctx.scheduler.runAfter(0, internal.inboxWorker.kick, {});
  return { kind: "queued", event: viewEvent({ ...row, ...replayed.progress }), effect: replayEffectOf(row) };
}

export async function findEvent(ctx: Pick<QueryCtx, "db">, id: string): Promise<Doc<"inboxEvents"> | null> {
  const eventId = ctx.db.normalizeId("inboxEvents", id);
  return eventId === null ? null : await ctx.db.get(eventId);
}

export function checkListLimit(limit: number): void {
  if (!Number.isInteger(limit) || limit < 1 || limit > LIST_LIMIT_MAX) {
    refuse("invalid", `limit must be a whole number from 1 to ${LIST_LIMIT_MAX}`);
  }
}

export function viewPage(page: { page: Doc<"inboxEvents">[]; isDone: boolean; continueCursor: string }) {
  return { events: page.page.map(viewEvent), cursor: nextCursor(page) };
}

export function viewEvent(row: Doc<"inboxEvents">): Infer<typeof eventViewValidator> {
  const { _id: id, eventId, type, accountId, occurredAtNs, receivedAtMs, lastSeenAtMs, ...progress } = row;
  const { status, result, error, attempts, nextAttemptAtMs, seenCount } = progress;
  const occurredAtMs = occurredAtNs === null ? null : msOfNs(occurredAtNs);
  const identity = { id, eventId, type, accountId, occurredAtMs, receivedAtMs, lastSeenAtMs };
  return { ...identity, status, result, error, attempts, nextAttemptAtMs, seenCount };
}

/** Indents the payload if it is JSON. */
function readable(payload: string): string {
  const json = parseJson(payload);
  return json === undefined ? payload : JSON.stringify(json, null, 2);
}
