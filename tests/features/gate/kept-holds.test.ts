import { expect, test } from "vitest";
import { DAY_MS, HOUR_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { openPricedProduct } from "../../helpers/pricing.ts";

async function openCredits(credits: number) {
  const product = await openPricedProduct({ limits: { tokens: 0 } });
  await product.grant("pack", credits);
  return {
    ...product,
    keep: (units: number, fields: object = {}) => product.hold(units, { keepForMs: HOUR_MS, ...fields }),
    free: async () => (await product.usage()).freeUnits,
  };
}

test("a kept job holds its units without heartbeats, and settling it twice bills once", async () => {
  const { keep, settle, free, backend } = await openCredits(30);
  const video = await keep(20);
  await backend.advanceMs(10 * MINUTE_MS);
  expect(await keep(20)).toMatchObject({ code: "held_by_running_jobs" });
  expect([await settle(video, 14), await settle(video, 14)]).toMatchObject([
    { replayed: false },
    { replayed: true },
  ]);
  expect(await free()).toBe(16);
});

test(
  "the hold returns at the deadline, and a later settlement bills nothing",
  { tags: ["slow"] },
  async () => {
    const { keep, settle, free, backend } = await openCredits(30);
    const video = await keep(20);
    await backend.advanceMs(59 * MINUTE_MS);
    expect(await free()).toBe(10);
    await backend.advanceMs(2 * MINUTE_MS);
    expect(await free()).toBe(30);
    expect((await settle(video, 14)).job).toMatchObject({ status: "expired", usedUnits: 0, lateUnits: 14 });
  },
);

test("a repeat, a heartbeat, a charge and a job key leave the deadline unchanged", async () => {
  const { keep, acme, backend } = await openCredits(30);
  const { id, startedAtMs } = (await keep(20, { key: "video" })).job;
  await backend.advanceMs(5 * MINUTE_MS);
  const responses = [
    await keep(20, { key: "video", keepForMs: DAY_MS }),
    await acme(`POST /jobs/${id}/heartbeat`, { fence: 1 }),
    await acme(`POST /jobs/${id}/charge`, { fence: 1, step: 1, units: 1 }),
    await acme(`POST /jobs/${id}/keys`, { keepForMs: 0 }),
  ];
  expect(responses.map(({ job }) => job.leaseExpiresAtMs - startedAtMs)).toEqual(Array(4).fill(HOUR_MS));
});

test("kept children outlast their run, are billed one by one, and are refunded with it", async () => {
  const { hold, keep, settle, free, acme, backend } = await openCredits(10);
  const run = await hold(8);
  const images = await Promise.all(Array.from({ length: 8 }, () => keep(1, { parentJobId: run.job.id })));
  await settle(run, 0);
  await backend.advanceMs(10 * MINUTE_MS);
  expect(await free()).toBe(2);
  for (const [index, image] of images.entries()) await settle(image, index < 3 ? 0 : 1);
  expect(await free()).toBe(5);
  await acme("POST /usage/refunds", { jobId: run.job.id });
  expect(await free()).toBe(10);
});

test("a job that is kept across the end of a cycle is billed once, and delays its customer's deletion", async () => {
  const { keep, settle, free, jumpTo, service } = await openCredits(30);
  await jumpTo("2026-10-31T20:00:00Z");
  const video = await keep(20, { keepForMs: DAY_MS });
  await jumpTo("2026-11-01T19:00:00Z");
  expect(await service("DELETE /customers/acme")).toMatchObject({ status: 409 });
  await settle(video, 14);
  expect(await free()).toBe(16);
});

test("a run whose key has keepForMs: 0 frees its budget within three minutes of a crash", async () => {
  const { hold, acme, free, backend } = await openCredits(30);
  await acme(`POST /jobs/${(await hold(30)).job.id}/keys`, { keepForMs: 0 });
  await backend.advanceMs(3 * MINUTE_MS);
  expect(await free()).toBe(30);
});

test.each([DAY_MS + 1, -1, 1.5, "1h"])("keepForMs: %j is a 400 that holds nothing", async (keepForMs) => {
  const { keep, free } = await openCredits(30);
  expect(await keep(20, { keepForMs })).toMatchObject({ status: 400, errors: [{ path: "keepForMs" }] });
  expect(await free()).toBe(30);
});

test("the idle sweeper's reads do not grow with the number of kept jobs", async () => {
  const { keep, backend } = await openCredits(100);
  const { runtime } = backend.engine;
  const bytesReadAfterKeeping = async (count: number) => {
    for (let index = 0; index < count; index++) await keep(1);
    await backend.advanceMs(180_000);
    const before = runtime.bytesRead;
    await backend.advanceMs(120_000);
    return runtime.bytesRead - before;
  };
  const withOne = await bytesReadAfterKeeping(1);
  expect(await bytesReadAfterKeeping(50)).toBeLessThan(1.5 * withOne);
});
