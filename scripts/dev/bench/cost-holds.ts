// Counts what long holds cost on Convex: the polls of a call that waits in a run, and the sweeper's reads of kept jobs.
import assert from "node:assert/strict";
import { must } from "../../../lib/shared/assert.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { rounded } from "../../support/statistics.ts";
import { type BenchBusiness, withBenchBusiness } from "./cost-business.ts";
import { countCosts } from "./cost-counter.ts";

/** The most that a sweep reads. */
const KEPT_JOBS = 500;
const SAMPLE_MS = 10 * MINUTE_MS;
const customer = "c0";

export async function holdsCost(): Promise<object> {
  return {
    [`a month with ${KEPT_JOBS} kept jobs adds`]: await withBenchBusiness(1, countKeptJobs),
    "function calls of a call that waits for the whole 3 minutes in a run": await withBenchBusiness(
      1,
      countRunWait,
    ),
  };
}

async function countKeptJobs({ engine, clock, service }: BenchBusiness): Promise<object> {
  const { runtime } = engine;
  const sample = async (): Promise<number> => {
    // Let the workers finish with the earlier requests first.
    await engine.advance(clock, SAMPLE_MS);
    const before = runtime.bytesRead;
    await engine.advance(clock, SAMPLE_MS);
    return runtime.bytesRead - before;
  };
  const idleBytes = await sample();
  for (let index = 0; index < KEPT_JOBS; index++)
    await service("startJob", { customer, key: `video-${index}`, units: 20, keepForMs: DAY_MS });
  const bytesPerMs = ((await sample()) - idleBytes) / SAMPLE_MS;
  return { "GB read": rounded((bytesPerMs * 30 * DAY_MS) / 1e9, 1) };
}

/** The wait takes real time. */
async function countRunWait({ engine, service, baseUrl }: BenchBusiness): Promise<number> {
  const { job } = await service("startJob", { customer, key: "run", units: 10_000 });
  await service("startJob", { customer, key: "all", units: 10_000, parentJobId: job.id });
  const { secret } = await service("createJobKey", { customer, jobId: job.id });
  const costs = await countCosts(engine.runtime, async () => {
    const response = await fetch(`${baseUrl}/api/gateway/v1/chat/completions`, {
      method: "POST",
      headers: { authorization: `Bearer ${secret}` },
      body: JSON.stringify({ model: "demo-chat", messages: [{ role: "user", content: "Hi" }] }),
    });
    assert.equal(response.status, 429, await response.text());
  });
  return must(costs.get("gateway"), "no function was counted for the waiting call").calls;
}
