import { onTestFinished, vi } from "vitest";
import type { DoctorStep } from "../../lib/doctor/report.ts";
import { connectSandbox } from "../../lib/doctor/sandbox-access.ts";
import type { SandboxRun } from "../../lib/doctor/sandbox-run.ts";
import { StripeEmulator } from "../../lib/emulators/stripe/emulator.ts";
import { addMonths } from "../../lib/emulators/stripe/periods.ts";
import { MINUTE_MS } from "../../lib/shared/durations.ts";
import { STRIPE_ENV } from "./stripe.ts";

/** A hook that changes the emulator or the request before each request, to simulate a Stripe that behaves differently. */
export type Quirk = (stripe: StripeEmulator, form: URLSearchParams) => unknown;

/**
 * Gives an emulator the endpoints of test clocks. The checks use one at a time, so the emulator's own clock stands for
 * it: `freeze` must set that clock, or release it for null. As at Stripe, a clock advances by at most two intervals, and
 * its customers are deleted with it. A subscription becomes unpaid three weeks after a failed payment.
 */
export function addTestClocks(stripe: StripeEmulator, freeze: (ms: number | null) => void): void {
  const { fetch: respond } = stripe;
  let firstCustomer = 0;
  stripe.failedPayments = { days: 21, subscription: "unpaid" };
  const withClocks: typeof respond = async (input, init) => {
    const response = await respond(input, init);
    const { url, method } = new Request(input, init);
    if (response.status !== 404 || !url.includes("test_clocks")) return response;
    const time = Number(new URLSearchParams(init?.body as string | undefined).get("frozen_time"));
    if (url.endsWith("advance") && (time <= stripe.now() || time > addMonths(stripe.now(), 2)))
      return Response.json({ error: { message: "The clock cannot advance to this time" } }, { status: 400 });
    if (url.endsWith("test_clocks")) firstCustomer = stripe.customers.length;
    if (method === "POST") freeze(time * 1000);
    if (method === "DELETE") {
      for (const { id } of stripe.customers.slice(firstCustomer)) stripe.deleteCustomer(id);
      freeze(null);
    }
    return Response.json({ id: "clock_1", status: "ready" });
  };
  Object.assign(stripe, { fetch: withClocks });
}

/** Prepares a run of the sandbox checks on a new emulator. Sleeping moves the clock. */
export function openSandbox(quirk: Quirk = () => undefined) {
  let realMs = Date.UTC(2026, 9, 10, 12, 0, 30);
  let frozenMs: number | null = null;
  const stripe = new StripeEmulator(() => frozenMs ?? realMs);
  addTestClocks(stripe, (ms) => (frozenMs = ms));
  const fetching = vi.spyOn(globalThis, "fetch").mockImplementation((input, init) => {
    const form = new URLSearchParams(typeof init?.body === "string" ? init.body : "");
    quirk(stripe, form);
    return stripe.fetch(input, { ...init, body: form.toString() || undefined });
  });
  onTestFinished(() => fetching.mockRestore());
  const steps: DoctorStep[] = [];
  async function sleep(ms: number): Promise<void> {
    realMs += ms;
    // A meter aggregates in real time, even while a test clock stands still.
    if (frozenMs !== null)
      for (const event of stripe.events) Object.assign(event, { receivedAtMs: event.receivedAtMs - ms });
  }
  const run: SandboxRun = {
    stripe: connectSandbox(STRIPE_ENV, sleep),
    name: "check",
    waitMs: MINUTE_MS,
    nowMs: () => realMs,
    sleep,
    onStep: (step) => steps.push(step),
  };
  return { stripe, run, steps };
}

/** A customer's credit in minor units, in its balance and in pending items. */
export function creditOf({ invoiceItems, balances }: StripeEmulator, customer: string): number {
  return invoiceItems
    .filter((item) => item.customer === customer && item.invoice === null)
    .reduce((credit, { amount }) => credit - amount, 0 - (balances.get(customer) ?? 0));
}
