import type { Stripe } from "stripe";
import { failed, type Finding, ok, type Step } from "../doctor/report.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../shared/durations.ts";
import { createMeterEvent, deliver, isDuplicate, readSummary } from "./client.ts";
import type { MeterEvent } from "./validators.ts";

/*
 * Tests what Holdfast assumes about Stripe, in a sandbox. Each event has a different power of ten as its value, so a
 * total shows which events it includes.
 */

export interface SandboxRun {
  readonly stripe: Stripe;
  /** Unique to this run. It names everything that the run creates. */
  readonly name: string;
  /** How long to wait for a summary or a test clock. */
  readonly waitMs: number;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  readonly onStep: (step: Step) => void;
}

const POLL_MS = 5 * SECOND_MS;

export const isSandboxKey = (key: string): boolean => /^[sr]k_test_/.test(key);

const seconds = (ms: number): number => Math.floor(ms / SECOND_MS);
const floorToMinute = (ms: number): number => Math.floor(ms / MINUTE_MS) * MINUTE_MS;

function assumption(holds: boolean, detail: string): Finding {
  return holds
    ? ok(detail)
    : failed("unexpected_answer", detail, "do not bill through Stripe until this is explained");
}

/** Returns how long it took, or null if the condition did not become true in time. */
async function waitFor(
  { nowMs, sleep, waitMs }: SandboxRun,
  isMet: () => Promise<boolean>,
): Promise<number | null> {
  const startMs = nowMs();
  while (!(await isMet())) {
    if (nowMs() - startMs >= waitMs) return null;
    await sleep(POLL_MS);
  }
  return nowMs() - startMs;
}

export async function checkSandbox(run: SandboxRun): Promise<void> {
  const { stripe, name } = run;
  const meter = await stripe.billing.meters.create({
    display_name: name,
    event_name: name,
    default_aggregation: { formula: "sum" },
  });
  try {
    await checkEvents(run, meter.id);
    await checkInvoices(run, meter.id);
  } finally {
    await stripe.billing.meters.deactivate(meter.id);
  }
}

function eventOf({ name }: SandboxRun, customerId: string, units: number, atMs: number): MeterEvent {
  const identifier = `${name}-${customerId}-${units}`;
  return { identifier, eventName: name, customerId, units, timestampMs: seconds(atMs) * SECOND_MS };
}

async function send({ stripe }: SandboxRun, event: MeterEvent): Promise<void> {
  const delivery = await deliver(() => stripe, event);
  if (delivery.kind !== "accepted") throw new Error(delivery.error);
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
  const { stripe, name, onStep } = run;
  const { id: customer } = await stripe.customers.create({ name });
  const { id: other } = await stripe.customers.create({ name });
  try {
    const boundaryMs = floorToMinute(run.nowMs());
    const first = eventOf(run, customer, 1, boundaryMs - SECOND_MS);
    await send(run, first);
    const isRejected = await isRejectedAsDuplicate(run, first);
    await send(run, eventOf(run, customer, 10, boundaryMs));
    const isShared = await isRejectedAsDuplicate(run, { ...first, customerId: other });
    const scope = isShared ? "shared between customers" : "separate for each customer";
    onStep({ name: "identifier scope", ...ok(`identifiers are ${scope}; either is safe`) });

    const total = (fromMs: number, untilMs: number): Promise<number> =>
      readSummary(stripe, meterId, customer, { startMs: boundaryMs + fromMs, endMs: boundaryMs + untilMs });
    const lagMs = await waitFor(run, async () => (await total(-MINUTE_MS, MINUTE_MS)) >= 11);
    const lag =
      lagMs === null ? `missing after ${seconds(run.waitMs)} s` : `visible after ${seconds(lagMs)} s`;
    onStep({
      name: "summary lag",
      ...assumption(lagMs !== null && lagMs < HOUR_MS, `the events were ${lag}`),
    });
    const [before, after] = [await total(-MINUTE_MS, 0), await total(0, MINUTE_MS)];
    const repeat = `a repeated event was ${isRejected ? "rejected" : "accepted"}, and the total is ${before + after} (expected 11)`;
    onStep({ name: "duplicates", ...assumption(before + after === 11, repeat) });
    const split = `the minutes before and after a boundary show ${before} and ${after} (expected 1 and 10)`;
    onStep({ name: "boundary minute", ...assumption(before === 1 && after === 10, split) });
  } finally {
    for (const id of [customer, other]) await stripe.customers.del(id);
  }
}

