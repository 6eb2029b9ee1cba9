import { setTimeout as sleep } from "node:timers/promises";
import { CliError } from "../support/cli.ts";

export const HEALTH_POLL_MS = 100;
const RESPONSE_TIMEOUT_MS = 5000;

/**
 * Polls a URL until it returns 200, and then resolves to true. Resolves to false if `signal` aborts. After `timeoutMs`,
 * throws a CliError with the last response.
 */
export async function waitHealthy(
  what: string,
  url: string,
  { timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal },
): Promise<boolean> {
  const deadline = performance.now() + timeoutMs;
  let last = "no response";
  while (!signal.aborted) {
    const result = await probeHealth(url, signal);
    if (result === "healthy") return true;
    last = result;
    if (performance.now() > deadline) {
      throw new CliError(`${what} is not healthy after ${Math.round(timeoutMs / 1000)} s (${url}: ${last})`);
    }
    await sleep(HEALTH_POLL_MS, undefined, { signal }).catch(() => undefined);
  }
  return false;
}

/** Returns "healthy" for a 200, and otherwise what went wrong. */
export async function probeHealth(url: string, signal: AbortSignal): Promise<string> {
  try {
    const response = await fetch(url, {
      signal: AbortSignal.any([signal, AbortSignal.timeout(RESPONSE_TIMEOUT_MS)]),
      redirect: "manual",
    });
    const body = await response.text();
    return response.status === 200 ? "healthy" : `status ${response.status} ${body.slice(0, 300)}`.trim();
  } catch (error) {
    return causeOf(error);
  }
}

function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const { cause } = error;
  if (cause instanceof Error && "code" in cause && typeof cause.code === "string") return cause.code;
  return error.message;
}
