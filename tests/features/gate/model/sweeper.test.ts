import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { HOUR_MS } from "../../../../lib/shared/durations.ts";
import { type Backend, createBackend, SERVER_SECRET, type StoredRow } from "../../../helpers/backend.ts";
import { createTenant, operatorCaller, type Tenant } from "../../../helpers/tenant.ts";

interface RunRow {
  readonly name: string;
  readonly status: string;
  readonly lastStartedAtMs: number;
  readonly lastGoodAtMs: number | null;
  readonly counts: Record<string, number>;
}

interface JobRow extends StoredRow {
  readonly startedAtMs: number;
  readonly leaseExpiresAtMs: number;
}

let backend: Backend;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend();
  tenant = await createTenant(backend, { limitUnits: 100_000, jobsPerMinute: 10_000 });
});
afterEach(() => backend.close());

async function sweeperHealth(): Promise<RunRow | undefined> {
  const health = await backend.query<{ nowMs: number; runs: RunRow[] }>("health:get", {
    serverSecret: SERVER_SECRET,
  });
  return health.runs.find((run) => run.name === "sweeper");
}

describe("expired leases", () => {
  test("a killed worker's hold is released, 20 times in a row", async () => {
    for (let round = 0; round < 20; round += 1) {
      const job = await tenant.start({ key: `k${round}`, units: 100_000, leaseMs: 10_000 });
      expect(await tenant.usage()).toMatchObject({ heldUnits: 100_000, freeUnits: 0 });
      await backend.advanceMs(10_000 + 15_000);
      expect(await tenant.usage()).toMatchObject({ usedUnits: 0, heldUnits: 0, freeUnits: 100_000 });
      expect(await tenant.job(job.id)).toMatchObject({ status: "expired", returnedUnits: 100_000 });
    }
  });

  test("no response counts the hold of an expired lease, even before the sweeper runs", async () => {
    await tenant.start({ key: "k", units: 100_000, leaseMs: 10_000 });
    const nowMs = backend.nowMs() + 10_000;
    expect(await tenant.query("gate:usage", { nowMs })).toMatchObject({ freeUnits: 100_000, running: [] });
  });

  test("repeated and concurrent sweeps end each job once", async () => {
    const jobs = [];
    for (let index = 0; index < 5; index += 1) {
      const job = await tenant.start({ key: `k${index}`, units: 100, leaseMs: 10_000 });
      await tenant.charge({ jobId: job.id, step: 1, units: 30, fence: 1 });
      jobs.push(job);
    }
    await backend.advanceMs(11_000);
    const operator = operatorCaller(backend);
    const [one, two] = await Promise.all([operator.sweep(), operator.sweep()]);
    expect(one.expired + two.expired).toBe(5);
    expect(await operator.sweep()).toEqual({ expired: 0, batches: 0, broken: 0 });
    expect(await tenant.usage()).toMatchObject({ usedUnits: 150, heldUnits: 0 });
    expect(await backend.readAll("entries")).toHaveLength(5);
  });

  test("more jobs than fit in one transaction are swept in batches", async () => {
    for (let index = 0; index < 120; index += 1)
      await tenant.start({ key: `k${index}`, units: 1, leaseMs: 10_000 });
    await backend.advanceMs(11_000);
    expect(await operatorCaller(backend).sweep()).toEqual({ expired: 120, batches: 3, broken: 0 });
    expect(await tenant.usage()).toMatchObject({ heldUnits: 0, running: [] });
  });

  test("a job whose scheduled step is lost is swept within one interval, without a busy loop", async () => {
    const runner = { steps: 5, stepUnits: 10, stepMs: 2_000 };
    const job = await tenant.start({ key: "k", units: 50, leaseMs: 10_000, runner });
    await backend.advanceMs(2_500);
    expect(await tenant.kill(job.id)).toMatchObject({
      kind: "killed",
      job: { status: "running", usedUnits: 10 },
    });
    expect(await tenant.usage()).toMatchObject({ heldUnits: 50 });
    await backend.advanceMs(10_000 + 15_000);
    expect(await tenant.job(job.id)).toMatchObject({ status: "expired", usedUnits: 10, returnedUnits: 40 });
    const health = await sweeperHealth();
    expect(health).toMatchObject({ status: "good" });
    expect(backend.nowMs() - health!.lastGoodAtMs!).toBeLessThan(15_000);
    const scheduled = await backend.readAll<StoredRow & { state: { kind: string } }>("_scheduled_functions");
    expect(scheduled.filter((row) => row.state.kind === "pending")).toEqual([]);
  });
});

