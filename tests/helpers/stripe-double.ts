import type { Stripe } from "stripe";

/**
 * Stripe's meter endpoints, as far as its documentation and types describe them. It has never been compared with Stripe.
 * It is a `fetch` handler, so the real SDK builds every request and parses every response.
 */

export const STRIPE_KEY = "sk_test_double";
const DAY_MS = 86_400_000;

/** `lost` and `recorded_503` record the event first. The others do not. */
export type StripeFault =
  | "lost"
  | "recorded_503"
  | "unreachable"
  | "503"
  | "bare_503"
  | "429"
  | "403"
  | "400";

export interface RecordedEvent {
  readonly identifier: string;
  readonly eventName: string;
  readonly customer: string;
  readonly units: number;
  readonly timestampMs: number;
  readonly receivedAtMs: number;
}

export const failure = (status: number, message: string, code?: string): Response =>
  Response.json(
    { error: { type: status < 500 ? "invalid_request_error" : "api_error", message, code } },
    { status },
  );
export const list = (data: object[]): Response =>
  Response.json({ object: "list", has_more: false, url: "", data });

export class StripeDouble {
  events: RecordedEvent[] = [];
  readonly meters: Stripe.Billing.Meter[] = [];
  readonly counts = { writes: 0, reads: 0, duplicates: 0 };
  /** How long an event stays out of summaries. */
  lagMs = 0;
  /** Chooses the fault of a request, by its customer. */
  fault: (customer: string) => StripeFault | null = () => null;
  /** Holds back a response that has already been computed. */
  delay: (method: string, path: string, form: URLSearchParams) => Promise<void> | undefined = () => undefined;
  private readonly firstResponses = new Map<string, Response>();

  constructor(protected readonly nowMs: () => number) {}

  addMeter(eventName: string, fields: Partial<Stripe.Billing.Meter> = {}): Stripe.Billing.Meter {
    const meter: Stripe.Billing.Meter = {
      id: `mtr_${this.meters.length}`,
      object: "billing.meter",
      created: 0,
      updated: 0,
      customer_mapping: { type: "by_id", event_payload_key: "stripe_customer_id" },
      default_aggregation: { formula: "sum" },
      display_name: eventName,
      event_name: eventName,
      event_time_window: null,
      livemode: false,
      status: "active",
      status_transitions: { deactivated_at: null },
      value_settings: { event_payload_key: "value" },
      ...fields,
    };
    this.meters.push(meter);
    return meter;
  }

  total(customer: string, startMs = 0, endMs = Infinity): number {
    return this.events
      .filter(
        (event) => event.customer === customer && event.timestampMs >= startMs && event.timestampMs < endMs,
      )
      .reduce((sum, { units }) => sum + units, 0);
  }

  readonly fetch = async (input: Parameters<typeof fetch>[0], init?: RequestInit): Promise<Response> => {
    const request = new Request(input, { ...init, signal: null });
    const { pathname, searchParams } = new URL(request.url);
    const form = request.method === "GET" ? searchParams : new URLSearchParams(await request.text());
    this.counts[request.method === "GET" ? "reads" : "writes"] += 1;
    const key = request.headers.get("authorization")?.slice("Bearer ".length);
    if (key !== STRIPE_KEY) return failure(401, `Invalid API Key provided: ${key}`);

    const idempotencyKey = request.headers.get("idempotency-key");
    const replay = this.firstResponses.get(idempotencyKey ?? "");
    if (replay !== undefined) return replay.clone();
    const response = this.respond(request.method, pathname, form);
    if (idempotencyKey !== null) this.firstResponses.set(idempotencyKey, response.clone());
    await this.delay(request.method, pathname, form);
    return response;
  };

  private respond(method: string, path: string, form: URLSearchParams): Response {
    const fault = this.fault(form.get("payload[stripe_customer_id]") ?? form.get("customer") ?? "");
    if (fault === "lost" || fault === "recorded_503") this.route(method, path, form);
    if (fault === null) return this.route(method, path, form);
    if (fault === "lost" || fault === "unreachable") throw new TypeError("fetch failed");
    if (fault === "bare_503") return Response.json({ message: "Service unavailable" }, { status: 503 });
    return failure(fault === "recorded_503" ? 503 : Number(fault), "Injected failure");
  }

  protected route(_method: string, path: string, form: URLSearchParams): Response {
    if (path === "/v1/billing/meter_events") return this.record(form);
    if (path === "/v1/billing/meters") return list(this.meters.filter(({ status }) => status === "active"));
    const meter = this.meters.find(({ id }) => path === `/v1/billing/meters/${id}/event_summaries`);
    return meter === undefined ? failure(404, "Unrecognized request URL") : this.summarize(meter, form);
  }

  private record(form: URLSearchParams): Response {
    const receivedAtMs = this.nowMs();
    const [identifier = "", eventName = "", customer = "", value = ""] = [
      "identifier",
      "event_name",
      "payload[stripe_customer_id]",
      "payload[value]",
    ].map((name) => form.get(name) ?? "");
    const timestampMs = Number(form.get("timestamp")) * 1000;
    if (!this.meters.some((meter) => meter.event_name === eventName))
      return failure(400, `No active meter was found for event_name ${eventName}`);
    if (customer === "" || !/^\d+$/.test(value)) return failure(400, "Invalid payload");
    if (
      timestampMs % 1000 !== 0 ||
      timestampMs < receivedAtMs - 35 * DAY_MS ||
      timestampMs > receivedAtMs + 300_000
    )
      return failure(400, "Invalid timestamp");
    if (
      this.events.some(
        (event) => event.identifier === identifier && event.receivedAtMs > receivedAtMs - DAY_MS,
      )
    ) {
      this.counts.duplicates += 1;
      return failure(400, `An event already exists with identifier ${identifier}.`);
    }
    this.events.push({ identifier, eventName, customer, units: Number(value), timestampMs, receivedAtMs });
    return Response.json({ object: "billing.meter_event", identifier, event_name: eventName });
  }

  private summarize(meter: Stripe.Billing.Meter, form: URLSearchParams): Response {
    const [startMs, endMs] = [Number(form.get("start_time")) * 1000, Number(form.get("end_time")) * 1000];
    if (startMs % 60_000 !== 0 || endMs % 60_000 !== 0 || startMs >= endMs)
      return failure(400, "start_time and end_time must be aligned with minute boundaries");
    const units = this.events
      .filter(
        ({ eventName, customer }) => eventName === meter.event_name && customer === form.get("customer"),
      )
      .filter(({ timestampMs }) => timestampMs >= startMs && timestampMs < endMs)
      .filter(({ receivedAtMs }) => receivedAtMs + this.lagMs <= this.nowMs())
      .reduce((sum, event) => sum + event.units, 0);
    return list([{ object: "billing.meter_event_summary", meter: meter.id, aggregated_value: units }]);
  }
}
