import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";

import type { StoredRow } from "../../../helpers/backend.ts";
import { customerEvent, type CustomerRow, deliverToInbox, FREE, PRO } from "../../../helpers/inbox.ts";
import { openKindeLedger, type KindeLedger } from "../../../helpers/kinde-ledger.ts";
import { addCustomer, controlCaller, type Customer } from "../../../lib/emulators/kinde/calls.ts";

/*
 * Tests the cycle anchor (the time from which cycles are counted) of a customer who never signs in, and whose account
 * is created by a billing event. The event's time and the start of the provider's cycles describe the same moment, but
 * can differ slightly.
 */

const ENTITLEMENTS = "GET /api/v1/billing/entitlements";
const AGREEMENTS = "GET /api/v1/billing/agreements";
const EVENT_LATER_MS = 2;
const DAY_MS = 86_400_000;

interface AccountRow extends CustomerRow {
  readonly cycleAnchorMs: number;
  readonly cycleAnchorSource: string;
}

let kinde: KindeLedger;
let customer: Customer;
let subscribedAtMs: number;
beforeEach(async () => {
  kinde = await openKindeLedger();
  customer = await addCustomer(kinde.emulator.url, "never@example.com");
  subscribedAtMs = kinde.emulator.nowMs();
  await kinde.advance(60_000);
});
afterEach(async () => {
  vi.unstubAllGlobals();
  await kinde.close();
});

/** Delivers a billing event and runs the work that it triggers. */
async function deliverEvent(type: string, agreementId: string, planKey: string, atMs: number): Promise<void> {
  const at = new Date(atMs).toISOString();
  const { userId, customerId } = customer;
  const data = {
    user_id: userId,
    customer_id: customerId,
    agreement_id: agreementId,
    plan: { key: planKey },
  };
  await deliverToInbox(kinde.backend, customerEvent(type, `${type} ${at}`, at, data));
  await kinde.backend.advanceMs(0);
}
const deliverSignUp = () =>
  deliverEvent("agreement_created", customer.agreementId, FREE, subscribedAtMs + EVENT_LATER_MS);

async function account(): Promise<AccountRow> {
  const rows = await kinde.backend.readAll<AccountRow>("accounts");
  return rows.find(({ customerId }) => customerId === customer.customerId)!;
}
const click = async (count: number) => kinde.ledger.clicks((await account())._id, count);

interface ListedAgreement {
  readonly expires_on: string | null;
}

/** Passes the provider's billing agreement lists through `change` before Holdfast reads them. */
function changeAgreements(change: (agreements: ListedAgreement[]) => ListedAgreement[]): void {
  const reach = globalThis.fetch;
  vi.stubGlobal("fetch", async (...args: Parameters<typeof fetch>) => {
    const answer = await reach(...args);
    const url = args[0] instanceof Request ? args[0].url : String(args[0]);
    if (!url.includes(AGREEMENTS.slice(4)) || !answer.ok) return answer;
    const read = (await answer.json()) as { agreements: ListedAgreement[] };
    return Response.json({ ...read, agreements: change(read.agreements) });
  });
}

test("the cycle anchor is read from the provider before any usage is counted", async () => {
  await deliverSignUp();
  expect(await account()).toMatchObject({
    cycleAnchorMs: subscribedAtMs,
    cycleAnchorSource: "subscription",
  });
});

describe("while the provider cannot be read", { tags: ["slow"] }, () => {
  beforeEach(() => kinde.fault("status_503", { endpoint: ENTITLEMENTS, count: 1_000 }));

  test("the event's time becomes the anchor, and the limit's refresh lease is released", async () => {
    await deliverSignUp();
    expect(await account()).toMatchObject({
      cycleAnchorMs: subscribedAtMs + EVENT_LATER_MS,
      cycleAnchorSource: "agreement",
    });
    const limits = await kinde.backend.readAll<StoredRow & { refreshFailure: string }>("limits");
    expect(limits).toMatchObject([{ refreshLeaseExpiresAtMs: null, readAtMs: null }]);
  });

  test("an upgrade after 100 clicks leaves 100 on the old meter and 5 on the new one, both proven", async () => {
    await deliverSignUp();
    await click(100);
    await kinde.endFaults();
    await kinde.ledger.report();
    await kinde.advance(60_000);
    const upgraded = await controlCaller(kinde.emulator.url)(`/control/users/${customer.userId}/plan`, {
      planKey: PRO,
    });
    const agreementId = upgraded.json.agreement.id as string;
    await deliverEvent("plan_changed", agreementId, PRO, kinde.emulator.nowMs());
    await deliverEvent("agreement_cancelled", customer.agreementId, FREE, kinde.emulator.nowMs() + 5);
    await kinde.advance(1_000);
    await click(5);
    await kinde.ledger.report();
    expect((await account()).cycleAnchorMs).toBe(subscribedAtMs);

    const { meters, status } = await kinde.ledger.reconcile((await account())._id);
    expect(status).toBe("good");
    expect(
      meters.map((meter) => [meter.agreementId, meter.ledgerUnits, meter.meterUnits, meter.verdict]),
    ).toEqual([
      [customer.agreementId, 100, 100, "match"],
      [agreementId, 5, 5, "match"],
    ]);
    expect(await kinde.ledger.reviews()).toEqual([]);
  });
});

