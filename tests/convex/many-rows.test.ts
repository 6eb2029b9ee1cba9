import { afterEach, beforeEach, describe, expect, test } from "vitest";

import {
  type Backend,
  type Calls,
  createBackend,
  SERVER_SECRET,
  type StoredRow,
} from "../helpers/backend.ts";
import {
  deliverToInbox,
  runDueFunctions,
  creditsByPeriod,
  customerEvent,
  PRO,
  STARTER,
} from "../helpers/inbox.ts";
import { ledgerHelpers } from "../helpers/ledger.ts";

/* A customer can create some rows without limit. Operations on the account must still work when there are very many. */

interface KeyRow extends StoredRow {
  readonly keyHash: string;
  readonly revokedAtMs: number | null;
}

/** More rows than one transaction can read. */
const REVOKED = 33_000;
const BATCH_ROWS = 8_000;
const OLD_KEY = "a".repeat(64);

let backend: Backend;
let me: Calls;
let accountId: string;
beforeEach(async () => {
  backend = await createBackend();
  me = backend.as({ subject: "kp_a" });
  const ids = { kindeUserId: "kp_a", customerId: "customer_a", email: null };
  accountId = await backend.mutation<string>("signIn:link", ids);
});
afterEach(() => backend.close());

const makeKey = (keyHashNew: string) =>
  me.mutation("apiKeys:createOwn", {
    name: "worker",
    scopes: ["usage:read"],
    prefix: "hf_live_abcd",
    keyHashNew,
  });
const insert = async (table: string, row: object, times: number) => {
  for (let left = times; left > 0; left -= BATCH_ROWS) {
    await backend.mutation("testRows:insert", { table, row, times: Math.min(left, BATCH_ROWS) });
  }
};
const insertKeys = (times: number, revokedAtMs: number | null) => {
  const key = { accountId, keyHash: "b".repeat(64), prefix: "hf_live_efgh", name: "one of many", scopes: [] };
  return insert("apiKeys", { ...key, createdAtMs: backend.nowMs(), revokedAtMs, lastUsedAtMs: null }, times);
};
const byOldKey = () => backend.query("gate:usage", { serverSecret: SERVER_SECRET, keyHash: OLD_KEY });
const deleteAtProvider = async () => {
  const at = new Date(backend.nowMs()).toISOString();
  const times = { timestamp: at, event_timestamp: at };
  await deliverToInbox(backend, {
    type: "user.deleted",
    event_id: "event_end",
    ...times,
    data: { user: { id: "kp_a" } },
  });
  await runDueFunctions(backend);
};
const deletedAtMs = async () =>
  (await backend.readAll<StoredRow & { deletedAtMs: number | null }>("accounts"))[0]!.deletedAtMs;

describe("a customer who created and revoked tens of thousands of keys", () => {
  test("can be deleted, and the remaining active key stops working", { tags: ["slow"] }, async () => {
    await makeKey(OLD_KEY);
    await insertKeys(REVOKED, backend.nowMs());
    await byOldKey();
    await deleteAtProvider();
    expect(await deletedAtMs()).toEqual(expect.any(Number));
    await expect(byOldKey()).rejects.toMatchObject({ data: { code: "unauthorized" } });
  });

  test("still sees the active keys, and has the usual limit on their number", async () => {
    await makeKey(OLD_KEY);
    await insertKeys(49, null);
    await insertKeys(1_500, backend.nowMs());
    const { apiKeys } = await me.query<{ apiKeys: KeyRow[] }>("apiKeys:listOwn", {});
    expect(apiKeys.filter(({ revokedAtMs }) => revokedAtMs === null)).toHaveLength(50);
    await expect(makeKey("c".repeat(64))).rejects.toMatchObject({ data: { code: "invalid" } });
  });
});

test("deleting an account revokes all its keys, even more than one transaction can revoke", async () => {
  await insertKeys(450, null);
  await deleteAtProvider();
  const keys = await backend.readAll<KeyRow>("apiKeys");
  expect(keys.filter(({ revokedAtMs }) => revokedAtMs === null)).toEqual([]);
});

test("a customer with more plan facts than one event can read is still deleted", async () => {
  const fact = { accountId, eventId: "event_1", kind: "agreement_cancelled", atNs: 1n, storedAtMs: 1 };
  await insert("planChanges", { ...fact, planKey: null, agreementId: null }, 4_001);
  await deleteAtProvider();
  expect(await deletedAtMs()).toEqual(expect.any(Number));
});

test("a customer with more agreements than the read limit is metered under the newest", async () => {
  const agreement = { accountId, planKey: null, fromMs: 0, untilMs: 1 };
  await insert("agreements", { ...agreement, agreementId: "agreement_old" }, 1_000);
  const newest = { ...agreement, agreementId: "agreement_new", fromMs: 2, untilMs: null };
  await insert("agreements", newest, 1);
  await backend.patchRow(accountId, { cycleAnchorSource: "subscription" });
  const ledger = ledgerHelpers(backend);
  await ledger.clicks(accountId, 1);
  expect(await ledger.meters()).toMatchObject([{ agreementId: "agreement_new" }]);
});

test("an account with more than 4,000 plan facts keeps its history and applies new events", async () => {
  const nowMs = backend.nowMs();
  const send = async (type: string, agoMs: number, data: Record<string, unknown>): Promise<void> => {
    await deliverToInbox(
      backend,
      customerEvent(type, `event_${agoMs}`, new Date(nowMs - agoMs).toISOString(), data),
    );
    await runDueFunctions(backend);
  };
  await send("plan_changed", 900, { agreement_id: "first", plan: { key: PRO } });
  await send("agreement_cancelled", 800, { agreement_id: "first" });
  await send("plan_changed", 700, { agreement_id: "second", plan: { key: STARTER } });
  const credits = await creditsByPeriod(backend, accountId);
  const fact = {
    accountId,
    eventId: "filler",
    kind: "agreement_cancelled",
    planKey: null,
    agreementId: "first",
  };
  await insert("planChanges", { ...fact, atNs: BigInt(nowMs - 600) * 1_000_000n, storedAtMs: nowMs }, 4_100);

  await send("payment_succeeded", 500, {});
  expect(await backend.readAll("accounts")).toMatchObject([{ planKey: STARTER }]);
  expect(await creditsByPeriod(backend, accountId)).toEqual(credits);

  await send("plan_changed", 400, { agreement_id: "third", plan: { key: PRO } });
  await send("agreement_cancelled", 300, { agreement_id: "second" });
  await send("plan_changed", 950, { agreement_id: "too_old", plan: { key: STARTER } });
  expect(await backend.readAll("accounts")).toMatchObject([{ planKey: PRO }]);
  expect(await backend.readAll("agreements")).toMatchObject([
    { planKey: PRO, fromMs: nowMs - 900, untilMs: nowMs - 800 },
    { planKey: STARTER, fromMs: nowMs - 700, untilMs: nowMs - 300 },
    { planKey: PRO, fromMs: nowMs - 400, untilMs: null },
  ]);
  expect(await backend.readAll("reviews")).toMatchObject([{ kind: "dead_event" }]);
});
