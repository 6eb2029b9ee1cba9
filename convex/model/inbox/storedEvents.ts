import { type EventProgress, withOutcome } from "../../../lib/rules/inbox/worker";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx, QueryCtx } from "../../_generated/server";
import { writeAuditLog } from "../records/auditLog";
import { setReviewFinding, withdrawReview } from "../reviews/findings";

/**
 * Reads and writes stored events and their bodies. A body is split into parts. An event that becomes a dead letter gets
 * a review.
 */

type Reader = Pick<QueryCtx, "db">;

/** The characters in one part of a body. At three bytes each, a part stays under Convex's limit of 1 MiB per row. */
const PART_LENGTH = 250_000;
/** The maximum number of parts to read for one event body. The largest body, 2 MiB, has nine parts. */
const PARTS_MAX = 32;

export function progressOf(row: Doc<"inboxEvents">): EventProgress {
  const { status, attempts, fence, nextAttemptAtMs, seenCount, result, error, appliedAtMs } = row;
  return { status, attempts, fence, nextAttemptAtMs, seenCount, result, error, appliedAtMs };
}

export function findEventByKey(ctx: Reader, eventKey: string): Promise<Doc<"inboxEvents"> | null> {
  return ctx.db
    .query("inboxEvents")
    .withIndex("by_event_key", (q) => q.eq("eventKey", eventKey))
    .unique();
}

export async function savePayload(
  ctx: MutationCtx,
  inboxEventId: Id<"inboxEvents">,
  payload: string,
): Promise<void> {
  for (const [part, text] of partsOf(payload).entries()) {
    await ctx.db.insert("inboxPayloads", { inboxEventId, part, text });
  }
}

export async function loadPayload(ctx: Reader, inboxEventId: Id<"inboxEvents">): Promise<string> {
  const parts = await ctx.db
    .query("inboxPayloads")
    .withIndex("by_event", (q) => q.eq("inboxEventId", inboxEventId))
    .take(PARTS_MAX);
  return parts.map(({ text }) => text).join("");
}

/** Splits a payload into parts. It never splits a surrogate pair, because half of one is not valid Unicode. */
function partsOf(payload: string): string[] {
  const parts: string[] = [];
  for (let from = 0; from < payload.length;) {
    const last = payload.charCodeAt(from + PART_LENGTH - 1);
    const length = last >= 0xd800 && last <= 0xdbff ? PART_LENGTH - 1 : PART_LENGTH;
    parts.push(payload.slice(from, from + length));
    from += length;
  }
  return parts;
}

/** Opens a review and raises its alert for an event that became a dead letter and needs an operator's decision. */
export async function reviewDeadLetter(
  ctx: MutationCtx,
  row: Pick<Doc<"inboxEvents">, "eventKey" | "type" | "accountId">,
  reason: string | null,
  nowMs: number,
): Promise<void> {
  const about = { subject: row.eventKey, accountId: row.accountId };
  await setReviewFinding(ctx, "dead_event", about, { type: row.type, reason }, nowMs);
}

/** Ends a failed or quarantined event without applying it. An operator can still replay it. */
export async function dismissEvent(
  ctx: MutationCtx,
  row: Doc<"inboxEvents">,
  actor: string,
  nowMs: number,
): Promise<void> {
  const { eventKey, accountId, status } = row;
  const reason = `dismissed by an operator (${row.error ?? row.result})`;
  const progress = withOutcome(progressOf(row), { kind: "ignored", reason }, nowMs);
  await ctx.db.patch(row._id, { ...progress, ...(status === "quarantined" && { wasQuarantined: true }) });
  await withdrawReview(
    ctx,
    "dead_event",
    eventKey,
    { actor: "Holdfast", note: "an operator dismissed the event" },
    nowMs,
  );
  const details = { eventKey, before: status };
  await writeAuditLog(ctx, { actor, action: "event_dismissed", accountId, details, nowMs });
}
