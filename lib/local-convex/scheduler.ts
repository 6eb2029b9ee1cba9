/**
 * Runs scheduled functions. A mutation commits together with its job's success, so it runs exactly once. An action is
 * marked `inProgress` before it starts, and is never retried. Jobs run without a user identity.
 */
import { FunctionError } from "./errors.ts";
import { toFunctionError } from "./function-call.ts";
import { SYSTEM_CALLER, type Invocation } from "./invocation.ts";
import { canonicalPath, displayPath } from "./modules.ts";
import { functionName } from "./nested-call.ts";
import type { Runtime } from "./runtime.ts";
import {
  completedJobs,
  insertJob,
  jobsInProgress,
  jobsTable,
  pendingJobs,
  readJob,
  setJobState,
  type Job,
  type JobState,
} from "./scheduled-jobs.ts";
import type { Transaction } from "./transaction.ts";
import type { JsonObject } from "./values/json.ts";

const SLOTS_DEFAULT = 64;
const KEEP_COMPLETED_MS = 7 * 24 * 3_600_000;
const CLEAN_EVERY_MS = 3_600_000;
const CLEAN_BATCH = 500;
const FIVE_YEARS_MS = 5 * 366 * 24 * 3_600_000;

/** Lets tests and simulations inject behaviour that occurs nondeterministically on Convex. */
export interface SchedulerFaults {
  /** Whether this scheduled function or cron times out before it has any effect. */
  timesOut?: (path: string) => boolean;
  /** The order in which jobs that are due together start. */
  shuffle?: <Item>(due: Item[]) => Item[];
}

export const TIMED_OUT_MESSAGE = "Function execution timed out (maximum duration: 1s)";

export class Scheduler {
  private readonly running = new Set<string>();
  private isPolling = false;
  private pollAgain = false;
  private stopped = true;
  private cleanDueMs = 0;
  private readonly runtime: Runtime;
  private readonly slots: number;
  readonly faults: SchedulerFaults;

  /** @param slots the maximum number of concurrent jobs. Other due jobs stay pending in the database */
  constructor(runtime: Runtime, slots: number = SLOTS_DEFAULT, faults: SchedulerFaults = {}) {
    this.runtime = runtime;
    this.slots = slots;
    this.faults = faults;
  }

  /** Handles the `1.0/schedule` syscall inside a mutation, and returns the job's id. */
  schedule(tx: Transaction, invocation: Invocation, args: JsonObject): string {
    const { runtime } = this;
    const jobArgs = (args["args"] ?? {}) as JsonObject;
    const dueMs = dueTimeMs(args["ts"] as number, tx.nowMs);
    const path = canonicalPath(functionName(args));
    const record = runtime.modules.functions.get(path);
    if (record === undefined) throw new Error(`Attempted to schedule function at nonexistent path: ${path}`);
    if (record.kind === "query") throw new Error(`Attempted to schedule a query: ${record.path}.`);
    tx.limits.countScheduled(JSON.stringify(jobArgs).length);
    const id = insertJob(tx, runtime.catalog, record.path, jobArgs, dueMs);
    if (invocation.scheduledFunctionId !== null)
      this.cancelWithParent(tx, invocation.scheduledFunctionId, id);
    return id;
  }

  /** Handles the `1.0/cancel_job` syscall. A job that has already ended is left unchanged. */
  cancel(tx: Transaction, args: JsonObject, ownId: string | null): void {
    const id = args["id"] as string;
    if (id === ownId) throw new Error("A mutation cannot cancel itself");
    const job = readJob(tx, this.runtime.catalog, id);
    if (job === null) throw new Error(`Cannot cancel: no scheduled function has the id ${id}`);
    if (job.state !== "pending" && job.state !== "inProgress") return;
    setJobState(tx, this.runtime.catalog, job, { kind: "canceled" }, tx.nowMs);
  }

  /** Marks the actions that an earlier process left running as failed, and then starts running due jobs. */
  async start(): Promise<void> {
    const { catalog, executor } = this.runtime;
    await executor.mutation(async (tx) => {
      for (const job of jobsInProgress(tx, catalog, 10_000)) {
        setJobState(
          tx,
          catalog,
          job,
          { kind: "failed", error: "Transient error while executing action" },
          tx.nowMs,
        );
      }
    });
    this.stopped = false;
    this.poke();
  }

  stop(): void {
    this.stopped = true;
  }

  get busy(): boolean {
    return this.running.size > 0 || this.isPolling;
  }

  /** Returns the due time of the earliest pending job that is not running, or null if there is none. */
  async nextDueMs(): Promise<number | null> {
    const { catalog, executor } = this.runtime;
    const jobs = await executor.query(async (tx) => pendingJobs(tx, catalog, null, this.running.size + 1));
    return jobs.value.find((job) => !this.running.has(job.id))?.scheduledTimeMs ?? null;
  }

  /** Starts any due jobs, and sets the timer for the next job. Safe to call at any time. */
  poke(): void {
    if (this.stopped) return;
    if (this.isPolling) {
      this.pollAgain = true;
      return;
    }
    this.isPolling = true;
    void this.poll().finally(() => {
      this.isPolling = false;
      if (this.pollAgain) {
        this.pollAgain = false;
        this.poke();
      }
      this.runtime.background.emit("ended");
    });
  }

