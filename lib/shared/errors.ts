/**
 * Error codes for a caller's mistake. Expected outcomes do not use them, and are returned as unions on `kind`.
 * `convex/` throws them as a `ConvexError` whose data is a `ContractError`.
 *
 * `server_refused` means that Holdfast's own server sent a wrong secret, which its caller cannot fix. `no_account`
 * means a valid sign-in whose account has not been created yet.
 */
export type ContractCode =
  | "server_refused"
  | "unauthorized"
  | "no_account"
  | "forbidden"
  | "model_not_allowed"
  | "invalid"
  | "not_found"
  | "customer_conflict"
  | "limit_of_plan"
  | "key_conflict"
  | "job_running"
  | "feature_in_use"
  | "plan_in_use"
  | "plan_changed"
  | "link_blocked"
  | "too_many_requests"
  | "unavailable";

/** The data of a thrown contract error. The caller matches on the code, never on the message. */
export interface ContractError {
  readonly code: ContractCode;
  readonly message: string;
  /** The message for screens, without the advice that names request fields. */
  readonly summary?: string;
  /** The argument at fault, if the API's request has a field of the same name. */
  readonly field?: string;
}

export function contractError(code: ContractCode, message: string): ContractError & Record<string, string> {
  return { code, message };
}
