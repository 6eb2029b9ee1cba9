// Ensures that a model call is billed even if the database is down or this process exits. `gateway:settleLate` is
// idempotent, so it is harmless if the same usage is sent by a retry, from a file and by a second process.
import type { StartedJob } from "../../sdk/job.ts";
import { SETTLE_WAIT_MS } from "../../sdk/metering/model-call.ts";
import { assert } from "../../shared/assert.ts";
import { backoffMs } from "../../shared/backoff.ts";
import { HOUR_MS, SECOND_MS } from "../../shared/durations.ts";
import { convexApi } from "../backend/convex-functions.ts";
import { BackendError } from "../backend/convex.ts";
import type { ServerDeps } from "../deps.ts";
import { processSingleton } from "../process-value.ts";
import { spoolFolderOf } from "../redirect/spool-files.ts";
import { type CallUsage, UsageFiles } from "./usage-files.ts";

/** How long a failed settlement is retried from memory. Usage that was saved to a file is retried indefinitely. */
const RETRY_FOR_MS = HOUR_MS;
/** How often to look for usage files. They can appear after startup, when the server that this one replaced exits. */
const BILL_FILES_EVERY_MS = 5 * SECOND_MS;

type Deps = Pick<ServerDeps, "convex" | "log" | "sleep" | "random" | "elapsedMs">;

interface Pending {
  readonly usage: CallUsage;
  readonly log: Deps["log"];
  isSaved: boolean;
}

/** The progress of one model call's settlement. Neither promise ever rejects. */
export interface SettlementProgress {
  /** Resolves when the usage is in the database, or after a short wait and an attempt to save it to a file. */
  readonly stored: Promise<void>;
  /** Resolves when the retries have ended. */
  readonly ended: Promise<void>;
}

export class SettlementRetryQueue {
  readonly #pending = new Map<string, Pending>();
  /** The files whose failure has been logged. */
  readonly #reported = new Set<string>();
  /** Callbacks that end each response's wait for the database. Null once responses no longer wait. */
  #waits: Set<() => void> | null = new Set();
  #timer: NodeJS.Timeout | undefined;
  /** The age of the oldest unbilled file, as of the last `billFiles`. */
  oldestFileAgeMs: number = 0;
  private readonly files: UsageFiles | null;

  /** `files` is null on a host without a disk. */
  constructor(files: UsageFiles | null) {
    this.files = files;
  }

