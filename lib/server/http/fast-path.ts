import { randomUUID } from "node:crypto";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { finished } from "node:stream";
import { parseCodeSegment } from "../../rules/links/code.ts";
import { BODY_BYTES_MAX as WEBHOOK_BYTES_MAX } from "../../providers/kinde/inbox/verify.ts";
import { ApiProblem, problemResponse } from "../api/responses.ts";
import { API_PREFIX, bodyBytesMaxOf, handleApi, publicPaths } from "../api/router.ts";
import { BodyBudget } from "../rate-limit/body-budget.ts";
import { handleBrowserToken } from "../auth/browser-token.ts";
import { createKeyOwnerLookup } from "../auth/key-owners.ts";
import { clientOf, createClientIdentifier, parseTrustedProxies } from "../rate-limit/client-address.ts";
import { GATEWAY_PREFIX } from "../gateway/handler.ts";
import { gatewayRoute } from "../gateway/route.ts";
import { currentDeps, withProcessDeps } from "../with-deps.ts";
import { PAGE_CPU_COST_MS, type GuardedPaths } from "../rate-limit/guarded-paths.ts";
import {
  shortLinkGuard,
  documentGuard,
  type Guard,
  healthGuard,
  keyGuard,
  type AdmittedRequest,
  createRenewalLimiter,
  createSessionCheckLimiter,
  type IncomingRequest,
  webhookGuard,
} from "../rate-limit/guards.ts";
import { healthResponse } from "../observability/health-response.ts";
import { type HandlerResponse, type PlainRequest, type PlainResponse, toResponse } from "./messages.ts";
import { metricsResponse } from "../observability/metrics.ts";
import { commonHeaders, keepConnectionOpen, sendHandlerResponse, toRequest } from "./node-http.ts";
import { NO_STORE, noticePage } from "./notice-page.ts";
import { logLine } from "../process-deps.ts";
import { sharedRedirectService } from "../redirect/deps.ts";
import { REQUEST_ID_HEADER, requestIdOf, withRequestId } from "../observability/request-id.ts";
import { normalizeRequestPath } from "./request-path.ts";
import { limitTasksPerLoopTurn } from "./turn-limit.ts";
import { siteRedirect } from "../site.ts";
import { handleWebhook } from "../webhooks/process.ts";
import { handleStripeWebhook } from "../webhooks/stripe.ts";

/** A route of the fast path, which is served without Next.js. The equivalent Next.js route uses the same handler. */
export interface FastRoute {
  /** `pathname` is normalized (see `normalizeRequestPath`) and has no query. */
  readonly matches: (pathname: string, method: string) => boolean;
  readonly handle: (request: PlainRequest, inbound: IncomingRequest) => Promise<HandlerResponse>;
  /** Throttles a client that fails too often. */
  readonly guard?: Guard;
  /** A memory budget for bodies, instead of the shared one. */
  readonly bodyBudget?: BodyBudget;
  /** Rewrites every response, including the rate limiter's refusals. */
  readonly format?: (response: HandlerResponse) => HandlerResponse;
}

/** The methods that `app/api/v1` exports. Next.js rejects any other. */
const API_METHODS = new Set(["DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT"]);

/** The API and the metrics share one rate limiter, because a guessed key can be tried at either. */
const keys = keyGuard(createKeyOwnerLookup(currentDeps));

const apiHandler = withProcessDeps(handleApi);

/** The OpenAPI document needs no key, so it is served even to a client that is throttled for invalid keys. */
export const openApiRoute: FastRoute = {
  matches: (pathname, method) => publicPaths.has(pathname) && API_METHODS.has(method),
  handle: apiHandler,
  guard: documentGuard(PAGE_CPU_COST_MS.openApi),
};

export const apiRoute: FastRoute = {
  matches: (pathname, method) =>
    (pathname === API_PREFIX || pathname.startsWith(`${API_PREFIX}/`)) && API_METHODS.has(method),
  handle: apiHandler,
  guard: keys,
  // The API has its own memory budget for bodies. Anyone can fill the shared budget, because a webhook is verified only
  // after it is read.
  bodyBudget: new BodyBudget(),
};

