/** @module-tag slow */
// Simulates Convex's optimistic concurrency in virtual time, so that the result does not depend on the machine's speed.
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { isConflictOrOverload, retryConflicts } from "../../../../lib/rules/gate/conflict-retry.ts";
import { RandomChoices } from "../../../../scripts/dev/simulator/chance.ts";
import { SimulatedEventLoop } from "../../../../scripts/dev/simulator/event-loop.ts";
import { type Backend, BACKEND_ENV } from "../../../helpers/backend.ts";
import { combinedFunctionsDir, sharedBuild } from "../../../helpers/functions-folder.ts";
import { localBackend } from "../../../helpers/local-backend.ts";
import { createTenant } from "../../../helpers/tenant.ts";

test("batches of 500 events are recorded alongside five jobs a second, when each read takes 1 ms", async () => {
  const seed = 2;
  const chance = new RandomChoices(seed);
  const turns = new SimulatedEventLoop(chance);
  const machine = turns.machine();
  const { host } = machine;
  const sleep = (ms: number) => machine.sleep(ms);
  const inVirtualTime = async <T>(work: Promise<T>): Promise<T> => {
    const state = { isDone: false };
    const ended = work.finally(() => (state.isDone = true));
    const drive = async () => {
      while (!state.isDone) await turns.drive(() => state.isDone).then(() => setImmediate());
    };
    return (await Promise.all([ended, drive()]))[0];
  };
  /** Retries write conflicts as the HTTP server does. The server responds with 503 when it runs out of attempts. */
  const retried = <T>(call: () => Promise<T>) =>
    retryConflicts(call, isConflictOrOverload, { sleep, random: () => chance.share() });

  const functionsDir = combinedFunctionsDir();
  await sharedBuild(functionsDir);
  const backend = await inVirtualTime(
    localBackend({
      functionsDir,
      env: BACKEND_ENV,
      host,
      seed,
      concurrency: 16,
      inject: { syscallLatencyMs: () => 1 },
    }),
  );
  const tenant = await inVirtualTime(
    createTenant(backend as unknown as Backend, { limitUnits: 1e9, jobsPerMinute: 1e6 }),
  );
  await inVirtualTime(tenant.start({ key: "reads the limit", units: 1 }));

  const runJob = async (key: string) => {
    const { id } = await retried(() => tenant.start({ key, units: 1 }));
    await sleep(70);
    await retried(() => tenant.settle({ jobId: id, outcome: "completed", usedUnits: 1 }));
  };
  const sendBatches = async () => {
    for (let batch = 0; batch < 5; batch++) {
      const events = Array.from({ length: 500 }, (_, index) => ({
        key: `${batch}-${index}`,
        feature: "tokens",
        units: 1,
      }));
      await retried(() => tenant.mutation("usage:record", { events }));
    }
  };
  const jobs: Promise<void>[] = [];
  const runLoad = async () => {
    const state = { isSending: true };
    const startJobs = async () => {
      for (; state.isSending; await sleep(200)) jobs.push(runJob(`job ${jobs.length}`));
      await Promise.all(jobs);
    };
    await Promise.all([startJobs(), sendBatches().finally(() => (state.isSending = false))]);
  };
  await inVirtualTime(runLoad());

  expect(await inVirtualTime(tenant.usage())).toMatchObject({ usedUnits: 2_500 + jobs.length });
  expect(backend.engine.counts.conflicts).toBeGreaterThan(0);
  await inVirtualTime(backend.close());
});
