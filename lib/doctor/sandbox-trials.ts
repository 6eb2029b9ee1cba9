import type { Stripe } from "stripe";
import { raiseFee } from "../providers/stripe/changes.ts";
import { readSummary } from "../providers/stripe/client.ts";
import { readCustomer } from "../providers/stripe/reads.ts";
import { DAY_MS, HOUR_MS } from "../shared/durations.ts";
import {
  checkAssumption,
  createPrice,
  floorToMinute,
  runOnTestClocks,
  type SandboxFinding,
  sandboxMeterEvent,
  type SandboxRun,
  sendSandboxEvent,
  subscribe,
  type TestClock,
  toSeconds,
  waitFor,
} from "./sandbox-run.ts";

/* Checks the early end of a trial, and a trial that puts off a paid subscription's renewal. */

interface Fixture extends SandboxRun {
  readonly clock: TestClock;
  readonly meterId: string;
  /** A fee of 1,000 cents a month, and a cent for each unit. */
  readonly prices: readonly string[];
}

export async function checkTrials(run: SandboxRun, meterId: string): Promise<void> {
  const prices = [await createPrice(run, 1000), await createPrice(run, 1, meterId)];
  await runOnTestClocks({ ...run, meterId, prices }, [
    ["early end of a trial", checkEarlyEnd],
    ["postponed renewal", checkPostponedRenewal],
  ]);
}

async function paidCents(stripe: Stripe, customer: string): Promise<number> {
  const { data } = await stripe.invoices.list({ customer, status: "paid" });
  return data.reduce((sum, { total }) => sum + total, 0);
}

/** Ends a trial with a card that is declined, and then with one that pays. */
async function checkEarlyEnd(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock, prices } = fixture;
  const { customer, subscription } = await subscribe(fixture, clock, prices, { trial_period_days: 14 });
  const endMs = clock.startMs + DAY_MS;
  await clock.advanceTo(endMs);
  const states: string[] = [];
  for (const card of ["pm_card_chargeCustomerFail", "pm_card_visa"]) {
    const { id } = await stripe.paymentMethods.attach(card, { customer });
    await stripe.customers.update(customer, { invoice_settings: { default_payment_method: id } });
    await raiseFee(stripe, { subscription, own: [], items: [] }, "check", { endsTrial: true });
    const [read] = (await readCustomer(stripe, customer, endMs)).subscriptions;
    states.push(`${read?.status} with ${read?.anchorMs === endMs ? "a new" : "its"} anchor`);
  }
  const found = `${states.join(", then ")}, and has paid ${await paidCents(stripe, customer)} cents`;
  const expected = "trialing with its anchor, then active with a new anchor, and has paid 1000 cents";
  return checkAssumption(found === expected, `it is ${found} (expected ${expected})`);
}

async function checkPostponedRenewal(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock, meterId, prices } = fixture;
  const { customer, subscription } = await subscribe(fixture, clock, prices);
  const [nowMs, endMs] = [clock.startMs + DAY_MS, clock.startMs + 38 * DAY_MS];
  await clock.advanceTo(nowMs);
  await sendSandboxEvent(fixture, sandboxMeterEvent(fixture, customer, 200, nowMs - HOUR_MS));
  const range = { startMs: floorToMinute(clock.startMs), endMs: floorToMinute(nowMs) };
  await waitFor(fixture, async () => (await readSummary(stripe, meterId, customer, range)) >= 200);
  await stripe.subscriptions.update(subscription.id, {
    trial_end: toSeconds(endMs),
    proration_behavior: "none",
  });
  const { subscriptions, paidIds } = await readCustomer(stripe, customer, nowMs);
  if (subscriptions[0]?.periodEndMs !== endMs || !paidIds?.includes(subscription.id))
    return checkAssumption(false, "Holdfast does not read it as a paid subscription with a later renewal");
  await clock.advanceTo(endMs + 3 * HOUR_MS);
  const cents = await paidCents(stripe, customer);
  return checkAssumption(
    cents === 2200,
    `two fees and the earlier usage cost ${cents} cents (expected 2200)`,
  );
}
