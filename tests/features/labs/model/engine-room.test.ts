import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { afterEach, beforeEach, describe, expect, test } from "vitest";

import type { CreditRow } from "../../../../lib/rules/inbox/allowance.ts";
import {
  planChangeTimeMs,
  SCENARIO_DELIVERIES,
  distinctOrders,
  scenarioBodies,
  stepsOf,
} from "../../../../lib/rules/inbox/scenario.ts";
import {
  type Backend,
  type BackendOptions,
  createBackend,
  type StoredRow,
} from "../../../helpers/backend.ts";
import {
  type CustomerRow,
  deliverToInbox,
  type EventRow,
  FREE,
  PRO,
  runDueFunctions,
} from "../../../helpers/inbox.ts";
import { InboxCrash } from "../../../helpers/inbox-crash.ts";
import { expectAllEventsDone, deliverRuns, type DeliveryRun as Play } from "../../../helpers/inbox-runs.ts";
import { operatorCaller } from "../../../helpers/tenant.ts";
import { everyNth } from "../../../helpers/size.ts";

interface Side {
  readonly planKey: string;
  readonly balanceUnits: number;
}

interface DeliveryRun {
  readonly status: string;
  readonly failure: string | null;
  readonly script: readonly { event: string; stops: boolean }[];
  readonly steps: readonly {
    event: string;
    naive: Side;
    pipeline: Side;
    isCopy: boolean;
    hasClaimed: boolean;
    status: string;
    result: string | null;
    error: string | null;
  }[];
  readonly start: Side;
  readonly naive: Side;
  readonly pipeline: Side & Record<"receipts" | "stored" | "copies" | "grants" | "ignored", number>;
}

let backend: Backend;
const open = async (options: BackendOptions = {}): Promise<void> => {
  backend = await createBackend(options);
};
beforeEach(() => open());
afterEach(() => backend.close());

const start = (args: object = {}) =>
  operatorCaller(backend).mutation<{ runId: string }>("engineRoom:start", args);
const get = (runId: string) => operatorCaller(backend).query<DeliveryRun>("engineRoom:get", { runId });
const accounts = () => backend.readAll<CustomerRow & { source: string }>("accounts");

async function run(args: object = {}): Promise<DeliveryRun> {
  const { runId } = await start(args);
  await runDueFunctions(backend);
  return await get(runId);
}

const END = { planKey: PRO, balanceUnits: 500, receipts: 9, stored: 3, copies: 6, grants: 1, ignored: 1 };

