/**
 * Holds the engine's components, and runs top-level queries, mutations and actions with them. `engine.ts` creates the
 * runtime and manages its lifecycle. Nothing here opens files or sockets.
 */
import { EventEmitter } from "node:events";
import type { Catalog } from "./catalog.ts";
import type { EngineClock } from "./clock.ts";
import type { Crons } from "./crons.ts";
import { FunctionError } from "./errors.ts";
import { CALL_RETRIES_MAX, type Executor, type ReadTransactionRunner } from "./executor.ts";
import type { EngineHost } from "./host.ts";
import { checkArguments, invoke, invokeHttp, resolveFunction, toFunctionError } from "./function-call.ts";
import {
  newInvocation,
  type Caller,
  type Invocation,
  type PaginationJournal,
  type UdfType,
} from "./invocation.ts";
import type { FunctionRecord, LoadedModules } from "./modules.ts";
import { functionName, toSyscallError } from "./nested-call.ts";
import type { QueryCache } from "./query-cache.ts";
import { seededRandom, type Random } from "./random.ts";
import type { ReadInterval, WrittenKeys } from "./read-set.ts";
import type { Scheduler } from "./scheduler.ts";
import type { Storage } from "./storage.ts";
import type { StuckHandlerGuard } from "./stuck-guard.ts";
import type { Timers } from "./timers.ts";
import type { Transaction } from "./transaction.ts";
import type { JsonObject } from "./values/json.ts";

/** The result of a successful call, with its value as JSON text. */
export interface CallResult {
  valueText: string;
  logLines: readonly string[];
  ts: bigint;
}

/** One run of a subscribed query: its result, which may be a failure, and the reads that the result depends on. */
export interface LiveQueryRun {
  outcome: { kind: "value"; valueText: string } | { kind: "failed"; error: FunctionError };
  logLines: string[];
  endCursor: string | null;
  reads: readonly ReadInterval[];
  /** The time the query saw; null if it did not read the clock. */
  clockReadMs: number | null;
}

export interface CallOptions {
  scheduledFunctionId?: string;
  requestId?: string;
  /** How many times a mutation is retried after a conflict. Defaults to `CALL_RETRIES_MAX`. */
  retriesMax?: number;
  /** The pagination journal, if this is a subscribed query. */
  journal?: PaginationJournal;
  /** Runs before the function, in the same transaction. Returning false skips the function. */
  before?: (tx: Transaction) => Promise<boolean>;
  /** Runs after the function, in the same transaction. */
  after?: (tx: Transaction, valueText: string, logLines: readonly string[]) => Promise<void>;
}

export interface ChangeListener {
  committed(written: WrittenKeys): void;
  /** Called when the functions, the schema or the indexes have changed. */
  reloaded(): void;
}

/** Receives one line of the engine's log output. */
export type ReportSink = (source: string, text: string) => void;

export class Runtime {
  modules!: LoadedModules;
  executor!: Executor;
  scheduler!: Scheduler;
  crons!: Crons;
  queryCache: QueryCache | null = null;
  /** The number of queries, mutations and actions that have run, from any caller. */
  functionCalls = 0;
  /** Document bytes that functions have read, as Convex would bill them. */
  bytesRead = 0;
  /** Notified synchronously during every commit, and whenever the functions change. */
  readonly listeners = new Set<ChangeListener>();
  /** Emits `ended` when a scheduled function, a cron job or a search for due functions has ended. */
  readonly background = new EventEmitter<{ ended: [] }>().setMaxListeners(0);
  readonly storage: Storage;
  readonly catalog: Catalog;
  readonly clock: EngineClock;
  readonly host: EngineHost;
  readonly env: Readonly<Record<string, string>>;
  readonly timers: Timers;
  readonly stuck: StuckHandlerGuard;
  readonly random: Random;
  /** Milliseconds that a transaction waits for one round trip, to imitate a distant database. */
  readonly syscallLatencyMs: () => number;
  private readonly secrets: readonly string[];
  private readonly sink: ReportSink;

