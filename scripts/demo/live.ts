// Connects the demo to the running stack.
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Call, createCall } from "../../lib/sdk/api.ts";
import { HoldfastApiError } from "../../lib/sdk/errors.ts";
import { moveClock, parseClockState, virtualNowMs } from "../../lib/shared/clock.ts";
import { MINUTE_MS, SECOND_MS } from "../../lib/shared/durations.ts";
import type { StripeServer } from "../../lib/emulators/stripe/server.ts";
import type { RunningStack } from "../stack/options.ts";
import { clockFile, replaceClock } from "../stack/test-clock.ts";
import { replaceFile, serviceKeyFile } from "./state.ts";
import { deliverEvents, type DemoEnvironment } from "./time.ts";

/** How long to wait for the other processes to see a clock change. They read the clock file every 20 ms. */
const CLOCK_SEEN_MS = 40;

export async function connectToDemo(
  dataDir: string,
  { webUrl: baseUrl, convexUrl, secrets }: RunningStack,
  payments: StripeServer,
): Promise<DemoEnvironment> {
  const operator = createCall({ baseUrl, apiKey: secrets.operatorKey });
  const serviceKey = await openServiceKey(serviceKeyFile(dataDir), baseUrl, operator);
  const settled = async (): Promise<void> => {
    const { ok, status } = await fetch(`${convexUrl}/settled`, { signal: AbortSignal.timeout(MINUTE_MS) });
    if (!ok) throw new Error(`The engine responded with status ${status}`);
  };
  return {
    baseUrl,
    serviceKey,
    operator,
    service: createCall({ baseUrl, apiKey: serviceKey }),
    payments,
    nowMs: payments.stripe.nowMs,
    async jumpTo(atMs) {
      // Wait for running workers first, because a jump in time would expire their leases.
      await settled();
      const state = parseClockState(readFileSync(clockFile(dataDir), "utf8"));
      const realMs = Date.now();
      const advanceMs = Math.max(0, atMs - virtualNowMs(state, realMs));
      replaceClock(clockFile(dataDir), moveClock(state, realMs, { advanceMs }));
      await sleep(CLOCK_SEEN_MS);
      await settled();
    },
  };
}

/** Returns the saved service key, or creates a new one if it is missing or a visitor has revoked it. */
async function openServiceKey(path: string, baseUrl: string, operator: Call): Promise<string> {
  const apiKey = existsSync(path) ? readFileSync(path, "utf8").trim() : "";
  try {
    if (apiKey !== "") return await createCall({ baseUrl, apiKey })("listPlans", {}).then(() => apiKey);
  } catch (error) {
    if (!(error instanceof HoldfastApiError && error.status === 401)) throw error;
  }
  const { secret } = await operator("createServiceKey", { name: "Demo" });
  replaceFile(path, `${secret}\n`);
  return secret;
}

/** Delivers the Stripe emulator's pending webhook events every second, until `signal` aborts. */
export async function keepDeliveringStripeEvents(world: DemoEnvironment, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await deliverEvents(world).catch((error: Error) => {
      if (!signal.aborted) console.error(`demo: will retry Stripe's events: ${error.message}`);
    });
    await sleep(SECOND_MS, undefined, { ref: false });
  }
}
