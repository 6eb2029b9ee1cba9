import { Stripe } from "stripe";
import { ok } from "./report.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../shared/durations.ts";
import { createMeterEvent, isDuplicate, readSummary } from "../providers/stripe/client.ts";
import {
  checkAssumption,
  createPrice,
  sandboxMeterEvent,
  floorToMinute,
  report,
  runCheck,
  runOnTestClocks,
  runScenario,
  type SandboxFinding,
  type SandboxRun,
  toSeconds,
  sendSandboxEvent,
  type TestClock,
  waitFor,
} from "./sandbox-run.ts";
import type { MeterEvent } from "../providers/stripe/validators.ts";

/*
 * Checks how a sandbox counts and invoices meter events. Each event has a different power of ten as its value, so the
 * digits of a total show which events were counted.
 */

export async function checkMeters(run: SandboxRun, meterId: string): Promise<void> {
  await runCheck(run, "second meter", () => checkSecondMeter(run));
  await runScenario(run, "meter events", () => checkEvents(run, meterId));
  await runOnTestClocks({ ...run, meterId }, [
    ["late events", checkLateEvents],
    ["price change", checkPriceChange],
  ]);
}

/** Holdfast finds a feature's meter by its event name, so only one active meter may have that name. */
async function checkSecondMeter({ stripe, name }: SandboxRun): Promise<SandboxFinding> {
  const params = { display_name: name, event_name: name, default_aggregation: { formula: "sum" } } as const;
  const second = await stripe.billing.meters.create(params).catch((thrown: unknown) => {
    if (thrown instanceof Stripe.errors.StripeInvalidRequestError) return null;
    throw thrown;
  });
  if (second !== null) await stripe.billing.meters.deactivate(second.id);
  return checkAssumption(!second, `a second meter for an event name was ${second ? "accepted" : "rejected"}`);
}

async function isRejectedAsDuplicate({ stripe }: SandboxRun, event: MeterEvent): Promise<boolean> {
  try {
    await createMeterEvent(stripe, event);
    return false;
  } catch (error) {
    if (isDuplicate(error, event.identifier)) return true;
    throw error;
  }
}

async function checkEvents(run: SandboxRun, meterId: string): Promise<void> {
  const { stripe, name } = run;
  const { id: customer } = await stripe.customers.create({ name });
  const { id: other } = await stripe.customers.create({ name });
  try {
    const boundaryMs = floorToMinute(run.nowMs());
    const first = sandboxMeterEvent(run, customer, 1, boundaryMs - SECOND_MS);
    await sendSandboxEvent(run, first);
    const isRejected = await isRejectedAsDuplicate(run, first);
    await sendSandboxEvent(run, sandboxMeterEvent(run, customer, 10, boundaryMs));
    const isShared = await isRejectedAsDuplicate(run, { ...first, customerId: other });
    const scope = isShared ? "shared between customers" : "separate for each customer";
    report(run, "identifier scope", ok(`identifiers are ${scope}; either is safe`));

    const total = (fromMs: number, untilMs: number): Promise<number> =>
      readSummary(stripe, meterId, customer, { startMs: boundaryMs + fromMs, endMs: boundaryMs + untilMs });
    const lagMs = await waitFor(run, async () => (await total(-MINUTE_MS, MINUTE_MS)) >= 11);
    const lag =
      lagMs === null ? `missing after ${toSeconds(run.waitMs)} s` : `visible after ${toSeconds(lagMs)} s`;
    report(run, "summary lag", checkAssumption(lagMs !== null && lagMs < HOUR_MS, `the events were ${lag}`));
    const [before, after] = [await total(-MINUTE_MS, 0), await total(0, MINUTE_MS)];
    const repeat = `a repeated event was ${isRejected ? "rejected" : "accepted"}, and the total is ${before + after} (expected 11)`;
    report(run, "duplicates", checkAssumption(before + after === 11, repeat));
    const split = `the minutes before and after a boundary show ${before} and ${after} (expected 1 and 10)`;
    report(run, "boundary minute", checkAssumption(before === 1 && after === 10, split));
  } finally {
    for (const id of [customer, other]) await stripe.customers.del(id);
  }
}