const healthRoute: FastRoute = {
  matches: (pathname, method) => pathname === "/api/health" && (method === "GET" || method === "HEAD"),
  handle: healthResponse,
  guard: healthGuard(),
};

const metricsRoute: FastRoute = {
  matches: (pathname, method) => pathname === "/api/metrics" && (method === "GET" || method === "HEAD"),
  handle: withProcessDeps(metricsResponse),
  guard: keys,
};

const takeRenewalSlot = createRenewalLimiter();
const mayCheckSession = createSessionCheckLimiter();

/** Only the calls to the provider and the database are throttled. Without them, the token in the cookies is returned. */
const browserTokenRoute: FastRoute = {
  matches: (pathname, method) => pathname === "/api/session" && method === "POST",
  handle: (request, inbound) =>
    handleBrowserToken(request, {
      takeSlot: () => takeRenewalSlot(inbound),
      mayCheck: () => mayCheckSession(inbound),
    }),
};

/**
 * How many redirects start per turn of the event loop, which is about a millisecond of work. A lower number would mean
 * more disk writes, because the click spool writes once per turn.
 */
const REDIRECTS_PER_TURN = 16;
const inTurn = limitTasksPerLoopTurn(REDIRECTS_PER_TURN);

/** Serves short links. A reserved word, in any letter case, is left to Next.js, which serves a page or a 404. */
const linkRoute: FastRoute = {
  matches: (pathname, method) =>
    (method === "GET" || method === "HEAD") && parseCodeSegment(pathname.slice(1)) !== null,
  handle: (request, inbound) => {
    // Read now: a socket that closes while the request waits loses its address.
    const client = inbound.client();
    return inTurn(() => sharedRedirectService().handle(request, client));
  },
  guard: shortLinkGuard((segment) => sharedRedirectService().links.has(parseCodeSegment(segment) ?? segment)),
};

const webhookRoute: FastRoute = {
  matches: (pathname, method) => pathname === "/api/webhooks/kinde" && method === "POST",
  handle: handleWebhook,
  guard: webhookGuard(WEBHOOK_BYTES_MAX),
};

export const stripeWebhookRoute: FastRoute = {
  matches: (pathname, method) => pathname === "/api/webhooks/stripe" && method === "POST",
  handle: withProcessDeps(handleStripeWebhook),
  guard: webhookRoute.guard,
};

export const fastRoutes: readonly FastRoute[] = [
  openApiRoute,
  apiRoute,
  gatewayRoute(keys),
  healthRoute,
  metricsRoute,
  browserTokenRoute,
  webhookRoute,
  stripeWebhookRoute,
  linkRoute,
];

export const apiOnlyRoutes: readonly FastRoute[] = fastRoutes.filter((route) => route !== browserTokenRoute);

export interface RequestListenerOptions {
  readonly routes: readonly FastRoute[];
  /** The only origin at which sign-in works. Requests for screens at another host are redirected to it. */
  readonly siteUrl: string | undefined;
  /** Headers for every response of the fast path. Next.js sets its own. */
  readonly headers: Readonly<Record<string, string>>;
  /** Takes everything that no route matches. Without it, those requests get 404. */
  readonly rest?: (incoming: IncomingMessage, outgoing: ServerResponse) => Promise<void>;
  readonly guardedRest?: readonly GuardedPaths[];
  /** The number of reverse proxies whose `X-Forwarded-For` entries are trusted. Defaults to 0. */
  readonly trustedProxies?: number;
  /** A monotonic clock, for the guards. */
  readonly elapsedMs?: () => number;
  /** The shared memory budget for the fast path's request bodies. */
  readonly bodyBudget?: BodyBudget;
}

/**
 * Creates the Node server's request listener. It serves the first matching route, and passes all other requests to
 * `rest`. It never throws.
 */
