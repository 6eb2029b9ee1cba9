import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { compileFunction } from "node:vm";
import { afterAll, describe, expect, test, vi } from "vitest";
import type { Job, Outcome, RunningJob } from "../../../lib/sdk/index.ts";
import { MINUTE_MS } from "../../../lib/shared/durations.ts";
import { startProxiedHoldfast } from "./holdfast-server.ts";

const holdfast = await startProxiedHoldfast();
afterAll(() => holdfast.close());

/** A customer with this limit, and calls on the key "work" that hold 30 units. */
async function open(limit: number) {
  const team = await holdfast.createCustomer(limit);
  const { client, customer } = team;
  const request = { customer, key: "work", units: 30 };
  const admit = (attempt: number | undefined, fields: object = {}) =>
    client.call("startJob", { ...request, attempt, ...fields });
  const settle = ({ id: jobId }: Job, outcome: Outcome, usedUnits?: number) =>
    client.call("settleJob", { customer, jobId, outcome, usedUnits });
  const charge = ({ id: jobId }: Job, units: number) =>
    client.call("chargeStep", { customer, jobId, step: 1, fence: 1, units });
  const statuses = async () => (await team.jobs()).map(({ status }) => status);
  return { ...team, request, admit, settle, charge, statuses };
}

describe("the attempts of a key", () => {
  test.each([
    // The earlier attempt and its ending, the later one, its answer, and the jobs afterwards.
    [1, "running", 1, "replay", ["running"]],
    [1, "failed", 1, "replay", ["failed"]],
    [1, "running", undefined, "replay", ["running"]],
    [1, "running", 2, "new", ["cancelled", "running"]],
    [undefined, "running", 0, "new", ["cancelled", "running"]],
    [1, "failed", 2, "new", ["failed", "running"]],
    [1, "cancelled", 1_800_000_000_000, "new", ["cancelled", "running"]],
    [1, "capped", 2, "new", ["capped", "running"]],
    [1, "completed", 2, "replay", ["completed"]],
    [undefined, "completed", 0, "replay", ["completed"]],
    [2, "completed", 1, "replay", ["completed"]],
    [2, "running", 1, "key_conflict", ["running"]],
    [2, "failed", 1, "key_conflict", ["failed"]],
  ] as const)("after attempt %s is %s, attempt %s gets %s", async (first, ending, second, answer, after) => {
    const { admit, settle, charge, statuses } = await open(100);
    const { job } = await admit(first);
    if (ending === "capped") await charge(job, 31);
    else if (ending !== "running") await settle(job, ending);
    const answered = await admit(second).then(
      ({ replayed }) => (replayed ? "replay" : "new"),
      ({ code }) => code,
    );
    expect([answered, await statuses()]).toEqual([answer, after]);
  });

  test.each([
    [2, { units: 40, leaseMs: 10_000, metadata: { host: "b" } }, null],
    [2, { kind: "summary" }, "key_conflict"],
    [1, { units: 40 }, "key_conflict"],
    [1.5, {}, "out_of_range"],
    [-1, {}, "out_of_range"],
  ])("attempt %s with %j gets %s", async (attempt, fields, code) => {
    const { admit, statuses } = await open(100);
    await admit(1);
    expect(
      await admit(attempt, fields).then(
        () => null,
        (error) => error.code,
      ),
    ).toBe(code);
    expect(await statuses()).toEqual(code ? ["running"] : ["cancelled", "running"]);
  });

  test("a later attempt gets the earlier one's hold and running slot, but not its charges", async () => {
    const { client, customer, admit, charge, settle, balance } = await open(40);
    await client.customers.upsert(customer, { maxRunningJobs: 1 });
    const { job: first } = await admit(1);
    await charge(first, 10);
    await expect(admit(2, { units: 31 })).rejects.toMatchObject({ code: "limit_reached" });
    expect(await balance()).toEqual({ used: 0, held: 30 });
    await client.call("renewLease", { customer, jobId: first.id, fence: 1 });

    await admit(2);
    expect(await balance()).toEqual({ used: 10, held: 30 });
    expect((await settle(first, "completed", 30)).job).toMatchObject({
      status: "cancelled",
      replacedByAttempt: 2,
      usedUnits: 10,
      lateUnits: 0,
    });
  });

  test("of attempts that arrive together, only the highest runs", async () => {
    const { admit, jobs, balance } = await open(30);
    await Promise.allSettled([3, 1, 5, 2, 4, 5].map((attempt) => admit(attempt)));
    expect((await jobs()).filter(({ status }) => status === "running")).toMatchObject([{ attempt: 5 }]);
    expect(await balance()).toEqual({ used: 0, held: 30 });
  });

  test("late units stop counting as unbilled once a later attempt starts", async () => {
    const { client, customer, admit, settle } = await open(100);
    const lateUnits = async () => (await client.usage.get({ customer })).lateUnits;
    const { job } = await admit(1);
    await holdfast.advanceMs(2 * MINUTE_MS);
    await settle(job, "completed", 20);
    expect(await lateUnits()).toBe(20);
    await admit(2);
    await settle(job, "completed", 25);
    expect(await lateUnits()).toBe(0);
  });

  test("a refunded job stays completed", async () => {
    const { client, customer, admit, settle } = await open(100);
    const { job } = await admit(1);
    await settle(job, "completed", 20);
    await client.usage.refund({ customer, jobId: job.id });
    expect(await admit(2)).toMatchObject({ replayed: true, job: { id: job.id } });
  });

  test("a customer's own key cannot replace the service's job, or that of another member", async () => {
    const { client, customer, admit, statuses } = await open(100);
    await admit(1);
    const admitAs = async (member: string, attempt: number) => {
      const { secret } = await client.keys.create(customer, { scopes: ["jobs:write"], metadata: { member } });
      const body = JSON.stringify({ key: "work", units: 30, attempt });
      const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
      return (await fetch(`${holdfast.baseUrl}/api/v1/jobs`, { method: "POST", headers, body })).status;
    };
    expect([await admitAs("a", 2), await admitAs("b", 3), await admitAs("a", 3)]).toEqual([201, 403, 201]);
    expect(await statuses()).toEqual(["running", "cancelled", "running"]);
  });
});