describe("the nine-delivery scenario on the engine", () => {
  test("the naive handler ends with 2,950 credits, and the pipeline with Pro, 500, one grant, three events and six duplicates", async () => {
    const { status, start: begin, naive, pipeline, steps } = await run();
    expect(status).toBe("finished");
    expect(begin).toEqual({ planKey: FREE, balanceUnits: 10 });
    expect(naive).toEqual({ planKey: PRO, balanceUnits: 2_950 });
    expect(pipeline).toEqual(END);
    expect(steps.map(({ naive: { planKey, balanceUnits } }) => [planKey, balanceUnits])).toEqual([
      [FREE, 10],
      [PRO, 10],
      [PRO, 500],
      [PRO, 990],
      [PRO, 1_480],
      [PRO, 1_970],
      [FREE, 1_970],
      [PRO, 2_460],
      [PRO, 2_950],
    ]);
    expect(steps.map(({ pipeline: { planKey, balanceUnits } }) => [planKey, balanceUnits])).toEqual([
      [FREE, 10],
      [FREE, 10],
      ...Array.from({ length: 7 }, () => [PRO, 500]),
    ]);
    expect(steps.map((step) => step.status)).toEqual([
      "applied",
      "failed",
      "applied",
      "applied",
      "applied",
      "applied",
      "ignored",
      "applied",
      "applied",
    ]);
    expect(steps.map(({ isCopy }) => isCopy)).toEqual([
      false,
      false,
      true,
      true,
      true,
      true,
      false,
      true,
      true,
    ]);
    expect(steps.map(({ hasClaimed }) => hasClaimed)).toEqual([
      true,
      true,
      true,
      false,
      false,
      false,
      true,
      false,
      false,
    ]);
    expect(steps[1]!.error).toContain("the worker stopped between its two writes");
    expect(steps[6]!.result).toBe("a newer plan change is already stored");
  });

  test("the interrupted change is rolled back, counted as one attempt, and completed by its duplicate", async () => {
    await run();
    const rows = await backend.readAll<EventRow & { type: string }>("inboxEvents");
    const change = rows.find(({ type }) => type === "customer.plan_changed");
    expect(change).toMatchObject({ status: "applied", attempts: 2, fence: 2, seenCount: 3, error: null });
    expect(await backend.readAll("planChanges")).toHaveLength(2);
    // When the failed attempt's retry is due, nothing is left to do.
    const before = await backend.readAll("inboxEvents");
    await backend.advanceMs(60_000);
    expect(await backend.readAll("inboxEvents")).toEqual(before);
  });

  test("the seed determines the order, and the pipeline's result is the same for every seed", async () => {
    const orders = new Set<string>();
    for (const seed of [1, 2, 3, 2 ** 32 - 1]) {
      const { status, pipeline, script } = await run({ seed });
      expect({ status, pipeline }).toEqual({ status: "finished", pipeline: END });
      orders.add(script.map(({ event }) => event).join());
    }
    expect(orders.size).toBe(4);
    for (const seed of [-1, 0.5, 2 ** 32]) {
      await expect(start({ seed })).rejects.toMatchObject({ data: { code: "invalid" } });
    }
  });

  test("ten more deliveries and a replay of each event change only counts and receipts", async () => {
    const { runId } = await start();
    await runDueFunctions(backend);
    const tables = ["accounts", "planChanges", "payments", "credits", "agreements", "reviews"];
    const read = () => Promise.all(tables.map((table) => backend.readAll(table)));
    const before = await read();
    const events = () => backend.readAll<EventRow>("inboxEvents");
    const outcomes = async () => (await events()).map(({ status, result }) => ({ status, result }));
    const outcomesBefore = await outcomes();
    const payloads = await backend.readAll<StoredRow & { text: string }>("inboxPayloads");
    for (const { text } of payloads) {
      for (let copy = 0; copy < 10; copy += 1) {
        expect(await deliverToInbox(backend, text)).toMatchObject({ kind: "copy" });
        await runDueFunctions(backend);
      }
    }
    for (const { _id: id } of await events()) {
      await operatorCaller(backend).mutation("inboxEvents:replayAny", { id });
      await runDueFunctions(backend);
    }
    expect(await read()).toEqual(before);
    expect(await outcomes()).toEqual(outcomesBefore);
    expect((await events()).map(({ seenCount }) => seenCount)).toEqual([15, 13, 11]);
    expect((await get(runId)).pipeline).toEqual({ ...END, receipts: 39, copies: 36 });
  });
});

