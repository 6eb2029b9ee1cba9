import { afterEach, beforeEach, describe, expect, test } from "vitest";

import { blockedFromMs } from "../../../../lib/rules/gate/overdue.ts";
import { type Backend, createBackend, START_MS, type StoredRow } from "../../../helpers/backend.ts";
import { customerEvent, deliverToInbox, runDueFunctions } from "../../../helpers/inbox.ts";
import { createTenant, operatorCaller, type Tenant } from "../../../helpers/tenant.ts";

const DAY_MS = 86_400_000;
const DAYS = 14;

let backend: Backend;
let tenant: Tenant;
beforeEach(async () => {
  backend = await createBackend();
  tenant = await createTenant(backend, { limitUnits: 1_000 });
});
afterEach(() => backend.close());

const set = (days: number | null) =>
  operatorCaller(backend).mutation<object>("settings:setOverdueBlockDays", { days });
const get = () => operatorCaller(backend).query("settings:get", {});
const owe = (sinceMs: number | null) => backend.patchRow(tenant.accountId, { overdueSinceMs: sinceMs });
const preview = () => tenant.query<{ kind: string; refusal?: object }>("gate:preview", { units: 10 });
const invalid = expect.objectContaining({ data: expect.objectContaining({ code: "invalid" }) });

const overdueSinceMs = START_MS - DAYS * DAY_MS;
const refusal = {
  code: "payment_overdue",
  feature: "tokens",
  overdueSinceMs,
  blockedSinceMs: START_MS,
  isPlanWithheld: true,
};

describe("an overdue invoice", () => {
  test("blocks no customer outside Stripe until an operator sets a grace period", async () => {
    await owe(overdueSinceMs);
    expect(await get()).toMatchObject({ overdueBlockDays: 14, blocksKindeCustomers: false });
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({ kind: "admitted" });
  });

  test("refuses new jobs and previews after the configured number of days", async () => {
    await set(DAYS);
    await owe(overdueSinceMs + 1);
    expect(await preview()).toMatchObject({ kind: "would_admit" });
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({ kind: "admitted" });
    await backend.advanceMs(1);
    const later = { ...refusal, overdueSinceMs: overdueSinceMs + 1, blockedSinceMs: START_MS + 1 };
    expect(await preview()).toEqual({ kind: "would_refuse", refusal: later });
    expect(await tenant.admit({ key: "b", units: 10 })).toEqual({ kind: "refused", refusal: later });
    const kept = await backend.readAll<StoredRow & { key: string; refusal: object }>("refusals");
    expect(kept).toMatchObject([{ key: "b", requestedUnits: 10, refusal: later }]);
    expect(await backend.readAll("jobs")).toHaveLength(1);
  });

  test("lets a running job be replayed, charged, renewed and settled, but not extended", async () => {
    const job = await tenant.start({ key: "a", units: 10 });
    await set(0);
    await owe(START_MS);
    const fence = job.fence;
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({ kind: "admitted", replayed: true });
    expect(await tenant.charge({ jobId: job.id, step: 1, units: 4, fence })).toMatchObject({
      kind: "charged",
    });
    expect(await tenant.extend({ jobId: job.id, units: 5, fence })).toMatchObject({
      refusal: { code: "payment_overdue" },
    });
    expect(await tenant.heartbeat({ jobId: job.id, fence })).toMatchObject({ kind: "renewed" });
    const settled = await tenant.settle({ jobId: job.id, outcome: "completed", usedUnits: 2, fence });
    expect(settled).toMatchObject({ kind: "settled" });
    expect(await tenant.admit({ key: "b", units: 10 })).toMatchObject({
      refusal: { code: "payment_overdue" },
    });
  });

  test("stops blocking when it is paid or the setting is cleared", async () => {
    await set(DAYS);
    await owe(overdueSinceMs);
    expect(await tenant.admit({ key: "a", units: 10 })).toEqual({ kind: "refused", refusal });
    await set(null);
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({ kind: "admitted" });
    await set(DAYS);
    await owe(null);
    expect(await tenant.admit({ key: "b", units: 10 })).toMatchObject({ kind: "admitted" });
  });

  test("starts with an overdue event and ends with a later payment event", async () => {
    await backend.patchRow(tenant.accountId, { kindeUserId: "kp_a", customerId: "customer_a" });
    await set(0);
    const at = (ms: number) => new Date(START_MS + ms).toISOString();
    await deliverToInbox(backend, customerEvent("invoice_overdue", "event_1", at(-1_000)));
    await runDueFunctions(backend);
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({
      refusal: { code: "payment_overdue", feature: "tokens", overdueSinceMs: START_MS - 1_000 },
    });
    await deliverToInbox(backend, customerEvent("payment_succeeded", "event_2", at(0)));
    await runDueFunctions(backend);
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({ kind: "admitted" });
  });
});