describe("an agreement that an event names but the provider does not list", { tags: ["slow"] }, () => {
  let unlisted: (agreement: { expires_on: string | null }) => boolean;
  beforeEach(async () => {
    changeAgreements((agreements) => agreements.filter((each) => !unlisted(each)));
    await kinde.fault("status_503", { endpoint: ENTITLEMENTS, count: 100_000 });
  });

  test("opens a review for its usage if it has since ended", async () => {
    unlisted = ({ expires_on: endsAt }) => endsAt !== null;
    await kinde.fault("status_503", { endpoint: AGREEMENTS, count: 100_000 });
    await deliverSignUp();
    await click(100);
    await kinde.advance(60_000);
    await controlCaller(kinde.emulator.url)(
      `/control/users/${customer.userId}/agreement`,
      undefined,
      "DELETE",
    );
    await deliverEvent("agreement_cancelled", customer.agreementId, FREE, kinde.emulator.nowMs());
    await kinde.endFaults();
    await kinde.advance(6 * 60_000);
    await kinde.ledger.report();
    expect(await kinde.ledger.reviews()).toMatchObject([{ kind: "late_usage", status: "open" }]);
  });

  test("has its usage sent once a lagging list catches up", async () => {
    let isBehind = true;
    unlisted = () => isBehind;
    await deliverSignUp();
    await click(7);
    await kinde.ledger.report();
    isBehind = false;
    await kinde.endFaults();
    await kinde.advance(6 * 60_000);
    expect(await kinde.total(customer.agreementId)).toBe(7);
  });
});

describe(
  "a customer who subscribed at the provider long before its account existed",
  { tags: ["slow"] },
  () => {
    test("gets the provider's cycles, even if its first event is a plan change and clicks follow immediately", async () => {
      await kinde.advance(40 * 60_000);
      const changed = await controlCaller(kinde.emulator.url)(`/control/users/${customer.userId}/plan`, {
        planKey: PRO,
      });
      const agreementId = changed.json.agreement.id as string;
      await kinde.fault("status_503", { endpoint: ENTITLEMENTS, count: 1_000 });
      await deliverEvent("agreement_created", agreementId, PRO, kinde.emulator.nowMs());
      await click(5);
      expect(await account()).toMatchObject({ cycleAnchorSource: "agreement" });
      await kinde.ledger.report();
      expect(await account()).toMatchObject({
        cycleAnchorMs: subscribedAtMs,
        cycleAnchorSource: "subscription",
      });
      const { meters } = await kinde.ledger.reconcile((await account())._id);
      const sent = meters.filter((meter) => meter.agreementId !== null);
      expect(sent).toMatchObject([{ agreementId, ledgerUnits: 5, meterUnits: 5, verdict: "match" }]);
    });

    test("gets the provider's cycles, even if the limit cannot be read before the first clicks", async () => {
      await kinde.close();
      kinde = await openKindeLedger({ aheadMs: 31 * 86_400_000 - 20 * 60_000 });
      const { accountId } = kinde;
      const anchor = async () => (await kinde.backend.readAll<AccountRow>("accounts"))[0]!;
      await kinde.fault("status_503", { endpoint: ENTITLEMENTS, count: 1_000 });
      await kinde.fault("status_503", { endpoint: AGREEMENTS, count: 1_000 });
      await kinde.ledger.clicks(accountId, 100);
      await kinde.ledger.report();
      expect(await anchor()).toMatchObject({ cycleAnchorSource: "creation" });
      await kinde.endFaults();
      await kinde.fault("status_503", { endpoint: ENTITLEMENTS, count: 1_000 });
      await kinde.advance(6 * 60_000);
      expect(await anchor()).toMatchObject({
        cycleAnchorMs: subscribedAtMs,
        cycleAnchorSource: "subscription",
      });
      const { meters } = await kinde.ledger.reconcile(accountId);
      const sent = meters.filter(({ agreementId }) => agreementId === kinde.customer.agreementId);
      expect(sent).toMatchObject([{ cycle: "2026-10", ledgerUnits: 100, meterUnits: 100 }]);
    });
  },
);