describe("the SDK with an attempt", () => {
  test("run skips work that has completed, and returns its job", async () => {
    const { client, request, balance } = await open(100);
    const work = vi.fn<(job: RunningJob) => string>((job) => {
      job.report(12);
      return "text";
    });
    const first = await client.run({ ...request, attempt: 1 }, work);
    expect(first).toMatchObject({ alreadyCompleted: false, result: "text", job: { usedUnits: 12 } });
    for (const attempt of [1, 2])
      expect(await client.run({ ...request, attempt }, work)).toEqual({
        alreadyCompleted: true,
        job: first.job,
      });
    expect((await client.jobs.hold({ ...request, attempt: 3 })).job).toEqual(first.job);
    await expect(client.run(request, work)).rejects.toMatchObject({ code: "job_ended" });
    expect([work.mock.calls.length, await balance()]).toEqual([1, { used: 12, held: 0 }]);
  });

  test("work that returns after the caller's signal aborted has completed", async () => {
    const { client, request } = await open(100);
    const shutdown = new AbortController();
    const { job } = await client.run({ ...request, attempt: 1, signal: shutdown.signal }, () =>
      shutdown.abort(),
    );
    expect(job.status).toBe("completed");
  });

  test("a replaced worker's signal aborts at its next heartbeat, and its settlement rejects", async () => {
    const { client, request, admit, balance } = await open(100);
    vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
    try {
      const first = await client.start({ ...request, attempt: 1 });
      await admit(2);
      vi.advanceTimersToNextTimer();
      await expect.poll(() => first.signal.aborted).toBe(true);
      first.report(180);
      await expect(first.settle("completed")).rejects.toMatchObject({ code: "job_ended" });
    } finally {
      vi.useRealTimers();
    }
    expect(await balance()).toEqual({ used: 0, held: 30 });
  });

  test.each([1, undefined])(
    "settling the replaced kept attempt %s throws only if it claims to have completed",
    async (attempt) => {
      const { client, customer, request } = await open(100);
      const { job } = await client.jobs.hold({ ...request, attempt });
      await client.jobs.hold({ ...request, attempt: 2 });
      await client.jobs.settle(job.id, { customer, outcome: "failed", usedUnits: 0 });
      await expect(
        client.jobs.settle(job.id, { customer, outcome: "completed", usedUnits: 5 }),
      ).rejects.toMatchObject({
        code: "lease_lost",
      });
    },
  );

  test("a retried run skips its finished child, and replaces its running one", async () => {
    const { client, request, balance } = await open(60);
    const first = await client.start({ ...request, attempt: 1 });
    await first.run({ key: "a", attempt: 1, units: 10 }, (job) => job.report(10));
    const stalled = await first.start({ key: "b", attempt: 1, units: 20 });
    const { result } = await client.run({ ...request, attempt: 2 }, async (run) => [
      await run.run({ key: "a", attempt: 2, units: 10 }, (job) => job.report(10)),
      await run.run({ key: "b", attempt: 2, units: 20 }, (job) => job.report(20)),
    ]);
    expect(result).toMatchObject([{ alreadyCompleted: true }, { alreadyCompleted: false }]);
    await Promise.allSettled([stalled.settle("completed"), first.settle("completed")]);
    expect(await balance()).toEqual({ used: 30, held: 0 });
  });

  test("the guide's steps are billed once, after a failure and after the customer has run out", async () => {
    const { client, customer, balance } = await open(25);
    const guide = readFileSync(new URL("../../../docs/queues.md", import.meta.url), "utf8");
    const steps = /```js\n(for .*?)```/s.exec(guide)![1]!.replace('"minutes"', '"tokens"');
    const done: number[] = [];
    const deliver = (attempt: number) => {
      const scope = {
        client,
        customer,
        attempt,
        recordingId: 7,
        parts: [1, 2, 3].map((id) => ({ id, minutes: 10 })),
        transcribeAndSave: ({ id }: { id: number }) =>
          attempt === 1 && id === 2 ? Promise.reject(new Error("Crashed")) : done.push(id),
      };
      return compileFunction(
        `return (async () => {${steps}})()`,
        Object.keys(scope),
      )(...Object.values(scope));
    };
    await expect(deliver(1)).rejects.toThrow("Crashed");
    await expect(deliver(2)).rejects.toMatchObject({ code: "limit_reached" });
    await client.customers.upsert(customer, { limits: { tokens: 100 } });
    await deliver(3);
    expect([done, await balance()]).toEqual([[1, 2, 3], { used: 30, held: 0 }]);
  });

  test("it needs a key, and never fails open", async () => {
    const { client, customer, request } = await open(100);
    await expect(client.start({ customer, units: 1, attempt: 1 })).rejects.toThrow(TypeError);
    await expect(
      holdfast.whileDown(() => client.start({ ...request, attempt: 1, failOpen: true, retryForMs: 0 })),
    ).rejects.toMatchObject({ code: "connection_failed" });
  });
});

