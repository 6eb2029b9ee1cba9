/**
 * The in-process engine: opens the database, loads the functions, and runs calls, scheduled functions and cron jobs.
 * `server.ts` exposes it over HTTP, while tests and benchmarks call it directly.
 */
import { once } from "node:events";
import { resolve } from "node:path";
import { Authenticator } from "./auth.ts";
import { readAuthConfig, strictEnv } from "./auth-config.ts";
import { buildFunctions, type FunctionsBuild } from "./bundle.ts";
import { Catalog, type TableSpec } from "./catalog.ts";
import { systemClock, type EngineClock, type ManualClock } from "./clock.ts";
import { Crons } from "./crons.ts";
import { Executor, type ExecutorCounts } from "./executor.ts";
import { SYSTEM_CALLER, type Caller, type UdfType } from "./invocation.ts";
import { InternalIds } from "./internal-ids.ts";
import { nextTurn, sleep, systemHost, type EngineHost } from "./host.ts";
import { loadModules, type LoadedModules, type SchemaExport } from "./modules.ts";
import { QueryCache } from "./query-cache.ts";
import { seededRandom } from "./random.ts";
import { ReplicatedLog } from "./replicated-log.ts";
import { type Release, RollbackGuard } from "./rollback.ts";
import { Runtime, type CallResult, type ReportSink } from "./runtime.ts";
import { sandboxGlobals } from "./sandbox.ts";
import { JOBS_TABLE } from "./scheduled-jobs.ts";
import { Scheduler, type SchedulerFaults } from "./scheduler.ts";
import { Storage } from "./storage.ts";
import { StuckHandlerGuard } from "./stuck-guard.ts";
import { SYSCALLS } from "./syscalls.ts";
import { Timers } from "./timers.ts";
import { Transaction, type TransactionHost } from "./transaction.ts";
import type { JsonObject } from "./values/json.ts";

export interface EngineOptions {
  /** The SQLite file, which is created if it does not exist. */
  dataFile: string;
  /** The `convex/` folder. */
  functionsDir: string;
  /**
   * A prebuilt bundle of `functionsDir`. Engines that use the same build share its modules, so the modules must keep no
   * state and read `process.env` only inside functions. By default, the folder is built on every load.
   */
  build?: FunctionsBuild;
  /**
   * The functions' `process.env`. Variables with a secret-like suffix, such as KEY or TOKEN, are redacted from logs and
   * errors.
   */
  env?: Record<string, string>;
  clock?: EngineClock;
  /** Provides event loop scheduling, timers and network access. Defaults to Node's own. */
  host?: EngineHost;
  /** The maximum number of concurrent transactions. With 1, transactions never conflict. */
  concurrency?: number;
  /** The maximum number of scheduled functions that run concurrently. Default: 64. */
  schedulerSlots?: number;
  /** Makes ids, random numbers and delays reproducible. Default: a random seed. */
  seed?: number;
  /** How long a handler may stay pending, with no syscall in progress, before it is considered stuck. */
  handlerStuckMs?: number;
  /** Limits the database file to this many 4 KiB pages. */
  pagesMax?: number;
  /**
   * The path of Litestream's control socket. If this is set, the engine shares the database file with Litestream, which
   * may start later.
   */
  litestreamSocket?: string;
  /** Describes this release. Setting it enables the checks for data that a newer release wrote (see rollback.ts). */
  release?: Release;
  onReport?: ReportSink;
  /** Called before any scheduled function or cron job starts, so that a listener sees every commit. */
  onLoaded?: (engine: Engine) => void;
  /** Called once when the database can no longer be written. */
  onFatal?: (error: Error) => void;
  /** Reuses results of queries that read the clock, as Convex does. For tests and simulations. */
  modelsQueryCache?: boolean;
  /** Injected faults, for tests and simulations. */
  inject?: {
    syscallLatencyMs?: () => number;
    overheadMs?: () => number;
    conflict?: () => boolean;
    beforeWrite?: (table: string) => void;
  } & SchedulerFaults;
}