test(
  "if a short month hides the anchor day, the anchor is set as soon as the subscription can be read",
  { tags: ["slow"] },
  async () => {
    const { accountId } = kinde;
    // Simulate a billing period whose start does not reveal the monthly renewal day. For example, cycles that renew on
    // the 31st have a period that starts on 28 February.
    changeAgreements((agreements) => agreements.map((one) => ({ ...one, current_period_start: null })));
    await kinde.fault("status_503", { endpoint: ENTITLEMENTS, count: 1_000 });
    await kinde.ledger.clicks(accountId, 7);
    await kinde.ledger.report();
    const anchor = async () =>
      (await kinde.backend.readAll<AccountRow>("accounts")).find(({ _id: id }) => id === accountId)!;
    expect(await anchor()).toMatchObject({ cycleAnchorSource: "creation", cycleAnchorFrozenAtMs: null });
    expect(await kinde.total()).toBe(0);
    await kinde.endFaults();
    await kinde.advance(6 * 60_000);
    expect(await anchor()).toMatchObject({ cycleAnchorSource: "subscription" });
    expect(await kinde.total()).toBe(7);
  },
);

test.each([
  ["began on another day, as with weekly billing,", 5],
  ["outlasts Holdfast's, as with yearly billing,", 40],
])("a provider cycle that %s opens one review", async (_name, daysAgo) => {
  const { accountId, ledger } = kinde;
  await kinde.signIn();
  await ledger.clicks(accountId, 7);
  await ledger.report();
  const check = () => ledger.operator.action("drift:check", { accountId });
  await check();
  expect(await ledger.reviews()).toEqual([]);
  const nowMs = kinde.backend.nowMs();
  await kinde.backend.patchRow(accountId, { cycleAnchorMs: nowMs - 40 * DAY_MS });
  const current_period_start = new Date(nowMs - daysAgo * DAY_MS).toISOString();
  changeAgreements((agreements) => agreements.map((one) => ({ ...one, current_period_start })));
  for (let times = 0; times < 2; times += 1) await check();
  expect(await ledger.reviews()).toMatchObject([{ kind: "cycle_differs", subject: accountId }]);
});

describe("when Holdfast's clock is behind the provider's", () => {
  const earlyMs = (): number => subscribedAtMs + EVENT_LATER_MS - 1_500;
  const clickAt = async (count: number, atMs: number) =>
    kinde.ledger.clicks((await account())._id, count, { atMs });
  const unitsByAgreement = async () =>
    (await kinde.ledger.reconcile((await account())._id)).meters.map((meter) => [
      meter.agreementId,
      meter.ledgerUnits,
      meter.meterUnits,
      meter.verdict,
    ]);

  test("usage in the first moments of the first agreement is reported under that agreement and its cycle", async () => {
    await deliverSignUp();
    await clickAt(7, earlyMs());
    await kinde.ledger.report();
    expect(await unitsByAgreement()).toEqual([[customer.agreementId, 7, 7, "match"]]);
    expect(await kinde.ledger.reviews()).toEqual([]);
  });

  test("that usage is also reported if the agreement is discovered later, but much earlier usage is not", async () => {
    const { userId, customerId } = customer;
    await kinde.backend.mutation("signIn:link", { kindeUserId: userId, customerId, email: null });
    await kinde.backend.patchRow((await account())._id, { cycleAnchorMs: subscribedAtMs - 86_400_000 });
    await clickAt(7, earlyMs());
    await clickAt(3, earlyMs() - 60_000);
    await deliverSignUp();
    await kinde.ledger.report();
    expect(await unitsByAgreement()).toEqual([[customer.agreementId, 7, 7, "match"]]);
    const unsentIds = (await kinde.ledger.meters())
      .filter(({ agreementId }) => agreementId === null)
      .map(({ _id }) => _id);
    const rows = await kinde.backend.readAll<StoredRow & { meterId: string; units: number }>("entries");
    const unsent = rows.filter(({ meterId }) => unsentIds.includes(meterId));
    expect(unsent.reduce((sum, { units }) => sum + units, 0)).toBe(3);
  });
});