describe("after the clock was set back by hours", () => {
  const AHEAD_MS = 6 * HOUR_MS;

  /** Starts a job and shifts its times forward, as if the clock had been ahead when it was admitted. */
  async function startAhead(key: string): Promise<string> {
    const { id } = await tenant.start({ key, units: 50_000, leaseMs: 120_000 });
    const [job] = (await backend.readAll<JobRow>("jobs")).filter(({ _id }) => _id === id);
    const { startedAtMs, leaseExpiresAtMs } = job!;
    await backend.patchRow(id, {
      startedAtMs: startedAtMs + AHEAD_MS,
      leaseExpiresAtMs: leaseExpiresAtMs + AHEAD_MS,
    });
    return id;
  }

  test("a dead worker's hold is released within one lease, and a live worker keeps its job", async () => {
    const dead = await startAhead("dies");
    const live = await startAhead("lives");
    for (let step = 1; step <= 3; step += 1) {
      await backend.advanceMs(60_000);
      await tenant.charge({ jobId: live, step, units: 1, fence: 1 });
    }
    expect(await tenant.job(dead)).toMatchObject({ status: "expired", returnedUnits: 50_000 });
    expect(await tenant.job(live)).toMatchObject({ status: "running", usedUnits: 3 });
    expect(await tenant.admit({ key: "next", units: 50_000 })).toMatchObject({ kind: "admitted" });
  });

  test("a dead worker's hold is also released behind a kept job", async () => {
    await tenant.start({ key: "kept", units: 1, keepForMs: 2 * AHEAD_MS });
    await backend.advanceMs(60_000);
    const dead = await startAhead("dies");
    for (const { _id } of await backend.readAll("idleChecks"))
      await backend.patchRow(_id, { atMs: backend.nowMs() + AHEAD_MS });
    await backend.advanceMs(180_000);
    expect(await tenant.job(dead)).toMatchObject({ status: "expired" });
  });
});

describe("damaged rows", () => {
  test("a job that cannot be ended opens one review and does not block other jobs", async () => {
    const broken = await tenant.start({ key: "broken", units: 100, leaseMs: 10_000 });
    await tenant.start({ key: "sound", units: 100, leaseMs: 10_000 });
    await backend.patchRow(broken.id, { usedUnits: 101 });
    await backend.advanceMs(11_000);
    const operator = operatorCaller(backend);
    expect(await operator.sweep()).toEqual({ expired: 1, batches: 1, broken: 1 });
    await backend.advanceMs(60_000);
    expect(await backend.readAll("reviews")).toMatchObject([
      { kind: "broken_job", subject: broken.id, status: "open", detail: "101 units used of a hold of 100" },
    ]);
    expect(await tenant.usage()).toMatchObject({ heldUnits: 100 });
    expect(await tenant.admit({ key: "next", units: 100 })).toMatchObject({ kind: "admitted" });
  });

  test("a batch that throws is retried job by job, and only the failing job remains", async () => {
    const other = await createTenant(backend, { limitUnits: 100 });
    const spare = await createTenant(backend, { limitUnits: 100 });
    const broken = await other.start({ key: "broken", units: 100, leaseMs: 10_000 });
    await tenant.start({ key: "sound", units: 100, leaseMs: 10_000 });
    await spare.start({ key: "k", units: 1 });
    // Create a second budget row for the same account and cycle, so that the unique lookup throws.
    const budgets = await backend.readAll<StoredRow & { accountId: string }>("budgets");
    const moved = budgets.find((row) => row.accountId === spare.accountId)!;
    await backend.patchRow(moved._id, { accountId: other.accountId });
    await backend.advanceMs(11_000);
    expect(await operatorCaller(backend).sweep()).toMatchObject({ expired: 1, broken: 1 });
    expect(await backend.readAll("reviews")).toMatchObject([{ kind: "broken_job", subject: broken.id }]);
    expect(await tenant.usage()).toMatchObject({ heldUnits: 0 });
  });
});
