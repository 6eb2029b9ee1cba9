import type { Stripe } from "stripe";
import { connectStripe, failureOf, isKeyRefused } from "../providers/stripe/client.ts";
import { backoffMs } from "../shared/backoff.ts";
import { SECOND_MS } from "../shared/durations.ts";

/* The sandbox checks' access to Stripe: its rate limits, and the key's permissions. */

/** A restricted key needs write access to these, which includes reading. */
export const SANDBOX_PERMISSIONS = [
  "meters",
  "meter events",
  "products",
  "prices",
  "coupons",
  "promotion codes",
  "customers",
  "payment methods",
  "Checkout Sessions",
  "the customer portal",
  "subscriptions",
  "invoices",
  "credit notes",
  "test clocks",
] as const;

export const PERMISSIONS_TEXT = `For this check, a restricted key needs write access to ${new Intl.ListFormat("en-GB").format(SANDBOX_PERMISSIONS)}, and read access to payments.`;

/** The waits add up to two minutes, which outlasts Stripe's limits per second and per minute. */
const ATTEMPTS_MAX = 9;
const WAIT_MS_MAX = 30 * SECOND_MS;

/** Connects to Stripe, and repeats each request that gets a 429. Stripe has not run such a request, so that is safe. */
export function connectSandbox(
  env: Readonly<Record<string, string | undefined>>,
  sleep: (ms: number) => Promise<void>,
): Stripe {
  return connectStripe(env, (client) => ({
    getClientName: () => client.getClientName(),
    async makeRequest(...request) {
      for (let attempt = 1; ; attempt += 1) {
        const response = await client.makeRequest(...request);
        if (response.getStatusCode() !== 429 || attempt === ATTEMPTS_MAX) return response;
        response.dispose?.();
        await sleep(backoffMs(attempt, SECOND_MS, WAIT_MS_MAX));
      }
    },
  }));
}

/** Describes an error that ended the run. */
export function describeStop(thrown: unknown): string {
  const { error } = failureOf(thrown);
  return isKeyRefused(error) ? `${error}\n${PERMISSIONS_TEXT}` : error;
}