type Fixture = SandboxRun & { readonly clock: TestClock; readonly meterId: string };

interface Month {
  readonly subscription: string;
  readonly item: string;
  readonly endMs: number;
  /** Sends an event, and waits until the meter counts it. */
  readonly use: (units: number, atMs: number) => Promise<void>;
  /** Waits until the renewal is final, and compares the invoices with the expected units and cents. */
  readonly checkInvoiced: (units: number, cents: number) => Promise<SandboxFinding>;
}

/** Subscribes a customer to a price of one cent per unit. */
async function startMonth(fixture: Fixture): Promise<Month> {
  const { stripe, name, clock, meterId } = fixture;
  const { id: customer } = await stripe.customers.create({
    name,
    email: "sandbox@example.com",
    test_clock: clock.id,
  });
  const subscription = await stripe.subscriptions.create({
    customer,
    items: [{ price: await createPrice(fixture, 1, meterId) }],
    billing_mode: { type: "flexible" },
    collection_method: "send_invoice",
    days_until_due: 30,
  });
  const [item] = subscription.items.data;
  if (item === undefined) throw new Error("Stripe created a subscription without an item");
  const endMs = item.current_period_end * SECOND_MS;
  const range = { startMs: floorToMinute(clock.startMs), endMs: floorToMinute(endMs) + 5 * MINUTE_MS };
  let sent = 0;
  return {
    subscription: subscription.id,
    item: item.id,
    endMs,
    async use(units, atMs) {
      await sendSandboxEvent(fixture, sandboxMeterEvent(fixture, customer, units, atMs));
      sent += units;
      const isVisible = async (): Promise<boolean> =>
        (await readSummary(stripe, meterId, customer, range)) >= sent;
      if ((await waitFor(fixture, isVisible)) === null)
        throw new Error(`Stripe's summary did not reach ${sent} in time`);
    },
    async checkInvoiced(expectedUnits, expectedCents) {
      await clock.advanceTo(endMs + 3 * HOUR_MS);
      const lines = (await stripe.invoices.list({ customer })).data.flatMap((invoice) => invoice.lines.data);
      const units = lines.reduce((sum, { quantity }) => sum + (quantity ?? 0), 0);
      const cents = lines.reduce((sum, { amount }) => sum + amount, 0);
      return checkAssumption(
        cents === expectedCents,
        `the invoices have ${units} units for ${cents} cents (expected ${expectedUnits} for ${expectedCents})`,
      );
    },
  };
}

/**
 * Checks that a draft renewal takes a late event, and none of the next period. The price must not change, because Stripe
 * then ignores late events.
 */
async function checkLateEvents(fixture: Fixture): Promise<SandboxFinding> {
  const { endMs, use, checkInvoiced } = await startMonth(fixture);
  await fixture.clock.advanceTo(endMs - HOUR_MS);
  await use(1, endMs - 2 * HOUR_MS);
  await fixture.clock.advanceTo(endMs + 50 * MINUTE_MS);
  await use(10, floorToMinute(endMs) - SECOND_MS);
  await use(100, floorToMinute(endMs) + MINUTE_MS);
  return await checkInvoiced(11, 11);
}

async function checkPriceChange(fixture: Fixture): Promise<SandboxFinding> {
  const { stripe, clock, meterId } = fixture;
  const { subscription, item, endMs, use, checkInvoiced } = await startMonth(fixture);
  await clock.advanceTo(clock.startMs + DAY_MS);
  await use(1, clock.startMs + HOUR_MS);
  await stripe.subscriptions.update(subscription, {
    items: [{ id: item, price: await createPrice(fixture, 2, meterId) }],
  });
  await clock.advanceTo(endMs - HOUR_MS);
  await use(10, endMs - 2 * HOUR_MS);
  return await checkInvoiced(11, 21);
}
