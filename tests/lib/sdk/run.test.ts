import { once } from "node:events";
import { afterAll, afterEach, describe, expect, test, vi } from "vitest";
import { HoldfastConnectionError, type RunningJob } from "../../../lib/sdk/index.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());
afterEach(() => void vi.useRealTimers());

describe("settlement", () => {
  test("numbers concurrent charges and waits for those that were not awaited", async () => {
    const { client, customer, jobs } = await holdfast.createCustomer(100);
    const result = await client.run({ customer, units: 50 }, ({ charge }) => {
      for (const units of [1, 2, 3]) void charge(units);
      return "done";
    });
    expect(result).toBe("done");
    expect(await jobs()).toMatchObject([{ status: "completed", step: 3, usedUnits: 6, returnedUnits: 44 }]);
  });

  test("bills the progress of work that throws, and rethrows its error", async () => {
    const { client, customer, jobs } = await holdfast.createCustomer(100);
    const error = new Error("boom");
    const run = client.run({ customer, units: 50 }, (job) => job.charge(7).then(() => Promise.reject(error)));
    await expect(run).rejects.toBe(error);
    expect(await jobs()).toMatchObject([{ status: "failed", usedUnits: 7 }]);
  });

  test("cancels on the caller's signal and still accepts a final charge", async () => {
    const { client, customer, jobs } = await holdfast.createCustomer(100);
    const abort = new AbortController();
    await client.run({ customer, units: 50, signal: abort.signal }, async (job) => {
      abort.abort();
      expect(job.signal.aborted).toBe(true);
      await job.charge(4);
    });
    expect(await jobs()).toMatchObject([{ status: "cancelled", usedUnits: 4 }]);
  });

  test.each([
    { extend: true, usedUnits: 100, overCapUnits: 20 },
    { extend: false, usedUnits: 50, overCapUnits: 30 },
  ])("caps at $usedUnits with extend: $extend", async ({ extend, ...expected }) => {
    const { client, customer, jobs } = await holdfast.createCustomer(100);
    await client.run({ customer, units: 50, extend }, async (job) => {
      while (!job.signal.aborted) await job.charge(40);
      await expect(job.charge(1)).rejects.toMatchObject({ code: "capped" });
    });
    expect(await jobs()).toMatchObject([{ status: "capped", ...expected }]);
  });

  test.each([-1, 1.5, Number.NaN])("rejects a charge of %d and releases the hold", async (units) => {
    const { client, customer, balance } = await holdfast.createCustomer(100);
    await expect(client.run({ customer, units: 50 }, (job) => job.charge(units))).rejects.toThrow(RangeError);
    expect(await balance()).toEqual({ used: 0, held: 0 });
  });

  test("rejects usage reported after the job has settled", async () => {
    const { client, customer } = await holdfast.createCustomer(100);
    const job = await client.run({ customer, units: 50 }, (running) => running);
    expect(() => job.report(5)).toThrow(expect.objectContaining({ code: "job_ended" }));
  });

  test("holds the fallback until a kind has history, then the learned estimate", async () => {
    const { client, customer, jobs } = await holdfast.createCustomer(10_000);
    for (let count = 0; count < 12; count++) {
      await client.run({ customer, kind: "summary", units: "auto", fallbackUnits: 500 }, (job) =>
        job.report(70),
      );
    }
    const holds = (await jobs()).map((job) => job.heldUnits);
    expect([holds.at(0), holds.at(-1)]).toEqual([500, 70]);
  });
});

test("reports a failed extension, because it leaves usage unbilled", async () => {
  const { client, customer, jobs, errors } = await holdfast.createCustomer(100, {
    fetch: async (url, init) =>
      url.endsWith("/extend")
        ? Response.json({ code: "internal", detail: "Failed" }, { status: 500 })
        : await fetch(url, init),
  });
  await client.run({ customer, units: 10 }, (job) => job.report(15));
  expect(await jobs()).toMatchObject([{ status: "completed", usedUnits: 10, overCapUnits: 5 }]);
  expect(errors).toMatchObject([{ code: "internal" }, { code: "capped" }]);
});

