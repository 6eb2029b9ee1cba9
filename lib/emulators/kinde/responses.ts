/**
 * HTTP responses as plain values. Handlers return a response instead of sending it, so that an injected fault can run a
 * handler late, or run it and discard the response.
 */

export interface EmulatorResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Thrown by a handler to reject the request with the given response. The handler's writes are rolled back. */
export class Refusal extends Error {
  override readonly name = "Refusal";
  readonly response: EmulatorResponse;
  constructor(response: EmulatorResponse) {
    super(`refused with ${response.status}`);
    this.response = response;
  }
}

export function json(status: number, value: unknown, headers: Record<string, string> = {}): EmulatorResponse {
  return {
    status,
    headers: { "content-type": "application/json; charset=utf-8", "cache-control": "no-store", ...headers },
    body: JSON.stringify(value),
  };
}

export function redirect(location: string): EmulatorResponse {
  return { status: 302, headers: { location, "cache-control": "no-store" }, body: "" };
}

/** Builds an error response in Kinde's format. `errors` is a single object for a 404, and an array for any other status. */
export function errorResponse(status: number, code: string, message: string): EmulatorResponse {
  const error = { code, message };
  return json(status, { errors: status === 404 ? error : [error] });
}

export function apiRefusal(status: number, code: string, message: string): Refusal {
  return new Refusal(errorResponse(status, code, message));
}

/** Builds an OAuth error response (RFC 6749 §5.2). Kinde's SDK reads only the body, while other clients read the status. */
export function oauthErrorResponse(status: number, error: string, description: string): EmulatorResponse {
  return json(status, { error, error_description: description });
}

export function oauthRefusal(status: number, error: string, description: string): Refusal {
  return new Refusal(oauthErrorResponse(status, error, description));
}
