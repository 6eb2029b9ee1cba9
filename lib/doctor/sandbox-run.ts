import { Stripe } from "stripe";
import { failed, type CheckFinding, ok, type DoctorStep } from "./report.ts";
import { DAY_MS, MINUTE_MS, SECOND_MS } from "../shared/durations.ts";
import { deliverMeterEvent, failureOf, isKeyRefused } from "../providers/stripe/client.ts";
import type { MeterEvent } from "../providers/stripe/validators.ts";
import { ADVICE, type CheckName } from "./sandbox-advice.ts";

/* Helpers shared by the checks that run against a sandbox. Those that take a `SandboxRun` are for Stripe's. */

export interface CheckRunner {
  /** How long to wait for the provider to show a change, such as a meter's new total. */
  readonly waitMs: number;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  readonly onStep: (step: DoctorStep) => void;
}

export interface SandboxRun extends CheckRunner {
  readonly stripe: Stripe;
  /** Unique to this run. It names everything that the run creates. */
  readonly name: string;
}

const POLL_MS = 5 * SECOND_MS;
/** A test clock advances by at most two monthly periods at once. */
const ADVANCE_MS_MAX = 56 * DAY_MS;

export const toSeconds = (ms: number): number => Math.floor(ms / SECOND_MS);
export const floorToMinute = (ms: number): number => Math.floor(ms / MINUTE_MS) * MINUTE_MS;

/** A finding, or a broken assumption, to which `report` adds the check's advice. */
export type SandboxFinding = CheckFinding | { readonly kind: "broken"; readonly detail: string };

export function checkAssumption(holds: boolean, detail: string): SandboxFinding {
  return holds ? ok(detail) : { kind: "broken", detail };
}

export function stepOf(name: string, finding: SandboxFinding, advice: string): DoctorStep {
  return {
    name,
    ...(finding.kind === "broken" ? failed("unexpected_answer", finding.detail, advice) : finding),
  };
}

export function report({ onStep }: SandboxRun, name: CheckName, finding: SandboxFinding): void {
  onStep(stepOf(name, finding, ADVICE[name]));
}

/**
 * Runs `work`, which reports its own checks. An error is reported as a failure of `name`, so that the other checks still
 * run. Only a refused key ends the run.
 */
export async function runScenario(
  run: SandboxRun,
  name: CheckName,
  work: () => Promise<void>,
): Promise<void> {
  try {
    await work();
  } catch (thrown) {
    const { error } = failureOf(thrown);
    if (isKeyRefused(error)) throw thrown;
    // An outage, a rate limit or a timeout says nothing about the assumption.
    const retry =
      thrown instanceof Stripe.errors.StripeInvalidRequestError
        ? ""
        : "run the command again. Until this passes, ";
    run.onStep({ name, ...failed("unexpected_answer", error, retry + ADVICE[name]) });
  }
}

export function runCheck(
  run: SandboxRun,
  name: CheckName,
  check: () => Promise<SandboxFinding>,
): Promise<void> {
  return runScenario(run, name, async () => report(run, name, await check()));
}

export type CheckTable<Fixture> = readonly (readonly [
  CheckName,
  (fixture: Fixture) => Promise<SandboxFinding>,
])[];

/** Runs each check with a test clock of its own. */
export async function runOnTestClocks<Fixture extends SandboxRun>(
  fixture: Fixture,
  checks: CheckTable<Fixture & { readonly clock: TestClock }>,
): Promise<void> {
  for (const [name, check] of checks)
    await runScenario(fixture, name, () =>
      withTestClock(fixture, async (clock) => report(fixture, name, await check({ ...fixture, clock }))),
    );
}

/** Polls until `isMet` returns true. Returns the elapsed time, or null if `waitMs` passes first. */
export async function waitFor(
  { nowMs, sleep, waitMs }: CheckRunner,
  isMet: () => Promise<boolean>,
): Promise<number | null> {
  const startMs = nowMs();
  while (!(await isMet())) {
    if (nowMs() - startMs >= waitMs) return null;
    await sleep(POLL_MS);
  }
  return nowMs() - startMs;
}

export function sandboxMeterEvent(
  { name }: SandboxRun,
  customerId: string,
  units: number,
  atMs: number,
): MeterEvent {
  const identifier = `${name}-${customerId}-${units}`;
  return { identifier, eventName: name, customerId, units, timestampMs: toSeconds(atMs) * SECOND_MS };
}

export async function sendSandboxEvent({ stripe }: SandboxRun, event: MeterEvent): Promise<void> {
  const delivery = await deliverMeterEvent(() => stripe, event);
  if (delivery.kind !== "accepted") throw new Error(delivery.error);
}

export interface TestClock {
  readonly id: string;
  /**
   * The test clock's initial time, which is over a month ago. A billing period can therefore end on this clock while
   * Stripe still accepts that period's meter events.
   */
  readonly startMs: number;
  readonly advanceTo: (ms: number) => Promise<void>;
}

/** Runs `work` with a new test clock and then deletes the clock, which also deletes its customers and subscriptions. */
export async function withTestClock(
  run: SandboxRun,
  work: (clock: TestClock) => Promise<void>,
): Promise<void> {
  const { testClocks } = run.stripe.testHelpers;
  const startMs = floorToMinute(run.nowMs() - 33 * DAY_MS) + 20 * SECOND_MS;
  const { id } = await testClocks.create({ name: run.name, frozen_time: toSeconds(startMs) });
  let atMs = startMs;
  const advanceTo = async (ms: number): Promise<void> => {
    while (atMs < ms) {
      const nextMs = Math.min(ms, atMs + ADVANCE_MS_MAX);
      await testClocks.advance(id, { frozen_time: toSeconds(nextMs) });
      atMs = nextMs;
      if ((await waitFor(run, async () => (await testClocks.retrieve(id)).status === "ready")) === null)
        throw new Error("Stripe's test clock did not advance in time");
    }
  };
  try {
    await work({ id, startMs, advanceTo });
  } finally {
    await testClocks.del(id);
  }
}

/** Creates a recurring price of `cents`. With `meter` it is a price per metered unit, and otherwise a flat fee. */
export async function createPrice(
  { stripe, name }: SandboxRun,
  cents: number,
  meter?: string,
  interval: "month" | "year" = "month",
): Promise<string> {
  const recurring = {
    interval,
    ...(meter !== undefined && { usage_type: "metered", meter }),
  } as const;
  return (
    await stripe.prices.create({
      currency: "usd",
      unit_amount: cents,
      recurring,
      tax_behavior: "exclusive",
      product_data: { name },
    })
  ).id;
}

export async function subscribe(
  { stripe, name }: SandboxRun,
  clock: TestClock,
  prices: readonly string[],
  more: Pick<Stripe.SubscriptionCreateParams, "automatic_tax" | "discounts" | "trial_period_days"> = {},
): Promise<{ customer: string; subscription: Stripe.Subscription }> {
  const card = "pm_card_visa";
  const { id: customer } = await stripe.customers.create({
    name,
    address: { country: "US", postal_code: "10001" },
    test_clock: clock.id,
    payment_method: card,
    invoice_settings: { default_payment_method: card },
  });
  const items = prices.map((price) => ({ price }));
  return {
    customer,
    subscription: await stripe.subscriptions.create({
      customer,
      items,
      billing_mode: { type: "flexible" },
      ...more,
    }),
  };
}
