import { afterEach, expect, test } from "vitest";

import { CONFLICT_TRIES_MAX, conflictWaitMs } from "../../../../lib/rules/gate/conflict-retry.ts";
import { type Backend, createBackend } from "../../../helpers/backend.ts";
import { createTenant, type Tenant } from "../../../helpers/tenant.ts";
import { sizeForRun } from "../../../helpers/size.ts";

let backend: Backend | undefined;
afterEach(() => backend?.close());

/**
 * Retries a call after write conflicts, as the server does. Returns null when out of attempts, which callers see as
 * `busy`.
 */
async function withRetry<Result>(call: () => Promise<Result>): Promise<Result | null> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof Error) || !error.message.includes("changed while this mutation")) throw error;
      const waitMs = conflictWaitMs(tries, Math.random());
      if (waitMs === null) return null;
      await new Promise((done) => setTimeout(done, waitMs));
    }
  }
}

async function admitConcurrently(tenant: Tenant, count: number): Promise<Record<string, number>> {
  const counts: Record<string, number> = {};
  await Promise.all(
    Array.from({ length: count }, async (_, index) => {
      const answer = await withRetry(() => tenant.admitOnce({ key: `k${index}`, units: 10 }));
      const kind = answer?.kind ?? "busy";
      counts[kind] = (counts[kind] ?? 0) + 1;
    }),
  );
  return counts;
}

test("50 concurrent admissions on one account are all decided despite conflicts, within the limit", async () => {
  backend = await createBackend({ concurrency: 8 });
  const tenant = await createTenant(backend, { limitUnits: 300 });
  expect(await admitConcurrently(tenant, 50)).toEqual({ admitted: 30, refused: 20 });
  expect(backend.conflictCount()).toBeGreaterThan(0);
  expect(await tenant.usage()).toMatchObject({ usedUnits: 0, heldUnits: 300 });
});

test(
  "under very high concurrency every response is a decision or busy, and the limit is not exceeded",
  { tags: ["slow"], timeout: 120_000 },
  async () => {
    backend = await createBackend({ concurrency: 8 });
    const count = sizeForRun(100, 500);
    const fitting = count * 0.6;
    const tenant = await createTenant(backend, { limitUnits: fitting * 10, jobsPerMinute: 10_000 });
    const { admitted = 0, refused = 0, busy = 0 } = await admitConcurrently(tenant, count);
    expect(admitted + refused + busy).toBe(count);
    expect(admitted).toBeLessThanOrEqual(fitting);
    expect(await tenant.usage()).toMatchObject({ heldUnits: admitted * 10 });
  },
);

test("a caller makes at most CONFLICT_TRIES_MAX attempts", () => {
  const waits = Array.from({ length: CONFLICT_TRIES_MAX }, (_, index) => conflictWaitMs(index + 1, 0.5));
  expect(waits.filter((waitMs) => waitMs !== null)).toHaveLength(CONFLICT_TRIES_MAX - 1);
});
