/** Stripe's meters, and what must be true of them. The product calls them through the real SDK. */
import type { Outbox } from "../stripe/validators.ts";
import { FEATURE_TOKENS } from "../billing/features.ts";
import type { Row } from "./mirror.ts";
import type { ApiAnswer, ApiRequest } from "./provider-api.ts";
import { check } from "./violation.ts";
import type { World } from "./world.ts";

/** Each is its own event name. The other features of a linked customer stay local. */
export const STRIPE_FEATURES: readonly string[] = [FEATURE_TOKENS, "gpu_seconds"];

interface StoredEvent {
  /** The whole request, to compare a retry with. */
  readonly body: string;
  readonly eventName: string | null;
  readonly customer: string | null;
  readonly units: number;
  readonly seconds: number;
}

const list = (data: object[]): ApiAnswer => ({ status: 200, json: { data, has_more: false } });

export class StripeMeters {
  private readonly events = new Map<string, StoredEvent>();

  constructor(private readonly fail: (violation: unknown) => void) {}

  /** In the order of arrival. */
  eventsOf(customer: string | null, eventName: string): StoredEvent[] {
    return [...this.events.values()].filter(
      (event) => event.customer === customer && event.eventName === eventName,
    );
  }

  total(customer: string | null, eventName: string, startMs: number, endMs: number): number {
    return this.eventsOf(customer, eventName)
      .filter(({ seconds }) => seconds * 1000 >= startMs && seconds * 1000 < endMs)
      .reduce((sum, { units }) => sum + units, 0);
  }

  answer({ method, path, query, body }: ApiRequest): ApiAnswer {
    if (method === "POST") return this.record(body);
    const eventName = /^\/v1\/billing\/meters\/(\w+)\/event_summaries$/.exec(path)?.[1];
    if (eventName === undefined) return list(STRIPE_FEATURES.map((id) => ({ id, event_name: id })));
    const ms = (name: string): number => Number(query.get(name)) * 1000;
    return list([
      { aggregated_value: this.total(query.get("customer"), eventName, ms("start_time"), ms("end_time")) },
    ]);
  }

  private record(body: string): ApiAnswer {
    const form = new URLSearchParams(body);
    const identifier = form.get("identifier") ?? "";
    const units = Number(form.get("payload[value]"));
    const known = this.events.get(identifier);
    try {
      check(units > 0, "a Stripe event is positive", () => body);
      check(
        (known?.body ?? body) === body,
        "a Stripe identifier is never reused",
        () => `${known?.body}, then ${body}`,
      );
    } catch (violation) {
      // Thrown here, it would look like a network error to the product.
      this.fail(violation);
    }
    if (known !== undefined)
      return {
        status: 400,
        json: { error: { message: `An event already exists with identifier ${identifier}.` } },
      };
    const customer = form.get("payload[stripe_customer_id]");
    const seconds = Number(form.get("timestamp"));
    this.events.set(identifier, { body, eventName: form.get("event_name"), customer, units, seconds });
    return { status: 200, json: { identifier } };
  }
}

export function outboxOf({ checks }: World, meterId: unknown): Outbox | null {
  const row = [...checks.mirror.rows("stripeOutboxes").values()].find((each) => each["meterId"] === meterId);
  return (row?.["state"] as Outbox | undefined) ?? null;
}

/** What Stripe has for the meter's cycle. Null if the meter should not be sent to Stripe. */
export function stripeUnitsOf({ checks, stripe }: World, meter: Row): number | null {
  const agreements = [...checks.mirror.rows("agreements").values()];
  const customer = agreements.find((row) => row["agreementId"] === meter["agreementId"])?.[
    "stripeCustomerId"
  ];
  const feature = meter["feature"] as string;
  if (typeof customer !== "string" || !STRIPE_FEATURES.includes(feature)) return null;
  return stripe.total(customer, feature, meter["cycleStartMs"] as number, meter["cycleEndMs"] as number);
}
