import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { LEASE_MS, RETRY_WAITS_MS } from "../../../../lib/rules/inbox/worker.ts";
import { HOUR_MS, MINUTE_MS, SECOND_MS } from "../../../../lib/shared/durations.ts";
import { type Backend, type BackendOptions, createBackend, START_MS } from "../../../helpers/backend.ts";
import type { LocalBackend } from "../../../helpers/local-backend.ts";
import {
  customerEvent,
  type CustomerRow,
  deliverToInbox,
  type EventRow,
  PRO,
  runDueFunctions,
} from "../../../helpers/inbox.ts";
import { operatorCaller } from "../../../helpers/tenant.ts";

interface Claimed {
  readonly inboxEventId: string;
  readonly fence: number;
}

let backend: Backend;
/**
 * The write failure to inject: the write to `table` fails after `skip` successful ones, either once or `always`. With
 * `dies`, the worker also crashes and does not record the failure.
 */
let failing: {
  readonly table: string;
  skip: number;
  readonly always?: boolean;
  readonly dies?: boolean;
} | null;
let isDying: boolean;
/** How long applying each event takes on the engine's clock. */
let slowMs: number;
const open = async (options: BackendOptions = {}): Promise<void> => {
  failing = null;
  isDying = false;
  slowMs = 0;
  backend = await createBackend({
    beforeWrite: (table) => {
      if (table === "planChanges" && slowMs > 0) local().clock.advanceMs(slowMs);
      if (isDying && table === "inboxEvents") {
        isDying = false;
        throw new Error("the worker is gone");
      }
      if (failing === null || failing.table !== table) return;
      failing.skip -= 1;
      if (failing.skip >= 0) return;
      isDying = failing.dies === true;
      if (failing.always !== true) failing = null;
      throw new Error(`no write to ${table}`);
    },
    ...options,
  });
};
beforeEach(() => open());
afterEach(() => backend.close());
/** Returns the backend typed as the embedded engine, so that a test can advance its clock during a slow step. */
const local = (): LocalBackend => backend as Backend & LocalBackend;

const AT = new Date(START_MS).toISOString();
const toPro = (customer = "a") =>
  customerEvent("plan_changed", `event_${customer}`, AT, {
    user_id: `kp_${customer}`,
    customer_id: `customer_${customer}`,
    plan: { key: PRO },
    agreement_id: `agreement_${customer}`,
  });
const events = () => backend.readAll<EventRow>("inboxEvents");
const onlyEvent = async (): Promise<EventRow> => (await events())[0]!;
const accounts = () => backend.readAll<CustomerRow>("accounts");
const claim = () => backend.mutation<Claimed[]>("inboxWorker:claim", {});
const renew = (...claimed: Claimed[]) => backend.mutation<number>("inboxWorker:renew", { claimed });
const apply = (claimed: Claimed) => backend.mutation<{ kind: string }>("inboxWorker:apply", { ...claimed });

const EFFECT_TABLES = ["accounts", "billing", "planChanges", "agreements", "credits"];
const effects = async () => {
  const rows = await Promise.all(EFFECT_TABLES.map((table) => backend.readAll(table)));
  return rows.map(({ length }) => length);
};
const NONE = [0, 0, 0, 0, 0];
const ALL = [1, 1, 1, 1, 1];

describe("failed writes", () => {
  test.each(["inboxEvents", "inboxPayloads", "receipts"])(
    "if the write to %s fails on receipt, nothing is stored, the sender gets an error, and its retry counts as new",
    async (table) => {
      failing = { table, skip: 0 };
      await expect(deliverToInbox(backend, toPro())).rejects.toThrow(`no write to ${table}`);
      await runDueFunctions(backend);
      for (const name of ["inboxEvents", "inboxPayloads", "receipts", "accounts"]) {
        expect(await backend.readAll(name)).toEqual([]);
      }
      expect(await deliverToInbox(backend, toPro())).toEqual({ kind: "stored", flags: [] });
      await runDueFunctions(backend);
      expect(await events()).toMatchObject([{ status: "applied", attempts: 1, seenCount: 1 }]);
      expect(await effects()).toEqual(ALL);
    },
  );

  // The event's row is written when it is stored and when it is claimed. The third write records the outcome.
  test.each([...EFFECT_TABLES.map((table) => ({ table, skip: 0 })), { table: "inboxEvents", skip: 2 }])(
    "if the handler's write to $table fails, the attempt is rolled back and retried automatically",
    async ({ table, skip }) => {
      failing = { table, skip };
      expect(await deliverToInbox(backend, toPro())).toMatchObject({ kind: "stored" });
      await runDueFunctions(backend);
      expect(await events()).toMatchObject([
        { status: "failed", attempts: 1, error: expect.stringContaining(`no write to ${table}`) },
      ]);
      expect(await effects()).toEqual(NONE);
      await backend.advanceMs(5 * SECOND_MS);
      expect(await events()).toMatchObject([{ status: "applied", attempts: 2, error: null }]);
      expect(await effects()).toEqual(ALL);
      expect(await accounts()).toMatchObject([{ planKey: PRO, planSetBy: "event_a" }]);
    },
  );
});

