import type { WithoutSystemFields } from "convex/server";
import { EXPIRE_BATCH_MAX } from "../../../lib/rules/gate/expire";
import type { Doc, Id } from "../../_generated/dataModel";
import type { MutationCtx } from "../../_generated/server";
import { queryJobsByKey, findExpiredJobs, findJobOfAccount } from "../../lib/lookups";

type Job = Doc<"jobs">;

const keyName = (key: string, isService: boolean | undefined): string =>
  `${isService ? "service" : "own"} ${key}`;

/**
 * Reads and writes an account's jobs within one transaction. A batch reads all of its jobs at the start, because Convex
 * serves concurrent reads in one round trip. Gate calls update jobs through this class, so that later calls in the
 * batch see the changes.
 */
export class JobRows {
  private readonly ids = new Map<string, Promise<Job | null>>();
  private readonly keys = new Map<string, Promise<Job | null>>();
  private hasNoExpired = false;
  /** The running jobs, once they have been listed. Every write keeps this up to date, so a batch lists them once. */
  private listed: Map<Id<"jobs">, Job> | undefined;
  /** Increases with every write. */
  version = 0;
  private readonly ctx: MutationCtx;
  private readonly accountId: Id<"accounts">;

  constructor(ctx: MutationCtx, accountId: Id<"accounts">) {
    this.ctx = ctx;
    this.accountId = accountId;
  }

  /** Returns the job, or null if the id does not belong to one of this account's jobs. */
  byId(jobId: string): Promise<Job | null> {
    let job = this.ids.get(jobId);
    if (job === undefined) this.ids.set(jobId, (job = findJobOfAccount(this.ctx, this.accountId, jobId)));
    // Convex accepts several spellings of an id, but `update` refreshes the cache only under the canonical id. For any
    // other spelling, look the job up again under the canonical id.
    return job.then((found) => (found === null || found._id === jobId ? found : this.byId(found._id)));
  }

  /** Returns the current copy of a job that was read earlier. A parent changes whenever one of its children ends. */
  async latest(job: Job): Promise<Job> {
    return (job.children && (await this.byId(job._id))) ?? job;
  }

  /** Returns the job of a key's latest attempt. */
  byKey(key: string, isService: boolean): Promise<Job | null> {
    const name = keyName(key, isService);
    let job = this.keys.get(name);
    if (job === undefined)
      this.keys.set(name, (job = queryJobsByKey(this.ctx, this.accountId, key, isService).first()));
    return job;
  }

  /**
   * Returns running jobs whose lease has expired. Time does not advance within a transaction, so an empty result is
   * cached.
   */
  async expired(nowMs: number): Promise<Job[]> {
    const jobs = this.hasNoExpired
      ? []
      : await findExpiredJobs(this.ctx, this.accountId, nowMs, EXPIRE_BATCH_MAX);
    this.hasNoExpired = jobs.length === 0;
    return jobs;
  }

  /** Returns the running jobs, in no order. `read` is called at most once per transaction. */
  async running(read: () => Promise<Job[]>): Promise<Job[]> {
    this.listed ??= new Map((await read()).map((job) => [job._id, job]));
    return [...this.listed.values()].filter(({ status }) => status === "running");
  }

  async insert(job: WithoutSystemFields<Job>): Promise<Id<"jobs">> {
    this.version += 1;
    this.keys.delete(keyName(job.key, job.startedByService));
    const _id = await this.ctx.db.insert("jobs", job);
    this.listed?.set(_id, { _id, _creationTime: job.startedAtMs, ...job });
    return _id;
  }

  /** Returns the job as it is stored afterwards. */
  async update(job: Job, patch: Partial<Job>): Promise<Job> {
    await this.ctx.db.patch(job._id, patch);
    const updated = Object.assign({}, job, patch);
    this.version += 1;
    this.ids.set(job._id, Promise.resolve(updated));
    this.listed?.set(job._id, updated);
    this.keys.delete(keyName(job.key, job.startedByService));
    return updated;
  }
}