export class Engine {
  /** Verifies users' tokens against the providers in `auth.config`. Without that file, it rejects all tokens. */
  readonly authenticator = new Authenticator();
  readonly runtime: Runtime;
  private readonly options: EngineOptions;
  private readonly replicatedLog: ReplicatedLog | null;

  private constructor(runtime: Runtime, options: EngineOptions, replicatedLog: ReplicatedLog | null) {
    this.runtime = runtime;
    this.options = options;
    this.replicatedLog = replicatedLog;
  }

  static async create(options: EngineOptions): Promise<Engine> {
    const { clock = systemClock, host = systemHost } = options;
    const { dataFile: file, pagesMax, litestreamSocket: socket } = options;
    const storage = Storage.open(file, { pagesMax, isShared: socket !== undefined });
    let runtime: Runtime | null = null;
    let replicatedLog: ReplicatedLog | null = null;
    try {
      const catalog = new Catalog(storage);
      const random = seededRandom(options.seed ?? (Math.random() * 2 ** 32) >>> 0);
      const env = {
        CONVEX_CLOUD_URL: "http://127.0.0.1",
        CONVEX_SITE_URL: "http://127.0.0.1",
        ...options.env,
        LOCAL_CONVEX_CONCURRENCY: String(options.concurrency ?? 1),
      };
      const sink = options.onReport ?? (() => undefined);
      const latency = options.inject?.syscallLatencyMs ?? (() => 0);
      runtime = new Runtime(
        storage,
        catalog,
        clock,
        host,
        env,
        new Timers(clock, host),
        new StuckHandlerGuard(host, options.handlerStuckMs),
        random,
        latency,
        secretsOf(env),
        sink,
      );
      if (options.modelsQueryCache === true) {
        runtime.queryCache = new QueryCache();
        runtime.listeners.add(runtime.queryCache);
      }
      runtime.scheduler = new Scheduler(runtime, options.schedulerSlots, options.inject);
      runtime.crons = new Crons(runtime);
      runtime.executor = makeExecutor(
        runtime,
        options,
        new InternalIds(storage, catalog.tableNumbers, random),
      );
      const { executor } = runtime;
      if (socket !== undefined) {
        replicatedLog = new ReplicatedLog({
          file,
          socket,
          whilePaused: (work) => executor.exclusive(work),
          onFailure: (cause) => executor.readFailed(storage.toStorageError(cause)),
        });
      }
      const engine = new Engine(runtime, options, replicatedLog);
      await engine.load();
      options.onLoaded?.(engine);
      await runtime.scheduler.start();
      await runtime.crons.start();
      return engine;
    } catch (error) {
      runtime?.timers.stop();
      runtime?.stuck.stop();
      await replicatedLog?.close();
      storage.close();
      throw error;
    }
  }

  /** Bundles and loads the functions folder, and migrates the tables and indexes to match its schema. */
  private async load(): Promise<void> {
    const { runtime } = this;
    const functionsDir = resolve(this.options.functionsDir);
    const build = this.options.build ?? (await buildFunctions(functionsDir));
    const { functions, authConfig } = build;
    const providers =
      authConfig === null
        ? []
        : readAuthConfig(authConfig, this.globals(strictEnv(runtime.env)), functionsDir);
    const modules =
      loadedBuilds.get(build) ?? loadModules(functions, this.globals(runtime.env), functionsDir);
    loadedBuilds.set(build, modules);
    await runtime.executor.exclusive(() => {
      const { release } = this.options;
      const rollback = release && new RollbackGuard(runtime.storage, release, build);
      runtime.catalog.apply(
        tableSpecs(runtime.catalog, modules.schema),
        modules.schema?.schemaValidation === true,
        rollback?.check(runtime.catalog, modules),
      );
      rollback?.record((text) => this.options.onReport?.("rollback", text));
      runtime.modules = modules;
      this.authenticator.use(providers);
      for (const listener of runtime.listeners) listener.reloaded();
    });
  }

