import { afterAll, expect, test } from "vitest";
import { Holdfast } from "../../../lib/sdk/index.ts";
import { HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

test("of three ten-minute trainings on a balance for one, one runs, and a restarted app bills it", async () => {
  const { client, customer, apiKey, balance } = await holdfast.createCustomer(20);
  const train = (key: string) => client.jobs.hold({ customer, key, units: 20, keepForMs: undefined });
  const { job } = await train("first");
  expect(job.keptUntilMs).toBe(job.startedAtMs + HOUR_MS);
  for (const key of ["second", "third"]) {
    await holdfast.advanceMs(5 * MINUTE_MS);
    await expect(train(key)).rejects.toMatchObject({ code: "held_by_running_jobs" });
  }
  expect(await train("first")).toMatchObject({ replayed: true });
  const restarted = new Holdfast({ baseUrl: holdfast.baseUrl, apiKey });
  for (const replayed of [false, true])
    expect(
      await restarted.jobs.settle(job.id, { customer, outcome: "completed", usedUnits: 20 }),
    ).toMatchObject({ replayed });
  expect(await balance()).toEqual({ used: 20, held: 0 });
  await expect(train("first")).rejects.toMatchObject({ code: "job_ended" });
});

test("jobs.settle requires usedUnits, and throws lease_lost after the deadline", async () => {
  const { client, customer, balance } = await holdfast.createCustomer(20);
  const { job } = await client.jobs.hold({ customer, key: "video", units: 20, keepForMs: 3 * MINUTE_MS });
  const settle = (usedUnits: number) =>
    client.jobs.settle(job.id, { customer, outcome: "completed", usedUnits });
  await expect(settle(undefined as never)).rejects.toThrow(/usedUnits/);
  expect(await balance()).toEqual({ used: 0, held: 20 });
  await holdfast.advanceMs(3 * MINUTE_MS);
  await expect(settle(14)).rejects.toMatchObject({ code: "lease_lost", job: { lateUnits: 14 } });
  expect(await balance()).toEqual({ used: 0, held: 0 });
});
