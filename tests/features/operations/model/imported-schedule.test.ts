/** @module-tag slow */
import { createWriteStream } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readJob, setJobState } from "../../../../lib/local-convex/scheduled-jobs.ts";
import type { JsonObject } from "../../../../lib/local-convex/values/json.ts";
import { unfinishedWork, writeSnapshot } from "../../../../scripts/backup/snapshot.ts";
import { openPricedProduct } from "../../../helpers/pricing.ts";
import { tempFolder } from "../../../helpers/running-stack.ts";
import { readSnapshot } from "../../../helpers/snapshot-reader.ts";

const UNKNOWN_ROWS = 201;

test.each([false, true])(
  "after an import, scheduled work happens on time (plan change cancelled: %s)",
  async (isCancelled) => {
    const { backend, operator, service, acme, grant, listen } = await openPricedProduct({
      limits: { tokens: 10 },
      lowBalance: { tokens: 100 },
    });
    const dueAtMs = backend.nowMs() + 100_000;
    await operator("PUT /plans/free", { name: "Free", limits: { tokens: 1 }, lowBalance: { tokens: 100 } });
    await service("PUT /customers/acme", { nextPlan: { plan: "free", at: new Date(dueAtMs).toISOString() } });
    await grant("top-up", 500, { expiresAtMs: dueAtMs });
    const listeners = [await listen("plan.changed"), await listen("balance.low")];
    const delivered = async (): Promise<number[]> => [
      (await listeners[0]!()).length,
      (await listeners[1]!()).length,
    ];
    await backend.advanceMs(0);

    const { storage, executor, catalog } = backend.engine.runtime;
    expect(unfinishedWork(storage)).toEqual([]);
    const file = join(tempFolder(), "snapshot.zip");
    await writeSnapshot(storage, createWriteStream(file));
    const snapshot = await readSnapshot(file);
    // Simulate an import, which has the snapshot's rows but no scheduled functions.
    const scheduled = await backend.readAll("_scheduled_functions");
    await executor.mutation(async (tx) => {
      for (const { _id } of scheduled)
        setJobState(tx, catalog, readJob(tx, catalog, _id)!, { kind: "canceled" }, backend.nowMs());
      // Put more than one batch of calls to an unknown function ahead of the real work.
      for (let row = 0; row < UNKNOWN_ROWS; row++)
        tx.insert(catalog.find("importedSchedule")!, { name: "gone:run", args: {}, dueAtMs: dueAtMs - 1 });
      for (const { name, args, dueAtMs: atMs } of snapshot.get("importedSchedule")!)
        tx.insert(catalog.find("importedSchedule")!, { name, args, dueAtMs: atMs } as JsonObject);
    });

    await backend.advanceMs(dueAtMs - backend.nowMs() - 1);
    if (isCancelled) await service("PUT /customers/acme", { nextPlan: null });
    expect(await delivered()).toEqual([0, 0]);
    await backend.advanceMs(1);
    expect(await delivered()).toEqual([isCancelled ? 0 : 1, 1]);
    expect(await acme("GET /entitlements")).toMatchObject({ plan: isCancelled ? "pro" : "free" });
    expect(await backend.readAll("importedSchedule")).toHaveLength(UNKNOWN_ROWS);
    expect(await backend.readAll("reviews")).toMatchObject([
      { kind: "import_not_scheduled", subject: "gone:run" },
    ]);
  },
);
