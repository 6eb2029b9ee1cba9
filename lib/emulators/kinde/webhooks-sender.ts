/**
 * Sends the webhook deliveries that are due, and sleeps until the next is due. All state is on disk except the set of
 * in-flight deliveries. Delivery is at least once: if the process is killed before it records an attempt, the attempt
 * is repeated.
 */
import { setMaxListeners } from "node:events";
import { MINUTE_MS, HOUR_MS } from "../../shared/durations.ts";
import type { Emulator } from "./context.ts";
import { WEBHOOK_ATTEMPT_FAULTS, WEBHOOK_TRANSIT_FAULTS, type WebhookAttemptFault } from "./fault-kinds.ts";
import type { Faults } from "./faults.ts";
import { purgeOldRecords } from "./purge.ts";
import { signBody } from "./webhooks-signing.ts";
import {
  dueDeliveries,
  delayOrDropDelivery,
  nextDeliveryDueMs,
  recordAttempts,
  type Attempt,
  type Delivery,
} from "./webhooks-deliveries.ts";
import { listEndpoints, type Endpoint } from "./webhooks-endpoints.ts";
import { postWebhook, type WebhookPostResult } from "./webhooks-post.ts";

/**
 * The maximum number of in-flight webhooks per endpoint. The limit is per endpoint, so that a slow endpoint cannot
 * delay the others.
 */
const IN_FLIGHT_MAX = 8;

/**
 * The maximum time that the sender sleeps. It wakes regularly because the wall clock or the time scale may change while
 * it sleeps.
 */
const SLEEP_MS_MAX = MINUTE_MS;

const PURGE_EVERY_MS = HOUR_MS;

export class WebhookSender {
  /** The ids of in-flight webhook deliveries, by endpoint. */
  private readonly inFlight = new Map<string, Set<string>>();
  private readonly stopping = new AbortController();
  private timer: NodeJS.Timeout | null = null;
  private isWoken = false;
  private purgedAtMs = Number.NEGATIVE_INFINITY;
  private readonly emulator: Emulator;
  private readonly faults: Faults;
  private readonly report: (error: unknown) => void;

  constructor(emulator: Emulator, faults: Faults, report: (error: unknown) => void) {
    this.emulator = emulator;
    this.faults = faults;
    this.report = report;
    // Remove the limit on listeners, because every in-flight delivery adds a listener to this signal.
    setMaxListeners(0, this.stopping.signal);
  }

  /** Schedules a check for due webhook deliveries. Call it after anything that may have made a delivery due. */
  wake(): void {
    if (this.isWoken || this.stopping.signal.aborted) return;
    this.isWoken = true;
    setImmediate(() => {
      this.isWoken = false;
      if (this.stopping.signal.aborted) return;
      try {
        this.work();
      } catch (error) {
        this.report(error);
      }
    });
  }

  /** Stops the sender and aborts in-flight webhooks, which count as not sent. */
  stop(): void {
    if (this.timer !== null) clearTimeout(this.timer);
    this.stopping.abort();
  }

  isSending({ endpointId, id }: Delivery): boolean {
    return this.inFlight.get(endpointId)?.has(id) ?? false;
  }

  private work(): void {
    const { emulator } = this;
    if (this.timer !== null) clearTimeout(this.timer);
    this.timer = null;
    this.purgeWhenDue();
    const nowClockMs = emulator.deliveryClock.nowMs();
    let nextClockMs = Number.POSITIVE_INFINITY;
    for (const endpoint of listEndpoints(emulator)) {
      if (endpoint.disabledAtMs !== null) continue;
      this.sendDue(endpoint, nowClockMs);
      nextClockMs = Math.min(
        nextClockMs,
        nextDeliveryDueMs(emulator, endpoint.id, nowClockMs) ?? nextClockMs,
      );
    }
    if (nextClockMs === Number.POSITIVE_INFINITY) return;
    const sleepMs = Math.ceil(emulator.deliveryClock.realMsUntil(nextClockMs));
    this.timer = setTimeout(() => this.wake(), Math.min(Math.max(sleepMs, 1), SLEEP_MS_MAX));
  }

