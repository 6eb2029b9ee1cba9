import { expect, test } from "vitest";

import { Executor } from "../../lib/local-convex/executor.ts";
import { systemHost } from "../../lib/local-convex/host.ts";

/** How many of 500 queued mutations of 1 ms share a flush, on a manual clock. */
async function commitsPerFlush(flushMs: number): Promise<number> {
  let elapsedMs = 0;
  const executor = new Executor({
    concurrency: 1,
    host: { ...systemHost, elapsedMs: () => elapsedMs },
    storage: { getMeta: () => null, setMeta() {}, begin() {}, commit: () => (elapsedMs += flushMs) } as never,
    beginTransaction: () => ({ hasWrites: true, nowMs: 0, validate() {}, apply: () => new Map() }) as never,
    nowMs: () => 0,
    random: () => 0,
    onCommit() {},
    onFatal: (error) => expect.fail(error.message),
  });
  await Promise.all(Array.from({ length: 500 }, () => executor.mutation(async () => (elapsedMs += 1))));
  return executor.counts.mutations / executor.counts.flushes;
}

test.each([
  { flushMs: 0.1, least: 2, most: 6 },
  { flushMs: 5, least: 8, most: 14 },
  { flushMs: 50, least: 17, most: 24 },
])("a flush of $flushMs ms is shared by $least to $most queued commits", async ({ flushMs, least, most }) => {
  const commits = await commitsPerFlush(flushMs);
  expect(commits).toBeGreaterThanOrEqual(least);
  expect(commits).toBeLessThanOrEqual(most);
});
