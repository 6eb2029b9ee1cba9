/// <reference types="vite/client" />
import { makeFunctionReference } from "convex/server";
import type { GenericId, Value } from "convex/values";
import { convexTest } from "convex-test";
import { vi } from "vitest";

import crons from "../../convex/crons";
import schema from "../../convex/schema";
import { must } from "../../lib/shared/assert.ts";
import type { Backend, BackendOptions, StoredRow } from "./backend.ts";

const modules = {
  ...import.meta.glob("../../convex/**/*.*s"),
  "../../convex/testLedger.ts": () => import("./functions/testLedger.ts"),
  "../../convex/testRows.ts": () => import("./functions/testRows.ts"),
};

/** The crons that are mutations. All others are actions. */
const MUTATIONS = new Set(["wake:run", "labPurge:run"]);

interface Cron {
  readonly path: string;
  readonly args: Record<string, Value>;
  readonly everyMs: number;
  dueAtMs: number;
}

/** Creates a backend on Convex's official in-memory mock. The mock has no crons or clock, so fake timers simulate both. */
export async function convexTestBackend({
  startMs,
  env = {},
}: BackendOptions & { startMs: number }): Promise<Backend> {
  vi.useFakeTimers({
    now: startMs,
    toFake: ["Date", "setTimeout", "clearTimeout", "setInterval", "clearInterval"],
  });
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  const deployment = convexTest({ schema, modules });
  const schedule = readCrons();

  async function nextScheduledMs(): Promise<number> {
    const pending = await deployment.run(async (ctx) => {
      const rows = await ctx.db.system.query("_scheduled_functions").collect();
      return rows.filter((row) => row.state.kind === "pending").map((row) => row.scheduledTime);
    });
    return Math.min(...pending, Number.POSITIVE_INFINITY);
  }

  async function moveTo(instantMs: number): Promise<void> {
    await vi.advanceTimersByTimeAsync(Math.max(0, instantMs - Date.now()));
    await deployment.finishInProgressScheduledFunctions();
  }

  const backend: Backend = {
    query: (path, args) => deployment.query(makeFunctionReference<"query">(path), args),
    mutation: (path, args) => deployment.mutation(makeFunctionReference<"mutation">(path), args),
    action: (path, args) => deployment.action(makeFunctionReference<"action">(path), args),
    as({ subject, permissions = [] }) {
      const user = deployment.withIdentity({ subject, permissions });
      return {
        query: (path, args) => user.query(makeFunctionReference<"query">(path), args),
        mutation: (path, args) => user.mutation(makeFunctionReference<"mutation">(path), args),
        action: (path, args) => user.action(makeFunctionReference<"action">(path), args),
      };
    },
    nowMs: () => Date.now(),
    async advanceMs(ms) {
      const targetMs = Date.now() + ms;
      for (;;) {
        const cron = schedule.reduce((first, next) => (next.dueAtMs < first.dueAtMs ? next : first));
        const scheduledMs = await nextScheduledMs();
        const nextMs = Math.min(cron.dueAtMs, scheduledMs);
        if (nextMs > targetMs) break;
        await moveTo(nextMs);
        if (cron.dueAtMs > nextMs) continue;
        cron.dueAtMs += cron.everyMs;
        await runCron(cron);
      }
      await moveTo(targetMs);
    },
    async readAll<Row extends StoredRow>(table: string) {
      const rows = await deployment.run<StoredRow[]>((ctx) =>
        table === "_scheduled_functions"
          ? ctx.db.system.query("_scheduled_functions").collect()
          : ctx.db.query(table as "jobs").collect(),
      );
      return rows as Row[];
    },
    async patchRow(id, fields) {
      await deployment.run((ctx) => ctx.db.patch(id as GenericId<"jobs">, fields));
    },
    setClockMs() {
      throw new Error("the mock cannot skip crons, so list this test file in engine-only.ts");
    },
    conflictCount: () => 0,
    functionCalls: () => 0,
    async close() {
      vi.unstubAllEnvs();
      vi.useRealTimers();
    },
  };
  // As on a real deployment, an interval cron first runs at deploy time.
  await backend.advanceMs(0);
  return backend;

  /** Runs a cron. A failed action is ignored, because a real engine only logs the failure and keeps the schedule. */
  async function runCron({ path, args }: Cron): Promise<void> {
    if (MUTATIONS.has(path)) await deployment.mutation(makeFunctionReference<"mutation">(path), args);
    else await deployment.action(makeFunctionReference<"action">(path), args).catch(() => {});
  }
}

function readCrons(): Cron[] {
  const unitsMs = { seconds: 1_000, minutes: 60_000, hours: 3_600_000 };
  const intervals = Object.values(crons.crons).filter(({ schedule }) => schedule.type === "interval");
  return intervals.map(({ name, args, schedule }) => {
    const everyMs = Object.entries(unitsMs).reduce((sum, [unit, unitMs]) => {
      const count = (schedule as unknown as Record<string, unknown>)[unit];
      return typeof count === "number" ? sum + count * unitMs : sum;
    }, 0);
    const path = must(name, "a cron names its function");
    return { path, args: (args as Cron["args"][])[0] ?? {}, everyMs, dueAtMs: Date.now() };
  });
}