  /** Awaits a job's normal settlement. If that fails, it keeps retrying to bill `usage` through `gateway:settleLate`. */
  follow(usage: CallUsage, ordinary: Promise<unknown>, deps: Deps): SettlementProgress {
    const pending: Pending = { usage, log: deps.log, isSaved: false };
    this.#pending.set(usage.jobId, pending);
    const ended = ordinary
      .then(
        () => this.#discardFile(pending),
        () => this.#retry(pending, deps),
      )
      .finally(() => this.#pending.delete(usage.jobId));
    const stored = new Promise<void>((resolve) => {
      const endWait = (): void => {
        clearTimeout(timer);
        this.#waits?.delete(saveNow);
        resolve();
      };
      const saveNow = (): void => {
        this.#save(pending);
        endWait();
      };
      const timer = setTimeout(saveNow, SETTLE_WAIT_MS);
      if (this.#waits === null) saveNow();
      else this.#waits.add(saveNow);
      void ended.then(endWait);
    });
    return { stored, ended };
  }

  /**
   * Stops responses from waiting for the database. Call it at the shutdown deadline. Usage is then saved to a file at
   * once, so that responses can end before their connections are closed.
   */
  stopWaiting(): void {
    for (const saveNow of this.#waits ?? []) saveNow();
    this.#waits = null;
  }

  /** Like `follow`, for a job that the SDK's middleware settles. The returned job's `settle` never rejects. */
  guard(job: StartedJob, accountId: string, deps: Deps): StartedJob {
    let bill: Pick<CallUsage, "usedUnits" | "estimated" | "model"> = {};
    let ended: Promise<null> | undefined;
    return {
      id: job.id,
      signal: job.signal,
      customer: job.customer,
      charge: job.charge,
      run: job.run,
      start: job.start,
      createKey: job.createKey,
      get heldUnits() {
        return job.heldUnits;
      },
      get usedUnits() {
        return job.usedUnits;
      },
      report(usedUnits, report) {
        assert(typeof usedUnits === "number", `model call ${job.id} reported a count`);
        job.report(usedUnits, report);
        // The cast is safe, because the middleware always reports every count, and gives the cost as a string.
        bill = { usedUnits, estimated: report?.estimated, model: report?.model as CallUsage["model"] };
      },
      settle: (outcome) =>
        (ended ??= this.follow(
          { accountId, jobId: job.id ?? "", outcome, ...bill },
          job.settle(outcome),
          deps,
        ).ended.then(() => null)),
    };
  }

  /** Call when the process exits. Saves the usage that is only in memory, or else logs it. */
  saveAll(): void {
    for (const pending of this.#pending.values())
      if (!this.#save(pending)) logLoss(pending, "The server exited before the database responded");
    this.#pending.clear();
  }

  /** Runs `billFiles` now and then regularly, for the life of the process. */
  watchFiles(deps: Deps): void {
    if (this.files === null || this.#timer !== undefined) return;
    const run = async (): Promise<void> => {
      await this.billFiles(deps);
      this.#timer = setTimeout(() => void run(), BILL_FILES_EVERY_MS).unref();
    };
    this.#timer = setTimeout(() => void run()).unref();
  }

  /** Bills the files that are not being retried from memory. Never rejects. */
  async billFiles(deps: Deps): Promise<void> {
    const { files } = this;
    if (files === null) return;
    const report = (file: string, error: unknown): void => {
      if (!this.#reported.has(file)) deps.log({ event: "usage_file_failed", file, message: String(error) });
      this.#reported.add(file);
    };
    try {
      for (const jobId of files.jobIds()) {
        if (this.#pending.has(jobId)) continue;
        try {
          await billFile(files, jobId, deps);
        } catch (error) {
          if (error instanceof BackendError && error.fault === "unreachable") break;
          report(files.pathOf(jobId), error);
        }
      }
      // File times follow the real clock, even under a test clock.
      this.oldestFileAgeMs = files.oldestAgeMs(Date.now());
    } catch (error) {
      report(files.pathOf("*"), error);
    }
  }

  async #retry(pending: Pending, deps: Deps): Promise<void> {
    const deadlineMs = deps.elapsedMs() + RETRY_FOR_MS;
    for (let failures = 1; ; failures++) {
      try {
        await billLate(pending.usage, deps);
        return this.#discardFile(pending);
      } catch (error) {
        const isFinal =
          !(error instanceof BackendError) || error.fault === "refused" || error.fault === "contract";
        if (isFinal || deps.elapsedMs() > deadlineMs) {
          if (!isRejected(error) && this.#save(pending)) return;
          logLoss(pending, error);
          return this.#discardFile(pending);
        }
        await deps.sleep(backoffMs(failures, SECOND_MS, 30 * SECOND_MS, deps.random()));
      }
    }
  }

  /** Returns whether the usage is on disk. */
  #save(pending: Pending): boolean {
    if (this.files === null || pending.isSaved) return pending.isSaved;
    const { usage, log } = pending;
    try {
      this.files.write(usage);
      pending.isSaved = true;
      log({ event: "usage_file_saved", jobId: usage.jobId, usedUnits: usage.usedUnits });
    } catch (error) {
      log({ event: "usage_file_failed", file: this.files.pathOf(usage.jobId), message: String(error) });
    }
    return pending.isSaved;
  }

  #discardFile({ usage, log, isSaved }: Pending): void {
    try {
      if (isSaved) this.files?.remove(usage.jobId);
    } catch (error) {
      log({ event: "usage_file_failed", file: this.files?.pathOf(usage.jobId), message: String(error) });
    }
  }
}

async function billFile(files: UsageFiles, jobId: string, deps: Deps): Promise<void> {
  const usage = files.read(jobId);
  if (usage === null) return;
  try {
    await billLate(usage, deps);
  } catch (error) {
    if (!isRejected(error)) throw error;
    logLoss({ usage, log: deps.log }, error);
  }
  files.remove(jobId);
}

async function billLate({ accountId, ...usage }: CallUsage, deps: Deps): Promise<void> {
  await deps.convex.mutation(convexApi.gateway.settleLate, usage, { kind: "account", accountId });
}

/** Whether the usage can never be billed, for example because a restore removed its job. */
function isRejected(error: unknown): boolean {
  return error instanceof BackendError && error.fault === "refused";
}

function logLoss({ usage: { model, ...bill }, log }: Pick<Pending, "usage" | "log">, cause: unknown): void {
  log({
    event: "gateway_usage_not_recorded",
    ...bill,
    modelUse: JSON.stringify(model),
    message: String(cause),
  });
}

const kept = processSingleton<SettlementRetryQueue>("settlements");

export function sharedSettlementRetryQueue(): SettlementRetryQueue {
  const known = kept.get();
  if (known !== undefined) return known;
  const folder = spoolFolderOf(process.env);
  const settlements = new SettlementRetryQueue(folder === null ? null : new UsageFiles(folder));
  process.once("exit", () => settlements.saveAll());
  return kept.set(settlements);
}
