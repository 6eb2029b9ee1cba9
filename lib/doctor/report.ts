/**
 * The results of the doctor's checks, and their formatting. A result contains only Holdfast's own wording, names and
 * addresses.
 */

/** Why a step failed. These codes must not change, because `--json` prints them and scripts match on them. */
export type CheckErrorCode =
  | "variable_missing"
  | "secret_format"
  | "variable_malformed"
  | "host_unknown"
  | "connection_refused"
  | "timeout"
  | "tls"
  | "connection_lost"
  | "redirected"
  | "host_not_passed"
  | "unexpected_answer"
  | "not_an_issuer"
  | "wrong_issuer"
  | "no_keys"
  | "client_refused"
  | "sign_in_refused"
  | "audience_missing"
  | "scope_missing"
  | "webhook_missing"
  | "webhook_elsewhere"
  | "webhook_disabled"
  | "webhook_types_missing"
  | "plan_unknown"
  | "feature_missing"
  | "agreement_unreadable"
  | "meter_unreadable"
  | "functions_missing"
  | "backend_outdated"
  | "server_secret_refused"
  | "operator_key_refused"
  | "operator_sessions_refused"
  | "auth_issuer_differs"
  | "machine_differs"
  | "customer_type_differs"
  | "short_url_differs"
  | "auth_audience_differs"
  | "issuer_unreachable_for_convex"
  | "site_down"
  | "secrets_missing"
  | "other_installation"
  | "emulator_running"
  | "not_standalone"
  | "proxy_not_trusted"
  | "forwarded_for_missing"
  | "prices_differ"
  | "prices_unknown"
  | "stripe_key_refused"
  | "stripe_default_plan_paid"
  | "stripe_portal_missing"
  | "stripe_price_differs"
  | "stripe_meter_missing"
  | "stripe_meter_unsuitable";

export type CheckFinding =
  | { readonly kind: "ok"; readonly detail: string }
  | {
      readonly kind: "failed";
      readonly fault: CheckErrorCode;
      readonly detail: string;
      /** The recommended fix. */
      readonly next: string;
    }
  | { readonly kind: "skipped"; readonly detail: string; readonly next?: string };

/** A finding with the name of what was checked, such as "issuer" or the name of a variable. */
export type DoctorStep = { readonly name: string } & CheckFinding;

export const ok = (detail: string): CheckFinding => ({ kind: "ok", detail });

export const failed = (fault: CheckErrorCode, detail: string, next: string): CheckFinding => ({
  kind: "failed",
  fault,
  detail,
  next,
});

/** Builds the finding for a skipped check. `because` is the reason, which is printed after "skipped, because". */
export const skipped = (because: string, next?: string): CheckFinding => ({
  kind: "skipped",
  detail: `because ${because}`,
  ...(next === undefined ? {} : { next }),
});

const MARKS: Readonly<Record<CheckFinding["kind"], string>> = {
  ok: "ok",
  failed: "failed",
  skipped: "skipped",
};
const MARK_WIDTH = 8;
const NAME_WIDTH = 27;

/** Formats a step as one line, followed by a line with the recommended action if it has one. */
export function stepText(step: DoctorStep): string {
  const line = `${MARKS[step.kind].padEnd(MARK_WIDTH)} ${step.name.padEnd(NAME_WIDTH)} ${step.detail}`;
  const next = step.kind === "ok" ? undefined : step.next;
  return next === undefined ? line : `${line}\n${" ".repeat(MARK_WIDTH + 1)}next: ${next}`;
}

export interface Summary {
  readonly ok: number;
  readonly failed: number;
  readonly skipped: number;
}

export function summarize(steps: readonly DoctorStep[]): Summary {
  const count = (kind: CheckFinding["kind"]) => steps.filter((step) => step.kind === kind).length;
  return { ok: count("ok"), failed: count("failed"), skipped: count("skipped") };
}
