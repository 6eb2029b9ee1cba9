import type { Stripe } from "stripe";
import { DAY_MS, MINUTE_MS } from "../../shared/durations.ts";
import type { Account } from "./account.ts";
import type { Period, RecordedEvent } from "./objects.ts";
import { findOrThrow, Refusal } from "./wire.ts";

const EVENT_AGE_MAX_MS = 35 * DAY_MS;
const EVENT_LEAD_MAX_MS = 5 * MINUTE_MS;

const hasActiveMeter = ({ meters }: Account, eventName: string): boolean =>
  meters.some((meter) => meter.event_name === eventName && meter.status === "active");

export function createMeter(
  account: Account,
  eventName: string,
  fields: Partial<Stripe.Billing.Meter> = {},
): Stripe.Billing.Meter {
  if (hasActiveMeter(account, eventName))
    throw new Refusal(`An active meter already exists for event name '${eventName}'.`);
  const meter: Stripe.Billing.Meter = {
    id: `mtr_${account.isLive ? "live_" : ""}${account.meters.length}`,
    object: "billing.meter",
    created: 0,
    updated: 0,
    customer_mapping: { type: "by_id", event_payload_key: "stripe_customer_id" },
    default_aggregation: { formula: "sum" },
    display_name: eventName,
    event_name: eventName,
    event_time_window: null,
    livemode: account.isLive,
    status: "active",
    status_transitions: { deactivated_at: null },
    value_settings: { event_payload_key: "value" },
    ...fields,
  };
  account.meters.push(meter);
  return meter;
}

export function recordEvent(account: Account, event: Omit<RecordedEvent, "receivedAtMs">): void {
  const { identifier, eventName, timestampMs } = event;
  const receivedAtMs = account.nowMs();
  if (!hasActiveMeter(account, eventName))
    throw new Refusal(`No active meter was found for event_name ${eventName}`);
  if (timestampMs < receivedAtMs - EVENT_AGE_MAX_MS || timestampMs > receivedAtMs + EVENT_LEAD_MAX_MS)
    throw new Refusal("Invalid timestamp");
  if (
    account.events.some((each) => each.identifier === identifier && each.receivedAtMs > receivedAtMs - DAY_MS)
  ) {
    account.counts.duplicates += 1;
    throw new Refusal(`An event already exists with identifier ${identifier}.`);
  }
  account.events.push({ ...event, receivedAtMs });
}

export const unitsOf = (events: readonly RecordedEvent[]): number =>
  events.reduce((sum, { units }) => sum + units, 0);

/** Returns a customer's meter events in a period, excluding those that the meter has not aggregated yet. */
export function aggregatedEvents(
  account: Account,
  meterId: string,
  customer: string,
  { start, end }: Period,
): RecordedEvent[] {
  const { event_name: eventName } = findOrThrow(account.meters, "meter", meterId);
  return account.events.filter(
    (event) =>
      event.eventName === eventName &&
      event.customer === customer &&
      event.timestampMs >= start * 1000 &&
      event.timestampMs < end * 1000 &&
      Math.floor((event.receivedAtMs + account.lagMs) / 1000) <= account.now(),
  );
}
