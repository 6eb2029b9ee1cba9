// Counts the background function calls caused by one customer who is active every minute.
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { rounded } from "../../support/statistics.ts";
import { type BenchBusiness, withBenchBusiness } from "./cost-business.ts";
import { type CostCause, countCosts } from "./cost-counter.ts";

/** The fixed cost of each worker's run is divided among this many customers. */
const CUSTOMERS = 100;
const CASES = [
  ["without a provider, 1 feature", { isLinked: false, features: 1 }],
  ["without a provider, 5 features", { isLinked: false, features: 5 }],
  ["Stripe, 1 feature", { isLinked: true, features: 1 }],
] as const;

type Calls = Map<CostCause, number>;

export async function countWorkerCalls(): Promise<object> {
  const idle = await withBenchBusiness(0, sampleHour);
  const figures: Record<string, object> = {};
  for (const [name, options] of CASES) {
    const active = await withBenchBusiness(CUSTOMERS, sampleHour, options);
    const shares = [...active].map(
      ([cause, calls]) => [cause, (calls - (idle.get(cause) ?? 0)) / CUSTOMERS] as const,
    );
    const total = shares.reduce((sum, [, calls]) => sum + calls, 0);
    const rows = [...shares, ["total", total] as const].map(([cause, calls]) => [cause, rounded(calls, 1)]);
    figures[name] = Object.fromEntries(rows);
  }
  return { "worker calls an hour per active customer": figures };
}

/** Counts the background calls per hour: those of one sampled hour, plus 1/24 of the daily workers' calls. */
async function sampleHour({ engine, clock, useAll, checkBilled }: BenchBusiness): Promise<Calls> {
  const stayActive = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += MINUTE_MS) {
      await useAll();
      await engine.advance(clock, MINUTE_MS);
    }
  };
  await stayActive(4 * MINUTE_MS);
  const hour = await countCosts(engine.runtime, () => stayActive(HOUR_MS));
  await checkBilled();
  // Jump ahead a day so that every cron runs once, including the daily ones. This also counts an extra run of the
  // frequent crons, so the estimate is slightly high.
  const night = await countCosts(engine.runtime, async () => {
    clock.setMs(clock.nowMs() + DAY_MS);
    await engine.advance(clock, MINUTE_MS);
  });
  const calls: Calls = new Map();
  for (const [costs, share] of [[hour, 1] as const, [night, HOUR_MS / DAY_MS] as const])
    for (const [cause, cost] of costs)
      if (cause !== "gateway" && cause !== "events")
        calls.set(cause, (calls.get(cause) ?? 0) + share * cost.calls);
  return calls;
}
