// Continues the histories of release 45faa5c5, which stopped on 26 November. A plan costs $20 a month with SSO and 1,000
// tokens, and then $0.05. Subscriptions renew on the 10th, and each customer has used 100 tokens in the open cycle.
import { expect, test } from "vitest";
import { SYSTEM_CALLER } from "../../lib/local-convex/invocation.ts";
import { findSessionOperator } from "../../lib/server/auth/operator-session.ts";
import { signOut } from "../../lib/server/auth/operator-sign-in.ts";
import { endSession } from "../../lib/server/auth/session-record.ts";
import { MINUTE_MS } from "../../lib/shared/durations.ts";
import { upgrade } from "./upgrade.ts";

async function open() {
  const product = await upgrade("45faa5c5");
  const { backend, stripe, recorded, as } = product;
  const invoicesOf = (id: string) => stripe.invoicesOf(recorded.billing.customers[id].stripeCustomerId);
  const moveTo = async (time: string) => {
    backend.clock.setMs(Date.parse(time));
    stripe.catchUp();
    await backend.engine.settled();
  };
  let count = 0;
  return {
    ...product,
    invoicesOf,
    moveTo,
    paidCents: (id: string) => invoicesOf(id).map(({ amount_paid }) => amount_paid),
    /** Has the product read every subscriber, as Stripe's events would. */
    async readAt(this: void, time: string) {
      await moveTo(time);
      for (const { customer: stripeCustomerId } of stripe.subscriptions)
        await backend.mutation("billing/stripeEvents:check", { stripeCustomerId });
      await backend.advanceMs(MINUTE_MS);
    },
    /** Runs a job of `units`, and returns "served" or the code of its refusal. */
    async run(this: void, id: string, units: number): Promise<string> {
      const { job, code } = await as(id)("POST /jobs", { key: `upgraded-${count++}`, units });
      if (!job) return code;
      await as(id)(`POST /jobs/${job.id}/settle`, { outcome: "completed", usedUnits: units, fence: 1 });
      return "served";
    },
  };
}

test("45faa5c5: its trial stays a trial, and then pays its fee", async () => {
  const { service, as, run, readAt, paidCents } = await open();
  await readAt("2026-11-26T01:00Z");
  expect((await service("GET /customers/trial")).customer.subscription).toMatchObject({ phase: "trial" });
  expect([await run("trial", 900), await run("trial", 1)]).toEqual(["served", "limit_reached"]);
  expect(await as("trial")("GET /usage/statement")).toMatchObject({ total: "0.00" });

  // The trial's 14 days end, and Stripe collects the fee an hour later.
  await readAt("2026-12-04T00:02:08Z");
  await readAt("2026-12-04T03:00Z");
  expect(paidCents("trial")).toEqual([0, 2000]);
  expect(await run("trial", 1500)).toBe("served");
  expect(await as("trial")("GET /usage/statement")).toMatchObject({ total: "45.00" });
});

// November's renewal of `debtor` was declined. `earlier-debtor` paid that one, but not October's.
test("45faa5c5: its debtors have what they paid for within a day, and everything once they pay", async () => {
  const { as, backend, stripe, run, moveTo, readAt, invoicesOf } = await open();
  const entitlementsOf = (id: string) => as(id)("GET /entitlements");
  const owing = (isPlanWithheld: boolean) => ({
    flags: { sso: !isPlanWithheld },
    overdue: { isPlanWithheld, debt: { USD: "20" } },
  });
  expect(await entitlementsOf("debtor")).toMatchObject({ flags: { sso: true } });
  expect([await run("debtor", 901), await run("debtor", 100)]).toEqual(["payment_overdue", "served"]);

  await moveTo("2026-11-27T00:10Z");
  await backend.advanceMs(2 * MINUTE_MS);
  expect(await entitlementsOf("debtor")).toMatchObject(owing(true));
  expect(await run("debtor", 1)).toBe("payment_overdue");
  expect(await entitlementsOf("earlier-debtor")).toMatchObject(owing(false));
  expect(await run("earlier-debtor", 900)).toBe("served");
  expect(await run("earlier-debtor", 1)).toBe("payment_overdue");

  const totals = { debtor: "30.00", "earlier-debtor": "70.00" };
  stripe.declining.clear();
  for (const id of Object.keys(totals)) stripe.pay(invoicesOf(id).find(({ status }) => status === "open")!);
  await readAt("2026-11-27T01:00Z");
  for (const [id, total] of Object.entries(totals)) {
    const { flags, overdue } = await entitlementsOf(id);
    expect([id, flags.sso, overdue, await run(id, 1000)]).toEqual([id, true, undefined, "served"]);
    expect.soft(await as(id)("GET /usage/statement"), id).toMatchObject({ total });
  }
});

// The plan's second version costs $30 with 2,000 tokens.
test("45faa5c5: the subscriber of each version keeps its fee and units at the renewal", async () => {
  const { as, backend, run, readAt, paidCents } = await open();
  for (const id of ["first-version", "second-version"]) expect(await run(id, 2400)).toBe("served");
  await backend.advanceMs(2 * MINUTE_MS);
  await readAt("2026-12-10T03:00Z");
  for (const [id, units, fee, renewalCents] of [
    ["first-version", 1000, "20.00", 2000 + 1500 * 5],
    ["second-version", 2000, "30.00", 3000 + 500 * 5],
  ] as const) {
    expect.soft(paidCents(id).slice(3), id).toEqual([renewalCents]);
    expect.soft(await as(id)("GET /usage"), id).toMatchObject({ usedUnits: 0, included: { units } });
    expect.soft(await as(id)("GET /usage/statement"), id).toMatchObject({ total: fee });
  }
});

const requestWith = (cookie: string) => ({
  method: "GET",
  url: "http://localhost/api/auth/logout",
  headers: new Headers({ cookie }),
  body: null,
});

test("45faa5c5: its sessions stay as they were, until a sign-out ends them", async () => {
  const { backend, deps, recorded, serverSecret } = await upgrade("45faa5c5");
  const { kindeUserId, openId, endedId, operatorToken } = recorded.sessions;
  const user = backend.as({
    ...SYSTEM_CALLER,
    admin: false,
    identity: { tokenIdentifier: `test|${kindeUserId}`, issuer: "test", subject: kindeUserId },
  });
  const readKeys = (sessionId: string) => user.query("apiKeys:listOwn", { sessionId });
  const refusal = { data: { code: "unauthorized" } };
  expect(await readKeys(openId)).toMatchObject({ apiKeys: [{ prefix: recorded.apiKey.slice(0, 12) }] });
  await expect(readKeys(endedId)).rejects.toMatchObject(refusal);
  await endSession(requestWith(`holdfast_session=${openId}`), deps);
  await expect(readKeys(openId)).rejects.toMatchObject(refusal);

  const server = { ...deps, serverSecret };
  expect(await findSessionOperator(operatorToken, server)).toMatchObject({ name: "Ada", role: "admin" });
  await signOut(requestWith(`access_token=${operatorToken}`), server);
  expect(await findSessionOperator(operatorToken, server)).toBeNull();
});
