/**
 * The engine in one process: opens the database, loads the functions, runs what is called and what is due.
 * `server.ts` puts HTTP in front of it; tests and benches call it directly.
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
import { type Release, Rollback } from "./rollback.ts";
import { Runtime, type CallResult, type ReportSink } from "./runtime.ts";
import { sandboxGlobals } from "./sandbox.ts";
import { JOBS_TABLE } from "./scheduled-jobs.ts";
import { Scheduler, type SchedulerFaults } from "./scheduler.ts";
import { Storage } from "./storage.ts";
import { StuckGuard } from "./stuck-guard.ts";
import { SYSCALLS } from "./syscalls.ts";
import { Timers } from "./timers.ts";
import { Transaction, type TransactionHost } from "./transaction.ts";
import type { JsonObject } from "./values/json.ts";

export interface EngineOptions {
  /** SQLite file; made when it does not exist. */
  dataFile: string;
  /** The `convex/` folder. */
  functionsDir: string;
  /**
   * That folder, already built. Engines on one build share its modules, which must therefore keep no state and read
   * `process.env` only inside functions. Default: the folder is built at every load.
   */
  build?: FunctionsBuild;
  /** `process.env` of the functions. Values of names that end like a secret (KEY, TOKEN ...) never leave in a text. */
  env?: Record<string, string>;
  clock?: EngineClock;
  /** Where turns, timers and the network come from. Default: the platform. */
  host?: EngineHost;
  /** Transactions running at one time; 1 never conflicts. */
  concurrency?: number;
  /** Scheduled functions that run at one time. Default: 64. */
  schedulerSlots?: number;
  /** Makes ids, randomness and delays repeatable. Default: from the system. */
  seed?: number;
  /** How long a handler may wait for nothing before it counts as stuck. */
  handlerStuckMs?: number;
  /** Refuses to grow the file past this many pages of 4 KiB. */
  pagesMax?: number;
  /** Shares the file with the Litestream that listens, or will listen, on this control socket. */
  litestreamSocket?: string;
  /** Turns on the rules for data that a newer release wrote. */
  release?: Release;
  onReport?: ReportSink;
  /** Called before any scheduled function or cron job starts, so that a listener sees every commit. */
  onLoaded?: (engine: Engine) => void;
  /** Called once when the database can no longer be written. */
  onFatal?: (error: Error) => void;
  /** Reuses results of queries that read the clock, as Convex does. For tests and simulations. */
  modelsQueryCache?: boolean;
  /** Faults for tests and simulations. */
  inject?: {
    syscallLatencyMs?: () => number;
    overheadMs?: () => number;
    conflict?: () => boolean;
    beforeWrite?: (table: string) => void;
  } & SchedulerFaults;
}

export class Engine {
  /** Verifies users' tokens by the providers of `auth.config`; without one it refuses all. */
  readonly authenticator = new Authenticator();

  private constructor(
    readonly runtime: Runtime,
    private readonly options: EngineOptions,
    private readonly replicatedLog: ReplicatedLog | null,
  ) {}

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
        new StuckGuard(host, options.handlerStuckMs),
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
          onFailure: (cause) => executor.readFailed(storage.explain(cause)),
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

  /** Bundles and loads the functions folder again and brings tables and indexes in line with its schema. */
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
      const rollback = release && new Rollback(runtime.storage, release, build);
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

  /** `load`, while running: functions, schema and crons change together, or nothing does when they are refused. */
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

  /** Transactions, conflicts and flushes so far. */
  get counts(): Readonly<ExecutorCounts> {
    return this.runtime.executor.counts;
  }

  /** The newest commit timestamp, in nanoseconds. */
  get timestamp(): bigint {
    return this.runtime.executor.timestamp;
  }

  /** Reports a fault that no caller will see. */
  report(source: string, error: unknown): void {
    this.runtime.report(source, error);
  }

  /** When the next scheduled function or cron job is due. */
  async nextDueMs(): Promise<number | null> {
    const times = [await this.runtime.scheduler.nextDueMs(), this.runtime.crons.nextDueMs()];
    const due = times.filter((time): time is number => time !== null);
    return due.length === 0 ? null : Math.min(...due);
  }

  /** Moves the engine's manual clock and runs everything that falls due on the way, in order. */
  async advance(clock: ManualClock, ms: number): Promise<void> {
    const targetMs = clock.nowMs() + ms;
    for (;;) {
      const dueMs = await this.nextDueMsAtRest();
      if (dueMs === null || dueMs > targetMs) break;
      clock.setMs(Math.max(dueMs, clock.nowMs()));
    }
    clock.setMs(targetMs);
    await this.settled();
  }

  /** Resolves when nothing is running and nothing that is due is waiting. */
  async settled(): Promise<void> {
    await this.nextDueMsAtRest();
  }

  private async nextDueMsAtRest(): Promise<number | null> {
    const { scheduler, crons, clock, host, timers, background } = this.runtime;
    const isBusy = (): boolean => scheduler.busy || crons.busy;
    for (;;) {
      while (isBusy()) await once(background, "ended");
      // Only at rest: a cron job sets its next alarm just before it ends, and ignores an alarm that fires until then.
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
   * Copies the database into a new file. All that was answered before this was called is in the copy. Nobody waits for
   * it longer than for one of its steps. @throws StorageError
   */
  async backUp(file: string): Promise<void> {
    const { executor, storage, host } = this.runtime;
    let isMakingRoom = false;
    // Under load every step would meet an open transaction, for as long as the load lasts: the batch of one turn is
    // flushed in the next, and by then another one is open.
    const makeRoom = async (): Promise<void> => {
      if (isMakingRoom) return;
      isMakingRoom = true;
      await executor.exclusive(() => nextTurn(host));
      isMakingRoom = false;
    };
    let copied: Promise<void> | undefined;
    await executor.exclusive(
      () =>
        new Promise<void>((resolve, reject) => {
          const onStep = (isInTheWay: boolean): void => {
            resolve();
            if (isInTheWay) void makeRoom();
          };
          copied = storage.copyTo(file, onStep, () => executor.flushed());
          copied.catch(reject);
        }),
    );
    await copied;
  }

  /** Starts nothing more by itself: what comes due from now on waits for the next start. Calls are still served. */
  startNothing(): void {
    this.runtime.scheduler.stop();
    this.runtime.crons.stop();
  }

  /** Ends after the transactions that already began; nothing scheduled starts any more. */
  async close(): Promise<void> {
    const { runtime } = this;
    this.startNothing();
    runtime.timers.stop();
    await runtime.executor.close();
    await this.replicatedLog?.close();
    runtime.stuck.stop();
    runtime.storage.close();
  }

  /**
   * What a kill leaves behind: what is not committed is gone, and nothing that runs is waited for. Whatever of it goes
   * on finds the database closed, so a host that does this for a simulation gives it no more turns.
   */
  abandon(): void {
    const { runtime } = this;
    this.startNothing();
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
    beginTransaction: () => new Transaction(host, clock.nowMs()),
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

/** Engines on one build share its modules, so the code stays optimized: tests and simulations start several engines a second. */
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
