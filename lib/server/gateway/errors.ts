import type { Problem } from "../../shared/problem.ts";
import type { HandlerResponse, PlainResponse } from "../http/messages.ts";

/** One error body that the official OpenAI and Anthropic clients both display. */

const ERROR_TYPES: Readonly<Record<number, string>> = {
  401: "authentication_error",
  402: "billing_error",
  403: "permission_error",
  404: "not_found_error",
  413: "request_too_large",
  429: "rate_limit_error",
};

export interface GatewayError {
  readonly status: number;
  readonly code: string;
  readonly message: string;
  readonly [detail: string]: unknown;
}

/** nginx's status for a client that left. Only the metrics see it. */
export const CLIENT_LEFT: GatewayError = {
  status: 499,
  code: "cancelled",
  message: "The client disconnected.",
};

export function errorBody({ status, ...error }: GatewayError): string {
  const type = ERROR_TYPES[status] ?? (status < 500 ? "invalid_request_error" : "api_error");
  return JSON.stringify({ type: "error", error: { type, ...error } });
}

export function toGatewayErrorResponse(
  error: GatewayError,
  headers: PlainResponse["headers"] = {},
): PlainResponse {
  return {
    status: error.status,
    headers: { ...headers, "content-type": "application/json", "cache-control": "no-store" },
    text: errorBody(error),
  };
}

export function problemToGatewayResponse(
  problem: Problem,
  headers: PlainResponse["headers"] = {},
): PlainResponse {
  const { type: _type, title: _title, detail: message, errors, retryAfterMs, ...details } = problem;
  const error = { ...details, message, param: errors?.[0]?.path || null };
  // Send this temporary refusal as a 429, because clients do not retry a 402. Suggest a short wait, because running
  // calls usually end long before their leases expire.
  if (problem.code === "held_by_running_jobs")
    return toGatewayErrorResponse(
      { ...error, status: 429 },
      { ...headers, "retry-after": "1", "x-should-retry": "true" },
    );
  if (problem.status === 402) return toGatewayErrorResponse(error, { ...headers, "x-should-retry": "false" });
  if (typeof retryAfterMs !== "number") return toGatewayErrorResponse(error, headers);
  return toGatewayErrorResponse(error, {
    ...headers,
    "retry-after": String(Math.max(1, Math.ceil(retryAfterMs / 1000))),
  });
}

/**
 * Converts a problem document from the guards or the shared handlers to the clients' error format. Other responses pass
 * unchanged.
 */
export function toClientFormat(response: HandlerResponse): HandlerResponse {
  if (response instanceof Response || response.headers["content-type"] !== "application/problem+json")
    return response;
  return problemToGatewayResponse(JSON.parse(response.text ?? "") as Problem, response.headers);
}