  constructor(
    storage: Storage,
    catalog: Catalog,
    clock: EngineClock,
    host: EngineHost,
    env: Readonly<Record<string, string>>,
    timers: Timers,
    stuck: StuckHandlerGuard,
    random: Random,
    syscallLatencyMs: () => number,
    secrets: readonly string[],
    sink: ReportSink,
  ) {
    this.storage = storage;
    this.catalog = catalog;
    this.clock = clock;
    this.host = host;
    this.env = env;
    this.timers = timers;
    this.stuck = stuck;
    this.random = random;
    this.syscallLatencyMs = syscallLatencyMs;
    this.secrets = secrets;
    this.sink = sink;
  }

  /** Runs a query on the newest snapshot. */
  runQuery(path: string, args: JsonObject, caller: Caller, options: CallOptions = {}): Promise<CallResult> {
    return this.prepared("query", path, args, caller, options, (call) => {
      const { queryCache } = this;
      if (queryCache === null) return this.executor.slicedQuery(call);
      const key = JSON.stringify([path, args, caller.identity]);
      return this.executor.slicedQuery((tx) => queryCache.serve(key, tx, call));
    });
  }

  /** Runs a mutation, and resolves once its commit is on disk. */
  runMutation(
    path: string,
    args: JsonObject,
    caller: Caller,
    options: CallOptions = {},
  ): Promise<CallResult> {
    return this.prepared("mutation", path, args, caller, options, (call, logLines) =>
      this.executor.mutation(async (tx) => {
        if (options.before !== undefined && !(await options.before(tx))) return "null";
        const text = await call(tx);
        await options.after?.(tx, text, logLines);
        return text;
      }, options.retriesMax ?? CALL_RETRIES_MAX),
    );
  }

  /**
   * Runs a query for a subscription, in an executor slot that the caller holds. `settle` receives the result inside the
   * transaction, once the query's reads are known to come from one snapshot. The caller can then check every later
   * commit against those reads, to see whether the result is still valid.
   * @param endCursor where the page ended in the query's first run. Null if this is the first run or the query is not
   * paginated
   */
  async observeQuery(
    read: ReadTransactionRunner,
    path: string,
    args: JsonObject,
    caller: Caller,
    endCursor: string | null,
    settle: (observation: LiveQueryRun) => void,
  ): Promise<void> {
    const failed = (error: unknown): FunctionError => {
      const failure = toFunctionError(this, error);
      if (failure instanceof FunctionError) return failure;
      throw failure;
    };
    const clean = (lines: string[]): string[] => lines.map((line) => this.redact(line));
    let record: FunctionRecord;
    let argsText: string;
    try {
      record = resolveFunction(this, path, "query", caller.admin);
      argsText = checkArguments(this, record, args);
    } catch (error) {
      settle({
        outcome: { kind: "failed", error: failed(error) },
        logLines: [],
        endCursor,
        reads: [],
        clockReadMs: null,
      });
      return;
    }
    await read(async (tx) => {
      const logLines: string[] = [];
      const journal: PaginationJournal = { endCursor, nextEndCursor: endCursor };
      const invocation = this.invocation(record, caller, tx, logLines, { journal });
      let outcome: LiveQueryRun["outcome"];
      try {
        outcome = { kind: "value", valueText: await invoke(this, record, invocation, argsText) };
      } catch (error) {
        outcome = { kind: "failed", error: failed(error) };
      }
      tx.validate();
      const nextEndCursor = outcome.kind === "value" ? journal.nextEndCursor : endCursor;
      settle({
        outcome,
        logLines: clean(logLines),
        endCursor: nextEndCursor,
        reads: tx.reads.intervals,
        clockReadMs: tx.hasReadClock ? tx.nowMs : null,
      });
    });
  }

  runAction(path: string, args: JsonObject, caller: Caller, options: CallOptions = {}): Promise<CallResult> {
    return this.prepared("action", path, args, caller, options, async (call) => ({
      value: await call(null),
      ts: this.executor.timestamp,
    }));
  }

  /** Runs `work` as an action called `name`. `work` calls an HTTP action and sends its response. */
  async runHttpAction(
    name: string,
    caller: Caller,
    work: (requestId: string) => Promise<void>,
  ): Promise<void> {
    const invocation = this.invocation({ kind: "action", path: name }, caller, null, [], {});
    await invokeHttp(this, invocation, () => work(invocation.requestId));
  }

