// The Stripe emulator for `bench:workers`, in a process of its own so that its work is not measured.
import { setTimeout as sleep } from "node:timers/promises";
import { unitsOf } from "../../../lib/emulators/stripe/meters.ts";
import { serveStripe, type StripeServer } from "../../../lib/emulators/stripe/server.ts";

/** A message to the Stripe emulator's process. It sets the emulator's clock to `nowMs`. */
export interface StripeRequest {
  readonly nowMs: number;
  /** How long the emulator takes to answer a usage report from now on, in real time. */
  readonly delayMs: number;
}

export interface StripeReply {
  readonly env: StripeServer["env"];
  /** The units that all meters have received. */
  readonly units: number;
  /** The number of usage reports that they came in. */
  readonly reports: number;
}

let nowMs = 0;
let delayMs = 0;
const server = serveStripe(() => nowMs).then((served) => {
  served.stripe.addMeter("api_tokens");
  served.stripe.delay = (_method, path) =>
    delayMs > 0 && path.endsWith("/meter_events") ? sleep(delayMs) : undefined;
  return served;
});
process.on("disconnect", () => process.exit());
process.on("message", (request: StripeRequest) => {
  ({ nowMs, delayMs } = request);
  void server.then(({ env, stripe }) => {
    process.send?.({
      env,
      units: unitsOf(stripe.events),
      reports: stripe.events.length,
    } satisfies StripeReply);
  });
});
