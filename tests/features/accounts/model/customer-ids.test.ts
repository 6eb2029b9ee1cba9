import { afterEach, beforeEach, describe, expect, test } from "vitest";

import type { Backend, StoredRow } from "../../../helpers/backend.ts";
import { customerEvent, type CustomerRow, deliver, PRO, settle } from "../../../helpers/inbox.ts";
import { openKindeLedger, type KindeLedger } from "../../../helpers/kinde-ledger.ts";

/* The billing customer of a user as the provider has it: learnt late, or another one than before. */

const MINUTE_MS = 60_000;
const BEFORE = "customer_of_before";

let kinde: KindeLedger;
let backend: Backend;
beforeEach(async () => {
  kinde = await openKindeLedger();
  ({ backend } = kinde);
});
afterEach(() => kinde.close());

const accounts = () => backend.readAll<CustomerRow>("accounts");
const account = async () => (await accounts()).find(({ _id }) => _id === kinde.accountId)!;
const limit = async () => (await backend.readAll<StoredRow & { limitUnits: number | null }>("limits"))[0]!;
const reviews = async () => (await kinde.ledger.reviews()).map(({ kind, subject }) => [kind, subject]);

async function check(): Promise<{ outcome: string; error: string | null }> {
  const { accounts: checked } = await kinde.ledger.operator.action<{
    accounts: { outcome: string; error: string | null }[];
  }>("drift:check", { accountId: kinde.accountId });
  return checked[0]!;
}

test("a customer who is learnt with the limit brings the name along", async () => {
  await backend.patchRow(kinde.accountId, { customerId: null });
  await kinde.signIn();
  expect(await account()).toMatchObject({
    customerId: kinde.customer.customerId,
    name: "Grace Hopper",
    email: "grace@example.com",
  });
});

describe("a user whom the provider has under another customer than before", () => {
  beforeEach(() => backend.patchRow(kinde.accountId, { customerId: BEFORE }));

  test("is followed: the limit can be read again, and the plan is compared soon after", async () => {
    await kinde.changePlan(PRO);
    expect(await kinde.signIn()).toEqual({ kind: "failed" });
    expect(await check()).toMatchObject({ outcome: "moved", error: expect.stringContaining(BEFORE) });
    expect(await account()).toMatchObject({ customerId: kinde.customer.customerId });
    expect(await kinde.signIn()).toEqual({ kind: "refreshed" });
    expect((await limit()).limitUnits).toBeGreaterThan(0);
    await kinde.advance(10 * MINUTE_MS);
    expect(await account()).toMatchObject({ planKey: PRO });
  });

  test("is followed also where a billing event of the new customer came first: the two rows are one", async () => {
    const { customerId: customer_id } = kinde.customer;
    const at = new Date(backend.nowMs()).toISOString();
    const change = { user_id: null, customer_id, plan: { key: PRO } };
    await deliver(backend, customerEvent("plan_changed", "event_1", at, change));
    await settle(backend);
    expect(await check()).toMatchObject({ outcome: "moved" });
    expect(await account()).toMatchObject({ customerId: customer_id, planKey: PRO });
    expect((await accounts()).filter(({ mergedIntoAccountId }) => mergedIntoAccountId === null)).toHaveLength(
      1,
    );
  });

  test.each([
    ["another user", "kp_other"],
    ["nobody, and has a meter of its own", null],
  ])("stays where the account of %s has that customer, and a person is told once", async (_, owner) => {
    const { customerId } = kinde.customer;
    const other = await backend.mutation<string>("signIn:link", {
      kindeUserId: "kp_other",
      customerId,
      email: null,
    });
    await kinde.ledger.clicks(other, 1);
    await backend.patchRow(other, { kindeUserId: owner });
    for (let times = 0; times < 2; times += 1) expect(await check()).toMatchObject({ outcome: "unclear" });
    expect(await account()).toMatchObject({ customerId: BEFORE, mergedIntoAccountId: null });
    expect(await reviews()).toEqual([["customer_taken", customerId]]);
  });
});