  /** Runs a function of any kind. */
  async run(
    path: string,
    args: JsonObject,
    caller: Caller,
    kind: UdfType | null = null,
  ): Promise<CallResult> {
    switch (kind ?? resolveFunction(this, path, null, caller.admin).kind) {
      case "query":
        return this.runQuery(path, args, caller);
      case "mutation":
        return this.runMutation(path, args, caller);
      case "action":
        return this.runAction(path, args, caller);
    }
  }

  /** Handles the syscalls with which an action runs, schedules or cancels other functions. */
  async serveAction(invocation: Invocation, op: string, args: JsonObject): Promise<string> {
    const caller: Caller = { ...invocation.caller, admin: true };
    const nested = (args["args"] ?? {}) as JsonObject;
    const options: CallOptions = { requestId: invocation.requestId };
    try {
      switch (op) {
        case "1.0/actions/query":
          return this.logged(invocation, await this.runQuery(functionName(args), nested, caller, options));
        case "1.0/actions/mutation":
          return this.logged(invocation, await this.runMutation(functionName(args), nested, caller, options));
        case "1.0/actions/action":
          return this.logged(invocation, await this.runAction(functionName(args), nested, caller, options));
        case "1.0/actions/schedule": {
          const made = await this.executor.mutation(async (tx) =>
            this.scheduler.schedule(tx, invocation, args),
          );
          return JSON.stringify(made.value);
        }
        default: {
          await this.executor.mutation(async (tx) => this.scheduler.cancel(tx, args, null));
          return "null";
        }
      }
    } catch (error) {
      if (error instanceof FunctionError) invocation.logLines.push(...error.logLines);
      throw toSyscallError(error);
    }
  }

  /** Replaces the environment's secrets with "[redacted]" in text that leaves the engine. */
  redact(text: string): string {
    let safe = text;
    for (const secret of this.secrets) safe = safe.replaceAll(secret, "[redacted]");
    return safe;
  }

  /** Logs an error that no caller will see. */
  report(source: string, error: unknown): void {
    const text = error instanceof Error ? error.message : String(error);
    this.sink(source, this.redact(text));
  }

  private newRequestId(): string {
    const { random } = this;
    return `${random.nextUint32().toString(16)}${random.nextUint32().toString(16)}`.padEnd(16, "0");
  }

  private logged(invocation: Invocation, result: CallResult): string {
    invocation.logLines.push(...result.logLines);
    return result.valueText;
  }

  private invocation(
    record: { kind: UdfType; path: string },
    caller: Caller,
    tx: Transaction | null,
    logLines: string[],
    options: CallOptions,
  ): Invocation {
    return newInvocation({
      runtime: this,
      kind: record.kind,
      path: record.path,
      requestId: options.requestId ?? this.newRequestId(),
      caller,
      tx,
      random: seededRandom(this.random.nextUint32()),
      logLines,
      scheduledFunctionId: options.scheduledFunctionId ?? null,
      journal: options.journal ?? null,
    });
  }

  /**
   * The steps shared by every kind of call: resolves the function, validates its arguments and passes it to `run`,
   * which may call it again after a conflict. Only the last attempt's log lines are kept, and errors are converted to
   * the form that clients see.
   */
  private async prepared(
    kind: UdfType,
    path: string,
    args: JsonObject,
    caller: Caller,
    options: CallOptions,
    run: (
      call: (tx: Transaction | null) => Promise<string>,
      logLines: readonly string[],
    ) => Promise<{ value: string; ts: bigint }>,
  ): Promise<CallResult> {
    const logLines: string[] = [];
    const redacted = (): string[] => logLines.map((line) => this.redact(line));
    try {
      const record = resolveFunction(this, path, kind, caller.admin);
      const argsText = checkArguments(this, record, args);
      const { value, ts } = await run((tx) => {
        logLines.length = 0;
        return invoke(this, record, this.invocation(record, caller, tx, logLines, options), argsText);
      }, logLines);
      return { valueText: value, logLines: redacted(), ts };
    } catch (error) {
      const failure = toFunctionError(this, error);
      if (failure instanceof FunctionError) failure.logLines = redacted();
      throw failure;
    }
  }
}
