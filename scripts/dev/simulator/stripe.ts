/** Wraps the Stripe emulator's meters and checks their invariants. The product calls them through Stripe's real SDK. */
import { Account } from "../../../lib/emulators/stripe/account.ts";
import { createMeter, unitsOf } from "../../../lib/emulators/stripe/meters.ts";
import type { RecordedEvent } from "../../../lib/emulators/stripe/objects.ts";
import { handleApiRequest } from "../../../lib/emulators/stripe/routes.ts";
import type { Outbox } from "../../../lib/providers/stripe/validators.ts";
import { FEATURE_TOKENS } from "../../../lib/rules/billing/features.ts";
import type { Row } from "./mirror.ts";
import type { ApiResponse, ApiRequest } from "./provider-api.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

/** The features sent to Stripe, each with its key as the event name. A linked customer's other features stay local. */
export const STRIPE_FEATURES: readonly string[] = [FEATURE_TOKENS, "gpu_seconds"];

export class StripeMeters {
  private readonly account: Account;
  /** The first request body seen for each identifier. A retry must match it. */
  private readonly bodies = new Map<string | null, string>();
  private readonly fail: (violation: unknown) => void;

  constructor(nowMs: () => number, fail: (violation: unknown) => void) {
    this.fail = fail;
    this.account = new Account(nowMs, { summarizesUnknownCustomers: true });
    for (const id of STRIPE_FEATURES) createMeter(this.account, id, { id });
  }

  /** Returns a customer's meter events in a time range, in order of arrival. */
  eventsOf(customer: string, eventName: string, startMs = 0, endMs = Infinity): RecordedEvent[] {
    return this.account.events
      .filter((event) => event.customer === customer && event.eventName === eventName)
      .filter(({ timestampMs }) => timestampMs >= startMs && timestampMs < endMs);
  }

  total(customer: string, eventName: string, startMs: number, endMs: number): number {
    return unitsOf(this.eventsOf(customer, eventName, startMs, endMs));
  }

  answer({ method, path, query, body }: ApiRequest): ApiResponse {
    if (method !== "POST") return handleApiRequest(this.account, method, path, query);
    const form = new URLSearchParams(body);
    const first = this.bodies.get(form.get("identifier")) ?? body;
    this.bodies.set(form.get("identifier"), first);
    try {
      checkInvariant(Number(form.get("payload[value]")) > 0, "a Stripe event is positive", () => body);
      checkInvariant(first === body, "a Stripe identifier is never reused", () => `${first}, then ${body}`);
    } catch (violation) {
      // Report the violation instead of throwing it, because the product would treat an exception as a network error.
      this.fail(violation);
    }
    return handleApiRequest(this.account, method, path, form);
  }
}

export function outboxOf({ checks }: SimulatedWorld, meterId: unknown): Outbox | null {
  const row = [...checks.mirror.rows("stripeOutboxes").values()].find((each) => each["meterId"] === meterId);
  return (row?.["state"] as Outbox | undefined) ?? null;
}

/** Returns Stripe's total for the meter's cycle, or null if the meter should not be sent to Stripe. */
export function stripeUnitsOf({ checks, stripe }: SimulatedWorld, meter: Row): number | null {
  const agreements = [...checks.mirror.rows("agreements").values()];
  const customer = agreements.find((row) => row["agreementId"] === meter["agreementId"])?.[
    "stripeCustomerId"
  ];
  const feature = meter["feature"] as string;
  if (typeof customer !== "string" || !STRIPE_FEATURES.includes(feature)) return null;
  return stripe.total(customer, feature, meter["cycleStartMs"] as number, meter["cycleEndMs"] as number);
}