  private sendDue(endpoint: Endpoint, nowClockMs: number): void {
    const busy = this.inFlight.get(endpoint.id) ?? new Set();
    this.inFlight.set(endpoint.id, busy);
    const due = dueDeliveries(this.emulator, endpoint.id, {
      byClockMs: nowClockMs,
      limit: busy.size + IN_FLIGHT_MAX,
    });
    for (const delivery of due) {
      if (busy.size >= IN_FLIGHT_MAX) return;
      if (busy.has(delivery.id)) continue;
      if (this.applyTransitFaults(endpoint, delivery)) {
        this.wake();
        continue;
      }
      busy.add(delivery.id);
      this.attempt(endpoint, delivery).then(
        () => {
          busy.delete(delivery.id);
          this.wake();
        },
        // After an internal error, the delivery stays marked as in flight, because retrying it would fail forever.
        this.report,
      );
    }
  }

  /**
   * Evaluates `WEBHOOK_TRANSIT_FAULTS` once per delivery, before the first attempt. Returns true if a fault delayed or
   * dropped the delivery.
   */
  private applyTransitFaults({ url }: Endpoint, { id, faults, attemptsMade, claims }: Delivery): boolean {
    if (faults !== null || attemptsMade > 0) return false;
    const { emulator } = this;
    const webhook = { path: new URL(url).pathname, type: claims.type };
    const triggered = this.faults.triggerWebhook(WEBHOOK_TRANSIT_FAULTS, webhook, emulator.wallNowMs());
    if (triggered.length === 0) return false;
    const waitsMs = triggered.map(({ fault, settings: { delayMs }, share }) =>
      fault === "webhook_delay" ? delayMs : fault === "webhook_reorder" ? Math.floor(share * delayMs) : 0,
    );
    delayOrDropDelivery(emulator, id, {
      faults: triggered.map(({ fault }) => fault),
      isLost: triggered.some(({ fault }) => fault === "webhook_loss"),
      waitMs: Math.max(...waitsMs),
    });
    return true;
  }

  private async attempt(endpoint: Endpoint, delivery: Delivery): Promise<void> {
    const { emulator } = this;
    const atMs = emulator.wallNowMs();
    const webhook = { path: new URL(endpoint.url).pathname, type: delivery.claims.type };
    const triggered = this.faults.triggerWebhook(WEBHOOK_ATTEMPT_FAULTS, webhook, atMs);
    const names = new Set(triggered.map(({ fault }) => fault));
    let copies = 0;
    for (const { fault, settings } of triggered) {
      if (fault === "webhook_key_rotation") emulator.keys.rotate(atMs, { retireOld: settings.retireOld });
      if (fault === "webhook_duplicate") copies += settings.copies;
    }
    const sends = Array.from({ length: 1 + copies }, () => this.send(endpoint, delivery, names));
    const attempts = await Promise.all(sends);
    if (this.stopping.signal.aborted) return;
    emulator.storage.transaction(() => recordAttempts(emulator, delivery, attempts));
  }

  private async send(
    endpoint: Endpoint,
    { id, claims }: Delivery,
    faults: ReadonlySet<WebhookAttemptFault>,
  ): Promise<Attempt> {
    const { emulator } = this;
    const atMs = emulator.wallNowMs();
    const outcome: WebhookPostResult = faults.has("webhook_outage")
      ? { kind: "failed", failure: "unreachable" }
      : await postWebhook(endpoint.url, {
          token: signBody(emulator, claims, faults),
          webhookId: id,
          timeoutMs: emulator.config.webhookTimeoutMs,
          signal: this.stopping.signal,
        });
    return {
      atMs,
      durationMs: emulator.wallNowMs() - atMs,
      status: outcome.kind === "answered" ? outcome.status : null,
      failure: outcome.kind === "answered" ? null : outcome.failure,
      faults: [...faults],
    };
  }

  private purgeWhenDue(): void {
    const { emulator } = this;
    const nowMs = emulator.wallNowMs();
    if (nowMs - this.purgedAtMs < PURGE_EVERY_MS) return;
    this.purgedAtMs = nowMs;
    emulator.storage.transaction(() => purgeOldRecords(emulator));
  }
}
