import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { RETENTION } from "../../../../lib/rules/operations/retention.ts";
import { DAY_MS } from "../../../../lib/shared/durations.ts";
import { expectNothingRepaired } from "../../../helpers/audit.ts";
import { type Backend, createBackend, START_MS, type StoredRow } from "../../../helpers/backend.ts";
import {
  creditsByPeriod,
  customerEvent,
  deliverToInbox,
  type EventRow,
  PRO,
  runDueFunctions,
} from "../../../helpers/inbox.ts";
import { ledgerHelpers } from "../../../helpers/ledger.ts";
import { createTenant, operatorCaller } from "../../../helpers/tenant.ts";

const EVENT_AT = new Date(START_MS).toISOString();
const KEPT_MS = RETENTION.inboxEvents.keptMs;

let folder: string;
let opened: Backend;
/** Forwards to the currently open backend, which `sleepUntil` replaces. */
const backend = new Proxy({} as Backend, { get: (_, name) => Reflect.get(opened, name) as unknown });

const open = (startMs: number) => createBackend({ startMs, dataFile: join(folder, "data.sqlite") });
/** Reopens the same data at `atMs`, as after the machine has slept. Work that became due meanwhile runs once. */
async function sleepUntil(atMs: number): Promise<void> {
  await opened.close();
  opened = await open(atMs);
}
const clean = () => backend.action("retention:run", {});
const events = () => backend.readAll<EventRow>("inboxEvents");
const insertRows = (table: string, row: object, times = 1) =>
  backend.mutation<string[]>("testRows:insert", { table, row, times });
async function counts(...tables: string[]): Promise<Record<string, number>> {
  const rows = await Promise.all(tables.map((table) => backend.readAll(table)));
  return Object.fromEntries(tables.map((table, index) => [table, rows[index]!.length]));
}

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), "holdfast-retention-"));
  opened = await open(START_MS);
});
afterEach(async () => {
  await opened.close();
  rmSync(folder, { recursive: true, force: true });
});

describe("history rows", () => {
  test("refusals are kept for exactly 30 days, and then deleted", async () => {
    const { keptMs } = RETENTION.refusals;
    const tenant = await createTenant(backend, { limitUnits: 10 });
    await tenant.admit({ key: "first", units: 11 });
    await backend.advanceMs(1);
    await tenant.admit({ key: "second", units: 11 });
    const keys = async () =>
      (await backend.readAll<StoredRow & { key: string }>("refusals")).map(({ key }) => key);
    await sleepUntil(START_MS + keptMs);
    await clean();
    expect(await keys()).toEqual(["first", "second"]);
    await backend.advanceMs(1);
    await clean();
    expect(await keys()).toEqual(["second"]);
    await backend.advanceMs(1);
    await clean();
    expect(await keys()).toEqual([]);
  });

  test("sent and abandoned alerts are deleted after 90 days, but pending ones never are", async () => {
    const statuses = ["waiting", "sent", "given_up"];
    for (const status of statuses) {
      const alert = { kind: "dead_event", subject: status, detail: "", attempts: 1, error: null };
      await insertRows("alerts", {
        ...alert,
        status,
        nextAttemptAtMs: null,
        createdAtMs: START_MS,
        sentAtMs: null,
      });
    }
    const [oldest] = (await backend.readAll("alerts")).map(({ _creationTime }) => _creationTime);
    expect(oldest).toBeLessThan(START_MS + 1);
    await sleepUntil(START_MS + RETENTION.alerts.keptMs);
    await clean();
    expect(await counts("alerts")).toEqual({ alerts: 3 });
    await backend.advanceMs(1);
    await clean();
    expect(await backend.readAll("alerts")).toMatchObject([{ status: "waiting" }]);
  });

  test("matching evidence is deleted 90 days after it is superseded, but differences and the newest result are kept", async () => {
    const ledger = ledgerHelpers(backend);
    const { accountId } = await createTenant(backend);
    const booked = async (units: number) => {
      await ledger.clicks(accountId, units);
      await ledger.report();
      await ledger.reconcile();
    };
    await booked(1);
    await booked(2);
    const [total] = await backend.readAll("fixedTotals");
    await backend.patchRow(total!._id, { totalUnits: 1 });
    await ledger.reconcile();
    await booked(4);
    const verdicts = async () =>
      (await ledger.evidence()).map(({ verdict, ledgerUnits }) => [verdict, ledgerUnits]);
    const all = [
      ["match", 1],
      ["match", 3],
      ["copy_differed", 3],
      ["match", 7],
    ];
    expect(await verdicts()).toEqual(all);
    await sleepUntil(START_MS + RETENTION.evidence.keptMs);
    await clean();
    expect(await verdicts()).toEqual(all);
    await backend.advanceMs(1_000);
    await clean();
    expect(await verdicts()).toEqual(all.slice(2));
  });

  test(
    "a backlog too large for one run is deleted by immediate further runs, in batches that fit a transaction",
    { tags: ["slow"], timeout: 120_000 },
    async () => {
      const { accountId } = await createTenant(backend);
      const refusal = { code: "rate_limited", retryAfterMs: 1, limitPerMinute: 1 };
      const numbers = { requestedUnits: 1, refusal, atMs: START_MS, ordinal: 1, times: 1 };
      const row = { accountId, key: "k", kind: "", ...numbers };
      for (let batch = 0; batch < 16; batch += 1) await insertRows("refusals", row, 2_000);
      await sleepUntil(START_MS + RETENTION.refusals.keptMs + 1);
      await runDueFunctions(backend);
      expect(await counts("refusals")).toEqual({ refusals: 0 });
      const [run] = (await backend.readAll<StoredRow & { name: string }>("runs")).filter(
        ({ name }) => name === "retention",
      );
      // These counts are from the second run, which deleted the rows that the first run had left.
      expect(run).toMatchObject({ status: "good", counts: { refusals: 2_000 } });
    },
  );
});

