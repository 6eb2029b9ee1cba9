/** Delivers the provider's webhooks to the server. Deliveries can be duplicated, delayed, reordered or lost. */
import { createHash } from "node:crypto";

import { parseBody } from "../../../lib/rules/inbox/event.ts";
import { parseJson } from "../../../lib/shared/json.ts";
import type { EventClaims } from "../../../lib/emulators/kinde/webhooks-events.ts";
import type { RandomChoices } from "./chance.ts";
import type { InvariantChecks } from "./checks.ts";
import { isConflict, NoResponseError } from "./deployment.ts";
import type { Faults } from "./faults.ts";
import { SERVER_SECRET, type Server } from "./server.ts";
import type { Trace } from "./trace.ts";

/**
 * The retry delays. They are shorter than the provider's, because the test needs only several attempts that are far
 * apart.
 */
const RETRY_MS = [2_000, 10_000, 30_000, 60_000, 120_000] as const;
const SOON_MS_MAX = 300;
const LATER_MS_MAX = 20_000;
const MUCH_LATER_MS_MAX = 240_000;

const ENDED = "customer.agreement_cancelled";

/** The event types that report the start or the end of a billing agreement. */
const AGREEMENT_EVENTS: ReadonlySet<string> = new Set([
  "customer.agreement_created",
  ENDED,
  "customer.plan_assigned",
  "customer.plan_changed",
]);

export class WebhookSender {
  /** The number of webhook deliveries in flight. */
  inFlight = 0;
  lost = 0;
  /** Every event that the provider sent, including those that were lost. */
  readonly sentEvents: EventClaims[] = [];
  private readonly deliveredEventIds = new Set<string>();
  private readonly server: Server;
  private readonly faults: Faults;
  private readonly chance: RandomChoices;
  private readonly checks: InvariantChecks;
  private readonly trace: Trace;
  private readonly onFailure: (error: Error) => void;

  constructor(
    server: Server,
    faults: Faults,
    chance: RandomChoices,
    checks: InvariantChecks,
    trace: Trace,
    onFailure: (error: Error) => void,
  ) {
    this.server = server;
    this.faults = faults;
    this.chance = chance;
    this.checks = checks;
    this.trace = trace;
    this.onFailure = onFailure;
  }

  send(sent: EventClaims): void {
    const { chance, faults } = this;
    const isUnnamed = sent.type === ENDED && faults.unnamedEnd > 0 && chance.happens(faults.unnamedEnd);
    const event = isUnnamed ? { ...sent, data: { ...sent.data, agreement_id: null } } : sent;
    this.sentEvents.push(event);
    const fault = chance.happens(faults.webhook)
      ? chance.weighted({ again: 4, later: 5, much_later: 2, never: faults.webhookNever })
      : null;
    this.trace.note(
      `event ${event.type} ${event.event_id}${isUnnamed ? " unnamed" : ""}${fault === null ? "" : ` ${fault}`}`,
    );
    if (fault === "never") {
      this.lost += 1;
      return;
    }
    const delayMs =
      fault === "later" ? LATER_MS_MAX : fault === "much_later" ? MUCH_LATER_MS_MAX : SOON_MS_MAX;
    const copies = fault === "again" ? chance.between(2, 4) : 1;
    for (let copy = 0; copy < copies; copy += 1) {
      const afterMs = chance.share() * (copy === 0 ? delayMs : LATER_MS_MAX);
      this.start(event, afterMs);
    }
  }

  /** Delivers an event again, as a provider might when it replays its log. */
  repeat(event: EventClaims): void {
    this.trace.note(`event ${event.type} ${event.event_id} redelivered`);
    this.start(event, 0);
  }

  /** Whether at least one event about the start or the end of this billing agreement was not lost. */
  hasDelivered(agreementId: string): boolean {
    return this.sentEvents.some(
      (event) =>
        AGREEMENT_EVENTS.has(event.type) &&
        this.deliveredEventIds.has(event.event_id) &&
        JSON.stringify(event).includes(agreementId),
    );
  }

  private start(event: EventClaims, afterMs: number): void {
    this.inFlight += 1;
    this.deliveredEventIds.add(event.event_id);
    this.deliver(event, afterMs)
      .catch((error: unknown) => this.onFailure(error as Error))
      .finally(() => {
        this.inFlight -= 1;
      });
  }

  private async deliver(event: EventClaims, afterMs: number): Promise<void> {
    const payload = JSON.stringify(event);
    const delivery = {
      serverSecret: SERVER_SECRET,
      body: parseBody(parseJson(payload)),
      payload,
      payloadHash: createHash("sha256").update(payload).digest("hex"),
      webhookId: `webhook_${event.event_id}`,
      kid: "key-1",
    };
    await this.server.machine.sleep(afterMs);
    for (let tries = 0; ; tries += 1) {
      try {
        await this.server.once("mutation", "inbox:deliver", delivery);
        this.checks.expectDurable("inboxEvents", "eventId", event.event_id);
        return;
      } catch (error) {
        if (!(error instanceof NoResponseError) && !isConflict(error)) throw error;
        await this.server.machine.sleep(RETRY_MS[Math.min(tries, RETRY_MS.length - 1)]!);
      }
    }
  }
}
