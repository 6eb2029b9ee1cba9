/** Runs the engine in the simulation: starts it, calls it, crashes it and restarts it on the same file. */
import { ConvexError, convexToJson, jsonToConvex, type Value } from "convex/values";

import type { FunctionsBuild } from "../../../lib/local-convex/bundle.ts";
import { createEngine, type Engine } from "../../../lib/local-convex/engine.ts";
import { FunctionError, RequestError } from "../../../lib/local-convex/errors.ts";
import { SYSTEM_CALLER, type Caller } from "../../../lib/local-convex/invocation.ts";
import type { CallResult } from "../../../lib/local-convex/runtime.ts";
import type { JsonObject, JsonValue } from "../../../lib/local-convex/values/json.ts";
import type { RandomChoices } from "./chance.ts";
import type { SimClock } from "./sim-clock.ts";
import type { Trace } from "./trace.ts";
import type { SimulatedMachine, SimulatedEventLoop } from "./event-loop.ts";

/** A call got no response, so it may or may not have taken effect. */
export class NoResponseError extends Error {
  override readonly name = "NoResponseError";
}

export interface DeploymentOptions {
  readonly turns: SimulatedEventLoop;
  readonly clock: SimClock;
  readonly chance: RandomChoices;
  readonly trace: Trace;
  readonly build: FunctionsBuild;
  readonly functionsDir: string;
  readonly dataFile: string;
  readonly env: Record<string, string>;
  readonly concurrency: number;
  readonly fetch: typeof fetch;
  /** The settings of the faults injected inside the engine. They are read at each use, so they can change during a run. */
  readonly faults: { readonly conflict: number; readonly syscallMsMax: number; readonly timeout: number };
  /** `onOpen` is called when the engine has loaded, before its first call. `onCommit` is called for every commit. */
  readonly onOpen: (engine: Engine) => void;
  readonly onCommit: (engine: Engine, written: Parameters<Listener>[0]) => void;
}

type Listener = Parameters<Engine["runtime"]["listeners"]["add"]>[0]["committed"];
export type CallKind = "query" | "mutation" | "action";

export class Deployment {
  private engine: Engine | null = null;
  private machine: SimulatedMachine | null = null;
  /** The reject functions of the calls in flight, so that a crash can fail them. */
  private readonly waiting = new Set<(lost: NoResponseError) => void>();
  crashes = 0;
  private conflictsBefore = 0;

  /** A separate random generator, so that the scheduler's faults do not affect any other choice. */
  private readonly scheduling: RandomChoices;
  private readonly options: DeploymentOptions;

  constructor(options: DeploymentOptions) {
    this.options = options;
    this.scheduling = options.chance.fork("scheduler");
  }

  get isUp(): boolean {
    return this.engine !== null;
  }

  /** The number of transactions retried after a conflict, summed across restarts. */
  get conflicts(): number {
    return this.conflictsBefore + (this.engine?.counts.conflicts ?? 0);
  }

  async start(): Promise<void> {
    const { options } = this;
    const { chance, faults, turns, clock } = options;
    const machine = turns.machine(options.fetch);
    this.machine = machine;
    this.engine = await createEngine({
      dataFile: options.dataFile,
      functionsDir: options.functionsDir,
      build: options.build,
      env: options.env,
      clock,
      host: machine.host,
      concurrency: options.concurrency,
      modelsQueryCache: true,
      seed: chance.uint32(),
      onReport: (source, text) => options.trace.note(`report ${source}: ${text.split("\n")[0]}`),
      inject: {
        syscallLatencyMs: () => (faults.syscallMsMax === 0 ? 0 : chance.share() * faults.syscallMsMax),
        conflict: () => chance.happens(faults.conflict),
        shuffle: (due) => this.scheduling.shuffled(due),
        timesOut: (path) => {
          const isTimedOut = this.scheduling.happens(faults.timeout);
          if (isTimedOut) options.trace.note(`timeout ${path}`);
          return isTimedOut;
        },
      },
      onLoaded(engine) {
        options.onOpen(engine);
        engine.runtime.listeners.add({
          committed: (written) => options.onCommit(engine, written),
          reloaded: () => undefined,
        });
      },
    });
  }

  /** Crashes the engine, which loses its unflushed commits and all calls in progress. */
  crash(): void {
    if (this.engine === null) return;
    this.crashes += 1;
    this.conflictsBefore = this.conflicts;
    this.machine!.turnOff();
    this.engine.abandon();
    this.engine = null;
    for (const lose of this.waiting) lose(new NoResponseError("the engine crashed"));
    this.waiting.clear();
  }

  /**
   * Calls a function. Throws `NoResponseError` if the engine is down or crashes, `ConvexError` with its data as the Convex client
   * does, and `RequestError` if the call runs out of conflict retries.
   */
  async call<Result>(
    kind: CallKind,
    path: string,
    args: object,
    caller: Caller = SYSTEM_CALLER,
  ): Promise<Result> {
    const { engine } = this;
    if (engine === null) throw new NoResponseError("the engine is down");
    const json = convexToJson(args as Value) as JsonObject;
    const result = await new Promise<CallResult>((resolve, reject) => {
      this.waiting.add(reject);
      engine[kind](path, json, caller)
        .then(resolve, reject)
        .finally(() => this.waiting.delete(reject));
    }).catch((error: unknown) => {
      throw toClientError(error);
    });
    return jsonToConvex(JSON.parse(result.valueText) as JsonValue) as Result;
  }
}

export function isConflict(error: unknown): boolean {
  return error instanceof RequestError && error.code === "OptimisticConcurrencyControlFailure";
}

function toClientError(error: unknown): unknown {
  if (!(error instanceof FunctionError) || error.data === undefined) return error;
  const failure = new ConvexError<Value>(jsonToConvex(error.data as JsonValue));
  failure.message = error.message;
  return failure;
}