describe("many delivery orders on the engine", () => {
  test(
    "with the first change interrupted, each order ends with Pro, 500 credits, one Pro grant and the cancellation ignored",
    { tags: ["slow"], timeout: 3 * 60_000 },
    async () => {
      await backend.close();
      const crash = new InboxCrash();
      await open({ beforeWrite: crash.beforeWrite });
      const changedAtMs = planChangeTimeMs(backend.nowMs());
      const orders = [...distinctOrders(SCENARIO_DELIVERIES)];
      const runs = everyNth(11, orders).map((order, index): Play => {
        const ids = { userId: `kp_${index}`, customerId: `customer_${index}`, run: `r${index}` };
        const bodies = scenarioBodies(ids, PRO, changedAtMs);
        const steps = stepsOf(order);
        const step = steps.findIndex(({ stops }) => stops);
        // A change to Pro writes the plan before the credits, so the crash falls between them. In odd runs the worker
        // also dies.
        const kind = index % 2 === 0 ? "throws" : "dies";
        return {
          customer: ids.userId,
          deliveries: order.map((event) => bodies[event]),
          crash: { step, kind, atWrite: 2 },
        };
      });
      await deliverRuns(backend, crash, runs, 1_000);
      const events = await expectAllEventsDone(backend);
      expect([orders.length, crash.count, events.length]).toEqual([504, runs.length, 3 * runs.length]);
      expect(events.filter(({ status }) => status === "ignored")).toHaveLength(runs.length);
      expect(events.reduce((sum, { seenCount }) => sum + seenCount, 0)).toBe(9 * runs.length);
      const rows = await accounts();
      expect(rows.filter(({ planKey }) => planKey === PRO)).toHaveLength(runs.length);
      const credits = await backend.readAll<StoredRow & CreditRow & { accountId: string }>("credits");
      const sums = new Map<string, number>();
      for (const { accountId, units } of credits) sums.set(accountId, (sums.get(accountId) ?? 0) + units);
      expect([...new Set(sums.values())]).toEqual([500]);
      expect(credits.filter(({ planKey }) => planKey === PRO)).toHaveLength(runs.length);
      console.log(`order proof on the engine: ${runs.length} orders of nine deliveries, each stopped once`);
    },
  );
});

describe("the temporary account", () => {
  test("is a lab account with its own ids, no limit and no meter, and is not shared between runs", async () => {
    await run();
    await run();
    const rows = await accounts();
    expect(rows).toMatchObject([{ source: "lab" }, { source: "lab" }]);
    expect(new Set(rows.flatMap(({ kindeUserId, customerId }) => [kindeUserId, customerId])).size).toBe(4);
    for (const table of ["meters", "marks", "limits"]) expect(await backend.readAll(table)).toEqual([]);
    const { accountIds } = await backend.query<{ accountIds: string[] }>(
      "model/metering/reconcileScope:listAccounts",
      {
        cursor: null,
      },
    );
    expect(accountIds).toEqual([]);
  });

  test(
    "fifty runs are kept, and an older run is deleted with all of its rows",
    { tags: ["slow"] },
    async () => {
      const first = await start();
      await runDueFunctions(backend);
      for (let count = 0; count < 50; count += 1) await start();
      await runDueFunctions(backend);
      expect(await get(first.runId)).toBeNull();
      const count = async (table: string) => (await backend.readAll(table)).length;
      expect(await count("engineRoomRuns")).toBe(50);
      expect(await count("accounts")).toBe(50);
      expect(await count("billing")).toBe(50);
      expect(await count("inboxEvents")).toBe(150);
      expect(await count("inboxPayloads")).toBe(150);
      expect(await count("receipts")).toBe(450);
      expect(await count("planChanges")).toBe(100);
      expect(await count("payments")).toBe(50);
      expect(await count("credits")).toBe(100);
      expect(await operatorCaller(backend).query<DeliveryRun>("engineRoom:latest", {})).toMatchObject({
        status: "finished",
        pipeline: END,
      });
    },
  );

  test(
    "a deleted run delivers no more events, which would otherwise create a real customer",
    { tags: ["slow"] },
    async () => {
      const { runId } = await start();
      await runDueFunctions(backend);
      const [delivery] = await backend.readAll<StoredRow & { text: string }>("inboxPayloads");
      for (let count = 0; count < 50; count += 1) await start();
      await runDueFunctions(backend);
      const payload = delivery!.text;
      const late = { runId, payload, payloadHash: createHash("sha256").update(payload).digest("hex") };
      await expect(backend.mutation("engineRoomSteps:deliver", late)).rejects.toThrow("is gone");
      await runDueFunctions(backend);
      expect(await accounts()).toHaveLength(50);
    },
  );

  test("customers and non-operator keys are refused", async () => {
    const calls = backend.as({ subject: "kp_a" });
    await expect(calls.mutation("engineRoom:start", {})).rejects.toMatchObject({
      data: { code: "forbidden" },
    });
    await expect(calls.query("engineRoom:latest", {})).rejects.toMatchObject({ data: { code: "forbidden" } });
    const operator = backend.as({ subject: "kp_b", permissions: ["operate:holdfast"] });
    expect(await operator.query("engineRoom:latest", {})).toBeNull();
    expect(await operator.query("engineRoom:get", { runId: "nonsense" })).toBeNull();
  });
});