describe.each(["report", "jobs.settle"])("usage above a hold of 30, with %s", (method) => {
  async function use(team: Awaited<ReturnType<typeof open>>, usedUnits: number, options: object = {}) {
    const { client, customer, request } = team;
    if (method === "jobs.settle") {
      const { job } = await client.jobs.hold(request);
      return (await client.jobs.settle(job.id, { customer, outcome: "completed", usedUnits, ...options }))
        .job;
    }
    const job = await client.start({ ...request, ...options });
    job.report(usedUnits);
    return await job.settle("completed");
  }

  test.each([
    { limit: 1_000, othersHold: 0, units: 180, options: {}, billed: 180 },
    { limit: 1_000, othersHold: 0, units: 180, options: { extend: false }, billed: 30 },
    { limit: 30, othersHold: 0, units: 600, options: {}, billed: 30 },
    { limit: 100, othersHold: 20, units: 600, options: { maxWaitMs: 20 }, billed: 80 },
    { limit: 100, othersHold: 60, units: 100, options: { maxWaitMs: 20 }, billed: 40 },
  ])("bills $billed of $units under a limit of $limit, and tells the rest", async (row) => {
    const team = await open(row.limit);
    if (row.othersHold) await team.admit(undefined, { key: "other", units: row.othersHold });
    const job = { usedUnits: row.billed, overCapUnits: row.units - row.billed };
    expect(await use(team, row.units, row.options)).toMatchObject(job);
    expect(team.errors).toMatchObject(job.overCapUnits > 0 ? [{ code: "capped", job }] : []);
  });

  test.each([100, 101, 600])(
    "waits for another job that holds a part of %s units for a moment",
    async (units) => {
      const team = await open(100);
      const other = await team.client.start({ customer: team.customer, units: 70 });
      const used = use(team, units);
      await sleep(150);
      await other.settle("completed");
      expect([await used, team.errors]).toMatchObject([
        { usedUnits: 100 },
        units > 100 ? [{ code: "capped" }] : [],
      ]);
    },
  );
});

test("a kept job outlasts its settlement's wait for another job", async () => {
  const { client, customer, request, admit, settle } = await open(100);
  const { job } = await client.jobs.hold({ ...request, keepForMs: 3 * MINUTE_MS });
  const other = await admit(undefined, { key: "other", units: 70, keepForMs: 9 * MINUTE_MS });
  await holdfast.advanceMs(3 * MINUTE_MS - 1_000);
  const settled = client.jobs.settle(job.id, { customer, outcome: "completed", usedUnits: 40 });
  const leaseEndMs = async () => (await client.jobs.get(job.id, { customer })).job.leaseExpiresAtMs;
  await expect.poll(leaseEndMs).toBeGreaterThan(job.leaseExpiresAtMs);
  await holdfast.advanceMs(20_000);
  await settle(other.job, "completed");
  expect((await settled).job).toMatchObject({ status: "completed", usedUnits: 40 });
});

test("a charge waits for another job that holds the rest for a moment", async () => {
  const { client, customer, request } = await open(100);
  const other = await client.start({ customer, units: 70 });
  const charged = client.run(request, (job) => job.charge(100));
  await sleep(150);
  await other.settle("completed");
  expect(await charged).toEqual({ chargedUnits: 100, capped: false });
});

test.each([
  [30, undefined],
  [180, [{ code: "over_hold" }]],
])(
  "over HTTP, a settlement of %s bills the hold of 30, with the warnings %j",
  async (usedUnits, warnings) => {
    const { admit, settle } = await open(1_000);
    const settled = await settle((await admit(undefined)).job, "completed", usedUnits);
    expect([settled.job.usedUnits, settled.warnings]).toMatchObject([30, warnings]);
  },
);