export function createRequestListener(options: RequestListenerOptions): RequestListener {
  const { routes, siteUrl, headers, rest, guardedRest = [], trustedProxies = 0 } = options;
  const { elapsedMs = () => performance.now(), bodyBudget = new BodyBudget() } = options;
  const common = commonHeaders(headers);
  const readClient = createClientIdentifier(trustedProxies, logLine);
  const incomingOf = (
    request: PlainRequest,
    pathname: string,
    outgoing: ServerResponse,
  ): IncomingRequest => ({
    request,
    pathname,
    client: () => readClient(outgoing.req.socket.remoteAddress, request.headers.get("x-forwarded-for")),
    nowMs: elapsedMs,
    hasLeft: () => outgoing.req.socket.destroyed,
    keepOpen: (silenceMs) => keepConnectionOpen(outgoing, silenceMs),
    closed: () => new Promise((resolve) => finished(outgoing, resolve)),
  });
  return (incoming, outgoing) => {
    // A broken connection is ignored here, because the body stream and the response each detect it.
    outgoing.on("error", ignore);
    const { url = "/", method = "GET" } = incoming;
    const request = toRequest(incoming);
    const requestId = OF_API.test(url) ? assignRequestId(incoming, request) : undefined;
    const send = (response: HandlerResponse): void => {
      const named = requestId === undefined ? response : withRequestId(response, requestId);
      void sendHandlerResponse(named, outgoing, common);
    };
    const path = normalizeRequestPath(url);
    if (path.kind === "none") return send(nothingAt(url));
    if (path.kind === "moved") return send(movedTo(path.to));
    const { pathname, search } = path;
    const route = routes.find((candidate) => candidate.matches(pathname, method));
    if (route !== undefined) {
      const inbound = incomingOf(request, pathname, outgoing);
      void serveRoute(route, inbound, route.bodyBudget ?? bodyBudget, requestId).then(send);
      return;
    }
    if (rest === undefined) return send(problemResponse("not_found", "No route matches this path."));
    const elsewhere = siteRedirect(request.headers, { pathname, search }, siteUrl);
    if (elsewhere !== null) {
      outgoing.writeHead(307, [...common.flat, "location", elsewhere]).end();
      return;
    }
    const guard = guardedRest.find(({ matches }) => matches.test(pathname))?.guard;
    const refusal = guard?.admit(incomingOf(request, pathname, outgoing)) ?? null;
    if (refusal !== null) return send(refusal);
    void pass(rest, incoming, outgoing);
  };
}

/**
 * Wraps a Next.js route in the rate limiter of its fast route, for hosts that run only Next.js. Next.js does not expose
 * the peer's address, so all callers count as one client unless HOLDFAST_TRUSTED_PROXIES is set.
 */
export function withRateLimit(
  handle: FastRoute["handle"],
  routes: readonly FastRoute[] = fastRoutes,
): (request: Request) => Promise<Response> {
  return async (request) => {
    const { pathname } = new URL(request.url);
    const route = routes.find(({ matches }) => matches(pathname, request.method));
    const trustedProxies = parseTrustedProxies(process.env.HOLDFAST_TRUSTED_PROXIES) ?? 0;
    const { method, url, headers, body } = request;
    const inbound: IncomingRequest = {
      // Use a plain object, because guards copy the request by spreading it, and spreading a fetch `Request` copies
      // none of its fields.
      request: { method, url, headers, body },
      pathname,
      client: () => clientOf(undefined, request.headers.get("x-forwarded-for"), trustedProxies),
      nowMs: () => performance.now(),
      hasLeft: () => request.signal.aborted,
      keepOpen: () => request.signal,
    };
    const response = toResponse(
      await serveRoute({ ...route, handle }, inbound, route?.bodyBudget, undefined),
    );
    if (OF_API.test(pathname) && !response.headers.has(REQUEST_ID_HEADER)) {
      response.headers.set(REQUEST_ID_HEADER, requestIdOf(request.headers, randomUUID));
    }
    return response;
  };
}

