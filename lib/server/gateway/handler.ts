import { type Api } from "../../rules/gateway/request.ts";
import { UnsupportedRequest } from "../../rules/gateway/supported.ts";
import { HoldfastApiError } from "../../sdk/errors.ts";
import { ApiProblem, problemResponse } from "../api/responses.ts";
import { errorResponse } from "../api/error-response.ts";
import type { LogEvent, ServerDeps } from "../deps.ts";
import { ServerStopping } from "../drain.ts";
import type { HandlerResponse, PlainRequest, PlainResponse } from "../http/messages.ts";
import type { RequestDetails } from "../observability/request-counts.ts";
import { requestIdOf, withRequestId } from "../observability/request-id.ts";
import { callModel, type GatewayContext } from "./call-model.ts";
import { readGatewayCaller } from "./caller.ts";
import { problemToGatewayResponse } from "./errors.ts";
import { describeModels } from "./model-list.ts";

export const GATEWAY_PREFIX = "/api/gateway/v1";
interface Endpoint {
  /** Its label in the request metrics. */
  readonly operation: string;
  /** Absent for the routes that describe models. */
  readonly api?: Api;
  readonly isFree?: true;
}

const ENDPOINTS = new Map<string, Endpoint>([
  ["POST /chat/completions", { operation: "gatewayChat", api: "chat" }],
  ["POST /responses", { operation: "gatewayResponses", api: "responses" }],
  ["POST /embeddings", { operation: "gatewayEmbeddings", api: "embeddings" }],
  ["POST /messages", { operation: "gatewayMessages", api: "messages" }],
  ["POST /messages/count_tokens", { operation: "gatewayCountTokens", api: "messages", isFree: true }],
  ["GET /models", { operation: "gatewayModels" }],
  ["GET /models/{name}", { operation: "gatewayModel" }],
]);

/**
 * Handles a request below `GATEWAY_PREFIX`, and never throws. `toClientFormat` converts the problem documents that this
 * function returns.
 */
export async function handleGateway(
  request: PlainRequest,
  deps: ServerDeps,
  context: GatewayContext,
): Promise<HandlerResponse> {
  const startedAtMs = deps.elapsedMs();
  const requestId = requestIdOf(request.headers, deps.newId);
  const details: RequestDetails = {};
  const own = withRequestLog(deps, requestId, details);
  const path = new URL(request.url).pathname.slice(GATEWAY_PREFIX.length);
  // Take the whole rest of the path as the model's name, because some clients do not encode the slashes in it.
  const encodedName = /^\/models\/(.+)/.exec(path)?.[1];
  const endpoint = ENDPOINTS.get(`${request.method} ${encodedName ? "/models/{name}" : path}`);
  let response: HandlerResponse;
  let isUpstreamError = false;
  try {
    if (endpoint === undefined) throw unknownRoute(path);
    if (context.isDraining()) throw new ServerStopping();
    const caller = readGatewayCaller(request.headers, context.settings);
    details.customer = caller.key.customer;
    const { api, isFree } = endpoint;
    response = await (api === undefined
      ? describeModels(caller, encodedName, context.settings, own)
      : callModel({ api, isFree, path, caller, request, details }, own, context));
    // Holdfast's own failures are thrown, so a returned 5xx is the model server's, unless a shutdown interrupted the
    // call.
    isUpstreamError = response.status >= 500 && !context.isDraining();
  } catch (error) {
    response = refusalOf(error, own);
  }
  const operation = endpoint?.operation ?? "none";
  const elapsedMs = deps.elapsedMs() - startedAtMs;
  deps.onResponse({ requestId, operation, status: response.status, elapsedMs, details, isUpstreamError });
  return withRequestId(response, requestId);
}

/**
 * Adds the request's id and details to the log. It is a separate function so that the logger of a long stream does not
 * keep the request in memory.
 */
function withRequestLog(deps: ServerDeps, requestId: string, details: RequestDetails): ServerDeps {
  return { ...deps, log: (event: LogEvent) => deps.log({ ...event, requestId, ...details }) };
}

function unknownRoute(path: string): ApiProblem {
  let hint = "";
  if (path.startsWith("/v1/")) hint = " Anthropic clients add /v1, so their base URL ends in /api/gateway.";
  if (path === "/responses/compact") hint = " To compact, set context_management in POST /responses.";
  return new ApiProblem("not_found", `The gateway serves only ${[...ENDPOINTS.keys()].join(", ")}.${hint}`);
}

function refusalOf(error: unknown, deps: ServerDeps): PlainResponse {
  if (error instanceof HoldfastApiError)
    return problemToGatewayResponse({ ...(error as HoldfastApiError).problem });
  if (error instanceof UnsupportedRequest) {
    const { field: path, message } = error;
    // This code makes Anthropic's tool runner resend the whole conversation without a thread. Dropping the field here
    // would not work, because a request that continues a thread has only the newest messages.
    const extra = path === "thread" ? { details: { error_code: "thread_unsupported_request" } } : undefined;
    return problemResponse("invalid", message, { errors: [{ path, message }], extra });
  }
  return errorResponse(error, deps, {
    method: "POST",
    body: undefined,
    repeatAdvice: "It is safe to retry.",
  });
}
