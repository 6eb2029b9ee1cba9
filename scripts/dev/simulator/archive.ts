/**
 * Archives a run's rows while the archive command is killed, the engine crashes, and refunds and audits run
 * concurrently.
 */
import { createHash } from "node:crypto";
import { KEEP_DAYS_MIN } from "../../../lib/rules/archive/rules.ts";
import { type ArchiveServer, type ArchiveStore, runArchive } from "../../../lib/rules/archive/run.ts";
import { DAY_MS, MINUTE_MS } from "../../../lib/shared/durations.ts";
import { eventKeyOf } from "../../../lib/rules/usage/event.ts";
import type { RandomChoices } from "./chance.ts";
import type { EntryRow } from "./gate-rows.ts";
import type { Row } from "./mirror.ts";
import { crashEngine, runOperatorAction } from "./operator-steps.ts";
import type { SimulationState } from "./perform.ts";
import { mutate } from "./pricing-steps.ts";
import { OPERATOR_KEY_HASH, SERVICE_KEY_HASH } from "./server.ts";
import { checkInvariant } from "./violation.ts";
import type { SimulatedWorld } from "./world.ts";

const INTERRUPTED_RUNS = 4;

class Killed extends Error {}

export async function archiveAtRandom(scene: SimulationState): Promise<void> {
  const { world } = scene;
  const chance = world.chance.fork("archive");
  const store = memoryStore(world);
  const run = async (keepDays: number, killRate: number): Promise<void> => {
    try {
      await runArchive(serverOf(scene, chance, killRate), store, {
        keepDays,
        nowMs: () => world.clock.nowMs(),
      });
    } catch (error) {
      if (!(error instanceof Killed) || killRate === 0) throw error;
    }
  };
  for (let count = 0; count < INTERRUPTED_RUNS; count += 1) {
    await run(KEEP_DAYS_MIN + chance.below(3), 0.08);
    if (chance.happens(0.15)) await crashEngine(world, chance);
  }
  await run(KEEP_DAYS_MIN, 0);
  await runOperatorAction(world, "ops:audit");
  await runOperatorAction(world, "ops:reconcile");
  await world.server.machine.sleep(MINUTE_MS);

  const rows = (table: string): Row[] => [...world.checks.mirror.rows(table).values()];
  const cutMs = world.clock.nowMs() - (KEEP_DAYS_MIN + 2) * DAY_MS;
  const missed = rows("entries").find(
    (row) => Number(row["_creationTime"]) < cutMs && !world.checks.archivedRows.has(row._id),
  );
  checkInvariant(missed === undefined, "every old entry is archived", () => JSON.stringify(missed));
  world.trace.note(
    `archived ${JSON.stringify(rows("archives").map(({ lines, keptLines }) => ({ lines, keptLines })))}`,
  );
}

function serverOf(scene: SimulationState, chance: RandomChoices, killRate: number): ArchiveServer {
  const operator = scene.world.server.as(OPERATOR_KEY_HASH);
  const call = async <Result>(kind: keyof typeof operator, name: string, args: object): Promise<Result> => {
    if (chance.happens(killRate)) throw new Killed();
    const [result] = await Promise.all([
      operator[kind]<Result>(`billing/archives:${name}`, args),
      name === "remove" && interfere(scene, chance),
    ]);
    if (result === null || chance.happens(killRate)) throw new Killed();
    return result;
  };
  return {
    status: () => call("query", "list", { afterMs: scene.world.clock.nowMs() }),
    page: (request) => call("query", "page", request),
    record: (file) => call("mutation", "record", file),
    remove: (batch) => call("action", "remove", batch),
  };
}

/**
 * Runs an audit or a refund during archiving. A refund may fail because its entry was archived. The billing model in
 * judge/ sees only the refunds that succeed.
 */
async function interfere({ world, actors }: SimulationState, chance: RandomChoices): Promise<void> {
  if (chance.happens(0.2)) return await runOperatorAction(world, "ops:audit");
  const customers = new Map(actors.map(({ accountId, externalId }) => [accountId, externalId]));
  const entries = ([...world.checks.mirror.rows("entries").values()] as EntryRow[]).filter(
    ({ accountId, origin, budgetCycle }) =>
      customers.get(accountId) && ["job", "event"].includes(origin.kind) && budgetCycle !== null,
  );
  if (entries.length === 0) return;
  const { accountId, origin, key } = chance.pick(entries);
  const args = {
    onBehalfOf: customers.get(accountId),
    ...(origin.kind === "job" ? { jobId: key } : { eventKey: eventKeyOf(key) }),
  };
  const result = await mutate(world, SERVICE_KEY_HASH, "usage:refund", args, ["not_found"]);
  world.trace.note(`refund during the archive: ${JSON.stringify(result)}`);
}

function memoryStore({ checks }: SimulatedWorld): ArchiveStore {
  const files = new Map<number, string[]>();
  return {
    async write(dayMs, pages) {
      const lines: string[] = [];
      for await (const page of pages) lines.push(...page);
      const text = lines.join("\n");
      checkInvariant(
        (files.get(dayMs)?.join("\n") ?? text) === text,
        "a day's file is the same each time",
        () => String(dayMs),
      );
      files.set(dayMs, lines);
      for (const line of lines) {
        const {
          entry,
          job,
          draws = [],
          capWindow,
        } = JSON.parse(line) as { entry?: Row; job?: Row; draws?: Row[]; capWindow?: Row };
        for (const [table, rows] of Object.entries({
          entries: [entry],
          jobs: [job],
          draws,
          capWindows: [capWindow],
        }))
          for (const row of rows) if (row !== undefined) checks.archivedRows.set(row._id, { table, row });
      }
      return { dayMs, lines: lines.length, sha256: createHash("sha256").update(text).digest("hex") };
    },
    async *read({ dayMs }) {
      yield* files.get(dayMs) ?? [];
    },
  };
}
