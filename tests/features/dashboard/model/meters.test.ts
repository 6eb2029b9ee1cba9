import { afterEach, beforeEach, describe, expect, test } from "vitest";

import type { FunctionReturnType } from "convex/server";
import type { api } from "../../../../convex/_generated/api";
import { METER_READ, METER_WRITE, openKindeLedger, type KindeLedger } from "../../../helpers/kinde-ledger.ts";
import { createTenant } from "../../../helpers/tenant.ts";
import { ledgerOf } from "../../../helpers/ledger.ts";

type Meters = FunctionReturnType<typeof api.screensUsage.meters>;

/** What an account is told of its own meters. */

let kinde: KindeLedger;
beforeEach(async () => {
  kinde = await openKindeLedger();
  await kinde.signIn();
});
afterEach(() => kinde.close());

const mine = () => kinde.backend.as({ subject: kinde.customer.userId });
const meters = async () => (await mine().query<Meters>("screensUsage:meters", {})).meters;

test("what was sent is not proven until a reconciliation has read the provider's meter", async () => {
  expect(await meters()).toEqual([]);
  await kinde.ledger.clicks(kinde.accountId, 3);
  await kinde.ledger.report();
  const sent = { feature: "clicks", ledgerUnits: 3, sent: { totalUnits: 3 } };
  expect(await meters()).toMatchObject([{ ...sent, standing: "confirmed", reading: null }]);
  // Somebody else writes to the meter: sent and ledger go on agreeing.
  await kinde.write(7);
  expect(await meters()).toMatchObject([{ ...sent, standing: "confirmed", reading: null }]);
  await kinde.ledger.reconcile(kinde.accountId);
  const repaired = { foundUnits: 7, meterUnits: 3, ledgerUnits: 3, status: "repaired_and_confirmed" };
  expect(await meters()).toMatchObject([{ standing: "repaired", reading: repaired }]);
  await kinde.ledger.reconcile(kinde.accountId);
  expect(await meters()).toMatchObject([{ standing: "proven", reading: { isSeenAgain: true } }]);
});

test("a repair that does not arrive leaves the meter different, and its errors are for operators", async () => {
  await kinde.ledger.clicks(kinde.accountId, 3);
  await kinde.ledger.report();
  await kinde.write(7);
  await kinde.fault("forbidden", { endpoint: METER_WRITE, count: 5 });
  await kinde.ledger.reconcile(kinde.accountId);
  const [meter] = await meters();
  expect(meter).toMatchObject({
    standing: "error",
    reading: { foundUnits: 7, ledgerUnits: 3, status: "error" },
  });
  expect(meter?.reading).not.toHaveProperty("error");
});

test("a total that was written, and read back as another one, was sent all the same", async () => {
  await kinde.ledger.clicks(kinde.accountId, 3);
  await kinde.fault("second_writer", { deltaUnits: 7 });
  await kinde.ledger.reconcile(kinde.accountId);
  const sent = { totalUnits: 3, confirmedAtMs: null };
  const reading = { foundUnits: 0, meterUnits: 10, ledgerUnits: 3, status: "error" };
  expect(await meters()).toMatchObject([{ ledgerUnits: 3, sent, standing: "error", reading }]);
  await kinde.advance(2 * 60_000);
  expect(await kinde.total()).toBe(3);
  expect(await meters()).toMatchObject([{ sent: { totalUnits: 3, confirmedAtMs: expect.any(Number) } }]);
});

test("a meter that cannot be read is not proven any more", async () => {
  await kinde.ledger.clicks(kinde.accountId, 3);
  await kinde.ledger.report();
  await kinde.ledger.reconcile(kinde.accountId);
  await kinde.fault("forbidden", { endpoint: METER_READ, count: 5 });
  await kinde.ledger.reconcile(kinde.accountId);
  expect(await meters()).toMatchObject([{ standing: "unreadable", reading: { foundUnits: null } }]);
});

test("an account sees its own meters, and without a customer at the provider nothing sent or read", async () => {
  await kinde.ledger.clicks(kinde.accountId, 3);
  const other = await createTenant(kinde.backend);
  const read = async () => (await other.query<Meters>("screensUsage:meters", {})).meters;
  expect(await read()).toEqual([]);
  const ledger = ledgerOf(kinde.backend);
  await ledger.clicks(other.accountId, 5);
  await ledger.report();
  await ledger.reconcile(other.accountId);
  const here = { isAtProvider: false, standing: "kept_here", sent: null, reading: null };
  expect(await read()).toMatchObject([{ ledgerUnits: 5, ...here }]);
});

describe("a check that the account itself asks for", () => {
  const check = () => mine().action("ownMeters:check", {});
  const sound = { kind: "checked", meters: 1, repaired: 0, unread: 0, errors: 0 };

  test("sends what is due first, and proves the meter", async () => {
    await kinde.ledger.clicks(kinde.accountId, 3);
    expect(await check()).toEqual(sound);
    expect(await meters()).toMatchObject([{ standing: "proven", reading: { meterUnits: 3 } }]);
  });

  test("puts right what somebody else wrote, and says so", async () => {
    await kinde.ledger.clicks(kinde.accountId, 3);
    await kinde.ledger.report();
    await kinde.write(7);
    expect(await check()).toEqual({ ...sound, repaired: 1 });
    expect(await kinde.total()).toBe(3);
  });

  test("reads nothing again within 15 seconds, whatever came of it", async () => {
    await kinde.ledger.clicks(kinde.accountId, 3);
    await kinde.ledger.report();
    await kinde.fault("forbidden", { endpoint: METER_READ, count: 1 });
    expect(await check()).toEqual({ ...sound, unread: 1 });
    expect(await check()).toEqual({ kind: "too_soon", readAtMs: kinde.backend.nowMs() });
    await kinde.advance(15_000);
    expect(await check()).toEqual(sound);
  });

  test("is made ten times at most when many ask at the same moment", async () => {
    await kinde.ledger.clicks(kinde.accountId, 3);
    const answers = await Promise.all(Array.from({ length: 30 }, check));
    const made = answers.filter((answer) => (answer as { kind: string }).kind === "checked");
    expect(made.length).toBeLessThanOrEqual(10);
    expect(await kinde.total()).toBe(3);
  });

  test("leaves the meters of others alone", async () => {
    const other = await createTenant(kinde.backend);
    await kinde.ledger.clicks(other.accountId, 5);
    expect(await check()).toEqual({ ...sound, meters: 0 });
    expect(await kinde.ledger.evidence()).toEqual([]);
  });
});