describe("alongside the live inbox", () => {
  test.each([
    ["in the first seconds of a month", Date.UTC(2026, 10, 1, 0, 0, 1)],
    ["in the last second of a month", Date.UTC(2026, 9, 31, 23, 59, 59)],
    ["three minutes into a month", Date.UTC(2026, 10, 1, 0, 3, 1)],
  ])("a run has the same result %s", async (_, startMs) => {
    await backend.close();
    await open({ startMs });
    const { naive, pipeline } = await run();
    expect([naive.balanceUnits, pipeline]).toEqual([2_950, END]);
  });

  test("the steps are the same while live workers and several runs are active", async () => {
    await backend.close();
    await open({ concurrency: 8 });
    const ids = await Promise.all(Array.from({ length: 6 }, () => start()));
    const live = Promise.all(Array.from({ length: 40 }, () => backend.action("inboxWorker:kick", {})));
    await runDueFunctions(backend);
    await live;
    const runs = await Promise.all(ids.map(({ runId }) => get(runId)));
    for (const { status, pipeline, steps } of runs) {
      expect({ status, pipeline }).toEqual({ status: "finished", pipeline: END });
      expect(steps.map((step) => step.pipeline.balanceUnits)).toEqual([
        10, 10, 500, 500, 500, 500, 500, 500, 500,
      ]);
    }
  });

  test("a run that cannot continue says why", async () => {
    await backend.close();
    let isBroken = false;
    await open({
      beforeWrite: (table) => {
        if (isBroken && table === "receipts") throw new Error("no write to receipts");
      },
    });
    isBroken = true;
    const { status, failure, steps } = await run();
    expect({ status, steps }).toEqual({ status: "failed", steps: [] });
    expect(failure).toContain("no write to receipts");
  });

  test("a run interrupted by an engine crash is shown as stopped, and a new run completes", async () => {
    await backend.close();
    const folder = mkdtempSync(join(tmpdir(), "engine-room-"));
    const dataFile = join(folder, "data.sqlite");
    let isGone = false;
    let stepsWritten = 0;
    await open({
      dataFile,
      // From the fifth step on, every write fails, as if the engine's process had exited.
      beforeWrite: (table) => {
        if (table === "engineRoomRuns") stepsWritten += 1;
        if (stepsWritten > 4) isGone = true;
        if (isGone) throw new Error("the engine is gone");
      },
    });
    const { runId } = await start();
    await runDueFunctions(backend);
    expect(await get(runId)).toMatchObject({ status: "running" });
    await backend.close();
    await open({ dataFile });
    const { status, steps, script } = await get(runId);
    expect(status).toBe("stopped");
    expect(steps.length).toBeLessThan(script.length);
    expect((await run()).pipeline).toEqual(END);
    expect(await get(runId)).toMatchObject({ status: "stopped" });
    await backend.close();
    rmSync(folder, { recursive: true, force: true });
    await open();
  });

  test("a run changes to the plan with the most credits, and requires such a plan", async () => {
    await backend.close();
    await open({ env: { HOLDFAST_ALLOWANCES: "none=3,gold=103,silver=50" } });
    const { naive, pipeline } = await run();
    expect(naive).toEqual({ planKey: "gold", balanceUnits: 3 + 6 * 100 });
    expect(pipeline).toEqual({ ...END, planKey: "gold", balanceUnits: 103 });
    await backend.close();
    await open({ env: { HOLDFAST_ALLOWANCES: "none=3" } });
    await expect(start()).rejects.toMatchObject({ data: { code: "invalid" } });
  });
});
