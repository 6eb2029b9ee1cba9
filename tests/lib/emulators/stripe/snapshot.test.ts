import { expect, onTestFinished, test } from "vitest";
import { HOUR_MS } from "../../../../lib/shared/durations.ts";
import { recordEvent } from "../../../../lib/emulators/stripe/meters.ts";
import { serveStripe } from "../../../../lib/emulators/stripe/server.ts";

test("a restored account keeps its events and ids, and its draft still picks up late usage", async () => {
  let nowMs = Date.UTC(2027, 0, 1);
  const first = await serveStripe(() => nowMs);
  onTestFinished(first.close);
  const customer = first.stripe.addCustomer();
  const meter = first.stripe.addMeter("tokens").id;
  const price = first.stripe.addPrice({
    currency: "usd",
    unit_amount_decimal: "2",
    recurring: { interval: "month", usage_type: "metered", meter },
  });
  first.stripe.subscribe(customer, [{ price: price.id }]);
  nowMs = Date.UTC(2027, 1, 1);
  first.stripe.catchUp();

  const { stripe, close, env } = await serveStripe(() => nowMs, { snapshot: first.snapshot() });
  onTestFinished(close);
  expect(stripe.emitted).toEqual(first.stripe.emitted);
  expect(stripe.addCustomer()).toBe(first.stripe.addCustomer());
  recordEvent(stripe, {
    identifier: "late",
    eventName: "tokens",
    customer,
    units: 300,
    timestampMs: nowMs - 1,
  });
  nowMs += HOUR_MS;
  stripe.catchUp();
  expect(stripe.subscriptions[0]?.latest_invoice).toMatchObject({ status: "paid", total: 600 });
  expect(stripe.invoices[0]?.hosted_invoice_url).toContain(env.HOLDFAST_STRIPE_URL);
});
