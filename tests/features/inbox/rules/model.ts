import { expect } from "vitest";
import { DEFAULT_ALLOWANCES } from "../../../../lib/rules/inbox/allowance.ts";
import { UNKNOWN_CUSTOMER, type CustomerState, type Effect } from "../../../../lib/rules/inbox/effects.ts";
import { parseBody } from "../../../../lib/rules/inbox/event.ts";
import { decideEvent, type EventOutcome } from "../../../../lib/rules/inbox/handlers.ts";
import {
  decideIntake,
  eventKeyOf,
  type DeliveryFlag,
  type StoredEventIdentity,
} from "../../../../lib/rules/inbox/intake.ts";
import { readEvent } from "../../../../lib/rules/inbox/kinde-events.ts";
import {
  decideEventClaim,
  recordEventFailure,
  recordEventOutcome,
  newEventProgress,
  decideEventReplay,
  withDuplicate,
  type EventProgress,
} from "../../../../lib/rules/inbox/worker.ts";

export const CREATED_MS = Date.parse("2026-09-01T00:00:00Z");
export const [FREE, STARTER, PRO] = [
  "customer_free_plan",
  "customer_starter_plan",
  "customer_pro_plan",
] as const;

type Body = Readonly<Record<string, unknown>>;

/** Applies effects to the state as the mutation does. A duplicate key fails the test, as a unique index would. */
export function withEffects(state: CustomerState, effects: readonly Effect[]): CustomerState {
  return effects.reduce(withEffect, state);
}

function withEffect(state: CustomerState, effect: Effect): CustomerState {
  if (effect.kind === "account") {
    const account = state.account ?? {
      userId: null,
      customerId: null,
      planKey: FREE,
      planSetBy: null,
      anchor: { atMs: CREATED_MS, source: "creation", isFrozen: false },
      overdueSinceMs: null,
      profile: null,
      deletedAtMs: null,
    };
    const { userId, customerId } = effect;
    return {
      ...state,
      account: {
        ...account,
        userId: account.userId ?? userId,
        customerId: account.customerId ?? customerId,
      },
    };
  }
  const { account } = state;
  expect(account).not.toBeNull();
  if (account === null) return state;
  switch (effect.kind) {
    case "plan_fact":
      return { ...state, planFacts: appended(state.planFacts, effect.fact, "eventId") };
    case "payment_fact":
      return { ...state, paymentFacts: appended(state.paymentFacts, effect.fact, "eventId") };
    case "credit":
      return { ...state, grants: appended(state.grants, effect.row, "entryKey") };
    case "agreement": {
      const { agreementId } = effect.agreement;
      const others = state.agreements.filter((row) => row.agreementId !== agreementId);
      return { ...state, agreements: [...others, effect.agreement] };
    }
    case "plan":
      return { ...state, account: { ...account, planKey: effect.planKey, planSetBy: effect.planSetBy } };
    case "anchor":
      return {
        ...state,
        account: { ...account, anchor: { ...account.anchor, atMs: effect.anchorMs, source: "agreement" } },
      };
    case "overdue":
      return { ...state, account: { ...account, overdueSinceMs: effect.sinceMs } };
    case "profile": {
      const { email, name, atNs, eventId } = effect;
      return { ...state, account: { ...account, profile: { email, name, atNs, eventId } } };
    }
    case "tombstone":
      return { ...state, account: { ...account, deletedAtMs: effect.deletedAtMs, profile: null } };
    case "limit_read":
    case "review":
      return state;
  }
}

function appended<Row>(rows: readonly Row[], row: Row, name: keyof Row): readonly Row[] {
  expect(rows.map((other) => other[name])).not.toContain(row[name]);
  return [...rows, row];
}

/**
 * Returns the part of the state that must not depend on event order: everything except how a month's credits are split
 * into rows.
 */
export function comparableState(state: CustomerState): unknown {
  const ids = (rows: readonly { readonly eventId: string }[]) =>
    rows.map(({ eventId }) => eventId).toSorted();
  return {
    account: state.account,
    planFacts: ids(state.planFacts),
    paymentFacts: ids(state.paymentFacts),
    agreements: state.agreements.toSorted((a, b) => (a.agreementId < b.agreementId ? -1 : 1)),
    credits: creditsOf(state),
  };
}