const OF_API = new RegExp(`^(?:${API_PREFIX}|${GATEWAY_PREFIX})(?:[/?]|$)`);

/**
 * Assigns the request's id before anything else runs, so that the rate limiter's refusals, the handler's response and
 * the log all use it.
 */
function assignRequestId(incoming: IncomingMessage, { headers }: PlainRequest): string {
  const requestId = requestIdOf(headers, randomUUID);
  incoming.headers[REQUEST_ID_HEADER] = requestId;
  return requestId;
}

function movedTo(location: string): PlainResponse {
  return { status: 308, headers: { location, "cache-control": NO_STORE }, text: null };
}

function nothingAt(target: string): PlainResponse {
  if (target.startsWith("/api/")) return problemResponse("not_found", "No route matches this path.");
  return noticePage({
    status: 404,
    title: "Page not found",
    text: "No page or short link exists at this URL. Check it for typos.",
    links: [{ href: "/", name: "Go to the home page" }],
  });
}

/** Runs a route within its body budget, and converts errors to responses. It never rejects. */
async function serveRoute(
  route: Omit<FastRoute, "matches">,
  inbound: IncomingRequest,
  bodyBudget: BodyBudget | undefined,
  requestId: string | undefined,
): Promise<HandlerResponse> {
  let handled: HandlerResponse;
  try {
    const run = (held: IncomingRequest): Promise<HandlerResponse> => respond(route, held);
    handled = await (bodyBudget?.during(inbound, run, bodyBytesMaxOf(inbound.pathname)) ?? run(inbound));
  } catch (error) {
    handled = error instanceof ApiProblem ? error.toResponse() : internalErrorResponse(error, requestId);
  }
  return route.format?.(handled) ?? handled;
}

function internalErrorResponse(error: unknown, requestId: string | undefined): PlainResponse {
  const errorId = logError(error, requestId);
  const detail = `An unexpected error occurred. Include the id ${errorId} when you report it.`;
  return problemResponse("internal", detail, { extra: { errorId } });
}

async function respond(
  route: Omit<FastRoute, "matches">,
  inbound: IncomingRequest,
): Promise<HandlerResponse> {
  const admission = route.guard?.admit(inbound) ?? null;
  // Most requests are admitted synchronously, and an unnecessary `await` would delay each of them.
  const admitted = admission instanceof Promise ? await admission : admission;
  if (admitted === null) return await route.handle(inbound.request, inbound);
  return "status" in admitted ? admitted : await respondWithPass(admitted, route, inbound);
}

/** Runs the handler and reports its status to the rate limiter, even if the handler throws. */
async function respondWithPass(
  pass: AdmittedRequest,
  { handle }: Pick<FastRoute, "handle">,
  inbound: IncomingRequest,
): Promise<HandlerResponse> {
  let status = 500;
  let instead: PlainResponse | null = null;
  let response: HandlerResponse;
  try {
    response = await handle(pass.request, inbound);
    ({ status } = response);
  } finally {
    instead = pass.onResponse(status);
  }
  if (instead === null) return response;
  if (response instanceof Response) await response.body?.cancel();
  return instead;
}

async function pass(
  rest: NonNullable<RequestListenerOptions["rest"]>,
  incoming: IncomingMessage,
  outgoing: ServerResponse,
): Promise<void> {
  try {
    await rest(incoming, outgoing);
  } catch (error) {
    logError(error);
    if (outgoing.headersSent) outgoing.destroy();
    else outgoing.writeHead(500).end();
  }
}

function logError(error: unknown, requestId?: string): string {
  const errorId = randomUUID();
  logLine({
    event: "internal_error",
    errorId,
    ...(requestId !== undefined && { requestId }),
    name: error instanceof Error ? error.name : typeof error,
    message: error instanceof Error ? error.message : String(error),
    stack: error instanceof Error ? error.stack : undefined,
  });
  return errorId;
}

const ignore = (): void => undefined;
