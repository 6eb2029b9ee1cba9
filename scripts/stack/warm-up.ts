import { createHmac } from "node:crypto";
import { createApiClient } from "../support/api-client.ts";
import { callAsOperator } from "../support/convex-call.ts";
import { emptyTally, runInParallel, runJob } from "../load/jobs.ts";
import { hashApiKey } from "../../lib/server/auth/api-keys.ts";
import type { CallerSecrets } from "./secrets.ts";

/** The warm-up runs up to `JOBS_MAX` jobs (five requests each), `LANES` at a time, within `TIME_MAX_MS`. */
const LANES = 50;
// Tests set a lower number, because they start hundreds of stacks and do not measure their speed.
const JOBS_MAX = Number(process.env["HOLDFAST_TEST_WARM_UP_JOBS"] ?? 240);
const TIME_MAX_MS = 3_000;

export interface WarmUpOptions {
  readonly webUrl: string;
  readonly convexUrl: string;
  readonly secrets: CallerSecrets;
  readonly signal: AbortSignal;
}

/**
 * Runs real jobs through the whole stack before it takes traffic. The web server and the engine JIT-compile their code
 * during the first thousand requests, so a burst just after a start would take about twice as long. The jobs have to be
 * real, because rejected requests skip most of the code. They use the installation's own lab account. A failure does
 * not stop the start. Returns a summary for the log.
 */
export async function warmUp(options: WarmUpOptions): Promise<string> {
  const { webUrl, signal } = options;
  const client = createApiClient({ url: webUrl, connections: LANES, timeoutMs: TIME_MAX_MS });
  const tally = emptyTally();
  try {
    const token = await openAccount(options);
    const runId = Date.now().toString(36);
    const untilMs = performance.now() + TIME_MAX_MS;
    const isOver = () => signal.aborted || tally.failed > 0 || performance.now() > untilMs;
    const run = (index: number) =>
      runJob(client, tally, { token, key: `warm-up-${runId}-${index}`, estimate: 30, charges: 3 });
    await runInParallel(JOBS_MAX, LANES, run, isOver);
  } catch (error) {
    tally.faults.push(error instanceof Error ? error.message : String(error));
  } finally {
    client.close();
  }
  const problem = tally.faults[0];
  return `${tally.started} jobs${problem === undefined ? "" : `, then failed (${problem})`}`;
}

/**
 * Opens the warm-up account and returns its API key. The key is derived from the operator key, so it is the same at
 * every start and is never stored.
 */
async function openAccount({ convexUrl, secrets, signal }: WarmUpOptions): Promise<string> {
  const token = `hf_live_${createHmac("sha256", secrets.operatorKey).update("warm-up").digest("base64url")}`;
  const own = { keyHashNew: hashApiKey(token), prefix: token.slice(0, 12) };
  await callAsOperator(convexUrl, "mutation", "lab:openWarmUp", own, secrets, signal);
  return token;
}
