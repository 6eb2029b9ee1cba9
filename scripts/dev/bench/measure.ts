import { runInParallel } from "../../load/jobs.ts";
import { median, rounded } from "../../support/statistics.ts";

/** The number of concurrent admissions or inserts, which is the same as in the published benchmark results. */
export const BENCH_CONCURRENCY = 50;

/** Returns the calls per second, with `atATime` calls in flight. */
export async function callsPerSecond(
  count: number,
  call: (index: number) => Promise<unknown>,
  atATime = BENCH_CONCURRENCY,
): Promise<number> {
  const startMs = performance.now();
  await runInParallel(count, atATime, async (index) => {
    await call(index);
  });
  return (count * 1000) / (performance.now() - startMs);
}

/** Returns a seeded generator of pseudorandom integers below `bound`. */
export function seededRandomInts(bound: number, seed: number): () => number {
  let state = seed >>> 0 || 1;
  return () => {
    // xorshift32 is random enough to keep consecutive reads from hitting the same cached rows.
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % bound;
  };
}

/**
 * Runs every measurement once per round, and returns each measurement's median. Interleaving the measurements spreads
 * the machine's noise equally over all of them.
 */
export async function measureInRounds<Name extends string>(
  rounds: number,
  measurements: Readonly<Record<Name, (round: number) => Promise<number>>>,
): Promise<Record<Name, number>> {
  const results = new Map<string, number[]>();
  for (let round = 0; round < rounds; round++) {
    for (const [name, measure] of Object.entries<(round: number) => Promise<number>>(measurements)) {
      results.set(name, [...(results.get(name) ?? []), await measure(round)]);
    }
  }
  const medians = [...results].map(([name, values]) => [name, rounded(median(values))]);
  return Object.fromEntries(medians);
}
