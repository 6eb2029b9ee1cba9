// Runs a load run's jobs (admit, a few numbered charges, settle) and counts their outcomes. jobs-result.ts evaluates
// them.
import { HoldfastConnectionError } from "../../lib/sdk/errors.ts";
import { describeUnexpectedResponse, type Answer, type ApiClient, type Call } from "../support/api-client.ts";
import { splitEvenly } from "../support/statistics.ts";

export interface Tally {
  /** Jobs that were admitted. */
  started: number;
  /** Admissions that the gate refused with a code (402 or 429). */
  refused: number;
  /** Jobs that got any other error, at any step. */
  failed: number;
  /** The admission latency of each started job. */
  startMs: number[];
  /** A description of each of the first few failures. */
  faults: string[];
}

/** The number of failures to keep, which is enough for a diagnosis without printing one for every job. */
const FAILURES_KEPT = 5;

export function emptyTally(): Tally {
  return { started: 0, refused: 0, failed: 0, startMs: [], faults: [] };
}

/** Runs one job to its end, spending the whole estimate, and adds the outcome to the tally. */
export async function runJob(
  client: ApiClient,
  tally: Tally,
  { token, key, estimate, charges }: { token: string; key: string; estimate: number; charges: number },
): Promise<void> {
  try {
    const sentAtMs = performance.now();
    const body = { key, units: estimate, kind: "load" };
    const admitted = await client.call({ method: "POST", path: "/jobs", token, body });
    if (isRefusal(admitted)) {
      tally.refused++;
      return;
    }
    if (admitted.status !== 201 && admitted.status !== 200) {
      throw new Error(describeUnexpectedResponse({ method: "POST", path: "/jobs", token }, admitted));
    }
    tally.startMs.push(performance.now() - sentAtMs);
    tally.started++;
    await spend(client, token, admitted.body.job, splitEvenly(estimate, Math.min(charges, estimate)));
  } catch (error) {
    tally.failed++;
    if (tally.faults.length < FAILURES_KEPT) tally.faults.push(`${key}: ${errorText(error)}`);
    if (!(error instanceof Error)) throw error;
  }
}

async function spend(
  client: ApiClient,
  token: string,
  { id, fence }: { id: string; fence: number },
  steps: readonly number[],
): Promise<void> {
  for (const [index, units] of steps.entries()) {
    const charge: Call = {
      method: "POST",
      path: `/jobs/${id}/charge`,
      token,
      body: { step: index + 1, units, fence },
    };
    const charged = await client.call(charge);
    if (charged.status !== 200) throw new Error(describeUnexpectedResponse(charge, charged));
    if (charged.body.capped === true)
      throw new Error(`step ${index + 1} was capped although it was within the estimate`);
  }
  const settle: Call = {
    method: "POST",
    path: `/jobs/${id}/settle`,
    token,
    body: { outcome: "completed", fence },
  };
  const settled = await client.call(settle);
  if (settled.status !== 200) throw new Error(describeUnexpectedResponse(settle, settled));
  if (settled.body.job.status !== "completed") throw new Error(`the job ended as ${settled.body.job.status}`);
}

/** Whether the gate deliberately refused the job, for its usage limit (402) or its rate limit (429). */
function isRefusal({ status, body }: Answer): boolean {
  return (status === 402 || status === 429) && typeof body === "object" && body !== null && "code" in body;
}

function errorText(error: unknown): string {
  if (error instanceof HoldfastConnectionError) return `no response (${error.reason})`;
  return error instanceof Error ? error.message : String(error);
}

/** Calls `work` with 0 … count - 1, at most `concurrency` at a time, until done or `stopped()`. */
export async function runInParallel(
  count: number,
  concurrency: number,
  work: (index: number) => Promise<void>,
  stopped: () => boolean = () => false,
): Promise<void> {
  let next = 0;
  const lane = async () => {
    while (next < count && !stopped()) await work(next++);
  };
  await Promise.all(Array.from({ length: Math.min(concurrency, count) }, lane));
}