describe("idempotency", () => {
  test("runs and bills once when one response of each kind is lost", async () => {
    const { client, customer, jobs } = await holdfast.createCustomer(100);
    for (const segment of ["jobs", "extend", "charge", "settle"]) holdfast.responsesToDrop.add(segment);
    await client.run({ customer, key: "k", units: 10 }, (job) => job.charge(15));
    expect(holdfast.responsesToDrop.size).toBe(0);
    expect(await jobs()).toMatchObject([{ status: "completed", heldUnits: 15, usedUnits: 15 }]);
  });

  test("never runs work under the key of a running or ended job", async () => {
    const { client, customer } = await holdfast.createCustomer(100);
    const options = { customer, key: "k", units: 10 };
    const duplicate = vi.fn<() => void>();
    await client.run(options, async () => {
      // Even if its response is lost, the duplicate call must not mistake the running job for its own.
      holdfast.responsesToDrop.add("jobs");
      await expect(client.run(options, duplicate)).rejects.toMatchObject({ code: "job_running" });
    });
    await expect(client.run(options, duplicate)).rejects.toMatchObject({ code: "job_ended" });
    expect(duplicate).not.toHaveBeenCalled();
  });
});

describe("a lost lease", () => {
  test("aborts the work after a takeover and leaves the new worker's job running", async () => {
    const { client, customer, jobs } = await holdfast.createCustomer(100);
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    const run = client.run({ customer, units: 10 }, async (job) => {
      await client.call("renewLease", { customer, jobId: job.id ?? "", takeOver: true });
      vi.advanceTimersByTime(40_000);
      await once(job.signal, "abort");
    });
    await expect(run).rejects.toMatchObject({ code: "lease_lost" });
    expect(await jobs()).toMatchObject([{ status: "running" }]);
  });

  test("rejects and leaves the unbilled usage on the job", async () => {
    const { client, customer, jobs } = await holdfast.createCustomer(100);
    const run = client.run({ customer, units: 10 }, async (job) => {
      await holdfast.advanceMs(120_000);
      job.report(9);
    });
    await expect(run).rejects.toMatchObject({ code: "lease_lost" });
    expect(await jobs()).toMatchObject([{ status: "expired", usedUnits: 0, lateUnits: 9 }]);
  });
});

describe("an outage", () => {
  test("fails closed by default", async () => {
    const { client, customer } = await holdfast.createCustomer(100, { retryForMs: 0 });
    const work = vi.fn<() => void>();
    await expect(holdfast.whileDown(() => client.run({ customer, units: 10 }, work))).rejects.toThrow(
      HoldfastConnectionError,
    );
    expect(work).not.toHaveBeenCalled();
  });

  test("with failOpen runs the work and reports its usage once afterwards", async () => {
    const { client, customer, balance, errors } = await holdfast.createCustomer(100, { retryForMs: 0 });
    holdfast.responsesToDrop.add("events");
    await holdfast.whileDown(() =>
      client.run({ customer, units: 10, failOpen: true }, (job) => job.charge(6)),
    );
    await client.flush();
    expect(await balance()).toEqual({ used: 6, held: 0 });
    expect(errors).toEqual([]);
  });

  test("with failOpen passes usage that cannot be recorded to onError", async () => {
    const { client, customer, errors } = await holdfast.createCustomer(100, { retryForMs: 0 });
    await holdfast.whileDown(() =>
      client.run({ customer, feature: "unknown", units: 10, failOpen: true }, (job) => job.report(6)),
    );
    await client.flush();
    expect(errors).toMatchObject([{ code: "usage_not_recorded" }]);
  });

  test("failOpen does not override a refusal", async () => {
    const { client, customer } = await holdfast.createCustomer(5);
    const work = vi.fn<(job: RunningJob) => void>();
    await expect(client.run({ customer, units: 10, failOpen: true }, work)).rejects.toMatchObject({
      status: 402,
    });
    expect(work).not.toHaveBeenCalled();
  });
});
