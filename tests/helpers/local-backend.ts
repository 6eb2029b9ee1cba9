import { copyFileSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";

import { ConvexError, convexToJson, jsonToConvex, type Value } from "convex/values";
import { inject } from "vitest";

import { ManualClock } from "../../lib/local-convex/clock.ts";
import { createEngine, type Engine, type EngineOptions } from "../../lib/local-convex/engine.ts";
import { FunctionError } from "../../lib/local-convex/errors.ts";
import { SYSTEM_CALLER, type Caller } from "../../lib/local-convex/invocation.ts";
import type { CallResult } from "../../lib/local-convex/runtime.ts";
import type { JsonObject, JsonValue } from "../../lib/local-convex/values/json.ts";
import { decodeId } from "../../lib/local-convex/values/doc-id.ts";
import { sharedBuild } from "./functions-folder.ts";

/** A saved database that tests copy. */
export interface Template {
  readonly file: string;
  readonly startMs: number;
  /**
   * The random seed for a copy. It differs from the seeds that wrote the file, so that a copy does not generate the
   * same random keys again.
   */
  readonly seed: number;
}

export interface LocalBackendOptions extends Partial<Omit<EngineOptions, "clock">> {
  functionsDir: string;
  /** The clock's initial time. */
  startMs?: number;
  /** The caller's identity. The default caller can also call internal functions. */
  caller?: Caller;
  /** The template that a new database is copied from. Default: an empty file. */
  template?: Template;
  /** The names of cron jobs that never run. */
  skippedCrons?: readonly string[];
}

export interface LocalCalls {
  query: <Answer>(path: string, args?: Record<string, unknown>) => Promise<Answer>;
  mutation: <Answer>(path: string, args?: Record<string, unknown>) => Promise<Answer>;
  action: <Answer>(path: string, args?: Record<string, unknown>) => Promise<Answer>;
}

/** The local engine with a manual clock. It uses a fresh database file unless `dataFile` is set. */
export interface LocalBackend extends LocalCalls {
  /** Returns a client of the same engine for another caller. */
  as(caller: Caller): LocalCalls;
  /** Advances the clock, and runs the scheduled functions and crons that become due, in time order. */
  advanceMs(ms: number): Promise<void>;
  nowMs(): number;
  /** Returns every row of a table, oldest first. It can also read system tables. */
  readAll<Row extends { _id: string; _creationTime: number }>(table: string): Promise<Row[]>;
  /**
   * Patches a row directly, bypassing the product's rules, for tests of damaged rows. An undefined value removes its
   * field.
   */
  patchRow(id: string, fields: Record<string, unknown>): Promise<void>;
  /** Returns the number of function runs so far, from any caller. */
  functionCalls(): number;
  close(): Promise<void>;
  readonly engine: Engine;
  readonly clock: ManualClock;
  readonly dataFile: string;
  readonly seed: number;
}

/** The default start time. It is well inside a month, so a test that advances a few minutes stays in the same cycle. */
export const START_MS = Date.UTC(2026, 9, 10, 12);
/** How many scheduled functions run at once, as on self-hosted Convex and the smallest cloud deployment. */
const SCHEDULER_SLOTS = 8;
/** The page size of `readAll`. */
const PAGE_ROWS = 1_000;

export async function localBackend(options: LocalBackendOptions): Promise<LocalBackend> {
  const { template, skippedCrons = [], caller = SYSTEM_CALLER, dataFile: givenFile, ...others } = options;
  const { startMs = template?.startMs ?? START_MS, seed = template?.seed ?? 1, ...engineOptions } = others;
  const folder = givenFile === undefined ? mkdtempSync(join(inject("runFolder"), "local-convex-")) : null;
  const dataFile = givenFile ?? join(folder!, "data.sqlite");
  if (template !== undefined && !existsSync(dataFile)) copyFileSync(template.file, dataFile);
  const clock = new ManualClock(startMs);
  const shared = await sharedBuild(options.functionsDir);
  const engine = await createEngine({
    seed,
    schedulerSlots: SCHEDULER_SLOTS,
    ...shared,
    ...engineOptions,
    dataFile,
    clock,
    onLoaded(loaded) {
      // Copy the loaded modules before removing crons, because other engines share the modules.
      const { modules } = loaded.runtime;
      const crons = modules.crons.filter(({ name }) => !skippedCrons.includes(name));
      loaded.runtime.modules = { ...modules, crons };
      engineOptions.onLoaded?.(loaded);
    },
  });
  const { storage, catalog } = engine.runtime;

  const as = (caller: Caller): LocalCalls => ({
    query: (path, args) => decoded(engine.query(path, encoded(args), caller)),
    mutation: (path, args) => decoded(engine.mutation(path, encoded(args), caller)),
    action: (path, args) => decoded(engine.action(path, encoded(args), caller)),
  });

  return {
    ...as(caller),
    as,
    nowMs: () => clock.nowMs(),
    advanceMs: (ms) => engine.advance(clock, ms),
    async readAll<Row>(name: string) {
      const table = catalog.find(name);
      const rows: Row[] = [];
      let from: string | null = table === null ? null : "";
      while (from !== null) {
        const batch = storage.scanDocuments(table!.number, from, null, "asc", PAGE_ROWS);
        for (const [, { value }] of batch) rows.push(jsonToConvex(value) as Row);
        from = batch.length < PAGE_ROWS ? null : `${batch.at(-1)![0]}\0`;
      }
      return rows;
    },
    patchRow: (id, fields) => patchRow(engine, id, fields),
    functionCalls: () => engine.runtime.functionCalls,
    async close() {
      await engine.close();
      if (folder !== null) rmSync(folder, { recursive: true, force: true });
    },
    engine,
    clock,
    dataFile,
    seed,
  };
}

function encoded(args: Record<string, unknown> = {}): JsonObject {
  return convexToJson(args as Value) as JsonObject;
}

/**
 * Decodes a result as a client would. An application error becomes a ConvexError with its data, and any other failure
 * an Error.
 */
async function decoded<Answer>(call: Promise<CallResult>): Promise<Answer> {
  try {
    return jsonToConvex(JSON.parse((await call).valueText) as JsonValue) as Answer;
  } catch (error) {
    if (!(error instanceof FunctionError) || error.data === undefined) throw error;
    const failure = new ConvexError<Value>(jsonToConvex(error.data as JsonValue));
    failure.message = error.message;
    throw failure;
  }
}

/** Changes a stored row without validating it. */
export async function patchRow(engine: Engine, id: string, fields: Record<string, unknown>): Promise<void> {
  const { catalog, executor } = engine.runtime;
  const place = decodeId(id);
  const table = place === null ? null : catalog.findByNumber(place.tableNumber);
  if (place === null || table === null) throw new Error(`${id} is not an id in this database`);
  const { checkDocument } = table;
  table.checkDocument = null;
  try {
    await executor.mutation(async (tx) => {
      const before = tx.get(table, place.internal)!;
      const kept = Object.entries(before.value).filter(([name]) => !Object.hasOwn(fields, name));
      tx.update(table, place.internal, before, { ...Object.fromEntries(kept), ...encoded(fields) });
    });
  } finally {
    table.checkDocument = checkDocument;
  }
}