  private async poll(): Promise<void> {
    const { catalog, executor, clock } = this.runtime;
    try {
      const free = this.slots - this.running.size;
      if (free > 0) {
        const nowMs = clock.nowMs();
        const found = await executor.query(async (tx) => pendingJobs(tx, catalog, nowMs, this.slots * 2));
        if (this.stopped) return;
        const due = found.value.filter(({ id }) => !this.running.has(id));
        for (const job of (this.faults.shuffle?.(due) ?? due).slice(0, free)) this.launch(job);
      }
      const nextMs = await this.nextDueMs();
      if (nextMs !== null && this.running.size < this.slots)
        this.runtime.timers.set("jobs", nextMs, () => this.poke());
      if (clock.nowMs() >= this.cleanDueMs) await this.clean();
    } catch (error) {
      if (!this.stopped) this.runtime.report("scheduler", error);
    }
  }

  private launch(job: Job): void {
    this.running.add(job.id);
    void this.runJob(job)
      .catch((error: unknown) => {
        if (!this.stopped) this.runtime.report(`scheduled ${job.name}`, error);
      })
      .finally(() => {
        this.running.delete(job.id);
        this.poke();
        this.runtime.background.emit("ended");
      });
  }

  private async runJob(job: Job): Promise<void> {
    const record = this.runtime.modules.functions.get(job.name);
    if (record === undefined)
      return this.finish(job, { kind: "failed", error: `${job.name} no longer exists` });
    if (this.faults.timesOut?.(displayPath(job.name)))
      return this.finish(job, { kind: "failed", error: TIMED_OUT_MESSAGE });
    if (record.kind === "action") return this.runAction(job);
    try {
      await this.runtime.runMutation(job.name, job.args, SYSTEM_CALLER, {
        scheduledFunctionId: job.id,
        // Retry conflicts indefinitely, because a scheduled mutation has no caller to retry it.
        retriesMax: Infinity,
        // Skip the job if it was cancelled in the meantime.
        before: async (tx) => readJob(tx, this.runtime.catalog, job.id)?.state === "pending",
        after: async (tx) => {
          const current = readJob(tx, this.runtime.catalog, job.id)!;
          setJobState(tx, this.runtime.catalog, current, { kind: "success" }, tx.nowMs);
        },
      });
    } catch (error) {
      const failure = toFunctionError(this.runtime, error);
      if (!(failure instanceof FunctionError)) throw failure;
      this.runtime.report(`scheduled ${job.name}`, failure);
      await this.finish(job, { kind: "failed", error: failure.message });
    }
  }

  private async runAction(job: Job): Promise<void> {
    const started = await this.move(job.id, "pending", { kind: "inProgress" });
    if (!started) return;
    let state: JobState = { kind: "success" };
    try {
      await this.runtime.runAction(job.name, job.args, SYSTEM_CALLER, { scheduledFunctionId: job.id });
    } catch (error) {
      state = { kind: "failed", error: toFunctionError(this.runtime, error).message };
      this.runtime.report(`scheduled ${job.name}`, error);
    }
    await this.move(job.id, "inProgress", state);
  }

  private async finish(job: Job, state: JobState): Promise<void> {
    await this.move(job.id, "pending", state);
  }

  /** Changes a job's state. Returns false if the job is no longer in the state `from`. */
  private async move(id: string, from: JobState["kind"], state: JobState): Promise<boolean> {
    const { catalog, executor } = this.runtime;
    const moved = await executor.mutation(async (tx) => {
      const job = readJob(tx, catalog, id);
      if (job === null || job.state !== from) return false;
      setJobState(tx, catalog, job, state, state.kind === "inProgress" ? null : tx.nowMs);
      return true;
    });
    return moved.value;
  }

  /** Cancels a newly scheduled job if the action that scheduled it has been cancelled. */
  private cancelWithParent(tx: Transaction, parentId: string, id: string): void {
    const { catalog } = this.runtime;
    if (readJob(tx, catalog, parentId)?.state !== "canceled") return;
    setJobState(tx, catalog, readJob(tx, catalog, id)!, { kind: "canceled" }, tx.nowMs);
  }

  /**
   * Deletes one batch of old completed jobs. Days of downtime can leave many batches, so due jobs are allowed to run
   * between batches.
   */
  private async clean(): Promise<void> {
    const { catalog, executor, clock } = this.runtime;
    const beforeMs = clock.nowMs() - KEEP_COMPLETED_MS;
    const removed = await executor.mutation(async (tx) => {
      const jobs = completedJobs(tx, catalog, beforeMs, CLEAN_BATCH);
      for (const job of jobs) tx.update(jobsTable(catalog), job.internalId, job.document, null);
      return jobs.length;
    });
    if (removed.value === CLEAN_BATCH) this.pollAgain = true;
    else this.cleanDueMs = clock.nowMs() + CLEAN_EVERY_MS;
  }
}

/** Converts a syscall's scheduled time from seconds to milliseconds. The time must be within five years of now. */
function dueTimeMs(ts: number, nowMs: number): number {
  const dueMs = ts * 1_000;
  if (!Number.isFinite(dueMs) || Math.abs(dueMs - nowMs) > FIVE_YEARS_MS) {
    throw new Error("The scheduled time must be within five years of now.");
  }
  return dueMs;
}