describe("attempts and backoff", () => {
  test("an event whose retry was scheduled before the clock was set back is applied by the next run", async () => {
    failing = { table: "credits", skip: 0 };
    await deliverToInbox(backend, toPro());
    await runDueFunctions(backend);
    const { _id, nextAttemptAtMs } = await onlyEvent();
    await backend.patchRow(_id, { nextAttemptAtMs: nextAttemptAtMs! + 6 * HOUR_MS });
    await backend.advanceMs(15 * SECOND_MS);
    expect(await onlyEvent()).toMatchObject({ status: "applied", attempts: 2 });
  });

  test(
    "an event is retried after 5 s, 30 s, 2 min, 10 min and 1 h, then marked dead with a review",
    { tags: ["slow"] },
    async () => {
      failing = { table: "credits", skip: 0, always: true };
      await deliverToInbox(backend, toPro());
      await runDueFunctions(backend);
      const waits: number[] = [];
      for (let attempt = 1; attempt <= 5; attempt += 1) {
        const { status, attempts, nextAttemptAtMs } = await onlyEvent();
        expect({ status, attempts }).toEqual({ status: "failed", attempts: attempt });
        const waitMs = nextAttemptAtMs! - backend.nowMs();
        waits.push(waitMs);
        await backend.advanceMs(waitMs - 1);
        expect((await onlyEvent()).attempts).toBe(attempt);
        await backend.advanceMs(1);
      }
      expect(waits).toEqual([5 * SECOND_MS, 30 * SECOND_MS, 2 * MINUTE_MS, 10 * MINUTE_MS, HOUR_MS]);
      expect(waits).toEqual([...RETRY_WAITS_MS]);
      expect(await onlyEvent()).toMatchObject({ status: "dead", attempts: 6, nextAttemptAtMs: null });
      expect(await backend.readAll("reviews")).toMatchObject([
        { kind: "dead_event", subject: "event:event_a", status: "open" },
      ]);
      expect(await effects()).toEqual(NONE);

      failing = null;
      await backend.advanceMs(HOUR_MS);
      expect(await onlyEvent()).toMatchObject({ status: "dead", attempts: 6 });
      await operatorCaller(backend).mutation("inboxEvents:replayAny", { id: (await onlyEvent())._id });
      await runDueFunctions(backend);
      expect(await onlyEvent()).toMatchObject({ status: "applied", attempts: 1 });
      expect(await effects()).toEqual(ALL);
    },
  );

  test("attempts in which the worker dies count like failed attempts", async () => {
    failing = { table: "credits", skip: 0, always: true, dies: true };
    await deliverToInbox(backend, toPro());
    await runDueFunctions(backend);
    for (let attempt = 1; attempt <= 6; attempt += 1) {
      const row = await onlyEvent();
      expect(row).toMatchObject({ status: "processing", attempts: attempt, fence: attempt });
      await backend.advanceMs(row.nextAttemptAtMs! - 1 - backend.nowMs());
      expect((await onlyEvent()).attempts).toBe(attempt);
      // The first cron run after the lease expires claims the event.
      await backend.advanceMs(1 + 15 * SECOND_MS);
    }
    expect(await onlyEvent()).toMatchObject({
      status: "dead",
      attempts: 6,
      error: expect.stringContaining("the worker stopped"),
    });
    expect(await effects()).toEqual(NONE);
    expect(await backend.readAll("reviews")).toMatchObject([{ kind: "dead_event", status: "open" }]);
  });
});

describe("poison events", () => {
  test(
    "thirty events that can never be applied do not block the others, and are each marked dead",
    { tags: ["slow"] },
    async () => {
      await deliverToInbox(backend, toPro("owner"));
      await runDueFunctions(backend);
      for (let count = 0; count < 30; count += 1) {
        // This event names another customer's billing agreement, so every attempt fails.
        const poisoned = toPro(`p${count}`);
        const data = { ...(poisoned["data"] as object), agreement_id: "agreement_owner" };
        await deliverToInbox(backend, { ...poisoned, data });
        await deliverToInbox(backend, toPro(`good${count}`));
      }
      await runDueFunctions(backend);
      const good = (await accounts()).filter(({ kindeUserId }) => kindeUserId?.startsWith("kp_good"));
      expect(good).toHaveLength(30);
      expect(good.every(({ planKey }) => planKey === PRO)).toBe(true);
      const failed = (await events()).filter(({ status }) => status === "failed");
      expect(failed).toHaveLength(30);
      await backend.advanceMs(2 * HOUR_MS);
      const dead = (await events()).filter(({ status }) => status === "dead");
      expect(dead.map(({ attempts }) => attempts)).toEqual(Array.from({ length: 30 }, () => 6));
      expect(await accounts()).toHaveLength(31);
      expect(await backend.readAll("reviews")).toHaveLength(30);
    },
  );
});