describe("an operator clearing the overdue status", () => {
  const note = "voided at the provider";
  const settleOverdue = (more: object = {}) =>
    operatorCaller(backend).mutation("overdue:settle", { accountId: tenant.accountId, note, ...more });
  const deliverEvent = async (type: string, eventId: string, offsetMs: number) => {
    await deliverToInbox(backend, customerEvent(type, eventId, new Date(START_MS + offsetMs).toISOString()));
    await runDueFunctions(backend);
  };
  const sinceMs = async () =>
    (await backend.readAll<StoredRow & { overdueSinceMs: number | null }>("accounts"))[0]!.overdueSinceMs;

  beforeEach(async () => {
    await backend.patchRow(tenant.accountId, { kindeUserId: "kp_a", customerId: "customer_a" });
    await set(0);
  });

  test("lets new jobs start and writes an audit entry, and repeating it changes nothing", async () => {
    await deliverEvent("invoice_overdue", "event_1", -1_000);
    // A cancellation moves the account to Free, but does not pay the overdue invoice.
    await deliverEvent("agreement_cancelled", "event_2", -500);
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({ kind: "refused" });
    expect(await settleOverdue()).toEqual({ kind: "settled", wasOverdueSinceMs: START_MS - 1_000 });
    expect(await tenant.admit({ key: "a", units: 10 })).toMatchObject({ kind: "admitted" });
    expect(await settleOverdue()).toEqual({ kind: "settled", wasOverdueSinceMs: null });
    expect(await backend.readAll("payments")).toHaveLength(2);
    const acts = await backend.readAll<StoredRow & { action: string }>("audit");
    expect(acts.filter(({ action }) => action === "overdue_settled")).toMatchObject([
      {
        actor: "operator key",
        accountId: tenant.accountId,
        details: { overdueSinceMs: START_MS - 1_000, note },
      },
    ]);
  });

  test("covers the overdue events up to that time, in any order, but not the next invoice", async () => {
    // This event is dated 90 seconds in the future, as if the provider's clock were ahead of Holdfast's.
    await deliverEvent("invoice_overdue", "event_1", 90_000);
    await settleOverdue();
    expect(await sinceMs()).toBeNull();
    await deliverEvent("invoice_overdue", "event_0", -1_000);
    expect(await sinceMs()).toBeNull();
    await deliverEvent("invoice_overdue", "event_2", 91_000);
    expect(await sinceMs()).toBe(START_MS + 91_000);
  });

  test("requires a reason and an existing account", async () => {
    await deliverEvent("invoice_overdue", "event_1", 0);
    for (const text of ["", "  ", "x".repeat(2_001)]) {
      await expect(settleOverdue({ note: text })).rejects.toEqual(invalid);
    }
    expect(await settleOverdue({ accountId: "nobody" })).toEqual({ kind: "not_found" });
    await expect(tenant.mutation("overdue:settle", { accountId: tenant.accountId, note })).rejects.toEqual(
      expect.objectContaining({ data: expect.objectContaining({ code: "forbidden" }) }),
    );
    expect(await sinceMs()).toBe(START_MS);
  });
});

test("the setting is operator-only and range-checked, and each change is in the audit log", async () => {
  expect(await set(DAYS)).toMatchObject({ overdueBlockDays: DAYS });
  expect(await set(null)).toMatchObject({ overdueBlockDays: null });
  for (const days of [-1, 0.5, 366, Number.NaN]) await expect(set(days)).rejects.toEqual(invalid);
  expect(await get()).toMatchObject({ overdueBlockDays: null });
  expect(await backend.readAll("settings")).toHaveLength(1);
  const acts = await backend.readAll<StoredRow & { action: string; details: object }>("audit");
  expect(acts.filter(({ action }) => action === "overdue_block_set")).toMatchObject([
    { actor: "operator key", details: { before: 14, after: DAYS } },
    { actor: "operator key", details: { before: DAYS, after: null } },
  ]);
  await expect(tenant.mutation("settings:setOverdueBlockDays", { days: 1 })).rejects.toEqual(
    expect.objectContaining({ data: expect.objectContaining({ code: "forbidden" }) }),
  );
});

test.each([
  [{}, undefined, 14],
  [{}, 3, 3],
  [{}, null, null],
  [{ hasNeverPaid: true }, undefined, 0],
  [{ hasNeverPaid: true }, 3, 0],
  [{ hasNeverPaid: true }, null, null],
  [{ isUnverified: true }, undefined, null],
  [{ isUnverified: true }, 3, 3],
])("a debtor with %j under the setting %s is blocked after %s days", (debtor, setting, days) => {
  expect(blockedFromMs({ overdueSinceMs: 0, isUnverified: false, ...debtor }, setting)).toBe(
    days && days * DAY_MS,
  );
});

test("a choice of null does not depend on the audit log", async () => {
  await set(null);
  const [entry] = (await backend.readAll("audit")).slice(-1);
  await backend.patchRow(entry!._id, { action: "link_settings_saved" });
  expect(await get()).toMatchObject({ overdueBlockDays: null });
});

test.each([
  [true, null],
  [false, 14],
])("a null from an earlier release, with a logged choice %s, is %s days", async (isChosen, days) => {
  await (isChosen ? set(null) : operatorCaller(backend).mutation("settings:save", { checkout: {} }));
  await backend.patchRow((await backend.readAll("settings"))[0]!._id, { overdueBlockDays: null });
  await operatorCaller(backend).mutation("settings:save", { allowLinkFallbacks: true });
  expect(await get()).toMatchObject({ overdueBlockDays: days, blocksKindeCustomers: false });
});