export function creditsOf({ grants }: CustomerState): Record<string, number> {
  const credits: Record<string, number> = {};
  for (const { period, units } of grants.toSorted((a, b) => (a.period < b.period ? -1 : 1))) {
    credits[period] = (credits[period] ?? 0) + units;
  }
  return credits;
}

export function apply(
  state: CustomerState,
  body: Body,
): { state: CustomerState; outcome: EventOutcome; effects: readonly Effect[] } {
  const { effects, outcome } = decideEvent(readEvent(body), state, DEFAULT_ALLOWANCES);
  return { state: withEffects(state, effects), outcome, effects };
}

export function applyAll(bodies: readonly Body[], from: CustomerState = UNKNOWN_CUSTOMER): CustomerState {
  return bodies.reduce((state, body) => apply(state, body).state, from);
}

let eventCount = 0;

/** Builds an event for the tests' single customer, in the shape that the emulator sends. */
export function event(type: string, at: string, data: Body = {}, id = `event_${(eventCount += 1)}`): Body {
  const subject = type.startsWith("user.")
    ? { user: { id: "kp_1", ...data } }
    : { user_id: "kp_1", customer_id: "customer_1", customer_type: "user", ...data };
  return { type, event_id: id, timestamp: at, event_timestamp: at, data: subject };
}

interface Stored extends StoredEventIdentity {
  readonly body: Body;
  readonly webhookId: string | null;
  progress: EventProgress;
}

/**
 * An in-memory inbox for one customer. Each step is one transaction, and the worker runs to completion after each
 * delivery.
 */
export class InboxModel {
  readonly events = new Map<string, Stored>();
  readonly receipts: { eventKey: string; flags: readonly DeliveryFlag[] }[] = [];
  /** The number of attempts that committed their effects. */
  writes = 0;
  state: CustomerState;

  constructor(state: CustomerState = UNKNOWN_CUSTOMER) {
    this.state = state;
  }

  deliver(
    body: Body,
    nowMs: number,
    { webhookId = null, hash = JSON.stringify(body) }: { webhookId?: string | null; hash?: string } = {},
  ): void {
    const delivery = { body: parseBody(body), payloadHash: hash, webhookId };
    const sameWebhook = [...this.events.values()].find(
      (stored) => webhookId !== null && stored.webhookId === webhookId,
    );
    const sameKey = this.events.get(eventKeyOf(delivery)) ?? null;
    const intake = decideIntake(delivery, sameKey, sameWebhook ?? null, nowMs);
    this.receipts.push({ eventKey: intake.eventKey, flags: intake.flags });
    if (intake.kind === "copy") {
      const stored = this.events.get(intake.eventKey)!;
      stored.progress = withDuplicate(stored.progress, nowMs);
      return;
    }
    const eventId = delivery.body.kind === "event" ? delivery.body.eventId : null;
    const progress = newEventProgress(intake.status, intake.reason, nowMs);
    this.events.set(intake.eventKey, {
      eventKey: intake.eventKey,
      eventId,
      payloadHash: hash,
      body,
      webhookId,
      progress,
    });
  }

  /** Processes the events that are due. `ends` sets whether each attempt succeeds, throws or crashes its worker. */
  work(nowMs: number, ends: "well" | "throws" | "crashes" = "well"): void {
    for (const stored of this.events.values()) {
      const claimed = decideEventClaim(stored.progress, nowMs);
      if (claimed.kind === "not_due") continue;
      stored.progress = claimed.progress;
      if (claimed.kind === "dead" || ends === "crashes") continue;
      if (ends === "throws") {
        stored.progress = recordEventFailure(stored.progress, claimed.fence, "stopped", nowMs)!;
        continue;
      }
      const { state, outcome, effects } = apply(this.state, stored.body);
      stored.progress = recordEventOutcome(stored.progress, claimed.fence, outcome, nowMs)!;
      this.state = state;
      if (effects.length > 0) this.writes += 1;
    }
  }

  replay(eventKey: string, nowMs: number): void {
    const stored = this.events.get(eventKey)!;
    const replayed = decideEventReplay(stored.progress, "operator", nowMs);
    if (replayed.kind === "queued") stored.progress = replayed.progress;
  }
}
