import { MINUTE_MS, SECOND_MS } from "../../shared/durations.ts";
import { type ShutdownDrain, sharedShutdownDrain } from "../drain.ts";
import type { FastRoute } from "../http/fast-path.ts";
import { BodyBudget } from "../rate-limit/body-budget.ts";
import type { KeyGuard, IncomingRequest } from "../rate-limit/guards.ts";
import { withProcessDeps } from "../with-deps.ts";
import { AbandonedCalls } from "./abandoned-calls.ts";
import { GATEWAY_BODY_BYTES_MAX, type GatewayContext } from "./call-model.ts";
import { withBearerKey } from "./caller.ts";
import { toClientFormat } from "./errors.ts";
import { GATEWAY_PREFIX, handleGateway } from "./handler.ts";
import { HoldWaitQueue } from "../../sdk/metering/hold-waits.ts";
import { GATEWAY_QUEUE_LIMITS } from "./hold.ts";
import { PayerResolver } from "./payers.ts";
import { type GatewaySettings, gatewaySettingsOf, WAIT_MS_MAX } from "./settings.ts";
import { sharedSettlementRetryQueue } from "./settlements.ts";
import { runWithTimeLimit } from "./time-limit.ts";

/** How long a model server may stay silent. It equals the official clients' timeout. */
const SILENCE_MS_MAX = 10 * MINUTE_MS;
/** How often a stream's usage is charged. Each charge is a transaction, so 500 open streams cost 100 a second. */
const CHARGE_EVERY_MS = 5 * SECOND_MS;

const holdWaits = new HoldWaitQueue(GATEWAY_QUEUE_LIMITS);
const payers = new PayerResolver();
const abandoned = new AbandonedCalls();
let settings: GatewaySettings | undefined;
const processSettings = (): GatewaySettings => (settings ??= gatewaySettingsOf(process.env));

/**
 * Builds the part of a gateway request's context that comes from its connection and from this process. On a serverless
 * platform, pass the platform's `waitUntil`.
 */
export function callContext(
  { keepOpen, closed }: IncomingRequest,
  drain: ShutdownDrain,
  waitUntil: GatewayContext["waitUntil"] = (work) => drain.track(work),
): Omit<GatewayContext, "settings" | "silenceMs" | "chargeEveryMs"> {
  return {
    waitUntil,
    holdWaits,
    payers,
    abandoned,
    settlements: sharedSettlementRetryQueue(),
    outlive: (ended) => drain.startCall(new AbortController().signal, ended),
    isDraining: () => drain.isDraining,
    accept() {
      // Keep the connection open a minute longer than a wait for quota and the model server's timeout, so that the
      // client gets an error instead of a closed connection.
      const clientLeft = keepOpen?.(WAIT_MS_MAX + SILENCE_MS_MAX + MINUTE_MS) ?? new AbortController().signal;
      return closed === undefined ? clientLeft : drain.startCall(clientLeft, closed());
    },
  };
}

export function gatewayContext(
  inbound: IncomingRequest,
  settings: GatewaySettings,
  drain: ShutdownDrain,
  waitUntil?: GatewayContext["waitUntil"],
): GatewayContext {
  return {
    settings,
    silenceMs: SILENCE_MS_MAX,
    chargeEveryMs: CHARGE_EVERY_MS,
    ...callContext(inbound, drain, waitUntil),
  };
}

/** Creates the gateway's request handler, using this process's dependencies. */
export function gatewayHandler(
  waitUntil?: GatewayContext["waitUntil"],
  limitMs?: number,
): FastRoute["handle"] {
  return (request, inbound) => {
    const context = gatewayContext(inbound, processSettings(), sharedShutdownDrain(), waitUntil);
    return withProcessDeps((plain, deps) =>
      limitMs === undefined
        ? handleGateway(plain, deps, context)
        : runWithTimeLimit(limitMs, context, (limited) => handleGateway(plain, deps, limited)),
    )(request);
  };
}

function isGatewayPath(pathname: string): boolean {
  return pathname === GATEWAY_PREFIX || pathname.startsWith(`${GATEWAY_PREFIX}/`);
}

/**
 * Creates the gateway's route. `keys` must be the rate limiter that the API uses, so that the gateway and the API share
 * one rate limit for invalid keys.
 */
export function gatewayRoute(keys: KeyGuard, settingsOf: () => GatewaySettings = processSettings): FastRoute {
  return {
    matches: isGatewayPath,
    handle: gatewayHandler(),
    guard: {
      admit(inbound) {
        const { customerHeader } = settingsOf();
        const customer = customerHeader && inbound.request.headers.get(customerHeader);
        return keys.admit({ ...inbound, request: withBearerKey(inbound.request) }, customer);
      },
    },
    // A prompt stays in memory until its model responds, so prompts get their own budget, apart from the API and
    // webhooks.
    bodyBudget: new BodyBudget({
      allBytesMax: 4 * GATEWAY_BODY_BYTES_MAX,
      // Enough for one body of the largest size, plus the overhead of its chunks.
      clientBytesMax: 1.5 * GATEWAY_BODY_BYTES_MAX,
      freeBytes: 16 * 1024,
      // Reserve memory for small bodies, because three customers with large bodies could fill the main budget. A prompt
      // of 200,000 tokens, about 1 MiB, counts as small.
      reserve: { bytes: GATEWAY_BODY_BYTES_MAX, clientBytesMax: 2 * 1024 * 1024 },
    }),
    format: toClientFormat,
  };
}
