import { SECOND_MS } from "../../shared/durations.ts";
import { ServerStopping } from "../drain.ts";
import type { Answer } from "../http/messages.ts";
import type { GatewayContext } from "./call-model.ts";

export interface TimeLimit {
  /** Shorter than `callMs`, so that a model that never responds is billed as a timeout. */
  readonly silenceMs: number;
  readonly callMs: number;
}

/** Vercel kills a function after its route's `maxDuration` of 300 seconds. The rest is for the settlement. */
const VERCEL_LIMIT: TimeLimit = { silenceMs: 265 * SECOND_MS, callMs: 280 * SECOND_MS };

export function hostTimeLimit(env: Readonly<Record<string, string | undefined>>): TimeLimit | undefined {
  return env["VERCEL"] ? VERCEL_LIMIT : undefined;
}

class TimeLimitReached extends ServerStopping {
  override readonly message =
    "The call reached the time limit of this server's host. Request a shorter answer.";
}

/** Cuts and bills a call at the limit, as a shutdown does. A call that its host killed would pay only its charges so far. */
export async function withinTimeLimit(
  { silenceMs, callMs }: TimeLimit,
  context: GatewayContext,
  handle: (context: GatewayContext) => Promise<Answer>,
): Promise<Answer> {
  const limit = new AbortController();
  const timer = setTimeout(() => limit.abort(new TimeLimitReached()), callMs);
  const settlements: Promise<unknown>[] = [];
  try {
    return await handle({
      ...context,
      silenceMs,
      accept: () => firstOf(context.accept(), limit.signal),
      outlive: (ended) => firstOf(context.outlive(ended), limit.signal),
      waitUntil(work) {
        settlements.push(work);
        context.waitUntil(work);
      },
    });
  } finally {
    void Promise.allSettled(settlements).then(() => clearTimeout(timer));
  }
}

/** Unlike the result of `AbortSignal.any`, this signal is strongly referenced by its sources. */
function firstOf(...signals: AbortSignal[]): AbortSignal {
  const first = new AbortController();
  for (const signal of signals) {
    if (signal.aborted) first.abort(signal.reason);
    else signal.addEventListener("abort", () => first.abort(signal.reason));
  }
  return first.signal;
}
