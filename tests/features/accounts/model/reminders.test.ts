import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { DAY_MS, HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import {
  type Backend,
  type Calls,
  createBackend,
  START_MS,
  type StoredRow,
} from "../../../helpers/backend.ts";
import {
  creditsByPeriod,
  customerEvent,
  deliverToInbox,
  PRO,
  runDueFunctions,
  STARTER,
} from "../../../helpers/inbox.ts";
import { createTenant, operatorCaller } from "../../../helpers/tenant.ts";

interface ReminderRow extends StoredRow {
  readonly accountId: string;
  readonly text: string;
  readonly dueAtMs: number;
  readonly status: string;
  readonly deliveredAtMs: number | null;
  readonly cancelledAtMs: number | null;
  readonly readAtMs: number | null;
  readonly deliveryId: string | null;
}

type ReminderView = Omit<ReminderRow, "_id" | "deliveryId"> & { readonly id: string; readonly key: string };

interface Result {
  readonly kind: string;
  readonly reminder?: ReminderView;
  readonly replayed?: boolean;
  readonly [number: string]: unknown;
}

interface Balance {
  readonly period: string;
  readonly grantedUnits: number;
  readonly takenUnits: number;
  readonly returnedUnits: number;
  readonly leftUnits: number;
  readonly nextPeriodStartMs: number;
}

const NOVEMBER_MS = Date.UTC(2026, 10, 1);
const AT = (offsetMs: number): string => new Date(START_MS + offsetMs).toISOString();
const changed = (id: string, offsetMs: number, key: string) =>
  customerEvent("plan_changed", id, AT(offsetMs), { plan: { key } });

let backend: Backend;
let me: Calls;
let accountId: string;
const start = async (options: { concurrency?: number; startMs?: number } = {}) => {
  backend = await createBackend(options);
  me = backend.as({ subject: "kp_a" });
  accountId = await signIn("kp_a");
};
/** Replaces the test's default backend with one that has the given options. */
const restartBackend = async (options: { concurrency?: number; startMs?: number }) => {
  await backend.close();
  await start(options);
};
beforeEach(() => start());
afterEach(() => backend.close());

const signIn = (kindeUserId: string) => {
  const customerId = `customer_${kindeUserId.slice("kp_".length)}`;
  return backend.mutation<string>("signIn:link", { kindeUserId, customerId, email: null });
};
const reminders = () => backend.readAll<ReminderRow>("reminders");
const balance = () => me.query<Balance>("credits:balance", {});
const create = (key: string, dueInMs = HOUR_MS, calls = me) =>
  calls.mutation<Result>("reminders:create", {
    key,
    text: `text of ${key}`,
    dueAtMs: backend.nowMs() + dueInMs,
  });
const cancel = (reminderId: string, calls = me) => calls.mutation<Result>("reminders:cancel", { reminderId });
/** Creates a reminder, and throws if the request is refused. */
async function mustCreate(key: string, dueInMs = HOUR_MS): Promise<ReminderView> {
  const answer = await create(key, dueInMs);
  if (answer.reminder === undefined) throw new Error(JSON.stringify(answer));
  return answer.reminder;
}
async function spend(count: number, from = 0): Promise<void> {
  for (let index = from; index < from + count; index += 1) await mustCreate(`spend ${index}`, 20 * DAY_MS);
}

describe("monthly credits", () => {
  test("a credit line with an existing key is not written twice", async () => {
    await me.mutation("credits:ensure", {});
    const [grant] = await backend.readAll("credits");
    // Move the grant to another month, so that the next call tries to write this month's grant again with the same key.
    await backend.patchRow(grant!._id, { period: "2001-01" });
    await expect(me.mutation("credits:ensure", {})).rejects.toThrow("is already written");
    expect(await backend.readAll("credits")).toHaveLength(1);
  });

  test("the Free plan has 10 credits before and after its grant is written, and the grant is written once", async () => {
    const full = { period: "2026-10", grantedUnits: 10, takenUnits: 0, returnedUnits: 0, leftUnits: 10 };
    expect(await balance()).toEqual({ ...full, nextPeriodStartMs: NOVEMBER_MS });
    expect(await backend.readAll("credits")).toEqual([]);
    for (let times = 0; times < 3; times += 1) {
      expect(await me.mutation("credits:ensure", {})).toEqual({ ...full, nextPeriodStartMs: NOVEMBER_MS });
    }
    expect(await backend.readAll("credits")).toMatchObject([{ reason: "grant", units: 10 }]);
    expect(await balance()).toEqual({ ...full, nextPeriodStartMs: NOVEMBER_MS });
  });

  test.each([
    [STARTER, 100],
    [PRO, 500],
  ])(
    "%s has %i credits, and one more reminder is refused with the balance and allowance",
    { tags: ["slow"] },
    async (planKey, units) => {
      await deliverToInbox(backend, changed("event_1", 0, planKey));
      await runDueFunctions(backend);
      expect(await balance()).toMatchObject({ grantedUnits: units, leftUnits: units });
      await spend(units);
      expect(await create("one more")).toEqual({
        kind: "refused",
        code: "no_credits",
        balanceUnits: 0,
        allowanceUnits: units,
        nextPeriodStartMs: NOVEMBER_MS,
      });
      expect(await reminders()).toHaveLength(units);
      expect(await balance()).toMatchObject({ takenUnits: units, leftUnits: 0 });
    },
  );

  test("an upgrade in the middle of a month adds 490 credits to the balance", async () => {
    await spend(4);
    expect(await balance()).toMatchObject({ leftUnits: 6 });
    await deliverToInbox(backend, changed("event_1", 0, PRO));
    await runDueFunctions(backend);
    expect(await balance()).toMatchObject({ grantedUnits: 500, takenUnits: 4, leftUnits: 496 });
    const grants = (await backend.readAll<StoredRow & { reason: string; units: number }>("credits")).filter(
      ({ reason }) => reason === "grant",
    );
    expect(grants.map(({ units }) => units)).toEqual([10, 490]);
  });

  test("each month gets a new allowance, and unused credits do not carry over", async () => {
    await restartBackend({ startMs: NOVEMBER_MS - 10 * SECOND_MS });
    await spend(3);
    await backend.advanceMs(10 * SECOND_MS);
    expect(await balance()).toMatchObject({ period: "2026-11", grantedUnits: 10, leftUnits: 10 });
    await spend(10, 3);
    expect(await create("one more")).toMatchObject({
      kind: "refused",
      nextPeriodStartMs: Date.UTC(2026, 11, 1),
    });
    expect(await creditsByPeriod(backend, accountId)).toEqual({ "2026-10": 7, "2026-11": 0 });
  });

  test("an account created by an operator gets the free plan's credits", async () => {
    const tenant = await createTenant(backend, { limitUnits: 100 });
    expect(await tenant.query("credits:balance", {})).toMatchObject({ grantedUnits: 10, leftUnits: 10 });
    expect(await tenant.mutation("credits:ensure", {})).toMatchObject({ leftUnits: 10 });
  });
});

describe("creating a reminder", () => {
  test("twenty concurrent requests with one credit left create exactly one reminder", async () => {
    await restartBackend({ concurrency: 8 });
    await spend(9);
    const answers = await Promise.all(
      Array.from({ length: 20 }, async (_none, index) => {
        for (;;) {
          try {
            return await create(`at once ${index}`);
          } catch (error) {
            // Retry after a write conflict, as the HTTP server does.
            if (!String(error).includes("changed while this mutation")) throw error;
          }
        }
      }),
    );
    expect(answers.filter(({ kind }) => kind === "created")).toHaveLength(1);
    expect(answers.filter(({ kind }) => kind === "refused")).toHaveLength(19);
    expect(await creditsByPeriod(backend, accountId)).toEqual({ "2026-10": 0 });
    expect(await reminders()).toHaveLength(10);
  });

  test("a repeated key returns the same reminder for one credit, even after it ended, and a different text is a conflict", async () => {
    const request = { key: "k", text: "water the ferns", dueAtMs: START_MS + MINUTE_MS };
    const send = (more: object = {}) => me.mutation<Result>("reminders:create", { ...request, ...more });
    const first = await send();
    expect(first).toMatchObject({ kind: "created", replayed: false, reminder: { status: "waiting" } });
    expect(await send()).toEqual({ ...first, replayed: true });
    expect(await send({ text: "water the fern" })).toEqual({ kind: "key_conflict" });
    expect(await send({ dueAtMs: request.dueAtMs + 1 })).toEqual({ kind: "key_conflict" });
    await backend.advanceMs(2 * MINUTE_MS);
    expect(await send()).toMatchObject({
      replayed: true,
      reminder: { id: first.reminder!.id, status: "delivered" },
    });
    expect(await balance()).toMatchObject({ takenUnits: 1 });
    await signIn("kp_b");
    expect(await create("k", HOUR_MS, backend.as({ subject: "kp_b" }))).toMatchObject({ replayed: false });
  });

  test.each<[string, { dueInMs?: number; text?: string; key?: string }, string]>([
    ["an empty text", { text: "" }, "text"],
    ["a blank text", { text: " \n " }, "text"],
    ["a text that is too long", { text: "x".repeat(1_001) }, "text"],
    ["a control character", { text: "a\u0007b" }, "text"],
    ["a carriage return", { text: "a\r\nb" }, "text"],
    ["an empty key", { key: "" }, "key"],
    ["a time that is too near", { dueInMs: SECOND_MS - 1 }, "dueAtMs"],
    ["a time that has passed", { dueInMs: -1 }, "dueAtMs"],
    ["a time that is too far", { dueInMs: 366 * DAY_MS + 1 }, "dueAtMs"],
    ["half a millisecond", { dueInMs: HOUR_MS + 0.5 }, "dueAtMs"],
    ["a time that is not a number", { dueInMs: Number.NaN }, "dueAtMs"],
  ])(
    "%s is refused with the field's name and costs no credit",
    async (_what, { dueInMs = HOUR_MS, ...more }, path) => {
      const request = { key: "k", text: "a\nb", ...more, dueAtMs: backend.nowMs() + dueInMs };
      expect(await me.mutation("reminders:create", request)).toMatchObject({
        kind: "invalid",
        errors: [{ path }],
      });
      expect(await reminders()).toEqual([]);
      expect(await balance()).toMatchObject({ leftUnits: 10 });
    },
  );

  test("the earliest and latest due times and the longest text are accepted", async () => {
    const send = (key: string, dueInMs: number) => {
      const dueAtMs = backend.nowMs() + dueInMs;
      return me.mutation<Result>("reminders:create", { key, text: "x".repeat(1_000), dueAtMs });
    };
    expect(await send("near", SECOND_MS)).toMatchObject({ kind: "created" });
    expect(await send("far", 366 * DAY_MS)).toMatchObject({ kind: "created" });
  });

  test("a key without the write scope can read reminders but not create them", async () => {
    const tenant = await createTenant(backend);
    await tenant.addKey("9".repeat(64), ["usage:read"]);
    const keys = { serverSecret: "a".repeat(64), keyHash: "9".repeat(64) };
    expect(await backend.query("reminders:list", { ...keys, cursor: null, limit: 10 })).toMatchObject({
      reminders: [],
    });
    const request = { ...keys, key: "k", text: "t", dueAtMs: START_MS + HOUR_MS };
    await expect(backend.mutation("reminders:create", request)).rejects.toMatchObject({
      data: { code: "forbidden" },
    });
  });
});

describe("delivery", () => {
  test("a reminder is delivered once, at its due time", async () => {
    await mustCreate("k", MINUTE_MS + 10);
    await backend.advanceMs(MINUTE_MS + 9);
    expect(await reminders()).toMatchObject([{ status: "waiting" }]);
    await backend.advanceMs(1);
    const delivered = await reminders();
    expect(delivered).toMatchObject([{ status: "delivered", deliveredAtMs: START_MS + MINUTE_MS + 10 }]);
    await backend.mutation("reminders:deliver", { reminderId: delivered[0]!._id });
    await backend.advanceMs(5 * MINUTE_MS);
    expect(await reminders()).toEqual(delivered);
  });

  test("the next run delivers a reminder whose scheduled function is late, and that function does not repeat it", async () => {
    const { id } = await mustCreate("k", 10 * MINUTE_MS);
    // Make the reminder due well before its scheduled function runs.
    await backend.patchRow(id, { dueAtMs: START_MS + MINUTE_MS });
    await backend.advanceMs(3 * MINUTE_MS);
    const delivered = await reminders();
    expect(delivered).toMatchObject([{ status: "delivered" }]);
    expect(delivered[0]!.deliveredAtMs).toBeLessThanOrEqual(START_MS + 2 * MINUTE_MS);
    await backend.advanceMs(20 * MINUTE_MS);
    expect(await reminders()).toEqual(delivered);
    const runs = await backend.readAll<StoredRow & { name: string; status: string }>("runs");
    expect(runs.find(({ name }) => name === "reminders")).toMatchObject({ status: "good" });
  });

  test(
    "one run delivers all overdue reminders, even if they exceed one batch",
    { tags: ["slow"] },
    async () => {
      await deliverToInbox(backend, changed("event_1", 0, PRO));
      await runDueFunctions(backend);
      await spend(250);
      for (const { _id } of await reminders()) await backend.patchRow(_id, { dueAtMs: START_MS });
      await backend.action("reminders:run", {});
      expect(new Set((await reminders()).map(({ status }) => status))).toEqual(new Set(["delivered"]));
    },
  );

  test("a reminder is marked read once, and only after it is delivered", async () => {
    const { id } = await mustCreate("k", MINUTE_MS);
    const read = () => me.mutation<Result>("reminders:markRead", { reminderId: id });
    expect(await read()).toMatchObject({ kind: "not_delivered" });
    await backend.advanceMs(2 * MINUTE_MS);
    const readAtMs = backend.nowMs();
    expect(await read()).toMatchObject({ kind: "read", reminder: { readAtMs } });
    await backend.advanceMs(MINUTE_MS);
    expect(await read()).toMatchObject({ reminder: { readAtMs } });
  });
});

describe("cancelling", () => {
  test("refunds the credit once and cancels the scheduled function", { tags: ["slow"] }, async () => {
    const { id } = await mustCreate("k");
    const [row] = await reminders();
    const cancelledAtMs = backend.nowMs();
    expect(await cancel(id)).toMatchObject({ kind: "cancelled", reminder: { cancelledAtMs } });
    await backend.advanceMs(MINUTE_MS);
    expect(await cancel(id)).toMatchObject({ kind: "cancelled", reminder: { cancelledAtMs } });
    expect(await balance()).toMatchObject({ takenUnits: 1, returnedUnits: 1, leftUnits: 10 });
    const jobs = await backend.readAll<StoredRow & { state: { kind: string } }>("_scheduled_functions");
    expect(jobs.find(({ _id }) => _id === row!.deliveryId)).toMatchObject({ state: { kind: "canceled" } });
    await backend.advanceMs(2 * HOUR_MS);
    expect(await reminders()).toMatchObject([{ status: "cancelled", deliveredAtMs: null }]);
  });

  test("in the next month refunds the credit only to the month that was charged", async () => {
    await restartBackend({ startMs: NOVEMBER_MS - 10 * SECOND_MS });
    const { id } = await mustCreate("k", 15 * DAY_MS);
    await backend.advanceMs(20 * SECOND_MS);
    await spend(2);
    expect(await cancel(id)).toMatchObject({ kind: "cancelled", reminder: { period: "2026-10" } });
    expect(await creditsByPeriod(backend, accountId)).toEqual({ "2026-10": 10, "2026-11": 8 });
    expect(await balance()).toMatchObject({ period: "2026-11", returnedUnits: 0, leftUnits: 8 });
  });

  test("is refused from the due time on, even if the reminder is not delivered yet", async () => {
    const { id } = await mustCreate("k", 10 * MINUTE_MS);
    await backend.patchRow(id, { dueAtMs: backend.nowMs() });
    expect(await cancel(id)).toMatchObject({ kind: "too_late", reminder: { status: "waiting" } });
    await backend.advanceMs(10 * MINUTE_MS);
    expect(await cancel(id)).toMatchObject({ kind: "too_late", reminder: { status: "delivered" } });
    expect(await balance()).toMatchObject({ returnedUnits: 0, leftUnits: 9 });
  });

  test("works when the scheduled function has finished or is missing", async () => {
    const one = await mustCreate("k", HOUR_MS);
    await backend.patchRow(one.id, { deliveryId: null });
    expect(await cancel(one.id)).toMatchObject({ kind: "cancelled" });
    await mustCreate("short", MINUTE_MS);
    const other = await mustCreate("long", HOUR_MS);
    const rows = await reminders();
    const short = rows.find(({ text }) => text === "text of short")!;
    await backend.advanceMs(2 * MINUTE_MS);
    await backend.patchRow(other.id, { deliveryId: short.deliveryId });
    expect(await cancel(other.id)).toMatchObject({ kind: "cancelled" });
  });

  test("concurrently with delivery leaves the reminder either cancelled and refunded, or delivered", async () => {
    await restartBackend({ concurrency: 8 });
    await spend(5);
    const ids = (await reminders()).map(({ _id }) => _id);
    const clash = async (reminderId: string) => {
      const tries = [
        () => cancel(reminderId),
        () => backend.mutation("reminders:deliver", { reminderId }),
        () => cancel(reminderId),
        () => backend.mutation("reminders:deliver", { reminderId }),
      ];
      await Promise.allSettled(tries.map((attempt) => attempt()));
    };
    await Promise.all(ids.map(clash));
    const rows = await reminders();
    const cancelled = rows.filter(({ status }) => status === "cancelled").length;
    expect(rows.every(({ status }) => status === "cancelled" || status === "delivered")).toBe(true);
    for (const { deliveredAtMs, cancelledAtMs } of rows) {
      expect([deliveredAtMs, cancelledAtMs].filter((ms) => ms === null)).toHaveLength(1);
    }
    expect(await balance()).toMatchObject({ takenUnits: 5, returnedUnits: cancelled });
  });

  test(
    "applies to all pending reminders of a deleted customer, and none is delivered",
    { tags: ["slow"] },
    async () => {
      await deliverToInbox(backend, changed("event_1", 0, PRO));
      await runDueFunctions(backend);
      await spend(230);
      await mustCreate("soon", SECOND_MS);
      await backend.advanceMs(SECOND_MS);
      const at = AT(1_000);
      const data = { user: { id: "kp_a" } };
      await deliverToInbox(backend, {
        type: "user.deleted",
        event_id: "event_2",
        timestamp: at,
        event_timestamp: at,
        data,
      });
      await runDueFunctions(backend);
      const rows = await reminders();
      expect(rows.filter(({ status }) => status === "cancelled")).toHaveLength(230);
      expect(rows.filter(({ status }) => status === "delivered")).toHaveLength(1);
      await expect(balance()).rejects.toMatchObject({ data: { code: "unauthorized" } });
      me = backend.as({ subject: "kp_a" });
      await expect(balance()).rejects.toMatchObject({ data: { code: "forbidden" } });
    },
  );

  test("applies to a deleted customer's reminder that falls due before the cleanup batch reaches it", async () => {
    const { id } = await mustCreate("k");
    await backend.patchRow(accountId, { deletedAtMs: START_MS });
    await backend.mutation("reminders:deliver", { reminderId: id });
    expect(await reminders()).toMatchObject([{ status: "cancelled", deliveredAtMs: null }]);
  });

  test("refunds nothing if the account was never charged for the reminder, and blocks no other reminder", async () => {
    await mustCreate("lost", MINUTE_MS);
    await mustCreate("mine", 2 * MINUTE_MS);
    // Move the first reminder to a deleted account, which is where account merges used to leave reminders.
    const [lost] = (await reminders()).toSorted((one, other) => one.dueAtMs - other.dueAtMs);
    const gone = await signIn("kp_b");
    await backend.patchRow(lost!._id, { accountId: gone });
    await backend.patchRow(gone, { deletedAtMs: START_MS });
    for (const { _id } of await reminders()) await backend.patchRow(_id, { dueAtMs: START_MS });
    await backend.action("reminders:run", {});
    const ends = (await reminders()).map(({ text, status }) => [text, status]);
    expect(Object.fromEntries(ends)).toEqual({ "text of lost": "cancelled", "text of mine": "delivered" });
    expect(await creditsByPeriod(backend, gone)).toEqual({});
  });
});

describe("listing and access", () => {
  test("reminders are listed in pages, with or without a status filter", async () => {
    await mustCreate("late", 3 * MINUTE_MS);
    await mustCreate("soon", MINUTE_MS);
    await mustCreate("later", 5 * MINUTE_MS);
    const list = (args: object) =>
      me.query<{ reminders: ReminderView[]; cursor: string | null }>("reminders:list", {
        cursor: null,
        limit: 10,
        ...args,
      });
    const keys = async (args: object) => (await list(args)).reminders.map(({ key }) => key);
    expect(await keys({ status: "waiting" })).toEqual(["soon", "late", "later"]);
    await backend.advanceMs(4 * MINUTE_MS);
    expect(await keys({ status: "delivered" })).toEqual(["late", "soon"]);
    expect(await keys({ status: "cancelled" })).toEqual([]);
    const first = await list({ limit: 2 });
    expect(first.reminders.map(({ key }) => key)).toEqual(["later", "late"]);
    expect(await keys({ limit: 2, cursor: first.cursor })).toEqual(["soon"]);
    await expect(list({ limit: 101 })).rejects.toMatchObject({ data: { code: "invalid" } });
  });

  test("another account's reminder and an id from another table are not found", async () => {
    const { id } = await mustCreate("k");
    await signIn("kp_b");
    const other = backend.as({ subject: "kp_b" });
    for (const reminderId of [id, accountId, "nonsense"]) {
      expect(await cancel(reminderId, other)).toEqual({ kind: "not_found" });
      expect(await other.mutation("reminders:markRead", { reminderId })).toEqual({ kind: "not_found" });
    }
    expect(await other.query("reminders:list", { cursor: null, limit: 10 })).toMatchObject({ reminders: [] });
    expect(await other.query("credits:balance", {})).toMatchObject({ leftUnits: 10 });
    expect(await reminders()).toMatchObject([{ status: "waiting" }]);
  });
});

describe("replaying events", () => {
  const replay = (id: string, calls = me) => calls.mutation<Result>("inboxEvents:replay", { id });
  interface Row extends StoredRow {
    readonly status: string;
    readonly attempts: number;
    readonly fence: number;
    readonly nextAttemptAtMs: number | null;
  }
  const events = () => backend.readAll<Row>("inboxEvents");

  test("a customer's replay of its own event changes nothing, and another account's event is not found", async () => {
    await deliverToInbox(backend, changed("event_1", 0, PRO));
    await runDueFunctions(backend);
    const [row] = await events();
    const credits = await backend.readAll("credits");
    expect(await replay(row!._id)).toMatchObject({
      kind: "queued",
      effect: "none",
      event: { status: "received" },
    });
    await runDueFunctions(backend);
    expect(await events()).toMatchObject([{ status: "applied", attempts: 1 }]);
    expect(await backend.readAll("credits")).toEqual(credits);
    await signIn("kp_b");
    for (const id of [row!._id, accountId, "nonsense"]) {
      expect(await replay(id, backend.as({ subject: "kp_b" }))).toEqual({ kind: "not_found" });
    }
  });

  test("only an operator can replay a quarantined event", async () => {
    await deliverToInbox(backend, changed("event_1", -8 * DAY_MS, PRO));
    await runDueFunctions(backend);
    const [row] = await events();
    expect(await replay(row!._id)).toMatchObject({ kind: "forbidden", event: { status: "quarantined" } });
    const operator = operatorCaller(backend);
    expect(await operator.mutation("inboxEvents:replayAny", { id: row!._id })).toMatchObject({
      kind: "queued",
    });
    await runDueFunctions(backend);
    expect(await events()).toMatchObject([{ status: "applied" }]);
    expect(await operator.mutation("inboxEvents:replayAny", { id: "nonsense" })).toEqual({
      kind: "not_found",
    });
  });

  test("an event that a worker has claimed is reported as running until its lease expires", async () => {
    await deliverToInbox(backend, changed("event_1", 0, PRO));
    await runDueFunctions(backend);
    const [row] = await events();
    const leaseEndMs = backend.nowMs() + 10 * SECOND_MS;
    await backend.patchRow(row!._id, { status: "processing", nextAttemptAtMs: leaseEndMs });
    const before = await events();
    expect(await replay(row!._id)).toMatchObject({ kind: "running", event: { status: "processing" } });
    expect(await events()).toEqual(before);
    await backend.patchRow(row!._id, { nextAttemptAtMs: backend.nowMs() });
    expect(await replay(row!._id)).toMatchObject({ kind: "queued" });
  });

  describe("a replay that races with the retry timer makes one attempt", () => {
    /** Creates an event that has failed twice and whose next retry is due now. */
    const waiting = async (): Promise<Row> => {
      await deliverToInbox(backend, changed("event_1", 0, PRO));
      await runDueFunctions(backend);
      const [row] = await events();
      const fields = { status: "failed", attempts: 2, fence: 2, appliedAtMs: null };
      await backend.patchRow(row!._id, { ...fields, nextAttemptAtMs: backend.nowMs() });
      return row!;
    };

    test("if the timer fires first, the replay reports the event as running", async () => {
      const { _id: id } = await waiting();
      expect(await backend.mutation("inboxWorker:claim", {})).toEqual([{ inboxEventId: id, fence: 3 }]);
      expect(await replay(id)).toMatchObject({ kind: "running" });
      expect(await backend.mutation("inboxWorker:claim", {})).toEqual([]);
      await backend.mutation("inboxWorker:apply", { inboxEventId: id, fence: 3 });
      await runDueFunctions(backend);
      expect(await events()).toMatchObject([{ status: "applied", fence: 3 }]);
    });

    test("if the replay comes first, its wake-up and the timer apply the event once", async () => {
      const { _id: id } = await waiting();
      expect(await replay(id)).toMatchObject({ kind: "queued" });
      await Promise.all([backend.action("inboxWorker:kick", {}), backend.action("inboxWorker:run", {})]);
      await runDueFunctions(backend);
      expect(await events()).toMatchObject([{ status: "applied", attempts: 1, fence: 3 }]);
    });

    test("if both happen concurrently, the event is applied once", async () => {
      await restartBackend({ concurrency: 8 });
      const { _id: id } = await waiting();
      const kick = () => backend.action("inboxWorker:kick", {});
      const [pressed] = await Promise.all([replay(id), kick(), kick(), kick()]);
      await runDueFunctions(backend);
      expect(["queued", "running"]).toContain(pressed.kind);
      expect(await events()).toMatchObject([{ status: "applied", nextAttemptAtMs: null }]);
      expect(await creditsByPeriod(backend, accountId)).toEqual({ "2026-10": 500 });
      expect(await backend.readAll("planChanges")).toHaveLength(1);
    });
  });
});