  private globals(env: Readonly<Record<string, string>>): Record<string, unknown> {
    const { clock, host } = this.runtime;
    return sandboxGlobals(SYSCALLS, clock, env, host);
  }

  /**
   * Reloads the functions while the engine runs. The functions, the schema and the crons change together. If the new
   * code is rejected, none of them changes.
   */
  async reload(): Promise<void> {
    await this.load();
    await this.runtime.crons.start();
  }

  query(path: string, args: JsonObject = {}, caller: Caller = SYSTEM_CALLER): Promise<CallResult> {
    return this.runtime.runQuery(path, args, caller);
  }

  mutation(path: string, args: JsonObject = {}, caller: Caller = SYSTEM_CALLER): Promise<CallResult> {
    return this.runtime.runMutation(path, args, caller);
  }

  action(path: string, args: JsonObject = {}, caller: Caller = SYSTEM_CALLER): Promise<CallResult> {
    return this.runtime.runAction(path, args, caller);
  }

  run(path: string, args: JsonObject, caller: Caller, kind: UdfType | null = null): Promise<CallResult> {
    return this.runtime.run(path, args, caller, kind);
  }

  /** The number of transactions, conflicts and flushes so far. */
  get counts(): Readonly<ExecutorCounts> {
    return this.runtime.executor.counts;
  }

  /** The newest commit timestamp, in nanoseconds. */
  get timestamp(): bigint {
    return this.runtime.executor.timestamp;
  }

  /** Reports an error that no caller will see. */
  report(source: string, error: unknown): void {
    this.runtime.report(source, error);
  }

  /** When the next scheduled function or cron job is due. */
  async nextDueMs(): Promise<number | null> {
    const times = [await this.runtime.scheduler.nextDueMs(), this.runtime.crons.nextDueMs()];
    const due = times.filter((time): time is number => time !== null);
    return due.length === 0 ? null : Math.min(...due);
  }

  /** Advances the engine's manual clock, running everything that falls due along the way, in order. */
  async advance(clock: ManualClock, ms: number): Promise<void> {
    const targetMs = clock.nowMs() + ms;
    for (;;) {
      const dueMs = await this.nextDueMsWhenIdle();
      if (dueMs === null || dueMs > targetMs) break;
      clock.setMs(Math.max(dueMs, clock.nowMs()));
    }
    clock.setMs(targetMs);
    await this.settled();
  }

  /** Resolves when no scheduled function or cron job is running or due. */
  async settled(): Promise<void> {
    await this.nextDueMsWhenIdle();
  }

  private async nextDueMsWhenIdle(): Promise<number | null> {
    const { scheduler, crons, clock, host, timers, background } = this.runtime;
    const isBusy = (): boolean => scheduler.busy || crons.busy;
    for (;;) {
      while (isBusy()) await once(background, "ended");
      // Fire timers only while idle. A cron job sets its next timer just before the run ends, and a timer that fires
      // during the run is ignored.
      timers.fireDue();
      if (isBusy()) continue;
      const nextMs = await this.nextDueMs();
      if (isBusy()) continue;
      if (nextMs === null || nextMs > clock.nowMs()) return nextMs;
      // Work is due but has not started, for example because the engine has stopped.
      await sleep(host, 1);
    }
  }

  /**
   * Copies the database into a new file. The copy includes every mutation that was acknowledged before this call. Other
   * calls are blocked for at most one copy step at a time.
   * @throws StorageError
   */
  async backUp(file: string): Promise<void> {
    const { executor, storage, host } = this.runtime;
    let isPausing = false;
    // Pauses the executor for one event loop turn, so that a copy step can run. A step makes no progress while a SQLite
    // transaction is open. Under load one is always open, because the next commit group opens before the previous group
    // is flushed.
    const pauseExecutor = async (): Promise<void> => {
      if (isPausing) return;
      isPausing = true;
      await executor.exclusive(() => nextTurn(host));
      isPausing = false;
    };
    let copied: Promise<void> | undefined;
    await executor.exclusive(
      () =>
        new Promise<void>((resolve, reject) => {
          const onStep = (isBlocked: boolean): void => {
            resolve();
            if (isBlocked) void pauseExecutor();
          };
          copied = storage.copyTo(file, onStep, () => executor.flushed());
          copied.catch(reject);
        }),
    );
    await copied;
  }