describe("billing events", () => {
  const upgrade = (eventId: string, at = EVENT_AT) =>
    customerEvent("plan_changed", eventId, at, { plan: { key: PRO } });

  test("that are finished are deleted after 90 days with their body and receipts, but their facts are kept", async () => {
    await deliverToInbox(backend, upgrade("event_1"));
    await runDueFunctions(backend);
    await deliverToInbox(backend, upgrade("event_1"));
    await backend.advanceMs(1);
    await deliverToInbox(backend, upgrade("event_2"));
    await runDueFunctions(backend);
    expect((await events()).map(({ status }) => status)).toEqual(["applied", "applied"]);
    const facts = await backend.readAll("planChanges");
    const tables = ["inboxEvents", "inboxPayloads", "receipts"];

    await sleepUntil(START_MS + KEPT_MS);
    await clean();
    expect(await counts(...tables)).toEqual({ inboxEvents: 2, inboxPayloads: 2, receipts: 3 });
    await backend.advanceMs(1);
    await clean();
    expect(await counts(...tables)).toEqual({ inboxEvents: 1, inboxPayloads: 1, receipts: 1 });
    expect(await events()).toMatchObject([{ eventKey: "event:event_2" }]);
    await backend.advanceMs(1);
    await clean();
    expect(await counts(...tables)).toEqual({ inboxEvents: 0, inboxPayloads: 0, receipts: 0 });
    expect(await backend.readAll("planChanges")).toEqual(facts);
  });

  test("that are delivered again after deletion are quarantined, and a manual replay counts nothing twice", async () => {
    await deliverToInbox(backend, upgrade("event_1"));
    await deliverToInbox(backend, customerEvent("payment_succeeded", "event_2", EVENT_AT));
    await runDueFunctions(backend);
    const [account] = await backend.readAll<StoredRow & { planKey: string }>("accounts");
    await sleepUntil(START_MS + KEPT_MS + 1);
    await clean();
    await runDueFunctions(backend);
    const state = async () => ({
      account: (await backend.readAll<StoredRow>("accounts"))[0],
      credits: await creditsByPeriod(backend, account!._id),
      facts: await counts("planChanges", "payments", "agreements", "credits"),
    });
    const before = await state();
    expect(before).toMatchObject({ account: { planKey: PRO }, facts: { planChanges: 1, payments: 1 } });

    await deliverToInbox(backend, upgrade("event_1"));
    await deliverToInbox(backend, customerEvent("payment_succeeded", "event_2", EVENT_AT));
    await runDueFunctions(backend);
    const again = await events();
    expect(again.map(({ status }) => status)).toEqual(["quarantined", "quarantined"]);
    expect(await state()).toEqual(before);
    for (const { _id: id } of again) await operatorCaller(backend).mutation("inboxEvents:replayAny", { id });
    await runDueFunctions(backend);
    expect((await events()).map(({ status }) => status)).toEqual(["applied", "applied"]);
    expect(await state()).toEqual(before);
  });

  test("that wait for an operator or a worker, or are dated in the future, are kept", async () => {
    const dayOf = (days: number) => new Date(START_MS + days * DAY_MS).toISOString();
    await deliverToInbox(backend, "no event");
    await deliverToInbox(backend, upgrade("event_old", dayOf(-8)));
    await deliverToInbox(backend, upgrade("event_ahead", dayOf(100)));
    const ahead = (await events()).find(({ eventKey }) => eventKey === "event:event_ahead");
    await operatorCaller(backend).mutation("inboxEvents:replayAny", { id: ahead!._id });
    await runDueFunctions(backend);
    const seen = async () =>
      (await events()).map(({ eventKey, status }) => `${eventKey.slice(0, 11)} ${status}`);
    const [dead, old] = [expect.stringMatching(/ dead$/), "event:event quarantined"];
    await sleepUntil(START_MS + KEPT_MS + 1);
    await clean();
    expect(await seen()).toEqual([dead, old, "event:event applied"]);
    // The future-dated event can be deleted seven days after its event time, when any duplicate would be quarantined.
    await sleepUntil(START_MS + 107 * DAY_MS);
    await clean();
    expect(await seen()).toEqual([dead, old, "event:event applied"]);
    await backend.advanceMs(1);
    await clean();
    expect(await seen()).toEqual([dead, old]);
  });

  test(
    "that are kept do not block the deletion of later ones, and Engine Room events are kept with their run",
    { tags: ["slow"] },
    async () => {
      await operatorCaller(backend).mutation("engineRoom:start", {});
      await backend.advanceMs(20_000);
      const ofLab = await counts("inboxEvents", "inboxPayloads");
      expect(ofLab["inboxEvents"]).toBeGreaterThan(0);
      for (let number = 0; number < 130; number += 1)
        await deliverToInbox(backend, upgrade(`event_${number}`));
      await runDueFunctions(backend);
      await sleepUntil(START_MS + KEPT_MS + 60_000);
      await clean();
      expect(await counts("inboxEvents", "inboxPayloads")).toEqual(ofLab);
    },
  );

  test("of an Engine Room run are still listed as its deliveries after their receipts are deleted", async () => {
    await operatorCaller(backend).mutation("engineRoom:start", {});
    await backend.advanceMs(20_000);
    const pipeline = async () =>
      (await operatorCaller(backend).query<{ pipeline: object }>("engineRoom:latest", {})).pipeline;
    const before = await pipeline();
    expect(before).toMatchObject({ receipts: 9, stored: 3, copies: 6 });
    await sleepUntil(START_MS + RETENTION.receipts.keptMs + 60_000);
    await clean();
    expect(await counts("receipts")).toEqual({ receipts: 0 });
    expect(await pipeline()).toEqual(before);
  });

  test("are kept for 90 days after their last duplicate, so that no receipt is deleted early", async () => {
    await deliverToInbox(backend, upgrade("event_1"));
    await runDueFunctions(backend);
    await sleepUntil(START_MS + 50 * DAY_MS);
    await deliverToInbox(backend, upgrade("event_1"));
    await sleepUntil(START_MS + 50 * DAY_MS + KEPT_MS);
    await clean();
    expect(await counts("inboxEvents", "receipts")).toEqual({ inboxEvents: 1, receipts: 1 });
    await backend.advanceMs(1);
    await clean();
    expect(await counts("inboxEvents", "receipts")).toEqual({ inboxEvents: 0, receipts: 0 });
  });

  test("with too many receipts for one transaction are deleted in several", async () => {
    await deliverToInbox(backend, upgrade("event_1"));
    await runDueFunctions(backend);
    const [event] = await events();
    // Add late duplicates. Their receipts are recent, but are deleted together with their event.
    const receipt = { inboxEventId: event!._id, webhookId: null, kid: "key-1", isCopy: true, flags: [] };
    for (let batch = 0; batch < 2; batch += 1) {
      await insertRows("receipts", { ...receipt, atMs: START_MS + KEPT_MS }, 2_000);
    }
    await sleepUntil(START_MS + KEPT_MS + 1);
    await clean();
    expect(await counts("inboxEvents", "inboxPayloads", "receipts")).toEqual({
      inboxEvents: 0,
      inboxPayloads: 0,
      receipts: 0,
    });
  });

  test("with long bodies are deleted a few at a time", { tags: ["slow"] }, async () => {
    for (let number = 0; number < 6; number += 1) {
      await deliverToInbox(backend, { ...upgrade(`event_${number}`), padding: "x".repeat(1_900_000) });
    }
    await runDueFunctions(backend);
    await sleepUntil(START_MS + KEPT_MS + 1);
    await clean();
    expect(await counts("inboxEvents", "inboxPayloads")).toEqual({ inboxEvents: 0, inboxPayloads: 0 });
  });
});

test("balances, entries, and job and click keys are unchanged after all expired rows are deleted", async () => {
  const tenant = await createTenant(backend, { limitUnits: 100 });
  const request = { key: "job-1", units: 40 };
  const job = await tenant.start(request);
  await tenant.settle({ jobId: job.id, outcome: "completed", usedUnits: 30, fence: job.fence });
  await tenant.admit({ key: "job-2", units: 1_000 });
  const click = () =>
    backend.mutation<number>("testLedger:clicks", { accountId: tenant.accountId, prefix: "click", count: 3 });
  expect(await click()).toBe(3);
  const books = ["jobs", "entries", "budgets", "meters", "shards", "links"];
  const before = await counts(...books);

  await sleepUntil(START_MS + 400 * DAY_MS);
  await clean();
  expect(await counts("refusals")).toEqual({ refusals: 0 });
  await expectNothingRepaired(backend, await operatorCaller(backend).audit());
  expect(await tenant.admit(request)).toMatchObject({
    kind: "admitted",
    replayed: true,
    job: { id: job.id },
  });
  expect(await click()).toBe(0);
  expect(await counts(...books)).toEqual(before);
});
