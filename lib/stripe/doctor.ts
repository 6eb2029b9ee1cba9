import type { Stripe } from "stripe";
import { failed, type Finding, ok, skipped, type Step } from "../doctor/report.ts";
import { connectStripe, failureOf, listActiveMeters } from "./client.ts";

interface SentFeature {
  readonly key: string;
  readonly stripeEventName: string;
}

/** Checks the key and each feature's meter. It only reads. `features` is null if they could not be loaded. */
export async function checkStripe(
  env: Readonly<Record<string, string | undefined>>,
  features: readonly SentFeature[] | null,
): Promise<Step[]> {
  let meters: Stripe.Billing.Meter[];
  try {
    meters = await listActiveMeters(connectStripe(env));
  } catch (thrown) {
    const { kind, error } = failureOf(thrown);
    const finding =
      kind === "rejected"
        ? failed(
            "stripe_key_refused",
            error,
            "set HOLDFAST_STRIPE_KEY to a key that can read meters and write meter events",
          )
        : failed("unexpected_answer", error, "check HOLDFAST_STRIPE_URL and the network, then try again");
    return [{ name: "Stripe key", ...finding }];
  }
  const key: Step = { name: "Stripe key", ...ok("Stripe accepts it for reading meters") };
  if (features === null || features.length === 0) {
    const finding =
      features === null
        ? skipped("the features could not be loaded", "start Holdfast and run the doctor again")
        : skipped("no feature is sent to Stripe", "set stripeEventName with PUT /api/v1/features/{key}");
    return [key, { name: "Stripe meters", ...finding }];
  }
  const steps = features.map(({ key: feature, stripeEventName }) => {
    const meter = meters.find((each) => each.event_name === stripeEventName);
    return { name: `Stripe meter: ${feature}`, ...judgeMeter(stripeEventName, meter) };
  });
  return [key, ...steps];
}

function judgeMeter(eventName: string, meter: Stripe.Billing.Meter | undefined): Finding {
  const next =
    "in Stripe, create a meter that sums raw events with the default payload keys, and use its event name";
  if (meter === undefined)
    return failed("stripe_meter_missing", `no active meter has the event name ${eventName}`, next);
  const { formula } = meter.default_aggregation;
  const customerKey = meter.customer_mapping.event_payload_key;
  const valueKey = meter.value_settings.event_payload_key;
  const problems = [
    formula === "sum" ? [] : `aggregates with ${formula} instead of sum`,
    meter.event_time_window ? `keeps only one event per ${meter.event_time_window}` : [],
    customerKey === "stripe_customer_id"
      ? []
      : `reads the customer from ${customerKey} instead of stripe_customer_id`,
    valueKey === "value" ? [] : `reads the units from ${valueKey} instead of value`,
  ].flat();
  if (problems.length > 0)
    return failed("stripe_meter_unsuitable", `${eventName} ${problems.join(", and ")}`, next);
  return ok(`${eventName} is a sum meter`);
}
