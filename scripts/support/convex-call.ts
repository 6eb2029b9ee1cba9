import { z } from "zod";
import { CliError } from "./cli.ts";
import {
  operatorKeyAdvice,
  serverSecretAdvice,
  adaptAdviceToDeployment,
  type SecretLocations,
} from "../../lib/doctor/convex-commands.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import type { CallerSecrets } from "../stack/secrets.ts";

/**
 * How long to wait for an audit. The audit itself stops after a minute, so four minutes leaves a margin for a busy
 * machine and stays under Node's own five-minute timeout.
 */
const AUDIT_TIMEOUT_MS = 4 * 60_000;

export interface AuditResult {
  readonly budgets: number;
  readonly repaired: number;
}

/**
 * Audits the budgets that admissions currently use. It recomputes their held and used units from the jobs and the
 * ledger, and repairs any difference. The hourly audit covers the other budgets in rotation. Throws a CliError with the
 * deployment's error message if the audit cannot run.
 */
export async function runAudit(
  convexUrl: string,
  secrets: CallerSecrets,
  signal: AbortSignal,
): Promise<AuditResult> {
  return readAudit(await callAsOperator(convexUrl, "action", "ops:audit", { only: "open" }, secrets, signal));
}

/**
 * Calls a Convex function as the operator, bypassing the web server. Throws a CliError with the deployment's error
 * message.
 */
export async function callAsOperator(
  url: string,
  type: "query" | "mutation" | "action",
  path: string,
  own: object,
  secrets: CallerSecrets,
  signal: AbortSignal,
): Promise<unknown> {
  const args = {
    ...own,
    serverSecret: secrets.serverSecret,
    keyHash: hashApiKey(secrets.operatorKey),
  };
  let text: string;
  try {
    const response = await fetch(`${url}/api/${type}`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ path, format: "convex_encoded_json", args: [args] }),
      signal: AbortSignal.any([signal, AbortSignal.timeout(AUDIT_TIMEOUT_MS)]),
    });
    text = await response.text();
  } catch (cause) {
    throw new CliError(`${path} got no response from ${url}`, { cause });
  }
  return text === "" ? null : parseResponse(path, text, secrets);
}

function parseResponse(path: string, text: string, places: SecretLocations): unknown {
  let result: unknown;
  try {
    result = JSON.parse(text);
  } catch (cause) {
    throw new CliError(`${path} returned invalid JSON: ${text.slice(0, 200)}`, {
      cause,
    });
  }
  if (typeof result !== "object" || result === null)
    throw new CliError(`${path} failed: ${text.slice(0, 500)}`);
  if ("status" in result && result.status === "success" && "value" in result) return result.value;
  throw new CliError(`${path} failed: ${describeFailure(result, text, places)}`);
}

const failureResponse = z.object({
  errorMessage: z.string().optional(),
  errorData: z.object({ code: z.string(), message: z.string() }).optional().catch(undefined),
  message: z.string().optional(),
});

/**
 * The maximum length of a deployment's error message, which can be a whole page. The suggested fix that is appended to
 * the message does not count toward this limit.
 */
const REASON_CHARACTERS_MAX = 500;

/** Maps an error code to advice on fixing a deployment that is not configured with this installation's secrets. */
const FIX_BY_CODE: Readonly<Record<string, (places: SecretLocations) => string>> = {
  server_refused: serverSecretAdvice,
  forbidden: operatorKeyAdvice,
};

function describeFailure(result: object, text: string, places: SecretLocations): string {
  const { errorMessage, errorData, message = text } = failureResponse.catch({}).parse(result);
  if (errorData !== undefined) {
    const message = errorData.message.slice(0, REASON_CHARACTERS_MAX);
    const fix = FIX_BY_CODE[errorData.code]?.(places);
    return fix === undefined ? message : `${message}; ${adaptAdviceToDeployment(fix, process.env)}`;
  }
  if (errorMessage === undefined) return message.slice(0, REASON_CHARACTERS_MAX);
  // The first line is Convex's generic message, and the second is the reason. A production deployment omits the reason
  // and writes it only to its log.
  const [first = "", reason = ""] = errorMessage.split("\n");
  return (reason === "" ? `${first}; for details, run npm run doctor` : reason).slice(
    0,
    REASON_CHARACTERS_MAX,
  );
}

function readAudit(result: unknown): AuditResult {
  if (typeof result !== "object" || result === null || !("budgets" in result) || !("repaired" in result)) {
    throw new CliError("ops:audit failed: the response has no counts");
  }
  return { budgets: Number(result.budgets), repaired: Number(result.repaired) };
}
