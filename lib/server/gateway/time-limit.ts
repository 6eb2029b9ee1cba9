import { SECOND_MS } from "../../shared/durations.ts";
import { TimeLimitReached } from "../drain.ts";
import type { HandlerResponse } from "../http/messages.ts";
import type { GatewayContext } from "./call-model.ts";

/**
 * Vercel kills a function after its route's `maxDuration` of 300 seconds. This limit leaves 20 seconds for the
 * settlement.
 */
const VERCEL_LIMIT_MS = 280 * SECOND_MS;

export function hostTimeLimitMs(env: Readonly<Record<string, string | undefined>>): number | undefined {
  return env["VERCEL"] ? VERCEL_LIMIT_MS : undefined;
}

/**
 * Interrupts and bills a model call when it reaches the time limit. If the hosting platform killed the call instead,
 * only the usage that was already charged would be billed.
 */
export async function runWithTimeLimit(
  limitMs: number,
  context: GatewayContext,
  handle: (context: GatewayContext) => Promise<HandlerResponse>,
): Promise<HandlerResponse> {
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(new TimeLimitReached()), limitMs);
  const settlements: Promise<unknown>[] = [];
  try {
    return await handle({
      ...context,
      accept: () => AbortSignal.any([context.accept(), limit.signal]),
      outlive: (ended) => AbortSignal.any([context.outlive(ended), limit.signal]),
      waitUntil(work) {
        settlements.push(work);
        context.waitUntil(work);
      },
    });
  } finally {
    void Promise.allSettled(settlements).then(() => clearTimeout(timer));
  }
}