/** One month on a test clock: a price change, a late event, and an event of the next period. */
async function checkInvoices(run: SandboxRun, meter: string): Promise<void> {
  const { stripe, name, onStep } = run;
  const startMs = floorToMinute(run.nowMs() - 33 * DAY_MS) + 20 * SECOND_MS;
  const clock = await stripe.testHelpers.testClocks.create({ name, frozen_time: seconds(startMs) });
  const advanceTo = async (ms: number): Promise<void> => {
    await stripe.testHelpers.testClocks.advance(clock.id, { frozen_time: seconds(ms) });
    const isReady = async (): Promise<boolean> =>
      (await stripe.testHelpers.testClocks.retrieve(clock.id)).status === "ready";
    if ((await waitFor(run, isReady)) === null)
      throw new Error("Stripe's test clock did not advance in time");
  };
  const createPrice = async (cents: number): Promise<string> => {
    const recurring = { interval: "month", usage_type: "metered", meter } as const;
    return (
      await stripe.prices.create({ currency: "usd", unit_amount: cents, recurring, product_data: { name } })
    ).id;
  };
  try {
    const { id: customer } = await stripe.customers.create({
      name,
      email: "sandbox@example.com",
      test_clock: clock.id,
    });
    const subscription = await stripe.subscriptions.create({
      customer,
      items: [{ price: await createPrice(1) }],
      collection_method: "send_invoice",
      days_until_due: 30,
    });
    const [item] = subscription.items.data;
    if (item === undefined) throw new Error("Stripe created a subscription without an item");
    const endMs = item.current_period_end * SECOND_MS;
    const range = { startMs: floorToMinute(startMs), endMs: floorToMinute(endMs) + 5 * MINUTE_MS };
    const awaitTotal = async (units: number): Promise<void> => {
      const isVisible = async (): Promise<boolean> =>
        (await readSummary(stripe, meter, customer, range)) >= units;
      if ((await waitFor(run, isVisible)) === null)
        throw new Error(`Stripe's summary did not reach ${units} in time`);
    };
    await advanceTo(startMs + DAY_MS);
    await send(run, eventOf(run, customer, 1, startMs + HOUR_MS));
    await awaitTotal(1);
    await stripe.subscriptions.update(subscription.id, {
      items: [{ id: item.id, price: await createPrice(2) }],
    });
    await advanceTo(endMs - HOUR_MS);
    await send(run, eventOf(run, customer, 10, endMs - 2 * HOUR_MS));
    await advanceTo(endMs + 50 * MINUTE_MS);
    await send(run, eventOf(run, customer, 100, floorToMinute(endMs) - SECOND_MS));
    await send(run, eventOf(run, customer, 1000, floorToMinute(endMs) + MINUTE_MS));
    await awaitTotal(1111);
    await advanceTo(endMs + 3 * HOUR_MS);

    const lines = (await stripe.invoices.list({ customer })).data.flatMap((invoice) => invoice.lines.data);
    const units = lines.reduce((sum, { quantity }) => sum + (quantity ?? 0), 0);
    const cents = lines.reduce((sum, { amount }) => sum + amount, 0);
    const billed = `the invoices have ${units} units for ${cents} cents (expected 111 for 221)`;
    onStep({ name: "late events", ...assumption(units === 110 || units === 111, billed) });
    onStep({ name: "price change", ...assumption(units % 10 === 1 && cents === 2 * units - 1, billed) });
  } finally {
    // This also deletes the clock's customer and subscription.
    await stripe.testHelpers.testClocks.del(clock.id);
  }
}