  /**
   * Stops starting scheduled functions and cron jobs, which then wait for the engine's next start. Calls are still
   * served.
   */
  stopScheduling(): void {
    this.runtime.scheduler.stop();
    this.runtime.crons.stop();
  }

  /** Stops starting scheduled work, waits for the transactions already in progress, and closes the database. */
  async close(): Promise<void> {
    const { runtime } = this;
    this.stopScheduling();
    runtime.timers.stop();
    await runtime.executor.close();
    await this.replicatedLog?.close();
    runtime.stuck.stop();
    runtime.storage.close();
  }

  /**
   * Simulates a crash: discards uncommitted writes and closes the database without waiting for running work. Work that
   * continued would find the database closed, so a simulation's host must not run any more of this engine's callbacks.
   */
  abandon(): void {
    const { runtime } = this;
    this.stopScheduling();
    runtime.timers.stop();
    runtime.stuck.stop();
    runtime.storage.rollback();
    runtime.storage.close();
  }
}

export function createEngine(options: EngineOptions): Promise<Engine> {
  return Engine.create(options);
}

function makeExecutor(runtime: Runtime, options: EngineOptions, ids: InternalIds): Executor {
  const { storage, catalog, clock, random } = runtime;
  const host: TransactionHost = {
    storage,
    catalog,
    commitCount: () => executor.log.count,
    writtenSince: (count) => executor.log.since(count),
    nextInternalId: (nowMs) => ids.next(nowMs),
    ...(options.inject?.beforeWrite === undefined ? {} : { beforeWrite: options.inject.beforeWrite }),
  };
  const executor: Executor = new Executor({
    concurrency: options.concurrency ?? 1,
    host: runtime.host,
    storage,
    beginTransaction: () => new Transaction(host, clock.nowMs(), executor.timestamp),
    nowMs: () => clock.nowMs(),
    random: () => random.next(),
    onCommit: (written) => {
      if (written.has(-catalog.find(JOBS_TABLE)!.number)) runtime.scheduler.poke();
      for (const listener of runtime.listeners) listener.committed(written);
    },
    onFatal: (error) => {
      runtime.scheduler.stop();
      runtime.crons.stop();
      options.onFatal?.(error);
    },
    overheadMs: options.inject?.overheadMs,
    ...(options.inject?.conflict === undefined ? {} : { injectConflict: options.inject.conflict }),
  });
  storage.onReadFailure = (error) => executor.readFailed(error);
  return executor;
}

/**
 * Caches the loaded modules of each build. Tests and simulations start several engines a second, and sharing the
 * modules lets those engines reuse code that V8 has already optimized.
 */
const loadedBuilds = new WeakMap<FunctionsBuild, LoadedModules>();

function tableSpecs(catalog: Catalog, schema: SchemaExport | null): TableSpec[] {
  return (schema?.tables ?? []).map(({ tableName, indexes, documentType, checkDocument, codec }) => ({
    name: tableName,
    codec,
    indexes: indexes.map((index) => ({ name: index.indexDescriptor, fields: index.fields })),
    rules: checkDocument === null ? null : JSON.stringify(documentType),
    checkDocument:
      checkDocument === null
        ? null
        : (document: JsonObject) => checkDocument(document, catalog.tableNameOf)?.message ?? null,
  }));
}

function secretsOf(env: Record<string, string>): string[] {
  return Object.entries(env)
    .filter(([name]) => /(SECRET|SECRETS|KEY|TOKEN|PASSWORD)$/.test(name))
    .flatMap(([, value]) => value.split(","))
    .filter((value) => value.length >= 8);
}
