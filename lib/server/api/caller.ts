import { bearerToken, readCredential } from "../auth/api-keys.ts";
import { type PortalSession, verifyPortalToken } from "../auth/portal-token.ts";
import { BackendError, type Caller } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import type { PlainRequest } from "../http/messages.ts";
import { isSameOriginRequest, readSessionId } from "../auth/session-token.ts";
import { ApiProblem } from "./responses.ts";
import { externalIdSchema } from "./request-schemas.ts";
import type { Route } from "./route.ts";
import { invalidField, percentDecodeHeader } from "./validate.ts";

export const UNAUTHORIZED_HEADERS = { "www-authenticate": 'Bearer realm="holdfast"' };

/**
 * Identifies a request's caller. An `Authorization` header always takes precedence, even an invalid one. Without that
 * header, a route that accepts sessions uses the signed-in session. Throws `ApiProblem` (`unauthorized`, `forbidden`).
 */
export function readCaller(route: Route, request: PlainRequest, deps: ServerDeps): Caller {
  if (route.auth === "none") return { kind: "server" };
  if (route.auth === "portal")
    return { kind: "account", accountId: readPortalSession(request.headers, deps).accountId };
  const mayBeSession = route.acceptsSession && readCredential(request.headers).kind === "missing";
  const accessToken = mayBeSession ? deps.readSessionToken(request) : null;
  const customer = route.auth === "account" ? readCustomerHeader(request.headers) : undefined;
  if (accessToken === null || customer !== undefined) {
    const key = readKeyCaller(request.headers, mayBeSession && customer === undefined ? ", or sign in" : "");
    return customer === undefined ? key : { ...key, customer };
  }
  if (!isSameOriginRequest(request)) {
    throw new ApiProblem(
      "forbidden",
      "Session authentication is only accepted from this site. Use an API key.",
    );
  }
  return { kind: "session", accessToken, sessionId: readSessionId(request) };
}

export function readPortalSession(headers: PlainRequest["headers"], deps: ServerDeps): PortalSession {
  const token = bearerToken(headers.get("authorization") ?? "") ?? "";
  const session = verifyPortalToken(deps.serverSecret, token, deps.nowMs());
  if (session === null) throw unauthorized("Send the token of a usage page link that has not expired.");
  return session;
}

/** Reads the API key from the `Authorization` header. Throws `ApiProblem` (`unauthorized`). */
export function readKeyCaller(
  headers: PlainRequest["headers"],
  orElse = "",
): Extract<Caller, { kind: "key" }> {
  const credential = readCredential(headers);
  if (credential.kind === "key") return credential;
  throw unauthorized(
    credential.kind === "missing"
      ? `Send an API key in the header Authorization: Bearer hf_…${orElse}`
      : "Invalid Authorization header. Expected an API key in the form Bearer hf_…",
  );
}

/**
 * Rewords an authorization error for a signed-in user, who did not send an API key. Other errors are returned
 * unchanged.
 */
export function toSessionError(error: unknown): unknown {
  if (!(error instanceof BackendError) || error.fault !== "refused") return error;
  switch (error.refusedCode) {
    case "unauthorized":
      return unauthorized("Your session has expired. Reload the page, or sign in again.");
    case "no_account":
      return new ApiProblem("forbidden", "This user has no account yet.");
    default:
      return error;
  }
}

function unauthorized(detail: string): ApiProblem {
  return new ApiProblem("unauthorized", detail, { headers: UNAUTHORIZED_HEADERS });
}

export const CUSTOMER_HEADER = "Holdfast-Customer";

/**
 * Reads the header that names the customer on whose behalf a service key acts. The value is the customer's external id,
 * and may be percent-encoded.
 */
export function readCustomerHeader(
  headers: PlainRequest["headers"],
  name = CUSTOMER_HEADER,
): string | undefined {
  const header = headers.get(name.toLowerCase());
  if (header === null) return undefined;
  const parsed = externalIdSchema.safeParse(percentDecodeHeader(name, header));
  if (!parsed.success) throw invalidField(name, `${parsed.error.issues[0]?.message}.`);
  return parsed.data;
}