describe("an event whose last worker died", () => {
  test("is claimed alone so that it cannot crash other events, after healthy events, fewest attempts first", async () => {
    failing = { table: "accounts", skip: 0, always: true };
    for (const customer of ["a", "b", "c", "d"]) await deliverToInbox(backend, toPro(customer));
    await runDueFunctions(backend);
    const due = { nextAttemptAtMs: backend.nowMs(), fence: 9 };
    const [killer, beside, ...others] = await events();
    await backend.patchRow(killer!._id, { ...due, status: "processing", attempts: 3 });
    await backend.patchRow(beside!._id, { ...due, status: "processing", attempts: 1 });
    for (const { _id } of others) await backend.patchRow(_id, due);
    const claims = [];
    for (let count = 0; count < 4; count += 1) {
      claims.push((await claim()).map(({ inboxEventId }) => inboxEventId));
    }
    expect(claims).toEqual([others.map(({ _id }) => _id), [beside!._id], [killer!._id], []]);
  });
});

describe("leases", () => {
  /**
   * Delivers an event and claims it as a worker would. The real worker gets the event first, so its attempt is made to
   * fail, which releases the event for the test to claim.
   */
  async function claimedEvent(): Promise<Claimed> {
    failing = { table: "accounts", skip: 0 };
    await deliverToInbox(backend, toPro());
    await runDueFunctions(backend);
    const row = await onlyEvent();
    await backend.patchRow(row._id, { status: "received", attempts: 0, nextAttemptAtMs: backend.nowMs() });
    const [claimed] = await claim();
    return claimed!;
  }

  test("an attempt that outlives its lease can neither write its effects nor record an outcome", async () => {
    const slow = await claimedEvent();
    failing = { table: "accounts", skip: 0 };
    // The lease expires and the next worker fails, so the slow worker's effects are still unwritten.
    await backend.advanceMs(LEASE_MS);
    await backend.action("inboxWorker:kick", {});
    expect(await onlyEvent()).toMatchObject({ status: "failed", fence: slow.fence + 1 });
    expect(await apply(slow)).toEqual({ kind: "lost" });
    expect(await backend.mutation("inboxWorker:fail", { ...slow, error: "slow" })).toBeNull();
    expect(await effects()).toEqual(NONE);
    await backend.advanceMs(MINUTE_MS);
    expect(await onlyEvent()).toMatchObject({ status: "applied", error: null });
    expect(await apply(slow)).toEqual({ kind: "lost" });
    expect(await effects()).toEqual(ALL);
  });

  test("of concurrent attempts one commits, and the others are rolled back", async () => {
    await backend.close();
    await open({ concurrency: 8 });
    const claimed = await claimedEvent();
    const answers = await Promise.all(Array.from({ length: 6 }, () => apply(claimed)));
    const kinds = answers.map(({ kind }) => kind).toSorted();
    expect(kinds).toEqual(["finished", "lost", "lost", "lost", "lost", "lost"]);
    expect(await effects()).toEqual(ALL);
    expect(backend.conflictCount()).toBeGreaterThan(0);
  });

  test("a renewed lease is not taken over before its new expiry", async () => {
    const claimed = await claimedEvent();
    await backend.advanceMs(LEASE_MS - SECOND_MS);
    expect(await renew(claimed)).toBe(1);
    await backend.advanceMs(LEASE_MS - 1);
    expect(await claim()).toEqual([]);
    expect(await onlyEvent()).toMatchObject({ status: "processing", fence: claimed.fence });
    expect(await apply(claimed)).toEqual({ kind: "finished" });
    expect(await effects()).toEqual(ALL);
  });

  test("a lease that has expired or belongs to another worker is not renewed", async () => {
    const claimed = await claimedEvent();
    await backend.advanceMs(LEASE_MS - 1);
    expect(await renew({ ...claimed, fence: claimed.fence + 1 })).toBe(0);
    await backend.advanceMs(1);
    expect(await renew(claimed)).toBe(0);
  });

  test("a worker keeps the last events of its claim even if the claim takes longer than one lease", async () => {
    const customers = ["a", "b", "c", "d", "e", "f", "g"];
    failing = { table: "planChanges", skip: 0, always: true };
    for (const customer of customers) await deliverToInbox(backend, toPro(customer));
    await runDueFunctions(backend);
    failing = null;
    // Together the events take longer than the lease that they were claimed with, and the cron runs in between.
    slowMs = 7 * SECOND_MS;
    local().clock.advanceMs(5 * SECOND_MS);
    await local().engine.settled();
    expect((await events()).map(({ status, attempts }) => [status, attempts])).toEqual(
      customers.map(() => ["applied", 2]),
    );
    expect(backend.nowMs() - START_MS).toBeGreaterThan(LEASE_MS + 5 * SECOND_MS);
  });
});
