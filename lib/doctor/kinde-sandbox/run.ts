import type { Agreement } from "../../providers/kinde/agreements.ts";
import type { KindeClient } from "../../providers/kinde/client.ts";
import { currentCycleTotalOf } from "../../providers/kinde/cycle-total.ts";
import type { Failure } from "../../providers/kinde/failure.ts";
import { failed } from "../report.ts";
import { type CheckRunner, type SandboxFinding, stepOf } from "../sandbox-run.ts";

/* Helpers shared by the checks that run against a Kinde tenant. */

export interface KindeRun extends CheckRunner {
  readonly kinde: KindeClient;
  /** Prints a line that is not the result of a check. */
  readonly say: (line: string) => void;
}

/** The test customer, as it was before the first write. */
export interface Subject {
  readonly customerId: string;
  readonly agreement: Agreement;
  readonly subscribedAtMs: number | null;
  readonly featureKey: string;
  readonly totalUnits: number;
}

/** Ends a check, or the command if no check has started. Its message contains no secret. */
export class KindeSandboxError extends Error {
  override readonly name = "KindeSandboxError";
}

/** Returns a call's result, or throws if the call failed. The call needs `scope`. */
export function succeeded<Result extends { readonly kind: string }>(
  result: Result | Failure,
  scope: string,
): Result {
  if (!isFailure(result)) return result;
  const advice =
    result.code === "forbidden" ? `; enable the scope ${scope} for the machine-to-machine application` : "";
  throw new KindeSandboxError(result.message + advice);
}

function isFailure(result: { readonly kind: string }): result is Failure {
  return result.kind === "failed";
}

/** Runs and reports a check, and returns whether it did not fail. `advice` is for a tenant that breaks the assumption. */
export async function runKindeCheck(
  { onStep }: KindeRun,
  name: string,
  advice: string,
  check: () => SandboxFinding | Promise<SandboxFinding>,
): Promise<boolean> {
  try {
    const finding = await check();
    const detail = `${finding.detail}; Holdfast ${finding.kind === "ok" ? "handles" : "does not handle"} that`;
    onStep(stepOf(name, finding.kind === "skipped" ? finding : { ...finding, detail }, advice));
    return finding.kind !== "broken";
  } catch (error) {
    if (!(error instanceof KindeSandboxError)) throw error;
    // An outage or a missing scope says nothing about the assumption.
    const next = `run the command again. Until this passes, ${advice}`;
    onStep({ name, ...failed("unexpected_answer", error.message, next) });
    return false;
  }
}

export async function readActiveAgreements({ kinde }: KindeRun, customerId: string): Promise<Agreement[]> {
  const { agreements, sentAtMs } = succeeded(
    await kinde.readAgreements({ customerId }),
    "read:billing_agreements",
  );
  return agreements.filter(({ expiresAtMs }) => (expiresAtMs ?? Infinity) > sentAtMs);
}

/** Reads the current period's total, as the reconciler does. */
export async function readTotal(
  { kinde }: KindeRun,
  agreementId: string,
  featureKey: string,
): Promise<number> {
  const total = currentCycleTotalOf(
    succeeded(await kinde.readMeter({ agreementId, featureKey }), "read:meter_usage"),
  );
  if (total.kind === "unknown") throw new KindeSandboxError(total.reason);
  return total.totalUnits;
}
