import { BackendError } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import type { PlainResponse } from "../http/messages.ts";
import { ApiProblem, problemResponse } from "./responses.ts";
import { UNAUTHORIZED_HEADERS } from "./caller.ts";
import type { Route } from "./route.ts";

const BUSY_RETRY_AFTER_MS = 1000;
const UNAVAILABLE_RETRY_AFTER_MS = 2000;

/** The parts of a route that determine the retry advice after a database failure. */
type RetryContext = Pick<Route, "method" | "body" | "repeatAdvice">;

/** Converts an error that a handler threw to a response. */
export function errorResponse(error: unknown, deps: ServerDeps, route: RetryContext): PlainResponse {
  if (error instanceof ApiProblem) return error.toResponse();
  if (error instanceof BackendError) return backendErrorResponse(error, deps, route);
  return internalResponse(error, deps);
}

function backendErrorResponse(error: BackendError, deps: ServerDeps, route: RetryContext): PlainResponse {
  switch (error.fault) {
    case "conflict":
      return problemResponse("busy", "Too many concurrent requests for this account. Retry the request.", {
        retryAfterMs: BUSY_RETRY_AFTER_MS,
      });
    case "overloaded":
      deps.log({ event: "backend_overloaded", message: error.message });
      return problemResponse("busy", "The database is overloaded. Retry the request.", {
        retryAfterMs: BUSY_RETRY_AFTER_MS,
      });
    case "refused":
      return refusedCallResponse(error, deps);
    case "contract":
      return internalResponse(error, deps);
    default: {
      const errorId = deps.newId();
      deps.log({ event: "backend_failed", errorId, fault: error.fault, message: error.message });
      return problemResponse("unavailable", `The database request failed. ${adviceOf(route)}`, {
        retryAfterMs: UNAVAILABLE_RETRY_AFTER_MS,
        extra: { errorId },
      });
    }
  }
}

/**
 * Returns the retry advice for a database failure. A write may have been committed although its response was lost, and
 * without a key or step, a retry would apply the write twice. A route can set its own advice in `repeatAdvice`.
 */
function adviceOf({ method, body, repeatAdvice }: RetryContext): string {
  if (repeatAdvice !== undefined) return repeatAdvice;
  if (method === "GET") return "It is safe to retry.";
  return body !== undefined && ("key" in body.shape || "step" in body.shape)
    ? "It is safe to retry with the same key or step."
    : "The request may have succeeded. Check before retrying.";
}

/**
 * Maps a Convex function's error code (`lib/shared/errors.ts`), or Convex's own code for an invalid cursor, to a
 * response.
 */
function refusedCallResponse(error: BackendError, deps: ServerDeps): PlainResponse {
  switch (error.refusedCode) {
    case "unauthorized":
      return problemResponse(
        "unauthorized",
        sentence(error.message, "The API key is invalid or has been revoked"),
        {
          headers: UNAUTHORIZED_HEADERS,
        },
      );
    case "forbidden":
      return problemResponse(
        "forbidden",
        sentence(error.message, "The API key does not have permission for this request"),
      );
    case "not_found":
    case "customer_conflict":
    case "limit_of_plan":
    case "key_conflict":
    case "job_running":
    case "feature_in_use":
    case "plan_in_use":
    case "plan_changed":
    case "link_blocked":
    case "model_not_allowed":
      return problemResponse(error.refusedCode, sentence(error.message, "The request was refused"));
    case "too_many_requests":
    case "unavailable":
      return problemResponse(error.refusedCode, sentence(error.message, "Try again later"), {
        retryAfterMs: error.retryAfterMs ?? UNAVAILABLE_RETRY_AFTER_MS,
      });
    case "invalid": {
      const message = sentence(error.message, "The request was refused");
      return problemResponse("invalid", message, { errors: [{ path: error.field ?? "", message }] });
    }
    case "InvalidCursor": {
      const message = "Must be a cursor returned by the same query.";
      return problemResponse("invalid", `cursor: ${message}`, { errors: [{ path: "cursor", message }] });
    }
    default:
      return internalResponse(error, deps);
  }
}

function sentence(message: string, fallback: string): string {
  const text = message || fallback;
  // A field name, such as `expiresAtMs` or `caps.0.per`, keeps its case.
  const first = /^[a-z]+(?:[A-Z]|\.\w)/.test(text) ? text.charAt(0) : text.charAt(0).toUpperCase();
  return `${first}${text.slice(1)}${text.endsWith(".") ? "" : "."}`;
}

/** Logs the cause. The response contains only an id that identifies the log line. */
function internalResponse(error: unknown, deps: ServerDeps): PlainResponse {
  const errorId = deps.newId();
  deps.log({
    event: "internal_error",
    errorId,
    name: error instanceof Error ? error.name : typeof error,
    message: error instanceof Error ? error.message : String(error),
    stack: error instanceof Error ? error.stack : undefined,
  });
  return problemResponse(
    "internal",
    `An unexpected error occurred. Include the id ${errorId} when you report it.`,
    {
      extra: { errorId },
    },
  );
}
